package rpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/server/internal/decide"
)

// A batchAnswer is the answer to a batch while it is encoded: its results, one after the other. It ends with buffer or drop.
type batchAnswer struct {
	number protowire.Number // of the field for results
	b      []byte

	to      *fairConn // the client's connection, or nil
	counted int       // bytes that were counted for it, as the answer is long
}

// newBatchAnswer returns an answer with room for n results, which are the field number. head has the encoded fields before them. to is
// the client's connection, or nil.
func newBatchAnswer(number protowire.Number, head []byte, n int, to *fairConn) *batchAnswer {
	a := &batchAnswer{number: number, b: append(memory(len(head)+n*resultBytes), head...), to: to}
	a.recount()
	return a
}

// recount counts the memory that a long answer has by now for its connection.
func (a *batchAnswer) recount() {
	if a.to != nil && (cap(a.b) >= longAnswer || a.counted > 0) {
		a.to.addUnread(cap(a.b) - a.counted)
		a.counted = cap(a.b)
	}
}

// memory returns an empty slice with room for n bytes, from the pool buffers.
func memory(n int) []byte { return (*buffers.Get(n))[:0] }

// buffer returns the encoded answer, and the batchAnswer must not be used any more. The caller passes the buffer to grpc, which
// frees it when it is sent, or frees it itself. A long answer counts as unread for its connection until then.
func (a *batchAnswer) buffer() mem.Buffer {
	a.recount()
	b := a.b
	a.b = nil
	if a.counted > 0 {
		return mem.NewBuffer(&b, unreadPool{a.to})
	}
	return mem.NewBuffer(&b, &buffers)
}

// drop frees the memory of an answer that is not sent.
func (a *batchAnswer) drop() { a.buffer().Free() }

// add appends each of results to the answer, in their order: its error if it has one, else its decision. It keeps no reference to
// them.
func (a *batchAnswer) add(results []decide.Result) {
	for i := range results {
		if r := &results[i]; r.Err != nil {
			a.fail(r.Err)
		} else {
			a.decision(r)
		}
	}
}

// decision appends r as a result with a decision. r.Err must be nil.
func (a *batchAnswer) decision(r *decide.Result) {
	const heads = 4 // of the result and of the decision in it: a tag and a length each
	at := len(a.b)
	a.b = append(a.b, byte(a.number)<<3|byte(protowire.BytesType), 0, 1<<3|byte(protowire.BytesType), 0)
	a.b = appendDecision(a.b, r)
	if n := len(a.b) - at - heads; n+2 < 0x80 {
		a.b[at+1], a.b[at+3] = byte(n+2), byte(n)
		return
	}
	decision := append([]byte(nil), a.b[at+heads:]...)
	a.b = a.b[:at]
	a.result(1, decision)
}

// fail appends a result that is an error.
func (a *batchAnswer) fail(err error) { a.result(2, encodeStatus(err)) }

// encodeStatus returns err as a google.rpc.Status.
func encodeStatus(err error) []byte {
	message, _ := proto.Marshal(status.Convert(err).Proto()) // never fails: it was made of valid parts
	return message
}

// result appends a result whose field number is a message.
func (a *batchAnswer) result(number protowire.Number, message []byte) {
	a.b = protowire.AppendTag(a.b, a.number, protowire.BytesType)
	a.b = protowire.AppendVarint(a.b, uint64(protowire.SizeTag(number)+protowire.SizeBytes(len(message))))
	a.b = protowire.AppendTag(a.b, number, protowire.BytesType)
	a.b = protowire.AppendBytes(a.b, message)
}

// failedResult returns a result of a stream's batch that is err, encoded.
func failedResult(err error) []byte {
	a := batchAnswer{number: 2}
	a.fail(err)
	return a.b
}

// repeat appends result, a whole field as failedResult returns it, n times. It does nothing if n is 0 or negative. It copies
// result, and makes room itself.
func (a *batchAnswer) repeat(result []byte, n int) {
	if n <= 0 {
		return
	}
	start := len(a.b)
	end := start + n*len(result)
	if end > cap(a.b) {
		from := a.b
		a.b = append(memory(end), from...)
		buffers.Put(&from)
	}
	a.b = a.b[:end]
	for done := copy(a.b[start:], result); start+done < end; done *= 2 {
		copy(a.b[start+done:], a.b[start:start+done])
	}
}

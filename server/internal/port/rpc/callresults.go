package rpc

import (
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// resultDelay is how long a result waits for the other calls of its batch, so that they share a
// response. Most of them wait for the same reply from another node. A slow one is left behind.
const resultDelay = time.Millisecond

// responseBytes is the memory that a response starts with. gRPC returns only buffers above 1 KiB to their pool.
const responseBytes = 2 << 10

// callResults combines the results of a stream's calls into responses. It is safe for concurrent use.
type callResults struct {
	// send sends a CheckStreamResponse with the results of so many calls. One goroutine calls it at a time.
	send func(response []byte, calls int)

	mu       sync.Mutex // guards what follows
	response []byte     // not sent yet
	calls    int        // in response
	timer    *time.Timer
	sending  bool // a goroutine is in flush, and will send response too
}

func newCallResults(send func(response []byte, calls int)) *callResults {
	r := &callResults{send: send}
	r.timer = time.AfterFunc(time.Hour, r.flush)
	r.timer.Stop()
	return r
}

// add adds a StreamCallResult. If last says that it completes its batch, add sends it at once, and
// may block for that.
func (r *callResults) add(id uint64, field protowire.Number, value []byte, last bool) {
	r.mu.Lock()
	if r.response == nil {
		r.response = memory(responseBytes)
	}
	r.response = appendCallResult(r.response, id, field, value)
	r.calls++
	if r.calls == 1 && !last && !r.sending {
		r.timer.Reset(resultDelay)
	}
	r.mu.Unlock()
	if last {
		r.flush()
	}
}

// flush sends responses until no result is left, unless another goroutine is doing that.
func (r *callResults) flush() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sending {
		return
	}
	r.timer.Stop()
	for r.sending = true; r.calls > 0; {
		response, calls := r.response, r.calls
		r.response, r.calls = nil, 0
		r.mu.Unlock()
		r.send(response, calls)
		r.mu.Lock()
	}
	r.sending = false
}

// appendCallResult appends a StreamCallResult to a CheckStreamResponse.
func appendCallResult(b []byte, id uint64, field protowire.Number, value []byte) []byte {
	size := 1 + protowire.SizeVarint(id) + 1 + protowire.SizeBytes(len(value))
	b = appendVarint(protowire.AppendTag(b, callResultsField, protowire.BytesType), uint64(size))
	b = appendVarint(protowire.AppendTag(b, 1, protowire.VarintType), id)
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), value)
}

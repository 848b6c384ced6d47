package rpc

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	maxCallsPerBatch = 4096

	// maxSharedCalls limits the unfinished calls in all streams of a connection, as each has a goroutine.
	maxSharedCalls = 1024
)

// tooManyCalls is the encoded error of a call beyond maxSharedCalls.
var tooManyCalls = encodeStatus(rpcerror.New(codes.ResourceExhausted, contract.ServiceUnavailable,
	"the connection's streams have too many unfinished calls: send this one as a separate call"))

// streamCalls runs the calls in the batches of one stream.
//
// Each call has its own goroutine, deadline and place in the admission queue, as a unary call does.
// So the stream's reader never waits for a call, and no call's decision waits for another call.
//
// A call counts in unfinished and in the stream's begun until its result has been sent. That limits
// the memory for a client that doesn't read, and lets a shutdown wait for the results.
type streamCalls struct {
	stream     *batches
	unfinished *atomic.Int32 // of the connection
	results    *callResults

	mu         sync.Mutex                    // guards cancelable
	cancelable map[uint64]context.CancelFunc // by call ID
}

func newStreamCalls(stream *batches) *streamCalls {
	s := &streamCalls{stream: stream, unfinished: new(atomic.Int32), cancelable: map[uint64]context.CancelFunc{}}
	s.results = newCallResults(s.send)
	if conn := connOf(stream.stream.Context()); conn != nil {
		s.unfinished = &conn.sharedCalls
	}
	return s
}

// parseCalls returns the calls in a CheckStreamRequest. They share its memory.
func parseCalls(message []byte) ([]sharedCall, error) {
	count := itemsOf(message, callsField)
	if count > maxCallsPerBatch {
		return nil, rpcerror.Field{Name: "calls"}.OutOfRange("has %d items, must have at most %d", count, maxCallsPerBatch)
	}
	calls := make([]sharedCall, 0, count)
	for b := message; len(b) > 0; {
		f, n := consumeField(b)
		var c sharedCall
		if n < 0 || f.is(callsField, protowire.BytesType) && !c.parse(f.bytes) {
			return nil, malformed((*sluicev1.CheckStreamRequest)(nil), message)
		}
		b = b[n:]
		if f.is(3, protowire.BytesType) {
			return nil, errChecksAndCalls()
		}
		if f.is(callsField, protowire.BytesType) {
			calls = append(calls, c)
		}
	}
	return calls, nil
}

func errChecksAndCalls() error {
	return rpcerror.Field{Name: "calls"}.Invalid("can't be in the same batch as checks")
}

// startAll starts or cancels the calls in a CheckStreamRequest, and keeps nothing of it. It responds
// at once to calls that can't start. An error ends the stream.
func (s *streamCalls) startAll(message []byte) (err error) {
	defer s.stream.recovered(&err)
	calls, err := parseCalls(message)
	if err != nil {
		return err
	}
	var failures []byte
	accepted := make([]*sharedCall, 0, len(calls))
	for _, c := range calls {
		if c.field == cancelField {
			s.stream.messages.Skip(c.size)
			s.cancel(c.id)
		} else if failure := s.reserve(&c); failure != nil {
			s.stream.messages.Skip(c.size)
			failures = appendCallResult(failures, c.id, errorField, failure)
		} else {
			accepted = append(accepted, s.accept(c))
		}
	}
	s.start(accepted)
	if failures == nil {
		return nil
	}
	return s.stream.send(mem.SliceBuffer(failures))
}

// reserve counts a call as unfinished, or returns the encoded error that keeps it from starting.
func (s *streamCalls) reserve(c *sharedCall) (failure []byte) {
	if err := c.validate(); err != nil {
		return encodeStatus(err)
	}
	if s.unfinished.Add(1) > maxSharedCalls {
		s.unfinished.Add(-1)
		return tooManyCalls
	}
	return nil
}

// accept returns a copy of c that outlives its message, has been submitted and can be canceled.
func (s *streamCalls) accept(c sharedCall) *sharedCall {
	c.request, c.requestID = bytes.Clone(c.request), strings.Clone(c.requestID)
	c.submit(s.stream.stream.Context(), &s.stream.messages)
	if c.cancel != nil {
		s.mu.Lock()
		s.cancelable[c.id] = c.cancel
		s.mu.Unlock()
	}
	return &c
}

// start runs the accepted calls of one batch in the background.
func (s *streamCalls) start(calls []*sharedCall) {
	var running atomic.Int32
	running.Store(int32(len(calls)))
	s.stream.begun.Add(len(calls))
	for _, c := range calls {
		s.stream.workers.run(func() {
			field, value := c.run(s.stream.service)
			if c.cancel != nil {
				s.cancel(c.id)
				c.cancel() // in case another call has taken its ID
			}
			s.results.add(c.id, field, value, running.Add(-1) == 0)
		})
	}
}

// cancel ends the context of the call with this ID, if there is one, and forgets it.
func (s *streamCalls) cancel(id uint64) {
	s.mu.Lock()
	cancel := s.cancelable[id]
	delete(s.cancelable, id)
	s.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (s *streamCalls) send(response []byte, calls int) {
	_ = s.stream.send(mem.NewBuffer(&response, &buffers)) // the stream's reader learns of a failure too
	s.unfinished.Add(-int32(calls))
	s.stream.begun.Add(-calls)
}

package rpc

import (
	"slices"
	"sync"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// batchRequest is a CheckBatchRequest.
type batchRequest struct{ batch }

func (in *batchRequest) receive(b mem.Buffer)                      { in.take(b, 1) }
func (in *batchRequest) receiveFrames(frames mem.BufferSlice) bool { return in.takeFrames(frames, 1) }
func (in *batchRequest) open() error                               { return in.parse(1, (*sluicev1.CheckBatchRequest)(nil)) }

// streamRequest is a CheckStreamRequest.
type streamRequest struct{ batch }

func (in *streamRequest) receive(b mem.Buffer)                      { in.take(b, 3) }
func (in *streamRequest) receiveFrames(frames mem.BufferSlice) bool { return in.takeFrames(frames, 3) }
func (in *streamRequest) open() error                               { return in.parse(3, (*sluicev1.CheckStreamRequest)(nil)) }

// A batch is a request with many checks. It is parsed only when the node has the time to decide it. The argument number of its methods
// is the field of the checks.
type batch struct {
	rawMessage
	sequence       uint64 // of a stream's batch, as the next field
	timeoutMs      uint32
	skipLookupWait bool
	hasCalls       bool // before parse, it is known only if they come before any check
	estimate       int  // how many checks there are, about, before they are parsed
	batchMemory
}

// take holds a message.
func (m *batch) take(b mem.Buffer, number protowire.Number) {
	m.hold(b)
	m.parseHead(b.ReadOnlyData(), b.Len(), number)
}

// takeFrames holds a message in the frames that it came in, if that is possible: see framesReceiver.
func (m *batch) takeFrames(frames mem.BufferSlice, number protowire.Number) bool {
	if !mayWait(frames) || !m.parseHead(frames[0].ReadOnlyData(), frames.Len(), number) {
		return false
	}
	m.holdFrames(frames)
	return true
}

// parseHead sets m.sequence and m.timeoutMs from the fields before the first check, and m.estimate from that check's length. b is
// the beginning of a message of size bytes, and number the field of the checks. It returns false, and leaves m.estimate, if b has
// no whole check.
func (m *batch) parseHead(b []byte, size int, number protowire.Number) bool {
	for len(b) > 0 {
		f, n := consumeField(b)
		if n < 0 {
			return false
		}
		if f.is(number, protowire.BytesType) {
			m.estimate = min((size+n-1)/n, decide.MaxBatch)
			return true
		}
		m.setField(&f, number)
		b, size = b[n:], size-n
	}
	return false
}

// setField sets the field f, which is no check.
func (m *batch) setField(f *wireField, number protowire.Number) {
	if number == 1 { // a CheckBatchRequest
		f.bool(2, &m.skipLookupWait)
		return
	}
	f.uint64(1, &m.sequence)
	f.uint32(2, &m.timeoutMs)
	f.bool(4, &m.skipLookupWait)
	m.hasCalls = m.hasCalls || f.is(callsField, protowire.BytesType)
}

// parse parses the held message into m.items, which share its memory, and makes m.results as long. Call it once. number is the
// field of the checks. kind, which may be a nil pointer, gives the message's type for errors. The error says that the message is
// malformed or has more than decide.MaxBatch checks.
func (m *batch) parse(number protowire.Number, kind proto.Message) error {
	b := m.joined()
	checks, ok := m.parseChecks(b, number)
	if err := decide.CheckLength(metrics.CheckBatch, checks); err != nil {
		return err
	}
	if !ok {
		return malformed(kind, b)
	}
	m.results = slices.Grow(m.results, checks)[:checks]
	return nil
}

// parseChecks parses the message b into m.items, which must be empty and then share the memory of b. number is the field of the
// checks. It returns how many there are, and false if b is malformed. It also sets m.sequence and m.timeoutMs of a stream's
// batch, and gets the memory for m.items itself. Checks beyond decide.MaxBatch are only counted.
func (m *batch) parseChecks(b []byte, number protowire.Number) (checks int, ok bool) {
	tag := byte(number)<<3 | byte(protowire.BytesType)
	ok = true
	for len(b) > 0 {
		var item []byte
		if len(b) > 1 && b[0] == tag && b[1] < 0x80 && int(b[1])+2 <= len(b) {
			n := int(b[1]) + 2
			item, b = b[2:n], b[n:]
		} else {
			f, n := consumeField(b)
			if n < 0 {
				return checks, false
			}
			b = b[n:]
			if !f.is(number, protowire.BytesType) {
				m.setField(&f, number)
				continue
			}
			item = f.bytes
		}
		if checks++; checks > decide.MaxBatch || !ok {
			continue
		}
		if m.items == nil { // room for as many as there are if all are as long
			m.batchMemory = newBatchMemory(min(len(b)/(len(item)+2)+1, decide.MaxBatch))
		}
		m.items = append(m.items, decide.Item{})
		ok = parseCheck(&m.items[len(m.items)-1], item, &m.meters)
	}
	return checks, ok
}

// free empties m, frees the message's bytes, and leaves its memory to another batch. Its items, results and their strings are
// void afterwards. A second call does nothing.
func (m *batch) free() {
	m.rawMessage.free()
	if n := cap(m.items); n > 0 && n <= keptChecks {
		spentMemory.Put(&batchMemory{m.items[:0], m.results[:0], m.meters[:0]})
	}
	*m = batch{}
}

// batchMemory has the checks of a batch, and their results.
type batchMemory struct {
	items   []decide.Item
	results []decide.Result
	meters  limiter.Meters // of the last items; of all, once it has grown
}

// For so many checks and meters at most memory is kept for another batch.
const (
	keptChecks = 4096
	keptMeters = 4 * keptChecks
)

var spentMemory sync.Pool // of *batchMemory

// newBatchMemory returns empty memory, with room for so many checks.
func newBatchMemory(checks int) batchMemory {
	if kept, _ := spentMemory.Get().(*batchMemory); kept != nil && cap(kept.items) >= checks {
		return *kept
	}
	return batchMemory{items: make([]decide.Item, 0, checks)}
}

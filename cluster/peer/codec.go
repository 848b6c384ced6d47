package peer

import (
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // registers the codec that this one wraps
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// The messages of streams go through the code that vtprotobuf generates: see buf.gen.yaml. Strings and bytes in a message that it
// has decoded are parts of the input, so whoever keeps them makes a copy. Frequent ones are decoded into its pools.

// codec is gRPC's codec for protobuf, and for the types envelope and rawMessage.
type codec struct{ encoding.CodecV2 }

// newCodec returns the codec that every gRPC server and client of this package must be given.
func newCodec() codec { return codec{encoding.GetCodecV2("proto")} }

// A rawMessage is a gRPC message that the sender has encoded itself, and that the receiver decodes itself.
type rawMessage []byte

// maxReusedMessage is the size up to which a stream keeps the memory of a received rawMessage for the next.
const maxReusedMessage = 64 << 10

// An envelope is a gRPC message with encoded frames or replication batches. An empty one says that its sender is alive.
type envelope struct {
	peerv1.Envelope
	buffer mem.Buffer // of a received envelope: the memory of its messages and its chunk
}

// Marshal returns v encoded. A rawMessage must not be changed afterwards. An envelope is copied: its sender may use the memory
// again once SendMsg has returned.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *envelope:
		buffer := messageBuffers.Get(m.SizeVT())
		_, err := m.MarshalToSizedBufferVT(*buffer)
		return mem.BufferSlice{mem.NewBuffer(buffer, &messageBuffers)}, err
	case rawMessage:
		return mem.BufferSlice{mem.SliceBuffer(m)}, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal decodes data into v. A *rawMessage is overwritten with a copy of data. An envelope must be empty, and its receiver must release it.
// The envelope's messages and chunk are valid until then.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	switch m := v.(type) {
	case *envelope:
		m.buffer = data.MaterializeToBuffer(&messageBuffers)
		return m.UnmarshalVTUnsafe(m.buffer.ReadOnlyData())
	case *rawMessage:
		if cap(*m) > maxReusedMessage {
			*m = nil
		}
		*m = slices.Grow((*m)[:0], data.Len())[:data.Len()]
		data.CopyTo(*m)
		return nil
	}
	return c.CodecV2.Unmarshal(data, v)
}

// release empties a received envelope, and gives back the memory of its messages and its chunk.
func (e *envelope) release() {
	e.buffer.Free()
	clear(e.Messages)
	*e = envelope{Messages: e.Messages[:0]}
}

// decodeHello returns the hello in the first message of a stream, nil if there is none. If the message is a ForwardRequest, stamp
// is when it was sent, by the sender's clock.
func decodeHello(m rawMessage) (hello *peerv1.Hello, stamp limiter.Instant, err error) {
	var g peerv1.Greeting
	err = proto.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(m, &g)
	return g.GetHello(), limiter.Instant(g.GetStamp()), err
}

// appendMessage appends an encoded message to b, and returns the longer b. size and marshal are the message's SizeVT() and
// MarshalToSizedBufferVT: passed as an interface, the message could not stay on the stack.
func appendMessage(b []byte, size int, marshal func([]byte) (int, error)) []byte {
	b = slices.Grow(b, size)[:len(b)+size]
	_, _ = marshal(b[len(b)-size:]) // fails only for required fields, and proto3 has none
	return b
}

// toMessages returns a message for each item, which set fills in. list is nil, or an earlier result, which becomes void: its
// messages are used again without being cleared, so set must set all fields.
func toMessages[M, T any](list []*M, items []T, set func(*M, *T)) []*M {
	list = slices.Grow(list[:0], len(items))[:len(items)]
	for i := range items {
		if list[i] == nil {
			list[i] = new(M)
		}
		set(list[i], &items[i])
	}
	return list
}

// fromMessages returns an item for each message, which set gets zeroed and fills in. list is nil, or an earlier result, which is
// overwritten.
func fromMessages[T, M any](list []T, messages []*M, set func(*T, *M)) []T {
	clear(list)
	list = slices.Grow(list[:0], len(messages))[:len(messages)]
	for i, m := range messages {
		set(&list[i], m)
	}
	return list
}

// cloneUnless returns a copy of s. It does not allocate if likely is the same.
func cloneUnless(s, likely string) string {
	if s == likely {
		return likely
	}
	return strings.Clone(s)
}

// clampUint8 returns v, or 255 if v is more.
func clampUint8(v uint32) uint8 { return uint8(min(v, math.MaxUint8)) }

// clampDuration returns v nanoseconds, or the longest duration if they are more.
func clampDuration(v uint64) time.Duration { return time.Duration(min(v, math.MaxInt64)) }

// nonNegativeNanos returns d in nanoseconds, 0 if it is negative.
func nonNegativeNanos(d time.Duration) uint64 { return uint64(max(d, 0)) }

// truncate returns s, or its first 1,024 bytes if it is longer, of which the last character may be incomplete. It is
// for texts that go to another node or come from one.
func truncate(s string) string { return s[:min(len(s), 1024)] }

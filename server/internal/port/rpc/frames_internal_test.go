package rpc

import (
	"bytes"
	"strings"
	"testing"

	"google.golang.org/grpc/mem"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// longBatch is a batch that clients send in two parts.
func longBatch(t *testing.T) []byte {
	m := &sluicev1.CheckStreamRequest{Sequence: 7}
	for range 300 {
		m.Checks = append(m.Checks, &sluicev1.CheckRequest{Key: strings.Repeat("k", 60)}, &sluicev1.CheckRequest{Key: "short"})
	}
	return wire(t, m)
}

// cut returns a copy of message in parts that end at these places.
func cut(message []byte, at ...int) (parts mem.BufferSlice) {
	from := 0
	for _, end := range append(at, len(message)) {
		parts = append(parts, mem.SliceBuffer(bytes.Clone(message[from:end])))
		from = end
	}
	return parts
}

// Wherever a batch is cut, the node knows what it needs to refuse it, and can still decide it.
func TestABatchWaitsInParts(t *testing.T) {
	message := longBatch(t)
	for at := len(message) / 2; at < len(message)/2+100; at++ {
		refused, decided := cut(message, at), cut(message, at)
		var in streamRequest
		held := in.receiveFrames(refused)
		whole := in.cursor()
		if checks := whole.items(3); !held || in.size() != len(message) || in.sequence != 7 || checks != 600 {
			t.Fatalf("cut at %d: %d bytes of batch %d with %d checks are held", at, in.size(), in.sequence, checks)
		}
		if in.free(); in.size() != 0 {
			t.Errorf("cut at %d: something is left of a refused batch", at)
		}
		if in = (streamRequest{}); !in.receiveFrames(decided) || in.open() != nil || len(in.items) != 600 || in.items[599].Key != "short" {
			t.Fatalf("cut at %d: %d checks", at, len(in.items))
		}
		if in.free(); in.size() != 0 {
			t.Errorf("cut at %d: something is left of a decided batch", at)
		}
	}
}

// Small parts would take many times the memory of their message, and a first part without a check does not show how many there are.
func TestPartsThatMustBeJoined(t *testing.T) {
	message := longBatch(t)
	for name, parts := range map[string]mem.BufferSlice{
		"one part":                       cut(message),
		"small parts":                    cut(message, 1000, 2000, 3000, 4000, 5000),
		"a first part without its check": cut(message, 20),
	} {
		if new(streamRequest).receiveFrames(parts) {
			t.Errorf("%s: they are kept", name)
		}
	}
}

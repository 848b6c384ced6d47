package rpc

import (
	"reflect"
	"testing"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/overten/sluice/server/internal/decide"
)

// A batch that gets the memory of another finds nothing of that one in its checks.
func TestMemoryOfABatchGoesOnEmpty(t *testing.T) {
	of := func(keys int) []byte {
		var b []byte
		for range keys {
			item := protowire.AppendString(protowire.AppendTag(nil, 1, protowire.BytesType), "a key")
			b = protowire.AppendBytes(protowire.AppendTag(b, 1, protowire.BytesType), item)
		}
		return b
	}
	for _, keys := range []int{20, 3, 0, keptChecks, keptChecks + 1, 7} {
		var in batchRequest
		in.receive(mem.SliceBuffer(of(keys)))
		if err := in.open(); err != nil || len(in.items) != keys || len(in.results) != keys {
			t.Fatalf("%d checks: %v, %d were parsed, with room for %d results", keys, err, len(in.items), len(in.results))
		}
		for i := range in.items {
			if !reflect.DeepEqual(in.items[i], decide.Item{Key: "a key"}) {
				t.Fatalf("%d checks: one is %+v", keys, in.items[i])
			}
			in.items[i] = decide.Item{Tier: "of the one before", Cost: 2, HasCost: true}
		}
		if in.free(); in.items != nil || in.results != nil {
			t.Errorf("%d checks: something is left of them", keys)
		}
	}
}

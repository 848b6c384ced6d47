package cluster

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/overten/sluice/limiter"
)

// Other nodes may still take a node that has restarted for the holder. It must not answer that nothing is known of a key.
func TestANodeThatHasNotJoinedAnswersForNoKey(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 1, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Partitions: 1, Clock: func() limiter.Instant { return 1 }, table: table, routes: make([]atomic.Pointer[route], 1)}
	n.rules.Store(&Rules{Tier: func(string) *limiter.Tier { return nil }})
	n.routes[0].Store(&route{})
	h := newResponder(n)
	for _, k := range []limiter.Key{{Partition: 0}, {Partition: 1}} { // the second is of a node with more partitions
		if _, err := h.Inspect(t.Context(), k, ""); !errors.Is(err, limiter.ErrUndecided) {
			t.Errorf("Inspect of partition %d: %v", k.Partition, err)
		}
		if _, _, err := h.Leases(t.Context(), &k, 1); !errors.Is(err, limiter.ErrUndecided) {
			t.Errorf("Leases of partition %d: %v", k.Partition, err)
		}
		if _, err := h.Reset(t.Context(), k); !errors.Is(err, limiter.ErrUndecided) {
			t.Errorf("Reset of partition %d: %v", k.Partition, err)
		}
	}
}

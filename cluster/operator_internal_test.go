package cluster

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/limiter"
)

func TestOperatorsWaitForAPartitionThatMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := errors.New("no answer")
		for _, last := range []error{nil, other, errNotHeld} {
			tries := 0
			got, err := untilDecided(t.Context(), func() (int, error) {
				if tries++; tries < 3 {
					return 0, errNotHeld
				}
				return tries, last
			})
			if !errors.Is(err, last) || (got == 3) == errors.Is(last, errNotHeld) {
				t.Errorf("with %v from the third try on: %v after %d tries", last, err, got)
			}
		}
	})
}

// Other nodes may still take a node that has restarted for the holder. It must not answer that nothing is known of a key.
func TestANodeThatHasNotJoinedAnswersForNoKey(t *testing.T) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 1, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{Partitions: 1, Clock: func() limiter.Instant { return 1 }, table: table, routes: make([]atomic.Pointer[route], 1)}
	n.rules.Store(&Rules{Tier: func(string) *limiter.Tier { return nil }})
	n.routes[0].Store(&route{})
	h := (*handler)(n)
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

package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// A state that is large enough to be read beside the machine, and to need several batches, is merged without any further message.
func TestALargeUnmergedStateIsMerged(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		const keys = 8000
		n := begin(t, nw, "s", new(testlog.Log))
		tier := tenAMinute(t)
		other, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: keys})
		if err != nil {
			t.Fatal(err)
		}
		for i := range uint64(keys) {
			other.Check(limiter.Key{ID: limiter.IdentityOf(i, i*0x9e3779b97f4a7c15)}, tier, 1, n.Clock())
		}
		captured, _ := other.Capture(0, limiter.Scope{})
		state := captured.AppendTo(nil)
		if len(state) < largeBytes {
			t.Fatalf("the state has %d bytes, want %d at least", len(state), largeBytes)
		}
		former := ownership.Generation{Number: 1, Name: "x", Boot: 1}
		(*handler)(n).HandleFrame("x", 1, &ownership.Frame{Stamp: n.Clock(), MergeRequests: []ownership.MergeRequest{{Gen: former, Last: keys, State: state}}})
		testwait.Until(t, "the merge has ended", func() (ended bool) {
			n.do(func(m *ownership.Machine, _ limiter.Instant) { ended = !m.IsMerging() })
			return ended
		})
		if got := n.table.Keys(); got != keys {
			t.Errorf("the table has %d keys, want %d", got, keys)
		}
	})
}

// An event gets deltas until they are large together, and at least one.
func TestManyLargeDeltasAreSeveralEvents(t *testing.T) {
	var rest []ownership.Delta
	for _, size := range []int{2 * largeBytes, largeBytes / 2, largeBytes / 2, 1, 1, 1} {
		rest = append(rest, ownership.Delta{Changes: limiter.Changes{Bytes: make([]byte, size)}})
	}
	for _, want := range []int{1, 2, 3, 0} {
		var first []ownership.Delta
		if first, rest = cutDeltas(rest); len(first) != want {
			t.Errorf("an event has %d deltas, want %d", len(first), want)
		}
	}
}

// A node with another configuration may send changes of a partition that does not exist here.
func TestChangesOfAnUnknownPartitionAreIgnored(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		n := begin(t, nw, "s", new(testlog.Log))
		other, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 1})
		if err != nil {
			t.Fatal(err)
		}
		other.Record(0, true)
		other.Check(limiter.Key{}, tenAMinute(t), 1, n.Clock())
		other.TakeInto(nil, 0) // which begin with the tier's limit
		other.Check(limiter.Key{}, tenAMinute(t), 1, n.Clock())
		hit, _ := other.TakeInto(nil, 0)
		unknown := ownership.Delta{Partition: limiter.PartitionID(n.Partitions), Number: 1, Changes: hit}
		(*handler)(n).HandleReplication("x", 1, &ownership.ReplicationBatch{Stamp: n.Clock(), Deltas: []ownership.Delta{unknown}})
		if got := n.table.Keys(); got != 0 {
			t.Errorf("the table has %d keys, want none", got)
		}
	})
}

func tenAMinute(t *testing.T) *limiter.Tier {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

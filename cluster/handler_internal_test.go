package cluster

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testlog"
	"github.com/overten/sluice/limiter"
)

// A state that is large enough to be read before the machine is locked is merged as any other.
func TestALargeUnmergedStateIsMerged(t *testing.T) {
	const keys = 3000
	n := begin(t, "s", new(testlog.Log))
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 10, Per: time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	other, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: keys})
	if err != nil {
		t.Fatal(err)
	}
	for i := range uint64(keys) {
		other.Check(limiter.Key{ID: limiter.IdentityOf(i*0x9e3779b97f4a7c15, i)}, tier, 1, n.Clock())
	}
	captured, _ := other.Capture(0, limiter.Scope{})
	state := captured.AppendTo(nil)
	if len(state) < decodeAhead {
		t.Fatalf("the state has %d bytes, want %d at least", len(state), decodeAhead)
	}
	former := ownership.Generation{Number: 1, Name: "x", Boot: 1}
	(*handler)(n).HandleFrame("x", 1, &ownership.Frame{Stamp: n.Clock(), MergeRequests: []ownership.MergeRequest{{Gen: former, Last: keys, State: state}}})
	if got := n.table.Keys(); got != keys {
		t.Errorf("the table has %d keys, want %d", got, keys)
	}
}

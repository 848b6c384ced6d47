package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// stoppedPartitions is enough for every order of owner and successor among three nodes.
const stoppedPartitions = 31

// stoppedCluster returns a cluster whose nodes a, b and c have stopped in turn. All have the same 6
// units of a daily limit on their disks. c has the latest generation, and a and b have these changes
// of the one before.
func stoppedCluster(t *testing.T, seqOfA, seqOfB uint64) (*cluster, *limiter.Tier) {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 20, Per: 24 * time.Hour}}})
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, stoppedPartitions, 1)
	table := newTable(t, stoppedPartitions, tier, 6, c.now)
	earlier := ownership.Generation{Number: 1, Name: "b", Boot: 1}
	c.files = make(map[string]*memoryFiles)
	for name, at := range map[string]ownership.Position{
		"a": {Gen: earlier, Seq: seqOfA},
		"b": {Gen: earlier, Seq: seqOfB},
		"c": {Gen: ownership.Generation{Number: 2, Name: "c", Boot: 1}},
	} {
		f := filesOf(table, stoppedPartitions, 0, "a", "b", "c")
		f.lastRun.Clean, f.stored.Position = true, at
		c.files[name] = f
	}
	c.run(time.Second)
	return c, tier
}

// wantCleanStart starts a stoppedCluster. It must have all units, and say so.
func (c *cluster) wantCleanStart(tier *limiter.Tier) {
	c.t.Helper()
	c.start("a", "b", "c")
	c.run(15 * time.Second)
	for name, m := range c.up {
		if dropped := m.LateCounts().Dropped; dropped > 0 || m.OffersHits() {
			c.t.Errorf("%s has dropped %d states, and still offers one: %v", name, dropped, m.OffersHits())
		}
	}
	for p := range limiter.PartitionID(c.partitions) {
		if d := c.tables[c.holder(p, 0)].Check(keyIn(p), tier, 0, c.now); d.Remaining != 14 || d.Exactness != limiter.Exact {
			c.t.Fatalf("partition %d has %+v, want exactly 14 units left", p, d)
		}
	}
}

// c compares b's outdated states with its own. Then it hands partitions to a, whose copies are from before that.
func TestAnOutdatedDiskIsNoLossAfterAHandoff(t *testing.T) {
	c, tier := stoppedCluster(t, 5, 5)
	clear(c.files["a"].states)
	c.schedule(2*time.Second, func() {
		c.draining["c"] = true
		c.updateViews()
	})
	c.wantCleanStart(tier)
}

// b gets a snapshot that includes its state, and only then the holder's request for that state.
func TestAnOutdatedDiskIsNoLossIfASnapshotOvertakesTheVerdict(t *testing.T) {
	c, tier := stoppedCluster(t, 5, 5)
	var receiver string
	c.onMessage = func(_, to string, _ *ownership.Message) { receiver = to }
	c.delay = func(f *ownership.Frame) time.Duration {
		if receiver == "b" && len(f.MergeReplies) > 0 {
			return 2500 * time.Millisecond
		}
		return 0
	}
	c.wantCleanStart(tier)
}

func TestTwoOutdatedDisksOfOneGenerationLeaveAnswersExact(t *testing.T) {
	c, tier := stoppedCluster(t, 3, 5)
	c.wantCleanStart(tier)
}

// The disk of a node that has left must not be as good as the holder's.
func TestAHolderThatStopsIsAheadOfAFormerCopy(t *testing.T) {
	c := newCluster(t, 1, 1)
	c.files = map[string]*memoryFiles{"a": filesOf(nil, 0, 0), "b": filesOf(nil, 0, 0)}
	c.start("a", "b")
	c.run(5 * time.Second)
	holder, former := "a", "b"
	if c.holder(0, 0) == "b" {
		holder, former = "b", "a"
	}
	c.draining[former] = true
	c.updateViews()
	c.run(time.Second)
	c.kill(former)
	c.run(time.Second)
	c.up[holder].Stop(c.now)
	_, last := c.tables[holder].Capture(0, limiter.Scope{})
	if left := c.files[former].positions[0]; left.Gen != c.up[holder].Route(0).Gen || left.Seq >= last {
		t.Errorf("the former copy is at %v, and the holder at change %d of %v", left, last, c.up[holder].Route(0).Gen)
	}
}

// On the far side of a split, c begins from its disk and compares b's outdated one. That adds no
// requests, so what c admits afterwards can still be added at the repair.
func TestAnOutdatedDiskDoesNotKeepASideFromBeingAdded(t *testing.T) {
	c, tier := stoppedCluster(t, 5, 5)
	c.start("d")
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(c.partitions) {
		c.admit("d", p, tier, 6)
	}
	for _, name := range []string{"a", "b", "c"} {
		c.side[name] = 1
	}
	c.start("a", "b", "c")
	c.run(15 * time.Second)
	for p := range limiter.PartitionID(c.partitions) {
		c.admit("d", p, tier, 1)
		c.admit(c.holder(p, 1), p, tier, 2)
	}
	c.move("d", 1)
	c.run(10 * time.Second)
	for p := range limiter.PartitionID(c.partitions) {
		if left := c.tables[c.holder(p, 1)].Check(keyIn(p), tier, 0, c.now).Remaining; left != 20-6-1-2 {
			t.Errorf("%d units are left in partition %d, want 11", left, p)
		}
	}
}

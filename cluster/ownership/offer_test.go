package ownership_test

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// lateCluster returns a cluster of one partition that no node runs yet. b and c have the same 6 units on their disks, of
// generation 9. The disks of all other nodes have nothing.
func lateCluster(t *testing.T, others ...string) (*cluster, *limiter.Tier) {
	t.Helper()
	c, tier := newCluster(t, 1, 1), tierOf(t, 20)
	table, members := newTable(t, 1, tier, 6, c.now), append([]string{"b", "c"}, others...)
	c.files = map[string]*memoryFiles{"b": filesOf(table, 1, 9, members...), "c": filesOf(table, 1, 9, members...)}
	for _, name := range others {
		c.files[name] = filesOf(table, 0, 0, members...)
	}
	c.run(time.Second)
	return c, tier
}

func (c *cluster) wantRemaining(tier *limiter.Tier, want uint32) {
	c.t.Helper()
	if left := c.remaining(0, tier); left != want {
		c.t.Errorf("%d of 20 units are left, want %d", left, want)
	}
}

func TestLateDisksAreMergedOnce(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.start("a")
	c.run(5 * time.Second)
	c.admit("a", 0, tier, 3)
	if n, missing := c.up["a"].IncompletePartitions(); n != 1 || len(missing) != 2 {
		t.Errorf("%d partitions are incomplete without the disks of %v, want 1, and b and c", n, missing)
	}
	for _, name := range []string{"b", "c"} {
		c.start(name)
		c.run(5 * time.Second)
		c.wantRemaining(tier, 20-6-3)
	}
	if gen := c.up[c.holder(0, 0)].Route(0).Gen; gen.Number <= 9 {
		t.Errorf("the generation is %v, so a disk with generation 9 would win the next start", gen)
	}
	for name, m := range c.up {
		if n, _ := m.IncompletePartitions(); n > 0 || m.LateCounts().Dropped > 0 {
			t.Errorf("%s reports a loss", name)
		}
	}
}

// Until the holder has the state, nothing may replace it on the late node's disk.
func TestALateNodeKeepsItsFilesUntilTheyAreMerged(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.start("a")
	c.run(5 * time.Second)
	c.tables["a"].refuses = func(limiter.PartitionID) bool { return true }
	c.start("b")
	c.run(2 * time.Minute)
	if f := c.files["b"]; f.forgotten[0] || len(f.positions) > 0 || !c.up["b"].HasUnmergedWrites() {
		t.Fatalf("b has given up its files: forgotten %v, positions %v", f.forgotten, f.positions)
	}
	c.tables["a"].refuses = nil
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6)
}

// mergeWithoutTheCopy starts the given nodes, and later b. It returns the holder when that has merged the state of b, and its copy
// has not got the merge.
func (c *cluster) mergeWithoutTheCopy(names ...string) (holder string) {
	c.t.Helper()
	c.start(names...)
	c.run(2 * time.Minute)
	holder, c.noReplication = c.holder(0, 0), true
	c.start("b")
	c.run(150 * time.Millisecond)
	if c.noReplication = false; c.tables[holder].merges == 0 {
		c.t.Fatal("the holder has not merged yet")
	}
	return holder
}

func TestAStateIsOfferedAgainIfItsMergeWasLostWithTheHolder(t *testing.T) {
	c, tier := lateCluster(t, "a", "d")
	c.kill(c.mergeWithoutTheCopy("a", "d"))
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6)
}

// The holder that wakes has the merge in its log, and the new one has merged the same state by itself.
func TestAPausedHolderDoesNotPassAStoredStateOn(t *testing.T) {
	c, tier := lateCluster(t, "a", "d")
	holder := c.mergeWithoutTheCopy("a", "d")
	paused := c.up[holder]
	delete(c.up, holder)
	c.run(10 * time.Second)
	c.up[holder] = paused
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6)
}

func TestBothSidesOfASplitMayHaveTheStoredState(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.side["c"] = 1
	for _, name := range []string{"c", "a", "b"} {
		c.start(name)
		c.run(5 * time.Second)
	}
	c.move("c", 0)
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6)
}

// The copy has the merge, but the holder dies before it has begun a higher generation.
func TestAFailoverAfterAMergeIsNoLoss(t *testing.T) {
	c, tier := lateCluster(t, "a", "d")
	c.start("a", "d")
	c.run(2 * time.Minute)
	holder := c.holder(0, 0)
	c.tables[holder].refuses = func(limiter.PartitionID) bool {
		c.deaf = holder // from the merge on
		return false
	}
	c.start("b")
	c.run(150 * time.Millisecond)
	c.kill(holder)
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6)
	if c.up["b"].LateCounts().Dropped > 0 {
		t.Error("b reports a loss")
	}
}

// One disk is no loss as a rule, because the copy's has the same.
func TestNodesThatComeBackWithoutTheirFilesAreReported(t *testing.T) {
	c, _ := lateCluster(t, "a")
	c.start("a")
	c.run(5 * time.Second)
	for i, name := range []string{"b", "c"} {
		delete(c.files, name)
		c.draining[name] = true // so that a goes on holding the partition
		c.start(name)
		c.run(5 * time.Second)
		if n, _ := c.up["a"].IncompletePartitions(); n != 1 || c.up["a"].LateCounts().Lost != uint64(i) {
			t.Errorf("after %s came back, %d partitions are incomplete, and the counts are %+v", name, n, c.up["a"].LateCounts())
		}
	}
}

func TestAnOutdatedDiskDoesNotEndTheReport(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.files["d"] = filesOf(newTable(t, 1, tier, 1, c.now.Add(-time.Minute)), 1, 3, "a", "b", "c", "d")
	for _, name := range []string{"a", "d"} {
		c.start(name)
		c.run(5 * time.Second)
	}
	c.wantRemaining(tier, 20-1)
	if n, missing := c.up[c.holder(0, 0)].IncompletePartitions(); n != 1 || !slices.Equal(missing, []string{"b", "c"}) {
		t.Errorf("%d partitions lack the disks of %v, want 1, and b and c", n, missing)
	}
}

// Both nodes begin by themselves, and the one that began empty has the longer history.
func TestAHolderThatYieldsOffersWhatItHadFromItsDisk(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.start("a")
	c.run(5 * time.Second)
	c.side["b"] = 1
	c.start("b")
	c.run(5 * time.Second)
	c.admit("a", 0, tier, 1)
	c.admit("b", 0, tier, 2)
	c.move("b", 0)
	c.run(10 * time.Second)
	c.wantRemaining(tier, 20-6-1-2)
}

// b has counted by itself while a did too, and only returns with its disk.
func TestCountsThatCannotBeMergedAreReported(t *testing.T) {
	c, tier := lateCluster(t, "a", "d")
	c.start("a")
	c.run(11 * time.Minute) // longer than the window, so that answers are exact
	c.side["d"] = 1
	c.start("d")
	c.run(5 * time.Second)
	c.admit("d", 0, tier, 4)
	if d := c.tables["a"].Check(keyIn(0), tier, 1, c.now); d.Exactness != limiter.Exact {
		t.Fatalf("before: %+v", d)
	}
	c.files["e"] = filesOf(c.tables["d"].Table, 1, 0, "e")
	c.files["e"].stored.Position = ownership.Position{Gen: ownership.Generation{Number: 1, Name: "d", Boot: 1}, Seq: 6}
	c.kill("d")
	c.start("e")
	c.run(5 * time.Second)
	d := c.tables[c.holder(0, 0)].Check(keyIn(0), tier, 0, c.now)
	if dropped := c.up["e"].LateCounts().Dropped; dropped != 1 || d.Exactness != limiter.Degraded || d.Remaining != 19 {
		t.Errorf("%d partitions are reported as dropped, and the answer is %+v", dropped, d)
	}
}

func TestAForgottenDiskIsNotAwaitedButStillMerged(t *testing.T) {
	c, tier := lateCluster(t, "a")
	c.start("a")
	c.run(5 * time.Second)
	a := c.up["a"]
	if a.ForgetDisk(c.now, "d") || !a.ForgetDisk(c.now, "b") || !a.ForgetDisk(c.now, "b") {
		t.Error("ForgetDisk must know b, even twice, and must not know d")
	}
	if _, missing := a.IncompletePartitions(); !slices.Equal(missing, []string{"c"}) || a.LateCounts().Missed != 1 || a.LateCounts().Lost != 0 {
		t.Errorf("the disks of %v are awaited, want only c's; the counts are %+v", missing, a.LateCounts())
	}
	c.start("b")
	c.run(5 * time.Second)
	c.wantRemaining(tier, 20-6)
}

func TestADiskCanBeForgottenBeforeAPartitionBegins(t *testing.T) {
	c, _ := lateCluster(t, "a")
	c.start("a")
	for _, name := range []string{"b", "c"} {
		if !c.up["a"].ForgetDisk(c.now, name) {
			t.Errorf("%s is not known", name)
		}
	}
	c.run(5 * time.Second)
	if n, missing := c.up["a"].IncompletePartitions(); n != 1 || len(missing) > 0 {
		t.Errorf("%d partitions are incomplete, want 1, and the disks of %v are awaited", n, missing)
	}
}

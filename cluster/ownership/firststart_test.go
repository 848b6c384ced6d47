package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A warm-up follows a partition to the nodes that join. It ends with a failure, whether counts are lost or
// a copy takes over.
func TestOnlyAFirstStartIsAWarmUp(t *testing.T) {
	const partitions = 61
	tier := tierOf(t, 20)
	c := newCluster(t, partitions, 1, "a")
	explain := func(p limiter.PartitionID) (limiter.Exactness, time.Duration) {
		d, windows := c.tables[c.holder(p, 0)].Explain(keyIn(p), tier, 0, c.now)
		return d.Exactness, windows[0].WarmUp
	}
	_, first := explain(0)
	end := c.now.Add(first)
	if first < 10*time.Minute-5*time.Second || first > 10*time.Minute {
		t.Fatalf("within 5s of the start, a window of 10m warms up for %v", first)
	}
	c.start("b", "c", "d")
	c.run(10 * time.Second)
	for p := range limiter.PartitionID(partitions) {
		if e, left := explain(p); e != limiter.Degraded || (end.Sub(c.now)-left).Abs() > time.Second {
			t.Errorf("partition %d at %s: exactness %d for %v, want %v", p, c.holder(p, 0), e, left, end.Sub(c.now))
		}
	}

	lost, promoted, untouched := c.partitionOf("a", "b"), c.partitionOf("a", "c"), c.partitionOf("c", "d")
	c.kill("a")
	c.kill("b")
	c.run(30 * time.Second)
	for p, want := range map[limiter.PartitionID]bool{lost: false, promoted: false, untouched: true} {
		if e, left := explain(p); e != limiter.Degraded || (left > 0) != want {
			t.Errorf("partition %d after the failure: exactness %d, warm-up %v, want one: %v", p, e, left, want)
		}
	}
}

func TestDiscardedFilesEndTheWarmUp(t *testing.T) {
	c, tier := newCluster(t, 1, 1, "a", "b"), tierOf(t, 20)
	c.run(5 * time.Second)
	c.files = map[string]*memoryFiles{"c": filesOf(newTable(t, 1, tier, 11, c.now.Add(-5*time.Second)), 1, 99, "c")}
	c.start("c")
	c.run(5 * time.Second)
	if dropped := c.up["c"].LateCounts().Dropped; dropped != 1 {
		t.Fatalf("c discarded the files of %d partitions, want 1", dropped)
	}
	if d, windows := c.tables[c.holder(0, 0)].Explain(keyIn(0), tier, 0, c.now); d.Exactness != limiter.Degraded || windows[0].WarmUp != 0 {
		t.Errorf("exactness %d with a warm-up of %v, want degraded without one", d.Exactness, windows[0].WarmUp)
	}
}

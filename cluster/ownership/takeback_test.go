package ownership_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A copy replaces its silent holder, and falls silent itself before any node has its snapshot. The first holder, which has
// yielded, takes the partition back. Both went on from one state, whose units count once.
func TestAPartitionThatIsTakenBackCountsNothingTwice(t *testing.T) {
	for _, n := range []struct{ unreplicated, interim int }{{0, 0}, {0, 3}, {2, 0}, {2, 3}} {
		t.Run(fmt.Sprintf("%+v", n), func(t *testing.T) {
			c := newCluster(t, 7, 1, "a", "b", "c")
			p, tier := c.partitionOf("a", "b"), tierOf(t, 100)
			c.admit("a", p, tier, 20)
			c.run(time.Second)

			c.noReplication = true // as when snapshots wait behind those of other partitions
			c.admit("a", p, tier, n.unreplicated)
			c.side["a"] = 1 // gossip does not notice
			c.run(time.Second)
			c.admit("b", p, tier, n.interim)
			c.side["a"] = 0
			c.run(300 * time.Millisecond)
			if c.up["a"].Route(p).Held {
				t.Fatal("a has not yielded")
			}

			c.side["b"] = 1
			c.run(1500 * time.Millisecond)
			c.admit("a", p, tier, 1)
			c.side["b"], c.noReplication = 0, false
			c.run(10 * time.Second)
			if got, want := 100-int(c.remaining(p, tier)), 21+n.unreplicated+n.interim; got != want {
				t.Errorf("%d units are counted, and %d were admitted", got, want)
			}
		})
	}
}

// The link to a copy that has taken over comes back, but fails again before any snapshot has arrived. The first holder has
// yielded meanwhile. It must go on from its own state, which came from a disk.
func TestAPartitionThatIsTakenBackKeepsItsStoredCounts(t *testing.T) {
	for repaired := 300 * time.Millisecond; repaired <= 2*time.Second; repaired += 100 * time.Millisecond {
		c, tier := newCluster(t, 1, 1), tierOf(t, 20)
		c.files = map[string]*memoryFiles{}
		for _, name := range []string{"a", "b", "c"} {
			c.files[name] = filesOf(newTable(t, 1, tier, 6, c.now), 1, 9, "a", "b", "c")
		}
		c.start("a", "b", "c")
		c.run(5 * time.Second)
		first := c.holder(0, 0)
		second := c.up[first].RegisteredCopies(0)[0]
		c.move(second, 1)
		c.run(5 * time.Second)
		c.admit(first, 0, tier, 2)
		c.admit(second, 0, tier, 1)
		c.run(time.Second)

		c.noReplication = true // as when snapshots wait behind those of other partitions
		c.move(second, 0)
		c.run(repaired)
		if c.up[first].Route(0).Held {
			t.Fatalf("%s has not yielded", first)
		}
		c.side[second], c.noReplication = 1, false // gossip does not notice
		c.run(4 * time.Second)
		if left := c.remaining(0, tier); left != 12 {
			t.Errorf("after a repair of %v, %d of 20 units are left, want 12", repaired, left)
		}
		c.move(second, 0)
		c.run(10 * time.Second)
		if left := c.remaining(0, tier); left != 11 {
			t.Errorf("after repairs of %v and 10 s, %d of 20 units are left, want 11", repaired, left)
		}
	}
}

// A link comes back, and fails again before gossip has told all nodes, or just after. Both sides must still have the counts
// that they had during the first failure.
func TestBothSidesKeepTheirCountsIfGossipIsLateForARepair(t *testing.T) {
	for _, nodes := range [][]string{{"a", "b", "c"}, {"a", "b", "c", "d"}} {
		for _, repaired := range []time.Duration{500 * time.Millisecond, 1500 * time.Millisecond, 10 * time.Second} {
			for _, told := range []struct{ atOnce, lastMoment []string }{
				{}, {atOnce: nodes[:2]}, {atOnce: nodes[2:]}, {lastMoment: nodes[:1]}, {lastMoment: nodes[2:]}, {lastMoment: nodes},
			} {
				t.Run(fmt.Sprint(nodes, repaired, told), func(t *testing.T) {
					c, tier := newCluster(t, 23, 1, nodes...), tierOf(t, 20)
					for p := range limiter.PartitionID(c.partitions) {
						c.admit(c.holder(p, 0), p, tier, 6)
					}
					c.run(time.Second)
					before := c.cutOffAndCount(nodes[2:], tier)

					clear(c.side)
					for _, name := range told.atOnce {
						c.updateView(name)
					}
					c.run(repaired)
					c.noReplication = true // as when snapshots wait behind those of other partitions
					for _, name := range told.lastMoment {
						c.updateView(name)
					}
					c.run(300 * time.Millisecond)
					c.noReplication = false
					for at, left := range c.cutOffAndCount(nodes[2:], tier) {
						if left > before[at] {
							t.Errorf("%s has %d units left, and had %d", at, left, before[at])
						}
					}
				})
			}
		}
	}
}

// cutOffAndCount moves nodes to side 1, and returns how many units of each partition's key are left on each side 5 s later.
func (c *cluster) cutOffAndCount(nodes []string, tier *limiter.Tier) map[string]uint32 {
	for _, name := range nodes {
		c.side[name] = 1
	}
	c.updateViews()
	c.run(5 * time.Second)
	left := map[string]uint32{}
	for side := range 2 {
		for p := range limiter.PartitionID(c.partitions) {
			left[fmt.Sprintf("partition %d on side %d", p, side)] = c.tables[c.holder(p, side)].Check(keyIn(p), tier, 0, c.now).Remaining
		}
	}
	return left
}

// If gossip stays cut, the copies that were kept for its return are deleted in the end.
func TestCopiesDoNotWaitForGossipForEver(t *testing.T) {
	const partitions = 23
	c := newCluster(t, partitions, 1, "a", "b", "c", "d")
	copies := func() (sum int) {
		for _, m := range c.up {
			_, n := m.CountPartitions()
			sum += n
		}
		return sum
	}
	c.move("c", 1)
	c.move("d", 1)
	c.run(5 * time.Second)
	clear(c.side)
	c.updateView("a")
	c.run(5 * time.Second)
	if n := copies(); n <= partitions {
		t.Errorf("5 s after the repair there are %d copies of %d partitions, want more", n, partitions)
	}
	c.run(20 * time.Second)
	if n := copies(); n != partitions {
		t.Errorf("25 s after the repair there are %d copies of %d partitions", n, partitions)
	}
}

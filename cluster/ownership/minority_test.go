package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// undecided returns how many partitions no node may decide for.
func (c *cluster) undecided() (n int) {
	for p := range limiter.PartitionID(c.partitions) {
		decided := false
		for name := range c.up {
			decided = decided || c.mayDecide(name, p)
		}
		if !decided {
			n++
		}
	}
	return n
}

// generations returns the generation of each partition that a node knows of.
func (c *cluster) generations(name string) []ownership.Generation {
	list := make([]ownership.Generation, c.partitions)
	for p := range list {
		list[p] = c.up[name].Route(limiter.PartitionID(p)).Gen
	}
	return list
}

// The smaller side of a split stops deciding before gossip notices the split, even if it has both the holder
// and the copy of a partition: the larger side may have replaced them by then.
func TestSmallerSideStopsBeforeGossipNotices(t *testing.T) {
	c := newCluster(t, 40, 3, "a", "b", "c", "d", "e")
	p := c.partitionOf("a", "b")
	c.side["a"], c.side["b"] = 1, 1 // without new views
	c.run(ownership.FailoverTimeout + ownership.TickInterval)
	for p := range limiter.PartitionID(c.partitions) {
		for _, name := range []string{"a", "b"} {
			if c.mayDecide(name, p) {
				t.Errorf("%s hears one other member of five, and decides for partition %d", name, p)
			}
		}
	}
	c.side["a"], c.side["b"] = 0, 0
	c.run(time.Second)
	if got := c.holder(p, 0); got != "a" {
		t.Errorf("after a split that gossip did not notice %s decides, not a", got)
	}
}

// If only gossip is cut, a node may see too few members while all others still hear it. It hands its
// partitions over to them. Once it kept them, and no node decided for them.
func TestNodeWithTooFewMembersHandsOver(t *testing.T) {
	c := newCluster(t, 50, 2, "a", "b", "c")
	tier := tierOf(t, 10)
	for p := range limiter.PartitionID(c.partitions) {
		c.admit(c.holder(p, 0), p, tier, 6)
	}
	c.setView("a", []ring.Member{{Name: "a", Boot: 1}})
	for _, name := range []string{"b", "c"} {
		c.setView(name, []ring.Member{{Name: "b", Boot: 1}, {Name: "c", Boot: 1}})
	}
	c.run(time.Second)
	if n := c.undecided(); n > 0 {
		t.Errorf("no node decides for %d partitions", n)
	}
	for p := range limiter.PartitionID(c.partitions) {
		if n := c.remaining(p, tier); n != 4 {
			t.Errorf("partition %d: 6 of 10 were admitted, and %d remain", p, n)
		}
	}
	if held, _ := c.up["a"].CountPartitions(); held > 0 || c.up["a"].RefusesCalls() {
		t.Errorf("the node holds %d partitions, and refuses calls: %v", held, c.up["a"].RefusesCalls())
	}
	c.move("a", 1)
	c.run(time.Second)
	if !c.up["a"].RefusesCalls() {
		t.Error("a node that hears no other does not refuse calls")
	}
}

// If all nodes see too few members, none hands its partitions to another. Otherwise they would pass them to
// and fro.
func TestNodesWithTooFewMembersKeepTheirPartitions(t *testing.T) {
	c := newCluster(t, 50, 3, "a", "b", "c")
	c.keepsGenerations("a")
	if !c.up["a"].RefusesCalls() || !c.up["b"].RefusesCalls() {
		t.Error("a node decides with too few members")
	}
}

// keepsGenerations kills c, and wants that no partition changes hands after that, as far as the named node
// knows.
func (c *cluster) keepsGenerations(name string) {
	c.t.Helper()
	c.kill("c")
	c.run(2 * time.Second)
	before := c.generations(name)
	c.run(5 * time.Second)
	for p, gen := range c.generations(name) {
		if gen != before[p] {
			c.t.Errorf("partition %d went from %v to %v", p, before[p], gen)
		}
	}
}

// A node that receives nothing cannot renew its permits, though the others hear it. They replace it.
func TestNodeThatReceivesNothingIsReplaced(t *testing.T) {
	c := newCluster(t, 50, 1, "a", "b", "c")
	c.deaf = "a"
	c.run(1300 * time.Millisecond)
	if n := c.undecided(); n > 0 {
		t.Errorf("no node decides for %d partitions", n)
	}
	c.deaf = ""
	c.run(5 * time.Second)
	if held, _ := c.up["a"].CountPartitions(); held == 0 || c.undecided() > 0 {
		t.Errorf("once it receives messages again it holds %d partitions, and no node decides for %d", held, c.undecided())
	}
}

// A node that starts hears a holder, while gossip finds nobody for it: it then starts alone, and must not begin with no
// state what the other decides for.
func TestNodeThatStartsAloneHeedsTheHolderItHears(t *testing.T) {
	c := newCluster(t, 20, 1, "a")
	c.startWithoutView("b")
	c.setView("a", []ring.Member{{Name: "a", Boot: 1}, {Name: "b", Boot: 1}})
	c.run(3 * time.Second)
	c.setView("b", []ring.Member{{Name: "b", Boot: 1}})
	for p := range limiter.PartitionID(c.partitions) {
		if c.up["b"].Route(p).Held {
			t.Errorf("b begins partition %d, which a holds", p)
		}
	}
}

package ownership_test

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// newZonedCluster returns a cluster whose nodes are in the zone that their name starts with.
func newZonedCluster(t *testing.T, names ...string) *cluster {
	c := newCluster(t, 200, 1, names...)
	c.zone = func(name string) string { return name[:1] }
	c.updateViews()
	c.run(2 * time.Second)
	return c
}

// wantCopiesElsewhere checks that each partition that the nodes hold has a registered copy in another zone.
func (c *cluster) wantCopiesElsewhere(names ...string) {
	c.t.Helper()
	for _, name := range names {
		for p := range limiter.PartitionID(c.partitions) {
			copies := c.up[name].RegisteredCopies(p)
			if c.up[name].Route(p).Held && !slices.ContainsFunc(copies, func(o string) bool { return o[0] != name[0] }) {
				c.t.Fatalf("%s holds partition %d with copies at %v", name, p, copies)
			}
		}
	}
}

func TestACopyStaysInAnotherZoneWhilePartitionsMove(t *testing.T) {
	c := newZonedCluster(t, "a1", "b1", "b2")
	c.delay = func(*ownership.Frame) time.Duration { return 4 * clusterStep } // so partitions wait for their handoff
	watch := func() {
		t.Helper()
		for range 3 * time.Second / clusterStep {
			c.run(clusterStep)
			c.wantCopiesElsewhere(c.names()...)
		}
	}
	c.start("a2")
	watch()
	c.draining["b1"] = true
	c.updateViews()
	watch()
	c.wantShare("b1", 0, 0)
}

func TestTheCopyOfAnUnreachableSuccessorGoesToAnotherZone(t *testing.T) {
	c := newZonedCluster(t, "a1", "a2", "a3", "b1", "b2")
	c.side["b1"] = 1 // gossip doesn't notice
	c.run(8 * time.Second)
	c.wantCopiesElsewhere("a1", "a2", "a3")
	if s := c.up["a1"].Status(); s.InOneZone != 0 || s.Held == 0 {
		t.Errorf("with one node left in the other zone: %+v", s)
	}

	c.side["b2"] = 1
	c.run(8 * time.Second)
	if s := c.up["a1"].Status(); s.InOneZone != s.Held || s.Uncopied != 0 {
		t.Errorf("without the other zone: %+v", s)
	}
}

func TestTheLastNodeOfAZoneCanLeave(t *testing.T) {
	c := newZonedCluster(t, "a1", "a2", "b1")
	c.draining["b1"] = true
	c.updateViews()
	c.run(2 * time.Second)
	c.wantShare("b1", 0, 0)
	if s := c.up["a1"].Status(); s.InOneZone != 0 || s.Uncopied != 0 {
		t.Errorf("got %+v", s)
	}
}

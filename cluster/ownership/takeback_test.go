package ownership_test

import (
	"fmt"
	"testing"
	"time"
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

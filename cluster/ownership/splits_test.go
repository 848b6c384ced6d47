package ownership_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// The node b is cut off and takes over the partition whose copy it had. It has the later generation, but goes on only
// if it has served a request.
func TestASideThatHasDecidedNothingYields(t *testing.T) {
	for name, test := range map[string]struct {
		servedByB int
		loser     string
	}{
		"b is idle":    {0, "b"},
		"b has served": {1, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			c, tier := newCluster(t, 31, 1, "a", "b", "c"), tierOf(t, 10)
			p := c.partitionOf("a", "b")
			c.move("b", 1)
			c.run(5 * time.Second)
			c.admit("a", p, tier, 3)
			c.admit("b", p, tier, test.servedByB)
			c.onMessage = func(from, _ string, msg *ownership.Message) {
				for i := 0; msg.Frame != nil && i < len(msg.Frame.MergeRequests); i++ {
					if msg.Frame.MergeRequests[i].Partition == p && from != test.loser {
						t.Errorf("%s has yielded, want %s", from, test.loser)
					}
				}
			}
			c.move("b", 0)
			c.run(5 * time.Second)
			if used := 10 - int(c.remaining(p, tier)); used != 3+test.servedByB {
				t.Errorf("%d units count, want %d", used, 3+test.servedByB)
			}
		})
	}
}

func TestASplitEndsWhenItsNodesHaveBeenBackForAWhile(t *testing.T) {
	c := newCluster(t, 3, 1, "a", "b", "c")
	countSplits := func() (n int) {
		for _, table := range c.tables {
			for p := range limiter.PartitionID(c.partitions) {
				for _, split := range table.Splits(p) {
					n += min(len(split.Away), 1)
				}
			}
		}
		return n
	}
	c.move("b", 1)
	c.run(3 * time.Minute) // the nodes forget each other
	during := countSplits()
	c.move("b", 0)
	c.run(10 * time.Second)
	soonAfter := countSplits()
	c.run(30 * time.Second)
	if after := countSplits(); during == 0 || soonAfter == 0 || after > 0 {
		t.Errorf("the nodes have %d splits, then %d, and %d in the end", during, soonAfter, after)
	}
}

// Each log is far below what one partition may keep, but together they don't fit. The largest are given up.
func TestTheLogsForAMissingNodeHaveOneLimit(t *testing.T) {
	const partitions, limit = 60, 1_000_000
	c, tier := newCluster(t, partitions, 1, "a", "b"), tierOf(t, limit)
	c.move("b", 1)
	c.run(5 * time.Second)
	requests := func(p limiter.PartitionID) int { return 10 + 4000*min(int(p), 1) }
	for p := range limiter.PartitionID(partitions) {
		c.admit("a", p, tier, requests(p))
		c.admit("b", p, tier, 1)
		c.run(ownership.TickInterval)
		if kept := c.up["a"].KeptLogBytes(); kept > maxKeptLogs+maxKeptLogs/8 {
			t.Fatalf("the logs take %d bytes", kept)
		}
	}
	c.move("b", 0)
	c.run(10 * time.Second)
	compared := 0
	for p := range limiter.PartitionID(partitions) {
		switch used := limit - int(c.remaining(p, tier)); {
		case used == requests(p) && p > 0:
			compared++
		case used != requests(p)+1:
			t.Errorf("partition %d counts %d of %d requests", p, used, requests(p)+1)
		}
	}
	if compared == 0 || c.up["a"].LastLogOverflow() == 0 || c.up["b"].LastLogOverflow() != 0 {
		t.Errorf("%d logs were given up, a last at %d and b at %d",
			compared, c.up["a"].LastLogOverflow(), c.up["b"].LastLogOverflow())
	}
}

// The holder a yields to z, and dies before its changes have arrived. Its copy has been replaced by then.
func TestACopyStandsInForAHolderThatDiesAtTheRepair(t *testing.T) {
	const limit = 400
	c, tier := newCluster(t, 31, 1, "a", "b", "z"), dayTier(t, limit)
	for _, m := range c.up {
		m.LongestWindow = 24 * time.Hour
	}
	p := c.partitionOf("a", "z")
	c.move("z", 1)
	c.run(5 * time.Second)
	c.admit("a", p, tier, 8)
	c.admit("z", p, tier, 1)
	c.run(time.Second)
	c.delay = func(f *ownership.Frame) time.Duration {
		if _, runs := c.up["a"]; runs && len(f.MergeRequests) > 0 {
			return time.Hour
		}
		return 0
	}
	c.noReplication = true // or a would get the partition back at once, and merge its changes itself
	c.move("z", 0)
	c.run(200 * time.Millisecond)
	c.draining["a"], c.noReplication = true, false
	c.updateViews()
	c.run(2500 * time.Millisecond)
	c.kill("a")
	c.run(10 * time.Second)
	if used := limit - c.remaining(p, tier); used != 8 {
		t.Errorf("%d units count, want the 8 of the side with more", used)
	}
}

// b is alone on its side, grants a reservation, and restarts from its disk before the run ends.
func TestAReservationOutlivesTheRestartOfItsSide(t *testing.T) {
	const limit = 400
	month := limiter.Window{Limit: limit, Per: limiter.CalendarMonth}
	monthly, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{month}})
	if err != nil {
		t.Fatal(err)
	}
	for _, order := range []string{
		"start settle repair", "start repair settle", "start renew repair settle",
		"repair start settle", "repair renew start settle", "repair settle start", "repair renew settle start",
	} {
		for name, key := range map[string]struct {
			tier   *limiter.Tier
			checks int // on each side
		}{"a key in use": {dayTier(t, limit), 4}, "the first call of a month": {monthly, 0}} {
			t.Run(order+"/"+name, func(t *testing.T) {
				c := newCluster(t, 1, 1, "a", "b")
				c.tier = key.tier
				c.admit(c.holder(0, 0), 0, key.tier, key.checks)
				c.run(time.Second)
				c.move("b", 1)
				c.run(5 * time.Second)
				c.admit("b", 0, key.tier, key.checks)
				ref := c.reserve("b", key.tier, 100)
				c.run(time.Second)
				c.stopToDisk("b", "a", "b")
				c.endRunInOrder(order, ref, 3)
				if used, want := limit-c.remaining(0, key.tier), 2*key.checks+3; int(used) != want {
					t.Errorf("%d units count, want %d", used, want)
				}
			})
		}
	}
}

// endRunInOrder starts b, repairs the network, and renews and settles a lease on b's side, in the given order.
func (c *cluster) endRunInOrder(order string, ref limiter.LeaseRef, cost limiter.Cost) {
	c.t.Helper()
	for step := range strings.FieldsSeq(order) {
		var err error
		switch step {
		case "start":
			c.start("b")
		case "repair":
			c.move("b", 0)
		case "renew":
			_, err = c.tables[c.holder(0, c.side["b"])].Renew(ref, time.Minute, c.tier, c.now)
		case "settle":
			_, _, err = c.tables[c.holder(0, c.side["b"])].SettleMeters(ref, &cost, nil, c.now)
		}
		if err != nil {
			c.t.Fatal(err)
		}
		for _, m := range c.up {
			m.LongestWindow = 24 * time.Hour
		}
		c.run(5 * time.Second)
	}
}

// reserve has a node grant a reservation of the key in partition 0.
func (c *cluster) reserve(name string, tier *limiter.Tier, estimate limiter.Cost) limiter.LeaseRef {
	c.t.Helper()
	a := limiter.Acquisition{
		Key: keyIn(0), Tier: tier, Run: limiter.RunHashOf(1, 0), TTL: time.Minute, Nonce: 1, NoSlot: true, Cost: &estimate,
	}
	g, err := c.tables[name].Acquire(&a, c.now)
	if err != nil || !g.Granted {
		c.t.Fatal(g, err)
	}
	return limiter.LeaseRef{Key: a.Key, Run: a.Run, Nonce: g.Nonce, NoSlot: true}
}

// stopToDisk ends the holder of partition 0, and leaves its state in files that name the members.
func (c *cluster) stopToDisk(name string, members ...string) {
	f := filesOf(c.tables[name].Table, 1, 0, members...)
	_, last := c.tables[name].Capture(0, limiter.Scope{})
	f.lastRun.Clean, f.stored.Position = true, ownership.Position{Gen: c.up[name].Route(0).Gen, Seq: last}
	c.files = map[string]*memoryFiles{name: f}
	delete(c.up, name)
	c.updateViews()
}

// c has neither the partition nor its copy. It gets only a release, and is down at the repair.
func TestACostOnTheDiskOfASideWithoutHitsCounts(t *testing.T) {
	const limit = 400
	c, tier := newCluster(t, 1, 1, "a", "b", "c"), dayTier(t, limit)
	holder := c.holder(0, 0)
	far := slices.DeleteFunc(c.names(), func(name string) bool {
		return name == holder || slices.Contains(c.up[holder].RegisteredCopies(0), name)
	})[0]
	ref := c.reserve(holder, tier, 100)
	c.move(far, 1)
	c.run(15 * time.Second)
	if _, settled, err := c.tables[far].SettleMeters(ref, new(limiter.Cost(3)), nil, c.now); settled || err != nil {
		t.Fatal(settled, err)
	}
	c.stopToDisk(far, "a", "b", "c")
	c.side[far] = 0
	c.start(far)
	c.run(10 * time.Second)
	if used := limit - c.remaining(0, tier); used != 3 {
		t.Errorf("%d units count, want 3", used)
	}
}

package ownership_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

func (c *cluster) wantUnsteady(want int, when string) {
	c.t.Helper()
	got := 0
	for _, m := range c.up {
		got += m.CountUnsteady()
	}
	if got != want {
		c.t.Errorf("%s: the nodes evaluate %d partitions at each tick, want %d", when, got, want)
	}
}

func TestWorkFollowsChange(t *testing.T) {
	for _, names := range [][]string{{"a"}, {"a", "b"}, {"a", "b", "c", "d"}} {
		c := newCluster(t, 31, 1, names...)
		c.wantUnsteady(0, "after the start")
		c.admit(c.holder(7, 0), 7, tierOf(t, 10), 1)
		c.run(clusterStep)
		c.wantUnsteady(min(2, 2*(len(names)-1)), "after a check") // at the holder and at its copy
		c.run(3 * ownership.TickInterval)
		c.wantUnsteady(0, "after its acknowledgement")
		c.start("e")
		c.run(5 * time.Second)
		c.wantUnsteady(0, "after a node has joined")
		c.draining["a"] = true
		c.updateViews()
		c.run(5 * time.Second)
		c.kill("a")
		c.run(12 * time.Minute) // the last node keeps its log for the longest window
		c.wantUnsteady(0, "after a node has left")
	}
}

// The oracle is a machine in which no partition is ever steady.
func TestSteadyPartitionsChangeNoMessageAndNoPermit(t *testing.T) {
	for seed := range uint64(30) {
		got, want := recordTrouble(t, seed, func(*ownership.Machine) {}), recordTrouble(t, seed, (*ownership.Machine).DisturbAll)
		for i := range min(len(got), len(want)) {
			if got[i] != want[i] {
				t.Fatalf("seed %d, line %d:\n got %s\nwant %s", seed, i, got[i], want[i])
			}
		}
		if len(got) != len(want) {
			t.Fatalf("seed %d: %d lines, want %d", seed, len(got), len(want))
		}
	}
}

// recordTrouble puts a cluster through random trouble, and returns all messages and routes.
func recordTrouble(t *testing.T, seed uint64, beforeEvent func(*ownership.Machine)) (lines []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	names := []string{"a", "b", "c", "d"}[:1+random.IntN(4)]
	c := newCluster(t, 5, 1+random.IntN(2), names...)
	c.beforeEvent = beforeEvent
	c.onMessage = func(from, to string, msg *ownership.Message) {
		lines = append(lines, fmt.Sprint(c.now, from, to, describeMessage(msg)))
	}
	for step := range 12 {
		c.makeTrouble(random, fmt.Sprint("new-", step))
		for range random.IntN(30) {
			c.admitAnywhere(limiter.PartitionID(random.IntN(4 * c.partitions)))
			c.run(time.Duration(1+random.IntN(10)) * clusterStep)
			for _, name := range c.names() {
				for p := range limiter.PartitionID(c.partitions) {
					until, _ := c.tables[name].PermitOf(p)
					lines = append(lines, fmt.Sprint(c.now, name, p, c.up[name].Route(p), until, c.up[name].HolderDecided(p)))
				}
			}
		}
	}
	return lines
}

func (c *cluster) makeTrouble(random *rand.Rand, newName string) {
	name := c.names()[random.IntN(len(c.up))]
	switch random.IntN(10) {
	case 0:
		c.start(newName)
	case 1:
		if len(c.up) > 1 {
			c.kill(name)
		}
	case 2:
		c.move(name, 1)
	case 3:
		c.side[name] = 1 // and gossip doesn't notice
	case 4:
		c.deaf = name
	case 5:
		c.noReplication = true
	case 6:
		delay := time.Duration(random.IntN(60)) * clusterStep
		c.delay = func(*ownership.Frame) time.Duration { return delay }
	default:
		clear(c.side)
		c.deaf, c.noReplication, c.delay = "", false, nil
		c.updateViews()
	}
}

// admitAnywhere counts a request at each node that may decide for p, if there is such a partition.
func (c *cluster) admitAnywhere(p limiter.PartitionID) {
	for _, name := range c.names() {
		if int(p) < c.partitions && c.mayDecide(name, p) {
			c.admit(name, p, tierOf(c.t, 100_000), 1)
			c.up[name].Replicate(c.now)
		}
	}
}

// describeMessage leaves out states, and the order of pledges for different partitions.
func describeMessage(msg *ownership.Message) []string {
	var items []string
	if f := msg.Frame; f != nil {
		items = append(items, fmt.Sprint("frame", f.Heartbeat, f.VoteRequests, f.VoteReplies, f.Withdrawals, f.CopyRemovals, len(f.Commits)))
		for _, r := range f.PledgeRequests {
			items = append(items, fmt.Sprint("request", r))
		}
		for _, r := range f.PledgeReplies {
			items = append(items, fmt.Sprint("reply", r))
		}
	}
	if b := msg.Replication; b != nil {
		items = append(items, fmt.Sprint("batch", len(b.Snapshots), len(b.Deltas), len(b.Acks), b.DelayAcks))
	}
	slices.Sort(items)
	return items
}

func TestCheckInvariantsFindsASkippedPartitionWithWork(t *testing.T) {
	c := newCluster(t, 1, 1, "a", "b")
	m := c.up[c.holder(0, 0)]
	if err := m.CheckInvariants(); err != nil {
		t.Fatal(err)
	}
	m.MinMembers = 3 // behind the machine's back, so the permit should end
	if m.CheckInvariants() == nil {
		t.Error("no error")
	}
}

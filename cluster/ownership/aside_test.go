package ownership_test

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// setAside sets a node aside in all views, or none for "", and then lets the time d pass. The views
// have the nodes of all sides.
func (c *cluster) setAside(name string, d time.Duration) {
	var members []ring.Member
	for _, o := range c.names() {
		members = append(members, ring.Member{Name: o, Boot: 1, Aside: o == name})
	}
	for _, o := range c.names() {
		c.setView(o, members)
	}
	c.run(d)
}

func (c *cluster) wantShare(name string, held, copies int) {
	c.t.Helper()
	if h, n := c.up[name].CountPartitions(); h != held || n != copies {
		c.t.Errorf("%s has %d partitions and %d copies, want %d and %d", name, h, n, held, copies)
	}
}

// With MinMembers 3, the other two decide only because the node that is aside still counts.
func TestNodeIsSetAsideAndReturns(t *testing.T) {
	for minMembers := 1; minMembers <= 3; minMembers++ {
		c, tier := newCluster(t, 30, minMembers, "a", "b", "c"), tierOf(t, 10)
		p := c.partitionOf("c", "a")
		held, copies := c.up["c"].CountPartitions()
		c.admit("c", p, tier, 3)
		c.setAside("c", 2*time.Second)
		c.wantShare("c", 0, 0)
		c.admit("a", p, tier, 3)
		c.setAside("", 2*time.Second)
		c.wantShare("c", held, copies)
		if got := c.remaining(p, tier); got != 4 {
			t.Errorf("MinMembers %d: %d units remain, want 4", minMembers, got)
		}
	}
}

func TestSettingAsideAppliesRightAfterAPause(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c")
	c.up["c"].Suspended(c.now)
	c.setAside("c", 500*time.Millisecond)
	c.wantShare("c", 0, 0)
}

func TestDrainingAppliesRightAfterAPause(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c")
	c.up["c"].Suspended(c.now)
	for _, name := range c.names() {
		c.setView(name, []ring.Member{{Name: "a", Boot: 1}, {Name: "b", Boot: 1}, {Name: "c", Boot: 1, Draining: true}})
	}
	c.run(500 * time.Millisecond)
	c.wantShare("c", 0, 0)
}

func TestViewThatAlsoDropsAMemberWaitsAfterAPause(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c", "d")
	held, copies := c.up["c"].CountPartitions()
	c.up["c"].Suspended(c.now)
	c.setView("c", []ring.Member{{Name: "a", Boot: 1}, {Name: "b", Boot: 1}, {Name: "c", Boot: 1, Aside: true}})
	c.run(500 * time.Millisecond)
	c.wantShare("c", held, copies)
}

func TestNodeThatIsAsideIsTheLastResortForCopies(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c", "d")
	c.setAside("d", 2*time.Second)
	c.side["b"] = 1 // gossip doesn't notice
	c.run(2 * time.Second)
	c.wantShare("d", 0, 0)

	c.kill("b")
	c.setAside("d", 2*time.Second)
	c.side["c"] = 1
	c.run(2 * time.Second)
	c.wantShare("d", 0, c.partitions)

	c.side["c"] = 0
	c.run(3 * time.Second)
	c.wantShare("d", 0, 0)
}

// Holders drop the copies of a silent node without telling it.
func TestNodeThatIsAsideDeletesUnusedCopies(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c")
	p := c.partitionOf("a", "c")
	c.side["c"] = 1
	c.setAside("c", time.Second)
	if got := c.up["a"].RegisteredCopies(p); !slices.Equal(got, []string{"b"}) {
		t.Fatalf("the copies are at %v, want b", got)
	}
	c.side["c"] = 0
	for range 8 { // it never runs for a whole second
		c.up["c"].Suspended(c.now)
		c.run(400 * time.Millisecond)
	}
	c.wantShare("c", 0, 0)
}

func TestNodeThatIsAsideKeepsTheOnlyCopyAfterAPause(t *testing.T) {
	c, tier := newCluster(t, 30, 1, "a", "b", "c"), tierOf(t, 10)
	p := c.partitionOf("a", "c")
	c.side["b"] = 1
	c.setAside("c", 2*time.Second)
	c.admit("a", p, tier, 6)
	c.run(100 * time.Millisecond)
	delete(c.up, "a")
	delete(c.up, "b")
	c.now = c.now.Add(2 * time.Second) // c is paused while both vanish
	c.run(time.Second)
	c.updateViews()
	c.run(5 * time.Second)
	if got := c.remaining(p, tier); got != 4 {
		t.Errorf("%d units remain, want 4", got)
	}
}

// A copy can't replace a silent member without the vote of a third node.
func TestNodeThatIsAsideVotes(t *testing.T) {
	c := newCluster(t, 30, 2, "a", "b", "c")
	c.setAside("c", 2*time.Second)
	c.side["b"] = 1
	c.run(time.Second)
	for p := range limiter.PartitionID(c.partitions) {
		if !c.mayDecide("a", p) {
			t.Errorf("a doesn't decide for partition %d", p)
		}
	}
}

func TestSettingAsideDoesNotDelayAFailover(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c")
	p := c.partitionOf("c", "a")
	c.side["c"] = 1
	c.run(ownership.PledgeDuration / 2)
	c.setAside("c", ownership.PledgeDuration/2+ownership.TickInterval)
	if !c.mayDecide("a", p) {
		t.Error("a has not replaced the silent holder")
	}
}

// The commit never arrives, and gossip still lists the node. The old holder must not wait for its vote.
func TestReturningNodeFallsSilentDuringAHandoff(t *testing.T) {
	c := newCluster(t, 30, 1, "a", "b", "c")
	c.setAside("c", 2*time.Second)
	var committed []ownership.HandoffCommit
	c.delay = func(f *ownership.Frame) time.Duration {
		if len(f.Commits) == 0 {
			return 0
		}
		committed, c.side["c"] = append(committed, f.Commits...), 1
		return time.Hour
	}
	c.setAside("", 1200*time.Millisecond)
	if len(committed) == 0 {
		t.Fatal("no handoff was committed")
	}
	for _, commit := range committed {
		p := commit.Partition
		if c.up["a"].Route(p).Until <= c.now && c.up["b"].Route(p).Until <= c.now {
			t.Errorf("no node decides for partition %d", p)
		}
	}
}

// Node b has deleted its copies when it returns, but their holder hasn't heard of that yet.
func TestNoHandoffToADeletedCopy(t *testing.T) {
	c, deleted := newCluster(t, 30, 1, "a", "b", "c"), false
	c.delay = func(f *ownership.Frame) time.Duration {
		if len(f.RemovedCopies) == 0 {
			return 0
		}
		deleted = true
		return 50 * time.Millisecond
	}
	c.setAside("b", 0)
	for end := c.now.Add(time.Second); !deleted && c.now < end; {
		c.run(clusterStep)
	}
	if !deleted {
		t.Fatal("no copy was deleted")
	}
	c.setAside("a", 200*time.Millisecond)
	if n := c.undecided(); n > 0 {
		t.Errorf("no node decides for %d partitions", n)
	}
	c.run(2 * time.Second)
	c.wantShare("a", 0, 0)
}

// In steps of 8 partitions, this would take more than 4 s.
func TestNodeBehindASlowLinkHandsOverInFewRoundTrips(t *testing.T) {
	c := newCluster(t, 1021, 1, "a", "b", "c")
	c.delay = func(*ownership.Frame) time.Duration { return 50 * time.Millisecond }
	c.setAside("c", time.Second)
	if held, _ := c.up["c"].CountPartitions(); held > 0 {
		t.Errorf("c still has %d partitions", held)
	}
}

func TestRetryAfterAHandoffCountsOnce(t *testing.T) {
	c, tier := newCluster(t, 30, 1, "a", "b", "c"), tierOf(t, 100)
	key := limiter.Key{Partition: c.partitionOf("c", "a"), ID: limiter.IdentityOf(1, 2)}
	check := func(node string, id uint64, want int) {
		t.Helper()
		d := c.tables[node].CheckIdempotent(key, tier, 1, limiter.CheckIDOf(id, id<<40), c.now)
		if !d.Allowed || int(d.Remaining) != want {
			t.Fatalf("check %d at %s: got %+v, want %d remaining", id, node, d, want)
		}
	}
	c.tables["c"].ListChecks(true)
	for id := 1; id <= 65; id++ {
		check("c", uint64(id), 100-id)
	}
	c.up["c"].Replicate(c.now)
	c.run(2 * time.Second)
	c.setAside("c", 2900*time.Millisecond)
	check("a", 65, 35)
	check("a", 2, 35)
	check("a", 1, 34) // the list had no room for it
	c.run(200 * time.Millisecond)
	check("a", 65, 33) // the handoff didn't extend its time
}

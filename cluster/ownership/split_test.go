package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A node that falls silent while many snapshots are on their way to it gets all of them once it is back. Once
// the lost ones counted against the limit for good, and it got none.
func TestNodeGetsSnapshotsAfterSilence(t *testing.T) {
	c := newCluster(t, 40, 1, "a")
	c.noReplication = true
	c.start("b")
	c.run(300 * time.Millisecond)
	c.side["b"] = 1 // gossip does not notice
	c.run(700 * time.Millisecond)
	c.side["b"], c.noReplication = 0, false
	c.up["a"].LinkReset(c.now, "b")
	c.up["b"].LinkReset(c.now, "a")
	c.run(30 * time.Second)
	for _, name := range c.names() {
		if s := c.up[name].Status(); s.Held != s.Owned || s.Held == 0 || s.Uncopied > 0 {
			t.Errorf("%s after 30 s: %+v", name, s)
		}
	}
}

// A merge request that is older than PledgeDuration is merged all the same, unlike other messages: a large
// one may take as long each time.
func TestLateMergeRequestIsMerged(t *testing.T) {
	c := newCluster(t, 7, 1, "a", "b")
	tier := tierOf(t, 10)
	c.splitAndAdmit(tier)
	c.run(time.Second)
	c.delay = func(f *ownership.Frame) time.Duration {
		if len(f.MergeRequests) > 0 {
			return ownership.PledgeDuration + 100*time.Millisecond
		}
		return 0
	}
	c.draining["b"] = true
	c.move("b", 0)
	c.run(30 * time.Second)
	if c.up["b"].HasUnmergedWrites() {
		t.Error("b drains, and still has unmerged writes")
	}
	for p := range limiter.PartitionID(7) {
		if n := c.remaining(p, tier); n > 0 {
			t.Errorf("partition %d: 12 of 10 were admitted, and %d remain", p, n)
		}
	}
}

// Merge requests on their way to one node have 1 MiB together, or there is only one: the node does little
// else while it merges.
func TestMergeRequestsAreLimited(t *testing.T) {
	const partitions, transit, limit = 8, 300 * time.Millisecond, 1 << 20
	c := newCluster(t, partitions, 1, "a", "b")
	tier := tierOf(t, 10)
	c.move("b", 1)
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(partitions) {
		for i := range uint64(12_000) {
			for _, name := range c.names() {
				c.tables[name].Check(limiter.Key{Partition: p, ID: limiter.IdentityOf(i+1, i*0x9e3779b97f4a7c15)}, tier, 1, c.now)
			}
		}
	}
	inTransit, total := map[string]int{}, 0 // bytes, by sender
	c.delay = func(f *ownership.Frame) time.Duration {
		if len(f.MergeRequests) == 0 {
			return 0
		}
		from, bytes := f.MergeRequests[0].Gen.Name, 0
		for _, r := range f.MergeRequests {
			r.Encode()
			bytes += len(r.State)
		}
		total += bytes
		if alone := inTransit[from] == 0 && len(f.MergeRequests) == 1; !alone && inTransit[from]+bytes > limit {
			t.Errorf("%s sends %d bytes while %d are on their way", from, bytes, inTransit[from])
		}
		inTransit[from] += bytes
		c.schedule(transit, func() { inTransit[from] -= bytes })
		return transit
	}
	c.draining["b"] = true
	c.move("b", 0)
	c.run(20 * time.Second)
	if c.up["a"].HasUnmergedWrites() || c.up["b"].HasUnmergedWrites() || total <= limit {
		t.Errorf("after %d bytes some writes are not merged", total)
	}
}

// A node that yields many partitions at one moment does not encode their states, which are seldom needed.
func TestYieldingEncodesNoStates(t *testing.T) {
	const partitions = 200
	c := newCluster(t, partitions, 1, "a", "b")
	c.splitAndAdmit(tierOf(t, 20))
	c.run(time.Second)
	c.move("b", 0)
	yielded := 0
	for range 20 {
		c.run(clusterStep)
		notHeld := 0
		for _, name := range c.names() {
			notHeld += partitions - c.up[name].Status().Held
		}
		yielded = max(yielded, notHeld)
	}
	for _, name := range c.names() {
		if n := c.tables[name].snapshots; n > 0 {
			t.Errorf("%s encoded %d states", name, n)
		}
	}
	if yielded < partitions {
		t.Fatalf("only %d of %d partitions were yielded", yielded, partitions)
	}
}

// Writes that a node never merges are sent more and more rarely, and do not delay others.
func TestRefusedMergesDelayNoOthers(t *testing.T) {
	const partitions, refused = 200, 100
	c := newCluster(t, partitions, 1, "a", "b")
	for _, table := range c.tables {
		table.refuses = func(p limiter.PartitionID) bool { return p < refused }
	}
	tier := tierOf(t, 20)
	c.splitAndAdmit(tier)
	sent := 0
	c.delay = func(f *ownership.Frame) time.Duration {
		for _, r := range f.MergeRequests {
			if r.Partition < refused {
				sent++
			}
		}
		return 0
	}
	c.draining["b"] = true
	c.move("b", 0)
	c.run(20 * time.Second)
	for p := limiter.PartitionID(refused); p < partitions; p++ {
		if n := c.remaining(p, tier); n > 20-12 {
			t.Errorf("partition %d: 12 of 20 were admitted, and %d remain", p, n)
		}
	}
	if sent == 0 || sent > 8*refused {
		t.Errorf("in 20 s %d requests were sent for %d partitions that cannot be merged", sent, refused)
	}
}

// A dropped copy also lacks what its holder merged later, from a third node. Those requests are older than
// the moment at which the copy was dropped.
func TestDroppedCopyGetsWhatWasMerged(t *testing.T) {
	c := newCluster(t, 7, 1, "a", "c", "h", "k")
	p := c.partitionOf("k", "h")
	tier := tierOf(t, 10)
	c.move("a", 1)
	c.run(5 * time.Second)
	c.admit("a", p, tier, 7)
	c.kill("k")
	c.run(3 * time.Second)
	c.move("c", 2) // h drops the copy at c
	c.run(5 * time.Second)
	c.move("a", 0) // h merges what a has admitted
	c.run(5 * time.Second)
	if got := c.holder(p, 0); got != "h" {
		t.Fatalf("%s holds the partition, not h", got)
	}
	c.continueAtC(p, tier, "a")
}

// A dropped copy also gets the very first request that it lacks.
func TestDroppedCopyGetsTheFirstMissingRequest(t *testing.T) {
	c := newCluster(t, 7, 1, "c", "h", "k")
	p := c.partitionOf("h", "c")
	tier := tierOf(t, 10)
	c.move("c", 1)
	c.admit("h", p, tier, 7)
	c.run(5 * time.Second)
	c.continueAtC(p, tier, "k")
}

// continueAtC has h admit so many requests that its log does not keep them for c. Then the third node dies,
// and h, which drains, hands the partition to c. Of its key 7 of 10 units were admitted, and c must know of
// them.
func (c *cluster) continueAtC(p limiter.PartitionID, tier *limiter.Tier, third string) {
	c.t.Helper()
	wide := tierOf(c.t, 1_000_000)
	for i := range uint64(11_000) {
		c.tables["h"].Check(limiter.Key{Partition: p, ID: limiter.IdentityOf(i+1, i*0x9e3779b97f4a7c15)}, wide, 1, c.now)
		if i%100 == 0 {
			c.run(clusterStep)
		}
	}
	c.run(time.Second)
	c.kill(third)
	c.run(2 * time.Second)
	c.draining["h"] = true
	c.move("c", 0)
	c.run(10 * time.Second)
	if got := c.holder(p, 0); got != "c" {
		c.t.Fatalf("%s holds the partition, not c", got)
	}
	if n := c.remaining(p, tier); n > 3 {
		c.t.Errorf("7 of 10 were admitted, and %d remain", n)
	}
}

// The changes of one merge request are merged in one step. Each step writes a key's history anew, and with
// thousands of changes that once took longer than other nodes wait.
func TestMergeRequestIsMergedInOneStep(t *testing.T) {
	c := newCluster(t, 7, 1, "a", "b", "c")
	tier := tierOf(t, 10_000)
	p := limiter.PartitionID(0)
	holder := c.holder(p, 0)
	copyAt := c.up[holder].RegisteredCopies(p)[0]
	admitted := uint32(0)
	admitFor := func(d time.Duration) {
		for end := c.now.Add(d); c.now < end; c.run(clusterStep) {
			if c.tables[holder].Check(keyIn(p), tier, 1, c.now).Allowed {
				admitted++
			}
		}
	}
	admitFor(2 * time.Second)
	c.move(copyAt, 1)
	admitFor(5 * time.Second)
	c.move(copyAt, 0)
	requests := 0
	c.delay = func(f *ownership.Frame) time.Duration {
		requests += len(f.MergeRequests)
		return 0
	}
	c.run(10 * time.Second)
	merges := 0
	for _, table := range c.tables {
		merges += table.merges
	}
	if merges == 0 || merges > requests {
		t.Errorf("%d requests were merged in %d steps", requests, merges)
	}
	if n := c.remaining(p, tier); n != 10_000-admitted {
		t.Errorf("%d of 10,000 were admitted, and %d remain", admitted, n)
	}
}

// Node b began apart from a and c, and all of them decide. The first message that reaches b says that its sender has
// heard nothing of b: b answers at once with what it holds, and not with its next heartbeat.
func TestNodesThatMeetAgreeBeforeTheNextHeartbeat(t *testing.T) {
	m, apart := newMesh(t), newMesh(t)
	m.start("a")
	m.start("c")
	apart.start("b")
	m.run(3 * time.Second)
	for _, name := range []string{"a", "c"} {
		m.setView(name, "a", "b", "c") // gossip finds b before any message does
	}
	m.run(time.Second)
	apart.run(4 * time.Second)
	m.up["b"] = apart.up["b"]
	deciding := func() (sum int) {
		for name := range m.up {
			_, permitted := m.counts(name)
			sum += permitted
		}
		return sum
	}
	if n := deciding(); n != 2*meshPartitions {
		t.Fatalf("before they meet, nodes decide %d times for %d partitions, want twice for each", n, meshPartitions)
	}
	for _, name := range []string{"a", "c"} {
		m.up[name].Tick(m.now.Add(ownership.HeartbeatInterval))
	}
	m.deliver()
	if n := deciding(); n > meshPartitions {
		t.Errorf("after the first heartbeat nodes decide %d times for %d partitions", n, meshPartitions)
	}
}

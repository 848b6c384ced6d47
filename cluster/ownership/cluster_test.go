package ownership_test

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// clusterStep is how far a cluster's time moves at once.
const clusterStep = 10 * time.Millisecond

// A cluster has nodes on several sides of a split. Only those on the same side reach each other. At first all
// are on side 0.
type cluster struct {
	t          *testing.T
	tier       *limiter.Tier // of all leases, or nil
	partitions int
	minMembers int
	now        limiter.Instant
	up         map[string]*ownership.Machine
	tables     map[string]*countingTable // by node, also of those that were killed
	side       map[string]int            // by node
	draining   map[string]bool           // by node; updateViews tells the others
	files      map[string]*memoryFiles   // by node; those of others are nil
	zone       func(name string) string  // nil: the nodes have none

	deaf          string                                 // a node that nothing reaches, though the others hear it; "": none
	noReplication bool                                   // replication batches are lost
	delay         func(f *ownership.Frame) time.Duration // how long a frame takes; nil: no time
	scheduled     []event

	beforeEvent func(*ownership.Machine)                      // comes before each tick and frame; may be nil
	onMessage   func(from, to string, msg *ownership.Message) // may be nil
}

// An event happens once the cluster's time has come to at.
type event struct {
	at limiter.Instant
	do func()
}

// newCluster starts the named nodes and gives them 5 s to divide the partitions.
func newCluster(t *testing.T, partitions, minMembers int, names ...string) *cluster {
	c := &cluster{
		t: t, partitions: partitions, minMembers: minMembers, now: limiter.Instant(100 * time.Hour),
		up: map[string]*ownership.Machine{}, tables: map[string]*countingTable{}, side: map[string]int{}, draining: map[string]bool{},
	}
	c.start(names...)
	c.run(5 * time.Second)
	return c
}

// start adds nodes, one after the other.
func (c *cluster) start(names ...string) {
	for _, name := range names {
		c.startWithoutView(name)
		c.updateViews()
	}
}

// startWithoutView adds a node that gossip has not told of any member yet.
func (c *cluster) startWithoutView(name string) {
	table, err := limiter.NewTable(limiter.Config{
		Partitions: c.partitions, MaxKeys: 1_000_000, LargestLimit: 1_000_000, Shared: true,
		Tier: func(string) *limiter.Tier { return c.tier },
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.tables[name] = &countingTable{Table: table}
	config := ownership.Config{
		Name: name, Boot: 1, Partitions: c.partitions, Store: c.tables[name], Rand: rand.New(rand.NewPCG(1, uint64(len(c.up)))),
		LongestWindow: 10 * time.Minute, MinMembers: c.minMembers, Start: c.now, BootstrapAfter: bootstrapAfter,
		MaxKeptLogs: maxKeptLogs,
	}
	if f := c.files[name]; f != nil {
		f.table, config.Files = table, f
	}
	c.up[name] = ownership.New(config)
	c.tables[name].machine = c.up[name]
}

// A countingTable counts what is expensive, and may refuse merges.
type countingTable struct {
	*limiter.Table
	machine   *ownership.Machine
	merges    int                            // batches that were not refused
	budget    int                            // of a batch; 0: the machine's
	snapshots int                            // of partitions that the node does not hold
	refuses   func(limiter.PartitionID) bool // merges of these partitions fail; nil: none do
}

func (t *countingTable) Capture(p limiter.PartitionID, scope limiter.Scope) (*limiter.Capture, uint64) {
	if !t.machine.Route(p).Held {
		t.snapshots++
	}
	return t.Table.Capture(p, scope)
}

func (t *countingTable) Merge(p limiter.PartitionID, other *limiter.Decoded, budget int, now limiter.Instant) (limiter.Merged, error) {
	if t.refuses != nil && t.refuses(p) {
		return limiter.Merged{}, errors.New("refused")
	}
	if t.merges++; t.budget > 0 {
		budget = t.budget
	}
	return t.Table.Merge(p, other, budget, now)
}

// kill ends a node's process. The others notice that its connections are refused.
func (c *cluster) kill(name string) {
	delete(c.up, name)
	for _, o := range c.up {
		o.ProcessEnded(c.now, name, 1)
	}
	c.updateViews()
}

// move puts a node on a side, and gossip notices at once.
func (c *cluster) move(name string, side int) {
	c.side[name] = side
	c.updateViews()
}

// names returns the nodes that are up, in order.
func (c *cluster) names() []string { return slices.Sorted(maps.Keys(c.up)) }

// updateViews gives each node a view with the nodes on its side.
func (c *cluster) updateViews() {
	for _, name := range c.names() {
		c.updateView(name)
	}
}

// updateView is updateViews for one node.
func (c *cluster) updateView(name string) {
	var members []ring.Member
	for _, other := range c.names() {
		if c.side[other] == c.side[name] {
			m := ring.Member{Name: other, Boot: 1, Draining: c.draining[other]}
			if c.zone != nil {
				m.Zone = c.zone(other)
			}
			members = append(members, m)
		}
	}
	c.setView(name, members)
}

// setView gives one node a view with these members, whichever nodes it hears.
func (c *cluster) setView(node string, members []ring.Member) {
	view, err := ring.Build(members, c.partitions)
	if err != nil {
		c.t.Fatal(err)
	}
	c.up[node].SetView(c.now, view)
}

// run lets time pass.
func (c *cluster) run(d time.Duration) {
	for end := c.now.Add(d); c.now < end; {
		c.now = c.now.Add(clusterStep)
		c.runScheduled()
		for _, name := range c.names() {
			if int64(c.now)%int64(ownership.TickInterval) == 0 {
				c.prepare(c.up[name]).Tick(c.now)
			}
			c.up[name].ContinueMerges(c.now)
		}
		c.deliver()
	}
}

func (c *cluster) prepare(m *ownership.Machine) *ownership.Machine {
	if c.beforeEvent != nil {
		c.beforeEvent(m)
	}
	return m
}

// schedule has something happen after a while, during run.
func (c *cluster) schedule(after time.Duration, do func()) {
	c.scheduled = append(c.scheduled, event{c.now.Add(after), do})
}

// runScheduled does what is due.
func (c *cluster) runScheduled() {
	all := c.scheduled
	c.scheduled = nil
	for _, e := range all {
		if e.at > c.now {
			c.scheduled = append(c.scheduled, e)
		} else {
			e.do()
		}
	}
}

// deliver carries messages, and their answers, until no node has any to send.
func (c *cluster) deliver() {
	for sent := true; sent; {
		sent = false
		for _, from := range c.names() {
			c.up[from].TakeChangedRoutes(func(limiter.PartitionID) {})
			c.up[from].TakeMessages(func(to string, msg *ownership.Message) {
				if sent = true; c.onMessage != nil {
					c.onMessage(from, to, msg)
				}
				if c.up[to] != nil && c.side[to] == c.side[from] && to != c.deaf {
					c.carry(from, to, msg)
				}
			})
		}
	}
}

// carry delivers one message, or has its frame arrive later.
func (c *cluster) carry(from, to string, msg *ownership.Message) {
	o := c.up[to]
	if f := msg.Frame; f != nil {
		var delay time.Duration
		if c.delay != nil {
			delay = c.delay(f)
		}
		if delay > 0 {
			c.schedule(delay, func() { c.prepare(o).Receive(c.now, from, 1, f) })
		} else {
			c.prepare(o).Receive(c.now, from, 1, f)
		}
	}
	if msg.Replication != nil && !c.noReplication {
		o.ReceiveReplication(c.now, from, 1, msg.Replication)
	}
}

// holder returns the node on a side that may decide for a partition. The test fails if there is none.
func (c *cluster) holder(p limiter.PartitionID, side int) string {
	c.t.Helper()
	for _, name := range c.names() {
		if c.side[name] == side && c.mayDecide(name, p) {
			return name
		}
	}
	c.t.Fatalf("no node on side %d may decide for partition %d", side, p)
	return ""
}

// mayDecide reports whether a node has a permit for a partition.
func (c *cluster) mayDecide(name string, p limiter.PartitionID) bool {
	r := c.up[name].Route(p)
	return r.Held && r.Until > c.now
}

// admit has a node admit n requests of a partition's key. The test fails if one is denied.
func (c *cluster) admit(name string, p limiter.PartitionID, tier *limiter.Tier, n int) {
	c.t.Helper()
	for range n {
		if d := c.tables[name].Check(keyIn(p), tier, 1, c.now); !d.Allowed {
			c.t.Fatalf("%s does not admit a request of partition %d: %+v", name, p, d)
		}
	}
}

// splitAndAdmit moves b to side 1, where it takes over all partitions. Then a and b each admit 6 requests of
// every partition's key.
func (c *cluster) splitAndAdmit(tier *limiter.Tier) {
	c.t.Helper()
	c.move("b", 1)
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(c.partitions) {
		c.admit("a", p, tier, 6)
		c.admit("b", p, tier, 6)
	}
}

// remaining returns how many units of a partition's key are left, at the node on side 0 that decides.
func (c *cluster) remaining(p limiter.PartitionID, tier *limiter.Tier) uint32 {
	c.t.Helper()
	return c.tables[c.holder(p, 0)].Check(keyIn(p), tier, 0, c.now).Remaining
}

// partitionOf returns a partition that the node holder holds, and whose only registered copy is at copyAt.
// The test fails if there is none.
func (c *cluster) partitionOf(holder, copyAt string) limiter.PartitionID {
	c.t.Helper()
	for p := range limiter.PartitionID(c.partitions) {
		if c.holder(p, 0) == holder && slices.Equal(c.up[holder].RegisteredCopies(p), []string{copyAt}) {
			return p
		}
	}
	c.t.Fatalf("%s has no copy of a partition of %s", copyAt, holder)
	return 0
}

// tierOf returns a tier with one window of 10 minutes.
func tierOf(t *testing.T, limit uint32) *limiter.Tier {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: limit, Per: 10 * time.Minute}}})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// maxKeptLogs is small, so that 11,000 requests overflow the log of a partition.
const maxKeptLogs = 2 << 20

package ownership_test

import (
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// bootstrapAfter is for how long nodes of a cluster wait for members that their files name.
const bootstrapAfter = 3 * time.Second

// memoryFiles are what a node has on disk of each partition. All were written at the same moment.
type memoryFiles struct {
	lastRun ownership.LastRun
	stored  ownership.Stored
	states  map[limiter.PartitionID][]byte
	idle    time.Duration // since they were written

	// What happens to them.
	table     *limiter.Table
	read      map[limiter.PartitionID]*limiter.Decoded
	forgotten map[limiter.PartitionID]bool
	members   []string
	positions map[limiter.PartitionID]ownership.Position
}

// filesOf returns files with the present states of a table. generation is the number of that which they came from.
func filesOf(table *limiter.Table, partitions int, generation uint64, members ...string) *memoryFiles {
	f := &memoryFiles{
		lastRun: ownership.LastRun{Members: members},
		stored:  ownership.Stored{Written: 1000, Position: ownership.Position{Gen: ownership.Generation{Number: generation, Name: "x", Boot: 1}, Seq: 5}},
		states:  make(map[limiter.PartitionID][]byte), forgotten: make(map[limiter.PartitionID]bool),
		positions: make(map[limiter.PartitionID]ownership.Position), read: make(map[limiter.PartitionID]*limiter.Decoded),
	}
	for p := range limiter.PartitionID(partitions) {
		c, _ := table.Capture(p, limiter.Scope{})
		f.states[p] = c.AppendTo(nil)
	}
	return f
}

func (f *memoryFiles) LastRun() ownership.LastRun { return f.lastRun }

func (f *memoryFiles) Stored(p limiter.PartitionID) (ownership.Stored, bool) {
	return f.stored, f.states[p] != nil
}

func (f *memoryFiles) State(p limiter.PartitionID) *limiter.Decoded {
	if f.read[p] == nil {
		state, err := f.table.Decode(f.states[p], nil, 0, limiter.Instant(10*limiter.MaxPer))
		if err != nil {
			panic(err)
		}
		f.read[p] = state
	}
	return f.read[p]
}

func (f *memoryFiles) Restore(p limiter.PartitionID, now limiter.Instant) time.Duration {
	f.table.Replace(p, f.State(p), now)
	return f.idle
}

func (f *memoryFiles) Forget(p limiter.PartitionID)                             { f.forgotten[p] = true }
func (f *memoryFiles) SetPosition(p limiter.PartitionID, at ownership.Position) { f.positions[p] = at }
func (f *memoryFiles) SetMembers(names []string)                                { f.members = names }

// newTable returns a table that may decide for all partitions, and has admitted so many units of each partition's key.
func newTable(t *testing.T, partitions int, tier *limiter.Tier, units uint32, now limiter.Instant) *limiter.Table {
	t.Helper()
	table, err := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 1000, LargestLimit: 1_000_000, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	for p := range limiter.PartitionID(partitions) {
		table.Permit(p, now.Add(time.Minute))
		if d := table.Check(keyIn(p), tier, limiter.Cost(units), now); !d.Allowed {
			t.Fatalf("%+v", d)
		}
	}
	return table
}

// A node with old files joins two living ones. Whatever their generation is, they do not count: not while one of the two
// lives, and not when both have died.
func TestOldFilesAreVoidWhereAPartitionLives(t *testing.T) {
	const partitions = 7
	tier := tierOf(t, 20)
	c := newCluster(t, partitions, 1, "a", "b")
	c.run(2 * time.Minute)
	for p := range limiter.PartitionID(partitions) {
		c.admit(c.holder(p, 0), p, tier, 6)
	}
	c.files = map[string]*memoryFiles{"c": filesOf(newTable(t, partitions, tier, 11, c.now), partitions, 99, "c")}
	c.start("c")
	c.run(100 * time.Millisecond)
	for p := range limiter.PartitionID(partitions) {
		if !c.files["c"].forgotten[p] {
			t.Errorf("partition %d is not forgotten", p)
		}
		if left := c.remaining(p, tier); left != 14 {
			t.Errorf("%d of 20 units are left in partition %d, want 14", left, p)
		}
	}
	c.kill("a")
	c.kill("b")
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(partitions) {
		if left := c.remaining(p, tier); left != 14 && left != 20 {
			t.Errorf("after the crash %d of 20 units are left in partition %d", left, p)
		}
	}
}

// In a split one side lives on, and the other begins with what a disk had of the common past. When they meet, the first
// goes on, and gets only what the second has admitted since.
func TestASideFromADiskTellsOnlyWhatIsNew(t *testing.T) {
	const partitions = 7
	tier := tierOf(t, 20)
	c := newCluster(t, partitions, 1, "a")
	for p := range limiter.PartitionID(partitions) {
		c.admit("a", p, tier, 6)
	}
	c.files = map[string]*memoryFiles{"b": filesOf(newTable(t, partitions, tier, 6, c.now), partitions, 99, "b")}
	c.run(time.Second)
	c.side["b"], c.side["c"] = 1, 1
	c.start("b", "c") // c has no files, and gets some partitions from b
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(partitions) {
		c.admit("a", p, tier, 1)
		if d := c.tables[c.holder(p, 1)].Check(keyIn(p), tier, 2, c.now); !d.Allowed || d.Remaining != 12 || d.Exactness != limiter.Recovering {
			t.Errorf("the other side begins partition %d with %+v", p, d)
		}
	}
	c.side["b"], c.side["c"] = 0, 0
	c.updateViews()
	c.run(5 * time.Second)
	for p := range limiter.PartitionID(partitions) {
		if left := c.remaining(p, tier); left != 20-6-1-2 {
			t.Errorf("%d of 20 units are left in partition %d, want 11", left, p)
		}
	}
}

// The same for leases. One that the side which lived on has released stays released, though the other side had it from its
// disk, and let it last longer by the time since. Of those from the disk only what was renewed since counts.
func TestASideFromADiskTellsOnlyOfNewLeases(t *testing.T) {
	const partitions, ttl = 7, 5 * time.Second
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 20, Per: 10 * time.Minute}}, Concurrent: 5})
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, partitions, 1, "a")
	acquire := func(node string, p limiter.PartitionID, run uint64) limiter.LeaseRef {
		ref := limiter.LeaseRef{Key: keyIn(p), Run: limiter.RunHashOf(run, 0)}
		g, err := c.tables[node].Acquire(&limiter.Acquisition{Key: ref.Key, Tier: tier, Run: ref.Run, TTL: ttl, Nonce: run}, c.now)
		if err != nil || !g.Granted {
			t.Fatal(g, err)
		}
		ref.Nonce = g.Nonce
		return ref
	}
	var released, renewed [partitions]limiter.LeaseRef
	for p := range released {
		released[p], renewed[p] = acquire("a", limiter.PartitionID(p), 1), acquire("a", limiter.PartitionID(p), 2)
	}
	c.files = map[string]*memoryFiles{"b": filesOf(c.tables["a"].Table, partitions, 99, "b")}
	c.files["b"].idle = time.Minute
	for _, ref := range released {
		if ok, _, err := c.tables["a"].SettleMeters(ref, nil, nil, c.now); !ok || err != nil {
			t.Fatal(ok, err)
		}
	}
	c.run(100 * time.Millisecond)
	c.side["b"], c.side["c"] = 1, 1
	c.start("b", "c") // c has no files, and gets some partitions from b
	c.run(ttl)
	for p, ref := range renewed {
		node := c.holder(limiter.PartitionID(p), 1)
		if _, err := c.tables[node].Renew(ref, 2*ttl, nil, c.now); err != nil {
			t.Errorf("the other side does not know lease 2 of partition %d: %v", p, err)
		}
		acquire(node, limiter.PartitionID(p), 3)
	}
	c.side["d"] = 1
	c.start("d") // which gets some of them now
	c.run(time.Second)
	c.tables["a"].Sweep(c.now, 10_000) // it forgets the releases, as those leases would have expired
	clear(c.side)
	c.updateViews()
	c.run(ttl / 2)
	for p := range limiter.PartitionID(partitions) {
		state, _ := c.tables[c.holder(p, 0)].Inspect(keyIn(p), c.now)
		runs := map[limiter.RunHash]bool{}
		for _, l := range state.Leases {
			runs[l.Run] = true
		}
		if len(runs) != 2 || runs[released[p].Run] {
			t.Errorf("partition %d has the leases %+v, want those of runs 2 and 3", p, state.Leases)
		}
	}
}

// Nobody can renew a lease while no node runs, so each lives longer by that time.
func TestLeasesOutliveAllNodes(t *testing.T) {
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 20, Per: time.Hour}}, Concurrent: 2})
	if err != nil {
		t.Fatal(err)
	}
	c := newCluster(t, 1, 1)
	table := newTable(t, 1, tier, 1, c.now)
	run := limiter.Acquisition{Key: keyIn(0), Tier: tier, Run: limiter.RunHashOf(1, 2), TTL: 10 * time.Second, Nonce: 3}
	if g, err := table.Acquire(&run, c.now); !g.Granted || err != nil {
		t.Fatalf("%+v, %v", g, err)
	}
	c.files = map[string]*memoryFiles{"a": filesOf(table, 1, 1, "a")}
	c.files["a"].idle = time.Minute
	c.run(time.Minute)
	c.start("a")
	c.run(time.Second)
	state, _ := c.tables["a"].Inspect(keyIn(0), c.now)
	if len(state.Leases) != 1 || state.Leases[0].Expiry.Sub(c.now) > 10*time.Second {
		t.Errorf("the leases are %+v, want the one that was live", state.Leases)
	}
}

// A process that was killed before each partition had begun has left a state, and does not know who else was there. If no other
// node knows either, newer states may be missing.
func TestAStateWithoutMembersIsDegraded(t *testing.T) {
	c, tier := newCluster(t, 1, 1), tierOf(t, 20)
	c.files = map[string]*memoryFiles{"a": filesOf(newTable(t, 1, tier, 1, c.now), 1, 7)}
	c.start("a")
	c.run(time.Second)
	if d := c.tables["a"].Check(keyIn(0), tier, 1, c.now); d.Exactness != limiter.Degraded || d.Remaining != 18 {
		t.Errorf("it begins with %+v, want degraded answers and 18 units left", d)
	}
}

// Without a copy a node does not record what changes, but the files need it. They also learn who the members are, and
// which generation a state is of.
func TestFilesLearnEverything(t *testing.T) {
	c, tier := newCluster(t, 1, 1), tierOf(t, 20)
	c.files = map[string]*memoryFiles{"a": filesOf(newTable(t, 1, tier, 1, c.now), 1, 7, "a")}
	c.start("a")
	c.run(time.Second)
	f := c.files["a"]
	if want := (ownership.Position{Gen: ownership.Generation{Number: 8, Name: "a", Boot: 1}}); f.positions[0] != want || !slices.Equal(f.members, []string{"a"}) {
		t.Errorf("the files have %v and members %v", f.positions, f.members)
	}
	c.admit("a", 0, tier, 1)
	if changes, _ := c.tables["a"].TakeInto(nil, 0); changes.Last == 0 {
		t.Error("no change was recorded")
	}
}

// b was away when a wrote last. If both end again before a partition begins, a's files must still say so.
func TestFilesNameANewMemberOnlyOnceAPartitionHasBegun(t *testing.T) {
	c, tier := newCluster(t, 1, 1), tierOf(t, 20)
	f := filesOf(newTable(t, 1, tier, 1, c.now), 1, 7, "a", "missing")
	c.files = map[string]*memoryFiles{"a": f, "b": filesOf(newTable(t, 1, tier, 1, c.now), 1, 6, "a", "b")}
	c.start("a")
	c.start("b")
	c.run(bootstrapAfter / 2)
	if f.members != nil {
		t.Errorf("while the nodes wait for the missing one, the files come to name %v", f.members)
	}
	c.run(bootstrapAfter)
	if !slices.Equal(f.members, []string{"a", "b"}) {
		t.Errorf("after the partition has begun the files name %v, want a and b", f.members)
	}
}

// A view waits after a pause, but its new members get partitions from other nodes. If all crash
// then, this node must wait for their files.
func TestFilesNameAMemberThatJoinsAfterAPause(t *testing.T) {
	c := newCluster(t, 7, 1, "a")
	files := filesOf(nil, 0, 0)
	c.files = map[string]*memoryFiles{"b": files}
	c.start("b")
	c.run(5 * time.Second)
	c.up["b"].Suspended(c.now)
	c.start("c")
	if want := []string{"a", "b", "c"}; !slices.Equal(files.members, want) {
		t.Errorf("the files name %v, want %v", files.members, want)
	}
}

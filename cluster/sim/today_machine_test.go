package sim

import (
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// todayVersion is a version. It keeps messages that have arrived, to use their memory again.
type todayVersion struct {
	frames  pool[ownership.Frame]
	batches pool[ownership.ReplicationBatch]
}

func (v *todayVersion) start(n *node, random *rand.Rand, wake func()) (machine, store) {
	w, m := n.w, new(todayMachine)
	c := ownership.Config{
		Name: n.name, Boot: n.boot, Partitions: w.partitions, BootstrapAfter: bootstrapAfter, Rand: random,
		LongestWindow: w.window, MinMembers: w.minMembers, Start: limiter.Instant(n.local()),
		MaxKeptLogs: 2 << 20, NewFrame: v.frames.get, NewReplicationBatch: v.batches.get,
		OnRejected: func(p limiter.PartitionID, from string, err error) {
			w.fail("the store of %s refuses what %s sent for partition %d: %v", n.name, from, p, err)
		},
	}
	if w.mergesSlowly {
		c.Aside = func(bytes int, work func()) func() bool {
			done := false
			w.schedule(w.now.add(time.Duration(bytes%20)*time.Millisecond), func() { work(); done = true; wake() })
			return func() bool { return done }
		}
	}
	if w.lostClosed {
		c.Lost = ownership.LostClosed
	}
	if w.trace != nil {
		c.Trace = func(p limiter.PartitionID, what string) { w.logf("%s p%d: %s", n.name, p, what) }
	}
	var s store
	if w.engine {
		e := todayEngineOf(n, wake)
		s, m.table, c.Store = e, e.Table, todayWatchedTable{todayWatched{e.Table, n}, e.Table}
		if n.files != nil {
			c.Files = todayFiles{n.files, e.Table, map[limiter.PartitionID]*limiter.Decoded{}}
		}
	} else {
		naive := newNaiveStore(w.partitions, wake)
		s, c.Store = naive, todayWatched{&todayNaive{s: naive, decoded: map[*limiter.Decoded]state{}}, n}
	}
	m.Machine = ownership.New(c)
	return m, s
}

// todayMachine is a machine.
type todayMachine struct {
	*ownership.Machine
	table *limiter.Table // nil with a naiveStore
}

func (m *todayMachine) SetView(now instant, v *view) {
	var members []ring.Member
	for _, o := range v.Members() {
		members = append(members, ring.Member{Name: o.Name, Boot: o.Boot, Draining: o.Draining, Aside: o.Aside, Zone: o.Zone})
	}
	var owners, successors []string
	for p := range v.Partitions() {
		owners, successors = append(owners, v.Owner(p)), append(successors, v.Successor(p))
	}
	own, err := ring.Of(members, owners, successors)
	if err != nil {
		panic(err)
	}
	m.Machine.SetView(limiter.Instant(now), own)
}

func (m *todayMachine) Tick(now instant)          { m.Machine.Tick(limiter.Instant(now)) }
func (m *todayMachine) Replicate(now instant)     { m.ContinueMerges(limiter.Instant(now)) }
func (m *todayMachine) RequestAcks(p partitionID) { m.Machine.RequestAcks(limiter.PartitionID(p)) }
func (m *todayMachine) Stop(now instant) bool     { return m.Machine.Stop(limiter.Instant(now)) }

func (m *todayMachine) LinkReset(now instant, name string) {
	m.Machine.LinkReset(limiter.Instant(now), name)
}

func (m *todayMachine) ProcessEnded(now instant, name string, boot uint64) {
	m.Machine.ProcessEnded(limiter.Instant(now), name, boot)
}

func (m *todayMachine) takeChanges(each func(partitionID)) (changed bool) {
	m.TakeChangedRoutes(func(p limiter.PartitionID) {
		changed = true
		each(partitionID(p))
	})
	m.TakeReplicated(func(limiter.PartitionID) { changed = true })
	return changed
}

func (m *todayMachine) takeMessages(send func(to string, f frame, b batch)) {
	m.TakeMessages(func(to string, msg *ownership.Message) {
		var f frame
		var b batch
		if msg.Frame != nil {
			f = todayFrame{msg.Frame}
		}
		if msg.Replication != nil {
			b = todayBatch{msg.Replication}
		}
		send(to, f, b)
	})
}

func (m *todayMachine) Route(p partitionID) route {
	r := m.Machine.Route(limiter.PartitionID(p))
	return route{Holder: r.Holder, Held: r.Held, Gen: generation(r.Gen), Replicated: r.Replicated, HandedOver: r.HandedOver}
}

func (m *todayMachine) RegisteredCopies(p partitionID) []string {
	return m.Machine.RegisteredCopies(limiter.PartitionID(p))
}

func (m *todayMachine) CopyIsLeaving(p partitionID, copyAt string) bool {
	return m.Machine.CopyIsLeaving(limiter.PartitionID(p), copyAt)
}

// todayFiles makes files an ownership.Files.
type todayFiles struct {
	*files
	table *limiter.Table
	read  map[limiter.PartitionID]*limiter.Decoded
}

func (f todayFiles) LastRun() ownership.LastRun {
	members, clean := f.lastRun()
	return ownership.LastRun{Members: members, Clean: clean}
}

func (f todayFiles) Stored(p limiter.PartitionID) (ownership.Stored, bool) {
	s, ok := f.n.disk.states[partitionID(p)]
	return ownership.Stored{Written: s.written, Position: ownership.Position{Gen: ownership.Generation(s.at.Gen), Seq: s.at.Seq}}, ok
}

func (f todayFiles) State(p limiter.PartitionID) *limiter.Decoded {
	if f.read[p] == nil {
		s, now := f.n.disk.states[partitionID(p)], f.n.local()
		state, err := f.table.Decode(s.bytes, nil, now.Sub(s.clock.at(f.n.w.now)), limiter.Instant(now))
		if err != nil {
			f.n.w.fail("%s cannot read partition %d from its disk: %v", f.n.name, p, err)
			state, _ = f.table.Decode(limiter.Sections{}.Capture(1).AppendTo(nil), nil, 0, 1) // an empty one
		}
		f.read[p] = state
	}
	return f.read[p]
}

func (f todayFiles) Restore(p limiter.PartitionID, now limiter.Instant) time.Duration {
	f.table.Replace(p, f.State(p), now)
	return f.noteRestored(partitionID(p))
}

func (f todayFiles) Forget(p limiter.PartitionID) { f.forget(partitionID(p)) }
func (f todayFiles) SetMembers(names []string)    { f.members = names }

func (f todayFiles) SetPosition(p limiter.PartitionID, at ownership.Position) {
	f.positions[partitionID(p)] = position{Gen: generation(at.Gen), Seq: at.Seq}
}

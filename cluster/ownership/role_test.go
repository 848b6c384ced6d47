package ownership

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// A roleLog runs nodes with one partition, and records each role that a node has for it.
type roleLog struct {
	t     *testing.T
	tier  *limiter.Tier
	now   limiter.Instant
	nodes map[string]*Machine
	roles map[string][]role
}

// start adds a node.
func (l *roleLog) start(name string) {
	table, err := limiter.NewTable(limiter.Config{Partitions: 1, MaxKeys: 10, LargestLimit: 1_000_000, Shared: true})
	if err != nil {
		l.t.Fatal(err)
	}
	l.nodes[name] = New(Config{
		Name: name, Boot: 1, Partitions: 1, Store: table, Rand: rand.New(rand.NewPCG(1, 1)), LongestWindow: time.Minute, MinMembers: 1, Start: l.now,
	})
}

// admit has the holder admit a request, so that its copy always lacks something.
func (l *roleLog) admit() {
	for _, m := range l.nodes {
		m.Store.(*limiter.Table).Check(limiter.Key{}, l.tier, 1, l.now)
	}
}

// record adds a node's role to the log if it is a new one.
func (l *roleLog) record(name string) {
	was, is := l.roles[name], l.nodes[name].parts[0].role()
	if len(was) == 0 || was[len(was)-1] != is {
		l.roles[name] = append(was, is)
	}
}

// run gives all nodes a view, and lets 5 s pass.
func (l *roleLog) run(view *ring.View) {
	for name, m := range l.nodes {
		m.SetView(l.now, view)
		l.record(name)
	}
	for range 100 {
		l.now = l.now.Add(TickInterval)
		for name, m := range l.nodes {
			l.admit()
			m.Tick(l.now)
			l.record(name)
		}
		for sent := true; sent; {
			sent = false
			for from, m := range l.nodes {
				m.TakeMessages(func(to string, msg *Message) {
					sent = true
					l.deliver(from, to, msg)
				})
			}
		}
	}
}

// deliver delivers a message if the receiver is up.
func (l *roleLog) deliver(from, to string, msg *Message) {
	m := l.nodes[to]
	if m == nil {
		return
	}
	l.admit()
	if msg.Frame != nil {
		m.Receive(l.now, from, 1, msg.Frame)
		l.record(to)
	}
	if msg.Replication != nil {
		m.ReceiveReplication(l.now, from, 1, msg.Replication)
		l.record(to)
	}
}

// One node holds the partition alone. Two others join: one is the owner and gets the partition, the other is
// the successor and gets the copy. Then the owner's process ends.
func TestRoles(t *testing.T) {
	view := func(names ...string) *ring.View {
		var members []ring.Member
		for _, name := range names {
			members = append(members, ring.Member{Name: name, Boot: 1})
		}
		v, err := ring.Build(members, 1)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	names := []string{"a", "b", "c"}
	all := view(names...)
	owner, successor := all.Owner(0), all.Successor(0)
	first := names[slices.IndexFunc(names, func(name string) bool { return name != owner && name != successor })]

	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: 1_000_000, Per: time.Second}}})
	if err != nil {
		t.Fatal(err)
	}
	l := &roleLog{t: t, tier: tier, now: limiter.Instant(time.Hour), nodes: map[string]*Machine{}, roles: map[string][]role{}}
	l.start(first)
	l.run(view(first))
	l.start(owner)
	l.start(successor)
	l.run(all)
	delete(l.nodes, owner)
	for _, m := range l.nodes {
		m.ProcessEnded(l.now, owner, 1)
	}
	l.record(successor)
	l.run(all)

	for _, want := range []struct {
		node, is string
		roles    []role
	}{
		{first, "the first node", []role{roleHolder, roleFrozen, roleCopy, roleNone}},
		{owner, "the owner", []role{roleNone, roleCopy, roleHolder}},
		{successor, "the successor", []role{roleNone, roleCopy, roleCandidate, roleHolder}},
	} {
		if got := l.roles[want.node]; len(got) < len(want.roles) || !slices.Equal(got[:len(want.roles)], want.roles) {
			t.Errorf("%s has the roles %v, want %v", want.is, got, want.roles)
		}
	}
}

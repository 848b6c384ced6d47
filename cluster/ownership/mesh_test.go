package ownership_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

const meshPartitions = 7

// A mesh is a cluster whose nodes all reach each other without delay. See also cluster, which can be split.
type mesh struct {
	t     *testing.T
	now   limiter.Instant
	views *ring.Builder
	up    map[string]*ownership.Machine
	// store, if not nil, returns what a node that starts uses in place of the table.
	store      func(name string, table *limiter.Table) ownership.Store
	onRejected func(p limiter.PartitionID, from string, err error) // of all nodes that start; or nil
}

// newMesh returns a mesh without nodes.
func newMesh(t *testing.T) *mesh {
	return &mesh{t: t, now: limiter.Instant(100 * time.Hour), views: ring.NewBuilder(meshPartitions), up: make(map[string]*ownership.Machine)}
}

// start adds a node, and has all nodes see it. Call run to let it take part.
func (m *mesh) start(name string) {
	table, err := limiter.NewTable(limiter.Config{Partitions: meshPartitions, MaxKeys: 1000, LargestLimit: 100, Shared: true})
	if err != nil {
		m.t.Fatal(err)
	}
	store := ownership.Store(table)
	if m.store != nil {
		store = m.store(name, table)
	}
	m.up[name] = ownership.New(ownership.Config{
		Name: name, Boot: 1, Partitions: meshPartitions, Store: store, Rand: rand.New(rand.NewPCG(1, uint64(len(m.up)))),
		LongestWindow: time.Minute, MinMembers: 1, Lost: ownership.LostClosed, Start: m.now, OnRejected: m.onRejected,
	})
	m.updateViews()
}

// kill ends nodes at the same moment. The others notice that their connections are refused.
func (m *mesh) kill(names ...string) {
	for _, name := range names {
		delete(m.up, name)
	}
	for _, name := range names {
		for _, o := range m.up {
			o.ProcessEnded(m.now, name, 1)
		}
	}
	m.updateViews()
}

// updateViews gives all nodes a view with the nodes that are up.
func (m *mesh) updateViews() {
	var names []string
	for name := range m.up {
		names = append(names, name)
	}
	for name := range m.up {
		m.setView(name, names...)
	}
}

// setView gives one node a view with the named members.
func (m *mesh) setView(node string, members ...string) {
	var list []ring.Member
	for _, name := range members {
		list = append(list, ring.Member{Name: name, Boot: 1})
	}
	view, err := m.views.Build(list)
	if err != nil {
		m.t.Fatal(err)
	}
	m.up[node].SetView(m.now, view)
}

// run lets time pass, tick by tick.
func (m *mesh) run(d time.Duration) {
	for end := m.now.Add(d); m.now < end; {
		m.now = m.now.Add(ownership.TickInterval)
		for _, o := range m.up {
			o.Tick(m.now)
			o.Replicate(m.now)
		}
		m.deliver()
	}
}

// deliver carries messages, and their answers, until no node has any to send.
func (m *mesh) deliver() { m.deliverIf(func(string, *ownership.Message) bool { return true }) }

// deliverIf is deliver, but loses the messages for which arrives reports false. It may also change them.
func (m *mesh) deliverIf(arrives func(from string, msg *ownership.Message) bool) {
	for sent := true; sent; {
		sent = false
		for from, o := range m.up {
			o.TakeChangedRoutes(func(limiter.PartitionID) {})
			o.TakeMessages(func(to string, msg *ownership.Message) {
				sent = true
				other := m.up[to]
				if other == nil || !arrives(from, msg) {
					return
				}
				if msg.Frame != nil {
					other.Receive(m.now, from, 1, msg.Frame)
				}
				if msg.Replication != nil {
					other.ReceiveReplication(m.now, from, 1, msg.Replication)
				}
			})
		}
	}
}

// counts returns how many partitions a node holds, and how many of them it may decide for.
func (m *mesh) counts(name string) (held, permitted int) {
	for p := range limiter.PartitionID(meshPartitions) {
		if r := m.up[name].Route(p); r.Held {
			held++
			if r.Until > m.now {
				permitted++
			}
		}
	}
	return held, permitted
}

// keyIn returns the key of a partition that the tests use.
func keyIn(p limiter.PartitionID) limiter.Key { return limiter.Key{Partition: p} }

// units returns how many units a node's table counts, in all partitions of a mesh.
func units(t *limiter.Table, now limiter.Instant) (sum int) {
	for p := range limiter.PartitionID(meshPartitions) {
		state, _ := t.Inspect(keyIn(p), now)
		for _, e := range state.History {
			sum += int(e.Units)
		}
	}
	return sum
}

package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// Topology is the cluster as this node knows it. It is immutable.
type Topology struct {
	View    uint64        // its id; 0: the node has not joined
	Members []gossip.Meta // by name, this node included
	Holders []string      // by partition; "" where none is known. nil: the node has not joined
	Aside   string        // the member that is set aside; "" if there is none
}

// topology keeps the current Topology for those who watch it. All methods but init may be called from many goroutines.
type topology struct {
	mu      sync.Mutex // guards all below
	view    *ring.View
	members []gossip.Meta
	holders []string
	current *Topology     // made when it is asked for; nil after a change
	changed chan struct{} // closed at the next change
}

func (t *topology) init() { t.changed = make(chan struct{}) }

// Topology returns the cluster as it is known now, and a channel that is closed when that changes. Callers share the result, and
// must not change it.
func (n *Node) Topology() (*Topology, <-chan struct{}) { return n.topology.watch() }

func (t *topology) watch() (*Topology, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil {
		t.current = &Topology{Members: t.members, Holders: slices.Clone(t.holders)}
		if t.view != nil {
			t.current.View, t.current.Aside = t.view.ID(), asideIn(t.view)
		}
	}
	return t.current, t.changed
}

// currentView returns the view that this node goes by, nil if it has not joined.
func (t *topology) currentView() *ring.View {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.view
}

// hasSetAside reports whether the current view has set a member aside.
func (t *topology) hasSetAside(member string) bool {
	view := t.currentView()
	return view != nil && asideIn(view) == member
}

// changedLocked notifies those who watch.
func (t *topology) changedLocked() {
	t.current = nil
	close(t.changed)
	t.changed = make(chan struct{})
}

// setView sets the view and what gossip knows of its members. It wakes the watchers of Topology.
// The holders stay as they are.
func (t *topology) setView(v *ring.View, members []gossip.Meta) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.view == nil {
		t.holders = make([]string, v.Partitions())
	}
	t.view, t.members = v, slices.Clone(members)
	slices.SortFunc(t.members, func(a, b gossip.Meta) int { return strings.Compare(a.Name, b.Name) })
	t.changedLocked()
}

// setHolder sets the holder of a partition, and wakes the watchers of Topology, even if it is the same. It does nothing before
// the first view, or if holder is "", not known: the last one stays as the best guess. It locks t.mu.
func (t *topology) setHolder(p limiter.PartitionID, holder string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.holders == nil || holder == "" {
		return
	}
	t.holders[p] = holder
	t.changedLocked()
}

// asideIn returns the member that a view has set aside, or "".
func asideIn(v *ring.View) string {
	for _, m := range v.Members() {
		if m.Aside {
			return m.Name
		}
	}
	return ""
}

// viewID returns a view's id as logs have it.
func viewID(id uint64) string { return fmt.Sprintf("%016x", id) }

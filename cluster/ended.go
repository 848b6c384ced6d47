package cluster

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/internal/wakeup"
)

// ended lists processes that have certainly ended though gossip still counts them as members: of several that end at once it
// removes one after the other, which takes seconds. The node's view leaves them out, so that they own nothing. A process that is
// heard again was listed in error. It is safe for concurrent use.
type ended struct {
	changed wakeup.Signal // the view is to be built anew

	any  atomic.Bool // boot is not empty
	mu   sync.Mutex  // guards boot
	boot map[string]uint64
}

// add lists a process.
func (e *ended) add(name string, boot uint64) {
	e.mu.Lock()
	e.boot[name] = boot
	e.any.Store(true)
	e.mu.Unlock()
	e.changed.Raise()
}

// heard takes a process off the list, as it has just sent something, and raises e.changed. It does nothing unless the node of
// that name is listed with this boot number. It locks e.mu.
func (e *ended) heard(name string, boot uint64) {
	if !e.any.Load() {
		return
	}
	e.mu.Lock()
	listed := e.boot[name] == boot && boot != 0
	if listed {
		delete(e.boot, name)
		e.any.Store(len(e.boot) > 0)
	}
	e.mu.Unlock()
	if listed {
		e.changed.Raise()
	}
}

// without returns the members that are not listed. It also removes from the list those that are no members any more. It does not
// change members, but may return that very slice. It locks e.mu.
func (e *ended) without(members []gossip.Meta) []gossip.Meta {
	if !e.any.Load() {
		return members
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for name, boot := range e.boot {
		if !slices.ContainsFunc(members, func(m gossip.Meta) bool { return m.Name == name && m.Boot == boot }) {
			delete(e.boot, name)
		}
	}
	e.any.Store(len(e.boot) > 0)
	return slices.DeleteFunc(slices.Clone(members), func(m gossip.Meta) bool { return e.boot[m.Name] == m.Boot && m.Boot != 0 })
}

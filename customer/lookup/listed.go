package lookup

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// listedWait is how long a call may wait for news about an organization that the policy lists. It has
// a plan without them, and may have no looked-up key at all.
const listedWait = 250 * time.Millisecond

// A listedOrganization is an organization of the policy that a call has used.
type listedOrganization struct {
	hash       Hash
	nextSearch atomic.Int64            // the instant from which another search may start
	first      atomic.Pointer[Pending] // the first search since the organization was idle, for listedWait at most
}

// Listed returns an organization that p lists, with the quota and the status in the newest answer about
// one of its keys. It never blocks. Without a current answer it uses the last one, if there is any, and
// searches in the background, at most once in a TTL.
//
// The Pending is not nil for a moment after the organization was idle, when the result may be far out of
// date. A caller that can wait should pass it to [Wait], and then call Listed again.
func (c *Cache) Listed(p *policy.Policy, listed *policy.Organization) (policy.Organization, *Pending) {
	w := c.worker.Load()
	if w == nil || p.KeyLookup() == nil {
		return *listed, nil
	}
	o, now := w.listedOrganization(listed.Name), w.now()
	state := w.useOrganization(p, &o.hash, now)
	var pending *Pending
	if !state.current {
		pending = w.searchListed(o, state.hasMember, p.KeyLookup().TTL, now)
	}
	if !state.last.Answered {
		return *listed, pending
	}
	return state.last.Organization, pending
}

// searchListed starts a search for o if one is due, and returns the one that is worth waiting for, or nil.
func (w *worker) searchListed(o *listedOrganization, hasMember bool, ttl time.Duration, now instant) *Pending {
	next := instant(o.nextSearch.Load())
	if now < next || !o.nextSearch.CompareAndSwap(int64(next), int64(now+ttl)) {
		return o.first.Load()
	}
	s := w.startSearch(o.hash, hasMember, w.config.Members != nil)
	if wasIdle := next == 0 || now >= next+ttl; s == nil || !wasIdle {
		return nil
	}
	first := &Pending{worker: w, search: s, done: make(chan struct{}), known: true}
	o.first.Store(first)
	go func() {
		select {
		case <-s.done:
		case <-time.After(listedWait):
		}
		o.first.CompareAndSwap(first, nil)
		close(first.done)
	}()
	return first
}

func (w *worker) listedOrganization(id string) *listedOrganization {
	o, ok := w.listed.Load(id)
	if !ok {
		o, _ = w.listed.LoadOrStore(strings.Clone(id), &listedOrganization{hash: organizationHash(id)})
	}
	return o.(*listedOrganization)
}

package lookup

import (
	"strings"
	"sync/atomic"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// A listedOrganization is an organization of the policy that a call has named.
type listedOrganization struct {
	hash       Hash
	nextSearch atomic.Int64 // the instant from which another search may start
}

// QuotaOfListed returns the quota of an organization that p lists, by the newest answer about one of
// its keys. Such an organization may have no looked-up key at all, so no call should wait for it.
// Without a current answer QuotaOfListed returns the last known quota or none, and searches in the
// background, at most once in a TTL.
func (c *Cache) QuotaOfListed(p *policy.Policy, id string) limiter.Quota {
	w := c.worker.Load()
	if w == nil {
		return limiter.Quota{}
	}
	o, now := w.listedOrganization(id), w.now()
	state := w.useOrganization(p, &o.hash, now)
	if next := o.nextSearch.Load(); !state.current && now >= instant(next) && o.nextSearch.CompareAndSwap(next, int64(now+p.KeyLookup().TTL)) {
		w.startSearch(o.hash, state.hasMember, w.config.Members != nil)
	}
	if state.last.Tier == nil {
		return limiter.Quota{}
	}
	return state.last.Tier.Quota()
}

func (w *worker) listedOrganization(id string) *listedOrganization {
	o, ok := w.listed.Load(id)
	if !ok {
		o, _ = w.listed.LoadOrStore(strings.Clone(id), &listedOrganization{hash: organizationHash(id)})
	}
	return o.(*listedOrganization)
}

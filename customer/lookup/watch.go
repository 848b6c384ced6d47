package lookup

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/customer/policy"
)

const (
	// watchDelay comes before each round of watchPolicy. A node that starts has more urgent lookups.
	watchDelay = time.Second

	listedAtOnce = 100                    // keys in a request that goes past the queue
	listedGap    = 100 * time.Millisecond // between two such requests
)

// watchPolicy finds out what the application says about the policy's organizations and keys, until w stops.
// It makes a round after each change of the policy, and otherwise in each TTL or minute. A large policy gets
// fewer rounds, so that they average at most one request a second.
func (w *worker) watchPolicy() {
	remembered := loadRememberedKeys(w)
	defer remembered.save(w)
	remembered.lookUp(w)
	// So that the first requests after a start are denied even if they can't wait for a lookup.
	members, others := activeListedKeys(w.policy.Load())
	w.askAboutListedKeys(append(members, others[:min(len(others), MaxBatch)]...))
	for w.sleep(watchDelay) {
		began := w.now()
		remembered.lookUp(w)
		w.refreshListed()
		w.askAboutListedKeys(slices.Concat(activeListedKeys(w.policy.Load())))
		remembered.save(w)
		if len(remembered.pending) > 0 {
			continue
		}
		select {
		case <-w.policyChanged:
		case <-w.ctx.Done():
		case <-time.After(min(w.settings().TTL, time.Minute) + 10*(w.now()-began)):
		}
	}
}

// activeListedKeys returns the keys that p lists and doesn't block: those with an organization, and the others.
func activeListedKeys(p *policy.Policy) (members, others []Hash) {
	for hash := range p.AllKeys() {
		switch r := p.Listed(hash); {
		case r.Status != policy.Active:
		case r.Organization != nil:
			members = append(members, hash)
		default:
			others = append(others, hash)
		}
	}
	return members, others
}

// askAboutListedKeys asks about the keys at a slow pace, until a request fails.
func (w *worker) askAboutListedKeys(hashes []Hash) {
	for some := range slices.Chunk(hashes, listedAtOnce) {
		if w.health.condition(w.now()).seemsDown || !w.askAboutListed(some) || len(hashes) > listedAtOnce && !w.sleep(listedGap) {
			return
		}
	}
}

// askAboutListed looks the hashes up in one request that bypasses the queue, and reports whether it
// succeeded. Results that affect the policy's keys or organizations are cached as idle keys.
func (w *worker) askAboutListed(hashes []Hash) bool {
	c, err := w.openClient()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(w.ctx, requestTimeout)
	defer cancel()
	p, asked := w.policy.Load(), w.now()
	reports, err := c.report(ctx, p, hashes, w.table.lastRecord)
	for i := range reports {
		if r, ok := recordOf(p, &reports[i].Answer); ok && w.mattersToPolicy(p, hashes[i], &reports[i].Answer) {
			w.keepCopy(&KnownKey{Hash: hashes[i]}, r, asked, asked-idleTTLs*p.KeyLookup().TTL)
		}
	}
	return err == nil
}

// mattersToPolicy reports whether an answer describes a listed organization, blocks a listed key, or
// replaces an earlier answer, which may have blocked it.
func (w *worker) mattersToPolicy(p *policy.Policy, key Hash, a *Answer) bool {
	_, isMember := p.Organization(a.Organization.Name)
	last := w.table.lastRecord(&key)
	return isMember || last.exists() || a.Status != policy.Active && p.Listed(key).Known
}

// refreshListed keeps a looked-up key of each listed organization in the cache, if any cache has one. A
// suspended customer's keys soon stop calling, and the application can't be asked about an organization. So
// its suspension would otherwise be forgotten after max_stale, or in a rolling restart.
func (w *worker) refreshListed() {
	p := w.policy.Load()
	var ids []string
	for o := range p.AllOrganizations() {
		ids = append(ids, o.Name)
	}
	for some := range slices.Chunk(ids, MaxBatch) {
		_, _ = w.organizations(w.ctx, p, some, func(int, *policy.Organization) bool { return false }) // the next round tries again
	}
}

// sleep returns false if w has stopped.
func (w *worker) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-w.ctx.Done():
		return false
	}
}

package lookup

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter/policy"
)

// watchDelay comes before each round of watchPolicy. A node that starts has more urgent lookups.
const watchDelay = time.Second

// watchPolicy finds out what the application says about the policy's organizations and keys, until w stops.
// It makes a round after each change of the policy, and otherwise in each TTL or minute. A large policy gets
// fewer rounds, so that they average at most one request a second.
func (w *worker) watchPolicy() {
	remembered := loadRememberedKeys(w)
	defer remembered.save(w)
	remembered.lookUp(w)
	w.askAboutListedMembers()
	for w.sleep(watchDelay) {
		began := w.now()
		remembered.lookUp(w)
		w.refreshListed()
		w.overrides.update(w)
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

// askAboutListedMembers asks about the listed keys that belong to an organization, so that its
// suspension applies to their first requests after a start.
func (w *worker) askAboutListedMembers() {
	p := w.policy.Load()
	var members []Hash
	for hash := range p.AllKeys() {
		if r := p.Listed(hash); r.Organization != nil && r.Status == policy.Active {
			members = append(members, hash)
		}
	}
	for some := range slices.Chunk(members, overridesAtOnce) {
		if _, ok := w.askAboutListed(p, some); !ok || len(members) > overridesAtOnce && !w.sleep(overridesGap) {
			return
		}
	}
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

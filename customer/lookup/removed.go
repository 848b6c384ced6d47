package lookup

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// removedTiers finds the tiers that the policy no longer has, but customers do. The process keeps such
// a tier only until it restarts, so operators must learn of it before then.
type removedTiers struct {
	mu       sync.Mutex
	inUse    map[string]Hash // by the tier's name, a key that has it
	watching bool
}

func removedNames(p *policy.Policy) string {
	var names []string
	for _, t := range p.RemovedTiers() {
		names = append(names, t.Name())
	}
	return strings.Join(names, ", ")
}

// follow is called with each new policy. It searches the cache at once, so that a status right after a
// reload is complete.
func (r *removedTiers) follow(w *worker, p *policy.Policy) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inUse = make(map[string]Hash)
	for tier, entries := range w.table.usersOfRemoved(p) {
		r.inUse[tier] = entries[0].hash
	}
	if len(p.RemovedTiers()) > 0 && !r.watching {
		r.watching = true
		w.tasks.Go(func() { r.watch(w) })
	}
}

// watch repeats the search until the policy has no removed tiers, or w stops.
func (r *removedTiers) watch(w *worker) {
	for pause := watchDelay; w.sleep(pause); {
		began, p, inUse := w.now(), w.policy.Load(), make(map[string]Hash)
		for tier, entries := range w.table.usersOfRemoved(p) {
			if key, ok := w.confirmUser(tier, entries); ok {
				inUse[tier] = key
			}
		}
		if !r.finishRound(w, p, inUse) {
			return
		}
		pause = min(p.KeyLookup().TTL, 10*time.Second) + 10*(w.now()-began)
	}
}

// finishRound stores what was found under the policy p, and reports whether another round is needed.
func (r *removedTiers) finishRound(w *worker, p *policy.Policy, inUse map[string]Hash) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w.policy.Load() == p {
		r.inUse, r.watching = inUse, len(p.RemovedTiers()) > 0
	}
	return r.watching
}

// confirmUser returns a key among entries that still has the tier. It looks up idle keys again, because
// nothing else would notice that their customers have been moved to another tier.
func (w *worker) confirmUser(tier string, entries []*entry) (key Hash, ok bool) {
	for some := range slices.Chunk(entries, listedAtOnce) {
		if !w.health.condition(w.now()).seemsDown {
			w.lookUpAgain(w.ctx, some)
		}
		for _, e := range some {
			if r := w.table.lastRecord(&e.hash); slices.Contains(r.activeTiers(w.policy.Load()), tier) {
				return e.hash, true
			}
		}
		if !w.sleep(listedGap) {
			break
		}
	}
	return Hash{}, false
}

// usersOfRemoved returns the entries that need each of p's removed tiers.
func (t *table) usersOfRemoved(p *policy.Policy) map[string][]*entry {
	removed, users := make(map[string]bool), make(map[string][]*entry)
	for _, tier := range p.RemovedTiers() {
		removed[tier.Name()] = true
	}
	for i := 0; i < shards && len(removed) > 0; i++ {
		s := &t.shards[i]
		s.mu.Lock()
		for _, e := range s.entries {
			for _, tier := range e.record.activeTiers(p) {
				if removed[tier] {
					users[tier] = append(users[tier], e)
				}
			}
		}
		s.mu.Unlock()
	}
	return users
}

// activeTiers returns the names of the key's tier and its organization's, either of which may be empty.
// A key that is denied anyway needs neither, and the policy has the tier of an organization that it lists.
func (r *record) activeTiers(p *policy.Policy) []string {
	names := make([]string, 2)
	if r.status.Within(r.organizationStatus) != policy.Active {
		return names
	}
	names[0], _ = policy.CutLimits(r.text(tierText))
	if _, listed := p.Organization(r.text(organizationText)); !listed {
		names[1], _ = policy.CutLimits(r.text(organizationTierText))
	}
	return names
}

// describe returns a text such as "legacy (such as the key with hash 51f2…)", or "" if no removed tier is in use.
func (r *removedTiers) describe() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var tiers []string
	for _, name := range slices.Sorted(maps.Keys(r.inUse)) {
		key := r.inUse[name]
		tiers = append(tiers, fmt.Sprintf("%s (such as the key with hash %s)", name, shortHash(&key)))
	}
	return strings.Join(tiers, ", ")
}

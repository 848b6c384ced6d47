package lookup

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// A Fallback returns the answers that other caches have about up to MaxBatch keys, by the end of ctx.
// It sets only Hash, Age and Answer, and may return several answers about a key.
type Fallback func(ctx context.Context, p *policy.Policy, hashes []Hash) []KnownKey

// borrowTimeout leaves a proxy's request time to pass, even if one of the other caches is silent.
const borrowTimeout = 100 * time.Millisecond

// startBorrowing answers the waiting keys from Config.Fallback if the application is down, so that
// they don't wait for the next probe.
func (w *worker) startBorrowing() {
	if w.config.Fallback == nil || w.borrowing.Load() || !w.health.seemsDown(0) {
		return
	}
	batches := w.queue.takeBatches()
	if len(batches) == 0 {
		return
	}
	w.borrowing.Store(true)
	w.tasks.Go(func() {
		w.abandon(batches, false)
		time.Sleep(minGap) // so that a flood of random keys reaches the other caches in batches
		w.borrowing.Store(false)
		w.signal()
	})
}

// borrow gives the new keys in batches the newest answer that Config.Fallback has, with its age. Such
// a key counts as idle, so it is looked up again as soon as the application is back.
func (w *worker) borrow(batches []*batch) {
	if w.config.Fallback == nil {
		return
	}
	var hashes []Hash
	for _, b := range batches {
		for _, e := range b.entries {
			if !b.idle {
				hashes = append(hashes, e.hash)
			}
		}
	}
	ctx, cancel := context.WithTimeout(w.ctx, borrowTimeout)
	defer cancel()
	for some := range slices.Chunk(hashes, MaxBatch) {
		p, asked := w.policy.Load(), w.now()
		for _, k := range w.config.Fallback(ctx, p, some) {
			if r, ok := recordOf(p, &k.Answer); ok {
				w.keepBorrowed(k.Hash, r, asked-k.Age)
			}
		}
	}
}

func (w *worker) keepBorrowed(hash Hash, r record, asked instant) {
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	if e, _ := s.find(&hash); e != nil && (!e.record.exists() || asked > e.asked) {
		w.table.setLocked(s, e, r, asked)
	}
}

// recordOf returns the record for another cache's answer, and false if it is not valid under p.
func recordOf(p *policy.Policy, a *Answer) (record, bool) {
	name := func(t *limiter.Tier) string {
		if t == nil {
			return ""
		}
		return policy.NameWithRenewalDay(t)
	}
	o, own := &a.Organization, a.Tier
	if a.OrganizationOnly {
		own = nil
	} else if own == nil && a.Status == policy.Active {
		return record{}, false // p lacks the key's tier, and a record without one would have only the organization's limits
	}
	r := newRecord([texts]string{
		tierText: name(own), nameText: a.Name,
		organizationText: o.Name, organizationTierText: name(o.Tier), organizationNameText: o.DisplayName,
	}, a.Status, o.Status)
	_, err := r.resolve(p)
	return r, err == nil && r.exists()
}

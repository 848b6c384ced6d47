package lookup

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
)

// A Fallback returns the answers that other caches have about up to MaxBatch keys, by the end of ctx.
// It sets only Hash, Age and Answer, and may return several answers about a key.
type Fallback func(ctx context.Context, p *policy.Policy, hashes []Hash) []KnownKey

// borrowTimeout leaves a proxy's request time to pass, even if one of the other caches is silent.
const borrowTimeout = 100 * time.Millisecond

// startBorrowing asks Config.Fallback about the keys that callers wait for, if the application seems
// to be down. After that it ends the abandoned jobs. While the application is down, it also wakes
// the callers whose key has an answer now, or would have to wait for the next request.
func (d *dispatcher) startBorrowing(c *condition) {
	if d.borrowing || !c.seemsDown && len(d.abandoned) == 0 {
		return
	}
	var sent []*job
	for _, r := range d.urgent.inFlight {
		sent = append(sent, r.jobs...)
	}
	queued, abandoned, down := d.queue.appendWaiting(nil), d.abandoned, c.down
	for _, b := range d.urgent.retries {
		queued = append(queued, b.jobs...)
	}
	hashes := offer(sent, queued, abandoned)
	if len(hashes) == 0 && len(abandoned) == 0 {
		return
	}
	d.borrowing, d.abandoned = true, nil
	d.tasks.Go(func() {
		d.borrow(hashes)
		d.forEachLocked(abandoned, d.endLocked)
		if down {
			d.forEachLocked(queued, func(_ *shard, j *job) { j.wakeLocked() })
			d.forEachLocked(sent, wakeIfKnown)
		}
		time.Sleep(minGap) // so that a flood of random keys reaches the other caches in batches
		d.borrowed <- struct{}{}
	})
}

// offer returns the keys of the jobs that it hasn't returned before.
func offer(lists ...[]*job) (hashes []Hash) {
	for _, j := range slices.Concat(lists...) {
		if !j.offered {
			j.offered, hashes = true, append(hashes, j.entry.hash)
		}
	}
	return hashes
}

func wakeIfKnown(_ *shard, j *job) {
	if j.entry.record.exists() {
		j.wakeLocked()
	}
}

func (w *worker) forEachLocked(jobs []*job, f func(*shard, *job)) {
	for _, j := range jobs {
		s := w.table.lock(&j.entry.hash)
		f(s, j)
		s.mu.Unlock()
	}
}

// borrow gives keys the newest answer that Config.Fallback has, with its age.
func (w *worker) borrow(hashes []Hash) {
	if w.config.Fallback == nil {
		return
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

// keepBorrowed stores another cache's answer. It is looked up again as soon as the application is back.
func (w *worker) keepBorrowed(hash Hash, r record, asked instant) {
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	e, _ := s.find(&hash)
	if e != nil && !w.isCurrent(e, w.now()) && s.isNews(e, asked) {
		w.table.setLocked(s, e, r, asked)
		e.doubtful = true
	}
}

// recordOf returns the record for another cache's answer, and false if it is not valid under p.
func recordOf(p *policy.Policy, a *Answer) (record, bool) {
	o, own := &a.Organization, a.Tier
	if a.OrganizationOnly {
		own = nil
	} else if own == nil && a.Status == policy.Active {
		return record{}, false // p lacks the key's tier, and a record without one would have only the organization's limits
	}
	e := account.Entry{
		Key:            account.TermsOf(own, a.Status, a.Name),
		OrganizationID: o.Name, Organization: account.TermsOf(o.Tier, o.Status, o.DisplayName),
	}
	e.Key.Quota, e.Key.RenewsOn, e.Organization.RenewsOn = a.Quota, a.RenewsOn, o.RenewsOn
	r := newRecord(&e)
	_, err := r.resolve(p)
	return r, err == nil && r.exists()
}

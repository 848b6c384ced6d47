package lookup

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// A Pending is a lookup that had not finished when Get or GetOrganization returned.
type Pending struct {
	worker *worker
	job    *job    // nil for an organization
	search *search // nil for a key
	done   chan struct{}
	known  bool    // there is a last answer to fall back on
	until  instant // when it is no longer worth waiting for; 0: only the caller limits the wait
}

// maxFutileWaiters is how many calls may wait for new keys while most of them wait in vain. Gateways
// limit their in-flight calls, and fail open beyond that limit. So a flood of random keys must not
// hold their calls.
const maxFutileWaiters = 128

// Wait blocks until all the lookups have finished or failed, for timeout at most, or until ctx ends.
// It may return at once in a flood of unknown keys, or while the application is down.
func Wait(ctx context.Context, timeout time.Duration, all ...*Pending) {
	if len(all) == 0 || timeout <= 0 {
		return
	}
	w := all[0].worker
	c := w.health.condition(w.now())
	defer w.waiters.Add(-1)
	if w.waiters.Add(1) > maxFutileWaiters && (c.seemsDown || c.flooded && !all[0].known) {
		return
	}
	needsOtherCaches := slices.ContainsFunc(all, func(l *Pending) bool { return l.search != nil })
	if w.settings().UseDefaultTier && c.down && !needsOtherCaches {
		return // each request would be slow for the length of the outage, only to pass anyway
	}
	var until instant
	for _, pending := range all {
		until = max(until, cmp.Or(pending.until, never))
	}
	timer := time.NewTimer(min(timeout, until-w.now()))
	defer timer.Stop()
	for _, pending := range all {
		select {
		case <-pending.done:
			continue
		case <-timer.C:
		case <-ctx.Done():
		case <-w.ctx.Done():
		}
		return
	}
}

// Answer returns what is known of the key now, without blocking. p is the policy that Get had.
//
// While an idle key's lookup is running, the key may have been revoked. So it only gets its last
// answer if the application seems to be down, or if it would otherwise get the default tier.
func (l *Pending) Answer(p *policy.Policy) (a Answer) {
	if l.search != nil {
		return l.organizationAnswer(p)
	}
	w, e := l.worker, l.job.entry
	s, now := w.table.lock(&e.hash), w.now()
	defer s.mu.Unlock()
	switch {
	case e.unknown:
		return unknownKey
	case e.waiting != l.job || w.isCurrent(e, now) || w.fallsBack(p, now):
		a = e.answer(p, now)
	}
	if !a.Answered && !w.health.missed(now) {
		l.job.missed = true
	}
	return a
}

// fallsBack reports whether a caller that can't wait any longer gets the last answer.
func (w *worker) fallsBack(p *policy.Policy, now instant) bool {
	return p.KeyLookup().UseDefaultTier || w.health.condition(now).seemsDown
}

package lookup

import (
	"time"

	"github.com/overten/sluice/customer/policy"
)

// This file is for keys that have their limits from elsewhere: from the policy, a gateway or the call.
// The application can still block such a key, but the key doesn't depend on the application.
//
//	the cache has                    a request
//	a current answer                 gets it at once
//	no answer, or an outdated one    waits for the lookup, so that a revoked key is denied from the start
//	the same, and lookups fail       gets the last answer at once, or none
//	the same, and this lookup hangs  does too, once the lookup has taken longer than the caller's patience

// Patience is how long after the start of a lookup a caller of Verify stops waiting for it.
const Patience = time.Second

// noObjection is the record of a listed key that the application doesn't block and has no plan for,
// usually because it doesn't have the key. It keeps the key in the cache, so that the key is refreshed
// in the background like any other. It has no tier, so it resolves to no answer.
var noObjection = record{status: policy.Active}

// Verify is Get for a key that is served even without an answer. Pass the answer's plan to
// [account.Plan.Over]. If the Pending is not nil, the Answer is the last one, and a caller
// that can wait should pass the Pending to [Wait] and then use [Pending.Verified]. Wait then returns
// when the lookup is older than patience, at the latest.
func (c *Cache) Verify(p *policy.Policy, key string, hash Hash, patience time.Duration) (Answer, *Pending) {
	return c.verify(p, key, hash, patience, true)
}

// VerifyCached is Verify, but never sends the application a key that the cache doesn't have.
func (c *Cache) VerifyCached(p *policy.Policy, key string, hash Hash, patience time.Duration) (Answer, *Pending) {
	return c.verify(p, key, hash, patience, false)
}

func (c *Cache) verify(p *policy.Policy, key string, hash Hash, patience time.Duration, mayAdd bool) (Answer, *Pending) {
	w := c.worker.Load()
	if w == nil {
		return Answer{}, nil
	}
	now := w.now()
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	e, taken := s.find(&hash)
	if taken || e == nil && !mayAdd {
		return Answer{}, nil
	}
	var last Answer
	if e != nil {
		c.identifyLocked(e, key)
		if last = e.answer(p, now); w.useLocked(s, e, now) {
			return w.servedLocked(s, e, last, now), nil
		}
	}
	if r := s.rejection(&hash, now); r != nil && r.why == noSuchKey {
		return unknownKey, nil
	} else if r != nil {
		return last, nil
	}
	if e == nil {
		e = &entry{hash: hash, used: now}
		c.identifyLocked(e, key)
	}
	if !e.record.exists() && p.Listed(hash).Known { // as an idle key, it never queues behind a flood of new ones
		w.table.setLocked(s, e, noObjection, longAgo)
	}
	j := w.awaitLocked(s, e, now)
	if j == nil || now >= j.due+patience || w.health.condition(now).seemsDown {
		return last, nil
	}
	return last, &Pending{worker: w, job: j, done: j.done, known: true, until: j.due + patience}
}

// Verified returns the answer for a Pending from Verify, or the last one if the lookup hasn't succeeded.
func (l *Pending) Verified(p *policy.Policy) Answer {
	e := l.job.entry
	s := l.worker.table.lock(&e.hash)
	defer s.mu.Unlock()
	if e.unknown {
		return unknownKey
	}
	return e.answer(p, l.worker.now())
}

// LastOrganization returns the newest cached answer about an organization, or the zero Answer. It starts no lookup.
func (c *Cache) LastOrganization(p *policy.Policy, id string) Answer {
	w := c.worker.Load()
	if w == nil || p.KeyLookup() == nil {
		return Answer{}
	}
	hash := organizationHash(id)
	return w.peekOrganization(p, &hash).last
}

// withoutPlan returns the record to keep for a listed key whose entry r is active, but has no usable
// tier. That is not a fault, because the policy gives the key its limits.
func withoutPlan(r *record, p *policy.Policy) record {
	if a, _ := r.resolve(p); a.Answered && a.Status != policy.Active { // the policy blocks its organization
		return *r
	}
	return noObjection
}

// keepListedLocked gives o a record if it says that the application doesn't have e's key, and the policy
// lists that key. The policy's entry then applies alone. A revocation stays, because applications
// often delete revoked keys later.
func (w *worker) keepListedLocked(e *entry, o *outcome) {
	if o.record.exists() || o.invalid != nil || !w.policy.Load().Listed(e.hash).Known {
		return
	}
	if e.record.status == policy.Revoked {
		o.record = record{status: policy.Revoked}
		return
	}
	if o.record = noObjection; e.record.exists() && e.record != noObjection {
		w.config.Log.Warn("the application has deleted a key that the policy lists, and the policy still admits it: "+
			"to revoke the key, remove its entry from the policy, or set its status there", "sha256", shortHash(&e.hash))
	}
}

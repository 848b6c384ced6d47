package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A Lockout blocks a key for a while after a rate limit has denied it. Create one with NewLockout. The
// zero value blocks nothing.
//
// Each denial is a strike, which takes Units of the Meter. The key is locked while that meter is used
// up. Every request names the meter with 0 units, so the nodes deny it then, and it costs nothing.
//
// Further requests must not make the client wait longer than its Retry-After said, so a locked key gets
// no strikes. That isn't enough if the lock ends before the exceeded limit has room again: the next denial
// would start a second lock, which could outlast the limit's wait. The strike that starts a lock is
// therefore a reservation with a fixed run ID, and is left open until the limit has room. While it is
// open, the nodes reject any other strike with that ID, from whichever gateway.
type Lockout struct {
	Meter string
	Units uint32
	open  *openStrikes
}

// NewLockout returns a Lockout whose strikes take so many units of a meter.
func NewLockout(meter string, units uint32) Lockout {
	return Lockout{Meter: meter, Units: units, open: &openStrikes{seed: maphash.MakeSeed()}}
}

// lockedOutMessage is the message for a client whose lock lasts at least as long as any other wait.
const lockedOutMessage = "Requests are blocked for a while, because a rate limit was exceeded. Please wait and try again."

// The bounds of a lease's TTL.
const minTTL, maxTTL = time.Second, 10 * time.Minute

// watch returns meters with the lockout's meter, of which nothing is taken.
func (l Lockout) watch(meters client.Meters) client.Meters {
	if l.Meter == "" {
		return meters
	}
	return meters.And(client.Meter(l.Meter, 0))
}

// admit is Admit for a request with this Lockout.
func (l Lockout) admit(ctx context.Context, limiter Limiter, req Request) (Verdict, *Ticket) {
	if req.hasPeek() {
		return l.admitWithPeek(ctx, limiter, req)
	}
	v, t := decide(ctx, limiter, req)
	if v.isRateLimited() {
		l.enforce(ctx, limiter, &req, &v, &v)
	}
	return v, t
}

// hasPeek reports whether one of the request's keys has a cost of 0 and no meters. Such a peek takes
// nothing, but is denied if the key's windows are full.
func (r *Request) hasPeek() bool {
	if r.Cost > 0 && len(r.Also) == 0 {
		return false
	}
	for i, c := range r.checks() {
		if *c.Cost == 0 && c.Meters == (client.Meters{}) && (r.Tokens == nil || !r.hasRequestMeters(i)) {
			return true
		}
	}
	return false
}

// admitWithPeek checks the locks in a separate call. If the peek itself named the lockout's meter, the
// nodes would ignore the key's windows.
func (l Lockout) admitWithPeek(ctx context.Context, limiter Limiter, req Request) (Verdict, *Ticket) {
	peek := req.peek()
	locks := check(failopen.WithRejected(ctx), limiter, &peek)
	if locks.isRateLimited() {
		req = peek // only to find out whether a window makes the client wait longer
	}
	req.Lockout = Lockout{}
	v, t := decide(ctx, limiter, req)
	if locks.isRateLimited() && !v.isRateLimited() {
		v = locks
	}
	if v.isRateLimited() && locks.Err == nil {
		req.Lockout = l
		l.enforce(ctx, limiter, &req, &v, &locks)
	}
	return v, t
}

// peek returns a request for the same keys that takes nothing.
func (r *Request) peek() Request {
	peek := Request{Key: r.Key, Tier: r.Tier, Organization: r.Organization, Quota: r.Quota, Lockout: r.Lockout}
	for _, c := range r.Also {
		c.Cost, c.Meters = nil, client.Meters{}
		peek.Also = append(peek.Also, c)
	}
	return peek
}

func (v *Verdict) isRateLimited() bool {
	return v.Err == nil && !v.Allowed && v.Reason == client.RateLimited
}

// enforce counts the strikes for the denial v, unless a key is locked already, and makes the client wait
// for the longest lock. locks is a verdict that has the state of the lockout's meter for each key.
func (l Lockout) enforce(ctx context.Context, limiter Limiter, req *Request, v, locks *Verdict) {
	if l.waitForLocks(v, locks); v.lock > 0 {
		return
	}
	// A client can't escape by disconnecting, and a strike is no request that could fail open.
	ctx = failopen.WithRejected(context.WithoutCancel(ctx))
	_, states := locks.decisions()
	_, each := v.decisions()
	for i, d := range each[:min(len(each), len(states))] { // a Limiter that fails open need not list the keys
		room := states[i].Meters[l.Meter].Remaining
		if room == 0 || !isStrike(&d) {
			continue
		}
		runs := l.strikeRuns(req.checks(), i, &d, room)
		if state, isOpen := l.open.find(&runs[0]); isOpen {
			v.waitForLock(state)
			continue
		}
		state, err := l.strike(ctx, limiter, runs, d.RetryAfter)
		v.waitForLock(state)
		if errors.Is(err, client.ErrRunning) { // another request may have locked the key just now
			now := check(ctx, limiter, new(req.peek()))
			l.waitForLocks(v, &now)
			if _, present := now.decisions(); i < len(present) {
				l.open.add(&runs[0], present[i].Meters[l.Meter], d.RetryAfter)
			}
		}
	}
}

// isStrike reports whether a key has exceeded a rate limit. It hasn't if the units in its way belong to
// open reservations, or to calls that another limit may still deny, because those may give them back.
func isStrike(d *client.Decision) bool {
	return d.Reason == client.RateLimited && d.FullRetryAfter == 0 && d.EarlyRetryAfter == 0
}

// strikeRuns returns the reservations that count the denial d against checks[key]. room is what the
// lockout's meter has left.
func (l Lockout) strikeRuns(
	checks []client.CheckRequest, key int, d *client.Decision, room uint32,
) []client.AcquireRequest {
	runs := []client.AcquireRequest{l.reservation(checks[key], min(l.Units, room))}
	if run := &runs[0]; key == 0 && run.Organization != "" {
		// All keys of this organization share the lock, but a run ID is unique only within one API key.
		// So name the organization itself, in the form for gateways. Only the gateway sets Request.Organization.
		run.Key, run.Organization = keyname.OrganizationKey(run.Organization), ""
	}
	if l.Units >= room {
		runs[0].RunID = fmt.Sprintf("lockout after the %s limit", cmp.Or(d.DeniedBy, contract.Requests))
		runs[0].TTL = strikeTTL(d.RetryAfter)
	}
	// A key that exceeds its own limit must not lock out the other keys of its organization.
	runs[0].KeyOnly = d.Subject != contract.OrganizationSubject
	if key > 0 && isOrganization(checks[key]) {
		// Nodes need the key to find the plan of a looked-up organization. It takes nothing.
		runs = append(runs, l.reservation(checks[0], 0))
	}
	return runs
}

// strike sends runs, and returns the new state of the lockout's meter. The exceeded limit has room again
// after wait. The error is client.ErrRunning if that limit has already started a lock.
func (l Lockout) strike(
	ctx context.Context, limiter Limiter, runs []client.AcquireRequest, wait time.Duration,
) (client.MeterState, error) {
	all, err := acquireRuns(ctx, limiter, runs)
	if err != nil || len(all.Each) == 0 {
		return client.MeterState{}, err
	}
	state := all.Each[0].Decision.Meters[l.Meter]
	if startsLock := runs[0].RunID != ""; startsLock && state.Reset < wait {
		_ = all.Each[0].Lease.Detach(ctx) // at worst the key is locked once more
		all.Each = all.Each[1:]
	}
	_ = all.Release(ctx) // the units stay counted either way
	return state, nil
}

func (l Lockout) reservation(c client.CheckRequest, units uint32) client.AcquireRequest {
	return client.AcquireRequest{
		Key: c.Key, Tier: c.Tier, Limits: c.Limits, Organization: c.Organization, Quota: c.Quota,
		Meters: client.Meter(l.Meter, units), Estimates: new([]string), WithoutSlot: true, NoJoin: true, TTL: minTTL,
	}
}

func isOrganization(c client.CheckRequest) bool {
	_, isLookedUp := keyname.OrganizationID(c.Key)
	return isLookedUp || c.Tier == "@organization"
}

// strikeTTL returns how long to leave a strike open if the exceeded limit has room again after wait. One
// lease can't cover a wait above maxTTL. It then ends early enough for the next one to cover the end.
func strikeTTL(wait time.Duration) time.Duration {
	if wait > maxTTL {
		wait -= maxTTL
	}
	return min(max(wait, minTTL), maxTTL)
}

// waitForLocks calls v.waitForLock for each key in the verdict locks.
func (l Lockout) waitForLocks(v, locks *Verdict) {
	_, each := locks.decisions()
	for _, d := range each {
		v.waitForLock(d.Meters[l.Meter])
	}
}

// lockWait returns how long the lockout's meter stays used up, or 0 if it has room.
func lockWait(state client.MeterState) time.Duration {
	if state.Limit == 0 || state.Remaining > 0 {
		return 0
	}
	return max(state.Reset, state.RetryAfter, state.FullRetryAfter)
}

// waitForLock makes a denied client wait until the lockout's meter has room, if that is used up.
func (v *Verdict) waitForLock(state client.MeterState) {
	lock := lockWait(state)
	if lock <= v.lock {
		return
	}
	d := &v.Decision
	v.lock, d.Remaining = lock, 0
	if d.EarlyRetryAfter > 0 {
		d.EarlyRetryAfter = max(d.EarlyRetryAfter, lock)
	}
	if lock >= v.RetryAfter {
		v.LockedOut, v.RetryAfter = true, lock
		d.RetryAfter, d.Reset, d.ResetAt, d.EarlyRetryAfter = lock, lock, state.ResetAt, 0
	}
}

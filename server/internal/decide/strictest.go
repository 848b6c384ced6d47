package decide

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A standing is what results and meters are compared by. The client libraries use the same order,
// which clients/cases.json defines.
type standing struct {
	passes    bool
	wait      time.Duration // 0: no wait helps
	remaining uint32
	reset     time.Duration
	shadow    bool
}

// isEnforced reports whether s has a limit that can deny requests.
func (s standing) isEnforced() bool { return s.remaining != math.MaxUint32 && !s.shadow }

// hasLessRoomThan compares only the units that are left. An enforced limit comes before any other.
func (s standing) hasLessRoomThan(other standing) bool {
	if s.isEnforced() != other.isEnforced() {
		return s.isEnforced()
	}
	return s.remaining < other.remaining
}

func (s standing) isStricterThan(other standing) bool {
	switch {
	case s.passes != other.passes:
		return other.passes
	case s.passes:
		return s.hasLessRoomThan(other) || !other.hasLessRoomThan(s) && s.reset > other.reset
	}
	return cmp.Or(s.wait, math.MaxInt64) > cmp.Or(other.wait, math.MaxInt64)
}

// IsStricterThan reports whether a client should see r's numbers rather than those of other. A denial
// is stricter than an allowance. Of two denials it is the one with the longer wait, or that no wait
// helps. Of two allowances it is an enforced limit rather than a shadow tier's, then the one with fewer
// units left, and then the one with the later reset.
func (r *Result) IsStricterThan(other *Result) bool {
	return r.standing().isStricterThan(other.standing())
}

func (r *Result) standing() standing {
	passes, _, wait := r.Verdict()
	return standing{passes, wait, unitsLeft(&r.Decision), r.Reset, r.Shadow}
}

func meterStanding(m *limiter.Meter) standing {
	return standing{m.Reason == limiter.ReasonNone, m.RetryAfter, unitsLeft(&m.Decision), m.Reset, m.Shadow}
}

// unitsLeft returns d.Remaining, or more than any limit allows if d has no limit.
func unitsLeft(d *limiter.Decision) uint32 {
	if d.Limit == 0 {
		return math.MaxUint32
	}
	return d.Remaining
}

// fold makes r, the recorded result of a key, stand for that of its companion too. The verdict is that
// of the stricter one. The numbers of the requests, of each meter and of the slots are each those of the
// count that has less room, but a shadow tier's only if no enforced tier has such a limit. What describes the key itself stays.
func (r *Result) fold(companion *Result, sealer *limiter.Sealer) {
	key := *r
	other := companion
	if companion.IsStricterThan(&key) {
		*r, other = *companion, &key
	}
	if !r.isDeniedByWindow() && other.standing().hasLessRoomThan(r.standing()) {
		r.takeNumbers(other)
	}
	if r.Limit == 0 {
		r.Shadow = key.Shadow && companion.Shadow
	}
	r.OverShadowLimit = key.OverShadowLimit || companion.OverShadowLimit
	r.Meters = strictestMeters(r.Meters, other.Meters)
	if r.Lease != nil {
		r.Lease = foldLeases(&key, companion, r.Lease, sealer)
	}
	r.Exactness, r.WouldDeny = max(r.Exactness, other.Exactness), cmp.Or(key.WouldDeny, companion.WouldDeny)
	r.HasRoute, r.Route, r.MaxBody, r.partition = key.HasRoute, key.Route, key.MaxBody, key.partition
}

// isDeniedByWindow reports whether a limit on requests denies the item, rather than a meter or a slot.
func (r *Result) isDeniedByWindow() bool {
	isLimited := r.Reason == limiter.ReasonRateLimited || r.Reason == limiter.ReasonCostExceedsLimit
	return isLimited && r.Meters.Denier(&r.Decision) == nil
}

// takeNumbers gives r the numbers of other's requests. The reset of a denial with a wait stays that wait.
func (r *Result) takeNumbers(other *Result) {
	r.Limit, r.Remaining, r.Per, r.Windows, r.Shadow = other.Limit, other.Remaining, other.Per, other.Windows, other.Shadow
	if r.RetryAfter == 0 {
		r.Reset, r.ResetUnix = other.Reset, other.ResetUnix
		r.ResetDate, r.ResetAt, r.FixedReset = other.ResetDate, other.ResetAt, other.FixedReset
	}
}

// strictestMeters returns the stricter state of each meter, and that in preferred if they are equal.
// One list may have more meters, if it stands for several keys. The result may use the memory of either.
func strictestMeters(preferred, others limiter.Meters) limiter.Meters {
	for _, other := range others {
		i, found := slices.BinarySearchFunc(preferred, other.Name, compareName)
		if !found {
			preferred = slices.Insert(slices.Clip(preferred), i, other)
			continue
		}
		m := &preferred[i]
		cost, fitted := min(m.Cost, other.Cost), m.Fitted || other.Fitted // the caller may use only what both have reserved
		if meterStanding(&other).isStricterThan(meterStanding(m)) {
			*m = other
		}
		m.Cost, m.Fitted = cost, fitted
	}
	return preferred
}

// foldLeases returns the lease of a run with a companion. stricter is the lease of one of the two.
func foldLeases(ofKey, ofCompanion *Result, stricter *Lease, sealer *limiter.Sealer) *Lease {
	l, key, companion := *stricter, ofKey.Lease, ofCompanion.Lease
	if l.Reason != limiter.ReasonConcurrencyLimited {
		slots := key
		if ofCompanion.slotStanding().hasLessRoomThan(ofKey.slotStanding()) {
			slots = companion
		}
		l.InUse, l.Limit = slots.InUse, slots.Limit
	}
	l.Exactness = max(key.Exactness, companion.Exactness)
	if key.ID != "" {
		l.ID, l.Joined, l.ExpiresIn = sealer.Pair(key.ID, companion.ID), key.Joined, min(key.ExpiresIn, companion.ExpiresIn)
	}
	return &l
}

func (r *Result) slotStanding() standing {
	return standing{remaining: r.Lease.freeSlots(), shadow: r.Shadow}
}

// freeSlots returns how many more runs may start, or more than any limit allows if l reports no limit.
func (l *Lease) freeSlots() uint32 {
	if l.Limit == 0 {
		return math.MaxUint32
	}
	return l.Limit - min(l.InUse, l.Limit)
}

package cluster

import (
	"errors"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// decideCall has a table decide a call, and sets a, which must be empty, to the answer. tier is the one that c names, nil if it
// is not known. The result is false, and neither the table nor a has changed, if the table may not decide for the partition at
// now. A denial or an error, which is in a.Err, counts as decided. Without a tier a check or an acquisition gets ErrUnknownTier.
func decideCall(t *limiter.Table, c *peer.Call, tier *limiter.Tier, now limiter.Instant, a *peer.Answer) (decided bool) {
	err := apply(t, c, tier, now, a)
	switch {
	case errors.Is(err, limiter.ErrUndecided), err == nil && c.Kind == peer.Check && a.Decision.Exactness == limiter.Undecided:
		*a = peer.Answer{}
		return false
	case err != nil:
		*a = peer.Answer{Err: err}
	}
	return true
}

// apply carries out the operation of c on a table. It fills in a, except for the error.
func apply(t *limiter.Table, c *peer.Call, tier *limiter.Tier, now limiter.Instant, a *peer.Answer) (err error) {
	if tier == nil && (c.Kind == peer.Check || c.Kind == peer.Acquire) {
		return ErrUnknownTier
	}
	switch c.Operation() {
	case peer.OpCheck, peer.OpClaimReport: // see trackReports for the claim
		applyCheck(t, c, tier, now, a)
	case peer.OpPendingCheck:
		check := checkOf(c, tier)
		a.Meters = slices.Clone(c.Meters)
		if setDecision(a, &check, t.CheckMeters(check, a.Meters, now)); a.Grant.Exactness == limiter.Undecided {
			err = limiter.ErrUndecided
		}
	case peer.OpAcquire:
		acquisition := acquisitionOf(c, tier)
		a.Grant, err = t.Acquire(&acquisition, now)
		a.Meters, a.Windows = metersOf(&acquisition)
	case peer.OpRenew: // without a tier the table restores no lost lease
		a.Left, err = t.Renew(c.Ref, c.TTL, tier, now)
	case peer.OpRelease:
		a.Meters = slices.Clone(c.Meters)
		a.Released, a.Settled, err = t.SettleMeters(c.Ref, costOf(c), a.Meters, now)
	case peer.OpCancel:
		a.Meters = slices.Clone(c.Meters)
		if c.Ref.NoSlot && len(c.Meters) > 0 && t.CancelMeters(c.Ref, c.Meters, now) {
			a.Released, a.Settled = true, true
		} else {
			a.Released, a.Settled, err = t.Cancel(c.Ref, a.Meters, now)
		}
	case peer.OpRefund:
		a.Settled, err = t.GiveBack(c.Ref.Key, limiter.Cost(c.Cost), c.TTL, c.Ref.Run, c.Ref.Nonce, now)
	}
	return err
}

func applyCheck(t *limiter.Table, c *peer.Call, tier *limiter.Tier, now limiter.Instant, a *peer.Answer) {
	switch {
	case len(c.Meters) > 0 || c.Sponsor != 0 || c.Explain && !c.CheckID.IsZero():
		a.Meters = slices.Clone(c.Meters)
		d := t.CheckMeters(checkOf(c, tier), a.Meters, now)
		a.Decision, a.Windows = d.Decision, d.Windows
	case !c.CheckID.IsZero():
		a.Decision = t.CheckIdempotent(c.Key, tier, limiter.Cost(c.Cost), c.CheckID, now)
	case c.Explain:
		a.Decision, a.Windows = t.Explain(c.Key, tier, limiter.Cost(c.Cost), now)
	default:
		a.Decision = t.Check(c.Key, tier, limiter.Cost(c.Cost), now)
	}
}

// costOf returns the cost that a call about a lease names, nil if it names none.
func costOf(c *peer.Call) *limiter.Cost {
	if !c.HasCost {
		return nil
	}
	return new(limiter.Cost(c.Cost))
}

// acquisitionOf returns what the call c, an Acquire, asks a table for. tier is the one that it names. If c has meters, the result
// has a copy of them, which the table fills in: metersOf reads it.
func acquisitionOf(c *peer.Call, tier *limiter.Tier) limiter.Acquisition {
	a := limiter.Acquisition{
		Key: c.Key, Tier: tier, Run: c.Run, RunID: c.RunID, TaskID: c.TaskID, RequestID: c.RequestID, TTL: c.TTL, Nonce: c.Nonce,
		Cost: costOf(c), NoSlot: c.NoSlot, Peek: c.Peek, Pending: c.Pending, Last: c.Last, AnyTier: c.AnyTier,
		Uncounted: c.Uncounted, Estimates: c.Estimates, Sponsor: c.Sponsor, Explain: c.Explain,
	}
	if len(c.Meters) > 0 {
		a.Meters = new(slices.Clone(c.Meters))
	}
	if len(c.Meters) > 0 || c.Explain {
		a.Windows = new([]limiter.WindowState)
	}
	return a
}

// metersOf returns the state of the meters and windows that the table has reported for an acquisition.
func metersOf(a *limiter.Acquisition) (meters limiter.Meters, windows []limiter.WindowState) {
	if a.Meters != nil {
		meters = *a.Meters
	}
	if a.Windows != nil {
		windows = *a.Windows
	}
	return meters, windows
}

package cluster

import (
	"errors"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// decideLease has a table acquire, renew or release the lease that a call is about. tier is the lease's; for Renew it
// may be nil, and then the table renews no lease that it does not know. decided is false, and nothing has changed, if
// the table has no permit for the partition. Any other error is the answer's.
func decideLease(t *limiter.Table, c *peer.Call, tier *limiter.Tier, now limiter.Instant) (a peer.Answer, decided bool) {
	var err error
	switch c.Kind {
	case peer.Acquire:
		if tier == nil {
			return peer.Answer{Err: ErrUnknownTier}, true
		}
		acquisition := acquisitionOf(c, tier)
		a.Grant, err = t.Acquire(&acquisition, now)
		a.Meters, a.Windows = metersOf(&acquisition)
	case peer.Renew:
		a.Left, err = t.Renew(c.Ref, c.TTL, tier, now)
	case peer.Release:
		if c.TTL > 0 {
			a.Settled, err = t.GiveBack(c.Ref.Key, limiter.Cost(c.Cost), c.TTL, c.Ref.Run, c.Ref.Nonce, now)
			break
		}
		a.Meters = c.Meters
		a.Released, a.Settled, err = t.SettleMeters(c.Ref, costOf(c), c.Meters, now)
	}
	switch {
	case errors.Is(err, limiter.ErrUndecided):
		return peer.Answer{}, false
	case err != nil:
		return peer.Answer{Err: err}, true
	}
	return a, true
}

// costOf returns the cost that a call about a lease names, nil if it names none.
func costOf(c *peer.Call) *limiter.Cost {
	if !c.HasCost {
		return nil
	}
	return new(limiter.Cost(c.Cost))
}

// acquisitionOf returns what the call c, an Acquire, asks a table for. tier is the one that it names.
func acquisitionOf(c *peer.Call, tier *limiter.Tier) limiter.Acquisition {
	a := limiter.Acquisition{
		Key: c.Key, Tier: tier, Run: c.Run, RunID: c.RunID, TaskID: c.TaskID, RequestID: c.RequestID, TTL: c.TTL, Nonce: c.Nonce,
		Cost: costOf(c), NoSlot: c.NoSlot, Peek: c.Peek, Pending: c.Pending,
	}
	if len(c.Meters) > 0 {
		a.Meters, a.Windows = new(slices.Clone(c.Meters)), new([]limiter.WindowState)
	}
	return a
}

// metersOf returns what a table has said of the meters and windows of an acquisition with meters.
func metersOf(a *limiter.Acquisition) (limiter.Meters, []limiter.WindowState) {
	if a.Meters == nil {
		return nil, nil
	}
	return *a.Meters, *a.Windows
}

package peer

import (
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/limiter"
)

// An Operation is what a call asks a table to do. There are more operations than kinds, because nodes
// of earlier releases close a stream that has a kind they don't know. Only this file knows how the
// extra operations are written as calls.
type Operation uint8

// The operations, with the form in which they are sent.
const (
	OpCheck        Operation = iota + 1 // Check
	OpClaimReport                       // Check with ClaimsReport: claim one of the reports that a key expects
	OpPendingCheck                      // pending Acquire with neither slot nor run ID: a check that can be canceled
	OpAcquire                           // any other Acquire
	OpRenew                             // Renew
	OpRelease                           // Release of a client's lease, which always has a tier
	OpCancel                            // Release without a tier: undo a pending check or acquisition
	OpRefund                            // Release with a TTL: give units back, and release nothing
)

// Operation returns what c asks for.
func (c *Call) Operation() Operation {
	switch {
	case c.Kind == Check && c.ClaimsReport:
		return OpClaimReport
	case c.Kind == Check:
		return OpCheck
	case c.Kind == Acquire && c.Pending && c.NoSlot && c.RunID == "":
		return OpPendingCheck
	case c.Kind == Acquire:
		return OpAcquire
	case c.Kind == Renew:
		return OpRenew
	case c.TTL > 0:
		return OpRefund
	case c.Ref.Tier == 0:
		return OpCancel
	}
	return OpRelease
}

// PendingCall returns a new call that asks for the same as c, a check or an acquisition, and that
// CancelCall can undo. The answer to a pending check is a Grant.
func PendingCall(c *Call) *Call {
	if c.Kind == Acquire {
		pending := *c
		pending.Pending = true
		return &pending
	}
	run := c.CheckID.Run()
	if c.CheckID.IsZero() {
		run = randomRun()
	}
	return &Call{
		Kind: Acquire, Key: c.Key, Tier: c.Tier, Of: c.Of, Quota: c.Quota, Cost: c.Cost, HasCost: true, Meters: c.Meters,
		Explain: c.Explain, Peek: c.Peek, ExpectsReport: c.ExpectsReport, Trace: c.Trace, CheckID: c.CheckID,
		Run: run, Nonce: rand.Uint64(), TTL: limiter.MinTTL, NoSlot: true, Pending: true, Class: c.Class, Sponsor: c.Sponsor,
	}
}

// CancelCall returns the call that gives back all that a pending call has taken. The caller sets its Deadline.
func CancelCall(pending *Call) *Call {
	c := &Call{
		Kind: Release, Key: pending.Key, HasCost: true, ExpectsReport: pending.ExpectsReport,
		Ref: limiter.LeaseRef{Key: pending.Key, Run: pending.Run, Nonce: pending.Nonce, NoSlot: pending.NoSlot},
	}
	for i := range pending.Meters {
		c.Meters = append(c.Meters, limiter.Meter{Name: pending.Meters[i].Name})
	}
	return c
}

// RefundCall returns the call for [limiter.Table.GiveBack]. The caller sets its Deadline.
func RefundCall(k limiter.Key, units limiter.Cost, per time.Duration) *Call {
	return &Call{
		Kind: Release, Key: k, HasCost: true, Cost: uint32(units), TTL: per,
		Ref: limiter.LeaseRef{Key: k, Run: randomRun(), Nonce: rand.Uint64(), NoSlot: true},
	}
}

// ClaimReportCall returns the call that claims one of the reports that a key expects, and reads how
// many units the key has left. The caller sets its Deadline.
func ClaimReportCall(k limiter.Key, tier *limiter.Tier) *Call {
	// As a read of usage, the call reaches the holder even if the sender remembers a denial.
	return &Call{Kind: Check, Key: k, Tier: tier.Ref(), Of: tier, Explain: true, ClaimsReport: true}
}

func randomRun() limiter.RunHash { return limiter.RunHashOf(rand.Uint64(), rand.Uint64()) }

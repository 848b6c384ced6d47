package cluster

import (
	"math/rand/v2"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A check over several holders travels as the acquisition of a reservation. This file converts
// between the two forms. The holder decides it as a check: see limiter.PendingCheck.

// pendingCheckOf returns the call that is sent for the check c.
func pendingCheckOf(c *peer.Call) *peer.Call {
	return &peer.Call{
		Kind: peer.Acquire, Key: c.Key, Tier: c.Tier, Of: c.Of, Cost: c.Cost, HasCost: true, Meters: c.Meters,
		Explain: c.Explain, Peek: c.Peek, ExpectsReport: c.ExpectsReport, Trace: c.Trace,
		Run: limiter.RunHashOf(rand.Uint64(), rand.Uint64()), Nonce: rand.Uint64(), TTL: limiter.MinTTL, NoSlot: true, Pending: true,
	}
}

// isPendingCheck reports whether c was made by pendingCheckOf, on this node or another.
func isPendingCheck(c *peer.Call) bool { return c.Pending && c.NoSlot && c.RunID == "" }

// areChecks reports whether calls are plain or pending checks, rather than runs.
func areChecks(calls []*peer.Call) bool {
	return !slices.ContainsFunc(calls, func(c *peer.Call) bool { return c.Kind != peer.Check && !isPendingCheck(c) })
}

// mayCancelMeters reports whether the release c may be the one that gives back a pending check with
// meters. The lease of a client's release always has a tier.
func mayCancelMeters(c *peer.Call) bool {
	return c.Ref.NoSlot && c.Ref.Tier == 0 && len(c.Meters) > 0
}

// setDecision puts the table's decision of a plain or pending check into a.
//
// A pending check gets it as a Grant, whose Nonce is 0 if there is nothing to give back. The Reason
// is only in the Grant's Decision, so that the node that asked passes it on as it is.
func setDecision(a *peer.Answer, check *limiter.KeyCheck, d limiter.KeyDecision) {
	a.Windows = d.Windows
	if check.Pending == nil {
		a.Decision = d.Decision
		return
	}
	a.Grant = limiter.Grant{Granted: d.Allowed || check.Tier.Shadow(), Exactness: d.Exactness, Permit: d.Permit, Decision: d.Decision}
	if check.Pending.Counted {
		a.Grant.Nonce = check.Pending.Nonce
	}
}

package cluster

import (
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A check over several holders is sent as peer.OpPendingCheck, and its answer comes back as a Grant. The
// holder decides it as a check: see limiter.PendingCheck.

// areChecks reports whether calls are plain or pending checks, rather than runs.
func areChecks(calls []*peer.Call) bool {
	return !slices.ContainsFunc(calls, func(c *peer.Call) bool { return c.Operation() == peer.OpAcquire })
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

package cluster

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// trackReports updates the reports that this node expects, after it has decided a forwarded call.
// Envoy may send a request and the report of its cost to different nodes, and only the holder sees
// both. The node that Envoy called tracks its own calls in package decide.
func (n *Node) trackReports(c *peer.Call, a *peer.Answer, now limiter.Instant) {
	switch {
	case c.Hops == 0 || a.Err != nil:
	case c.ClaimsReport:
		a.ReportExpected = n.table.Reports().Claim(c.Key, now)
	case tookUnits(c, a) && (c.ExpectsReport || c.Cost == 1 && n.mayBeEnvoyRule(c.Tier)):
		n.table.Reports().Expect(c.Key, now)
	}
}

// tookUnits reports whether c is a check that was allowed, by itself or as one of several keys.
func tookUnits(c *peer.Call, a *peer.Answer) bool {
	if c.Kind == peer.Check {
		return a.Decision.Allowed
	}
	return isPendingCheck(c) && a.Grant.Granted && a.Grant.Nonce != 0
}

// mayBeEnvoyRule recognizes requests that arrive without Call.ExpectsReport: those of older nodes,
// and those over several keys.
func (n *Node) mayBeEnvoyRule(tier string) bool {
	pred := n.rules.Load().MayBeEnvoyRule
	return pred != nil && pred(tier)
}

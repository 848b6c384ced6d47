package cluster

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// trackReports updates the reports that this node expects, after it has decided a forwarded call.
// Envoy may send a request and the report of its cost to different nodes, and only the holder sees
// both. The node that Envoy called tracks its own calls in package decide.
func (n *Node) trackReports(c *peer.Call, a *peer.Answer, now limiter.Instant) {
	switch reports := n.table.Reports(); {
	case c.Hops == 0 || a.Err != nil:
	case c.ClaimsReport:
		a.ReportExpected = reports.Claim(c.Key, now)
		a.ReportTracked = a.ReportExpected || reports.Tracks(c.Key, now)
	case c.ExpectsReport && tookUnits(c, a):
		reports.Expect(c.Key, now)
	case c.ExpectsReport && a.Settled: // another holder has denied the request
		reports.Withdraw(c.Key, now)
	}
}

// tookUnits reports whether c is a check that this node allowed. A pending one may still be given back.
func tookUnits(c *peer.Call, a *peer.Answer) bool {
	if c.Kind == peer.Check {
		return a.Decision.Allowed
	}
	return isPendingCheck(c) && a.Grant.Granted && a.Grant.Nonce != 0
}

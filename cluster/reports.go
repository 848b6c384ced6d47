package cluster

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// trackReports updates the reports that this node expects, after it has decided a forwarded call.
// Envoy may send a request and the report of its cost to different nodes, and only the holder sees
// both. The node that Envoy called tracks its own calls in package decide.
func (n *Node) trackReports(c *peer.Call, a *peer.Answer, now limiter.Instant) {
	if c.Hops == 0 || a.Err != nil {
		return
	}
	switch op, reports := c.Operation(), n.table.Reports(); {
	case op == peer.OpClaimReport:
		a.ReportExpected = reports.Claim(c.Key, now)
		a.ReportTracked = a.ReportExpected || reports.Tracks(c.Key, now)
	case !c.ExpectsReport:
	case op == peer.OpCheck && a.Decision.Allowed, op == peer.OpPendingCheck && a.Grant.Granted && a.Grant.Nonce != 0:
		reports.Expect(c.Key, now)
	case op == peer.OpCancel && a.Settled: // another holder has denied the request
		reports.Withdraw(c.Key, now)
	}
}

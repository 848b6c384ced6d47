package gateway

import (
	"errors"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
)

// Anyone can make up a key, so only a customer gets the upstream's key, and only a customer is free of
// its address's limit on public routes. The gateway decides that from its own policy and lookups. It
// therefore holds whatever the nodes say, and also when they aren't asked. A gateway without a policy
// file has no upstream key for clients' keys, and asks the nodes on public routes: see visitor.go.

// isCustomer reports whether the policy or the application knows the caller's key, or a trusted proxy
// has named the caller. A key whose lookup has failed is no customer's yet.
func (c *caller) isCustomer() bool {
	return c.IsKnown() || c.isID && !c.isUnverified()
}

// restrictUnknownKey keeps a key that is accepted, but is no customer's, from a customer's privileges
// on route. Call it after the key's lookup.
func (c *caller) restrictUnknownKey(r *rules, route *config.Route) {
	switch {
	case c.address || c.Status != policy.Active || c.isCustomer():
	case c.isUnverified() && (r.UpstreamKey != "" || route.Public && !r.nodesCountAddresses):
		c.endFallback() // it may be a customer's, so it is told to retry
	case route.Public && r.hasCustomers:
		c.visitor, c.visitorsMaxBody = true, r.anonymous.Local.MaxBody()
	case !route.Public && r.UpstreamKey != "":
		c.Plan = account.Plan{}
	}
}

// needsNodesStatus reports whether only the nodes can tell if a request that isn't counted has a
// key that may be used.
func (x *exchange) needsNodesStatus() bool {
	return x.caller.standIn && !x.caller.address && x.unlimited() && !x.route.Public && x.static == nil
}

// askForStatus returns the verdict about such a request. It takes nothing from a limit, or from the
// fail-open allowance. The request passes if its key is used up, and if no node responds.
func (x *exchange) askForStatus(req *admit.Request) admit.Verdict {
	d, err := x.gateway.limiter.Check(failopen.WithRejected(x.request.Context()), x.caller.peek())
	if err != nil && !errors.Is(err, client.ErrUndecided) && !x.rules.LimitingOff {
		return admit.Verdict{Err: err} // the nodes reject the call itself, so nobody has checked the key
	}
	switch d.Reason {
	case client.KeyUnknown, client.KeyRevoked, client.KeySuspended, client.LookupPending:
		return admit.Local(req, d)
	}
	x.applyNodesMaxBody(&d)
	return admit.Local(req, client.Decision{Allowed: true})
}

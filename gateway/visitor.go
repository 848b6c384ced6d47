package gateway

import (
	"errors"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
)

// A visitor is a caller that sends an unknown key to a public route. Its requests count against both
// the key and the caller's IP address.
//
// Without a policy file, only the nodes can tell a visitor from a customer. The gateway makes its usual
// call with CustomersOnly. That is the only call for a customer, for a policy without customers, for
// nodes of 0.6.0 and during an outage. For a visitor the nodes count nothing, and the gateway calls
// again with both the key and the address.

// mayBeVisitor reports whether only the nodes can tell if the request counts against its address too.
func (x *exchange) mayBeVisitor() bool {
	c := &x.caller
	return c.standIn && x.route.Public && !c.address && !c.isCustomer() && x.static == nil
}

// askAboutPossibleVisitor is askNodes for such a request.
func (x *exchange) askAboutPossibleVisitor(req admit.Request) admit.Verdict {
	first := req
	first.CustomersOnly = true
	if v := x.askNodes(first); !v.Decision.NotACustomer {
		return v
	}
	address := x.rules.addressKeyOf(x.request)
	x.caller.visitor, x.items = true, []item{{key: address}}
	both, tier := req, x.rules.addressTierName()
	both.Also = []client.CheckRequest{{Key: address, Tier: tier}}
	v := x.askNodes(both)
	if x.rules.correctTierGuess(tier, v.Err) {
		both.Also, tier = []client.CheckRequest{{Key: address}}, ""
		v = x.askNodes(both)
	}
	switch {
	case errors.Is(v.Err, errItemsRejected), isInvalidRequest(v.Err):
		x.warnOfLocalCount(tier, v.Reason, v.Err)
		x.items = nil
		return x.countAddressHere(req, address)
	case x.culprit(&v) != nil && (v.Reason == client.KeySuspended || v.Reason == client.KeyRevoked):
		x.static = x.caller.blockAddress()
		return admit.Local(&req, client.Decision{Reason: client.KeySuspended, Exactness: client.Exact, Limit: v.Decision.Limit})
	}
	return v
}

// countAddressHere decides about a visitor whose address the nodes can't count. The address shares the
// gateway's own count with its requests without a key, and is charged only if the nodes allow the key.
func (x *exchange) countAddressHere(req admit.Request, address string) admit.Verdict {
	d := x.rules.addresses.peek(address, time.Now())
	if d.Allowed {
		v := x.askNodes(req)
		if !v.Allowed {
			return v
		}
		if d = x.rules.addresses.check(address, time.Now()); d.Allowed { // a parallel request may have taken the last unit
			return v
		}
	}
	x.caller.judgedByAddress = true
	return admit.Local(&req, d)
}

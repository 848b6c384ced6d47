package gateway

import (
	"errors"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
)

// A visitor is a caller that sends an unknown key to a public route. Its requests count against both
// the key and the caller's IP address.
//
// Without a policy file, only the nodes can tell a visitor from a customer. The gateway makes its usual
// call with CustomersOnly. That is the only call for a customer, for a policy without customers, for
// nodes of 0.6.0 and during an outage. For a visitor the nodes count nothing, and the gateway calls
// again with both the key and the address.

// mayBeVisitor reports whether only the nodes can tell if the request counts against its address too.
func (q *inquiry) mayBeVisitor() bool {
	c := &q.caller
	return c.standIn && q.rule.Public && !c.Anonymous && !c.IsCustomer() && q.rejection == nil
}

// askAboutPossibleVisitor is askNodes for such a request.
func (q *inquiry) askAboutPossibleVisitor(req admit.Request) admit.Verdict {
	first := req
	first.CustomersOnly = true
	if v := q.askNodes(first); !v.Decision.NotACustomer {
		return v
	}
	address := q.in.addressKey()
	q.caller.Visitor, q.limits.Items = true, []route.Limit{{Key: address}}
	both, tier := req, q.in.rules.anonymous.Named
	both.Also = []client.CheckRequest{{Key: address, Tier: tier}}
	v := q.askNodes(both)
	switch {
	case errors.Is(v.Err, errItemsRejected), isInvalidRequest(v.Err):
		q.in.warnOfLocalCount(tier, v.Reason, v.Err)
		q.limits.Items = nil
		return q.countAddressHere(req, address)
	case q.culprit(&v) != nil && (v.Reason == client.KeySuspended || v.Reason == client.KeyRevoked):
		q.rejection, q.caller.judgedByAddress = route.AddressBlocked, true
		return admit.Local(&req, client.Decision{Reason: client.KeySuspended, Exactness: client.Exact, Limit: v.Decision.Limit})
	}
	return v
}

// countAddressHere decides about a visitor whose address the nodes can't count. The address shares the
// gateway's own count with its requests without a key, and is charged only if the nodes allow the key.
func (q *inquiry) countAddressHere(req admit.Request, address string) admit.Verdict {
	d := q.in.rules.addresses.peek(address, time.Now())
	if d.Allowed {
		v := q.askNodes(req)
		if !v.Allowed {
			return v
		}
		if d = q.in.rules.addresses.check(address, time.Now()); d.Allowed { // a parallel request may have taken the last unit
			return v
		}
	}
	q.caller.judgedByAddress = true
	return admit.Local(&req, d)
}

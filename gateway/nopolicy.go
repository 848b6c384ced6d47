package gateway

import (
	"errors"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/limiter/contract"
)

// A gateway without a policy file learns from the nodes what the policy would have told it. This file
// has that for a key's status and for addresses. visitor.go has it for unknown keys on public routes,
// and bodylimit.go for max_body.

// needsNodesStatus reports whether only the nodes can tell if a request that isn't counted has a
// key that may be used.
func (q *inquiry) needsNodesStatus() bool {
	return q.caller.standIn && !q.caller.Anonymous && (q.unlimited(q.in.rules) || q.preflight) && !q.rule.Public && q.rejection == nil
}

// askForStatus returns the verdict about such a request. It takes nothing from a limit, or from the
// fail-open allowance. The request passes if its key is used up, and if no node responds.
func (q *inquiry) askForStatus(req *admit.Request) admit.Verdict {
	d, err := q.in.gateway.limiter.Check(failopen.WithRejected(q.in.http.Context()), peekAt(q.caller.Own()))
	if err != nil && !errors.Is(err, client.ErrUndecided) && !q.in.rules.LimitingOff {
		return admit.Verdict{Err: err} // the nodes reject the call itself, so nobody has checked the key
	}
	if rejectsKey(d.Reason) {
		return admit.Local(req, d)
	}
	q.applyNodesMaxBody(&d)
	return admit.Local(req, client.Decision{Allowed: true})
}

// rejectsKey reports whether the nodes deny a request for its key, and not for a limit.
func rejectsKey(reason client.Reason) bool {
	return reason == client.KeyUnknown || reason == client.KeyRevoked || reason == client.KeySuspended || reason == client.LookupPending
}

// keyDenial returns the nodes' decision if they reject a key that the gateway can't judge itself, and
// otherwise nil. It takes nothing from a limit.
func keyDenial(in *request, c *caller) *client.Decision {
	if !c.standIn || c.Anonymous {
		return nil
	}
	d, err := in.gateway.limiter.Check(failopen.WithRejected(in.http.Context()), peekAt(c.Own()))
	if err != nil || !rejectsKey(d.Reason) {
		return nil
	}
	return &d
}

// nodesCannotCount reports whether the caller is an address that the nodes are unable to count, and warns
// if so. reason and err are their response. Their policy may lack a tier for addresses, and nodes of 0.6.0
// reject addresses if they require known keys. If the request has items, an error may be about an
// item, so it doesn't count.
func (q *inquiry) nodesCannotCount(reason client.Reason, err error) bool {
	if !q.caller.Anonymous || len(q.limits.Items) > 0 && err != nil || !rejectsAddress(reason, err) {
		return false
	}
	q.in.warnOfLocalCount(q.caller.TierName, reason, err)
	return true
}

// rejectsAddress reports whether a response of the nodes says that their policy has no place for an address.
func rejectsAddress(reason client.Reason, err error) bool {
	return err == nil && (reason == client.KeyUnknown || reason == client.LookupPending) || isInvalidRequest(err)
}

func isInvalidRequest(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Code == contract.InvalidRequest
}

// warnOfLocalCount logs that the nodes have refused to count an address in tier.
func (in *request) warnOfLocalCount(tier string, reason client.Reason, err error) {
	if in.gateway.warnedAddress.Due(time.Now(), time.Minute) {
		in.gateway.log.Warn("the nodes' policy does not allow counting by IP address, so this gateway is counting addresses locally: "+
			"give the gateway and the nodes the same policy file, and include the tier named in anonymous.tier",
			"tier", tier, "request_id", in.id, "reason", reason.String(), "error", in.errorText(err))
	}
}

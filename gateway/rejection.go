package gateway

import (
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
)

// A rejection is an error for the client, with the time for Retry-After.
type rejection struct {
	contract.Error
	wait time.Duration
}

func reject(e contract.Error, wait time.Duration) *rejection { return &rejection{e, wait} }

// rejectionOf returns the error for the client, or nil if the request may pass.
func rejectionOf(in *request, m *match, d *decision) *rejection {
	verdict, c := &d.verdict, &m.caller
	byItem := m.culprit(verdict) != nil
	if c.Anonymous || c.judgedByAddress || byItem {
		verdict.Anonymize()
	}
	e, wait, denied := verdict.Refusal()
	switch {
	case !denied, verdict.Reason == client.KeySuspended && c.judgedByAddress:
		if m.rejection == nil {
			return nil
		}
		return reject(*m.rejection, 0)
	case verdict.Reason == client.KeySuspended && c.Status == policy.Suspended:
		return reject(*c.suspension(), 0)
	case e.Code == contract.InternalError && verdict.Err != nil:
		in.gateway.warn("the limiter rejected the call with an error", "request_id", in.id, "tier", c.TierName, "error", in.errorText(verdict.Err))
	case byItem && verdict.Reason == client.ConcurrencyLimited:
		e.Message = "Too many requests of this kind are in progress. Please wait until one of them has finished."
	case m.api != nil && d.asked && verdict.Reason == client.RateLimited && !verdict.LockedOut:
		e.Message, wait = m.api.explainLimit(verdict.Shortage())
	case e.Code == contract.RateLimitExceeded && wait <= 0:
		_, wait = admit.Unavailable()
	}
	return reject(e, wait)
}

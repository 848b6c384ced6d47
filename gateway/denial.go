package gateway

import (
	"errors"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A denial is the part of a line in the access log that says which limit has denied a request.
type denial struct {
	Reason     string `json:"reason"`
	Subject    string `json:"subject,omitempty"`
	Tier       string `json:"tier,omitempty"` // only for an entry of also
	Meter      string `json:"meter,omitempty"`
	Limit      *int64 `json:"limit,omitempty"`
	Window     string `json:"window,omitempty"`
	Kind       string `json:"kind,omitempty"` // of Window: token_bucket or fixed
	RetryAfter int64  `json:"retry_after_seconds,omitempty"`
}

// The reasons for the limits that only the gateway has. The others are those of client.Reason.
const (
	reasonAllowance  = "allowance_used_up"
	reasonBody       = "body_too_large"
	reasonPreflights = "preflights_limited"
	reasonUploads    = "uploads_limited"
	reasonUsageReads = "usage_reads_limited"
)

// subjectAlso is the subject of a limit in a route's also.
const subjectAlso = "also"

// noteDenial keeps what v says about a denial or a dry run for the access log.
func (x *exchange) noteDenial(v *admit.Verdict) {
	if x.gateway.accessLog == nil {
		return
	}
	r := &x.receipt
	switch {
	case errors.Is(v.Err, failopen.ErrAllowance):
		r.deniedBy = &denial{Reason: reasonAllowance}
	case v.Err == nil && !v.Allowed:
		r.deniedBy = x.describeDenier(v.Denier(), x.culprit(v))
	case v.WouldDeny != nil:
		r.wouldDenyBy = x.describeDenier(v.WouldBeDenier(), x.culprit(v))
	}
}

// describeDenier describes d. it is the item whose limit that is, or nil.
func (x *exchange) describeDenier(d admit.Denier, it *item) *denial {
	out := &denial{
		Reason: d.Reason.String(), Subject: x.subjectName(d.Subject), Meter: d.Unit,
		RetryAfter: int64((d.Window.RetryAfter + time.Second - 1) / time.Second),
	}
	tier := x.limitingTier(d.Subject)
	switch {
	case it == nil:
	case keyname.IsAddress(it.key):
		out.Subject, tier = "address", it.tier
	default:
		out.Subject, out.Tier, tier = subjectAlso, it.tier.Name(), it.tier
	}
	window := limiter.Window{Limit: d.Window.Limit, Per: policyPeriod(d.Window)}
	kind := limiter.Kind{Refill: limiter.Rate(d.Window.Refill), Fixed: d.Window.Fixed}
	if window.Per == 0 && d.Unit != "" {
		window, kind = completeWindow(d, tier)
	}
	switch {
	case kind.IsBucket():
		out.Kind = "token_bucket"
	case kind.Fixed:
		out.Kind = "fixed"
	}
	if window.Limit > 0 || d.Reason == client.ConcurrencyLimited {
		out.Limit = new(int64(window.Limit))
	}
	if window.Per != 0 {
		out.Window = limiter.FormatPeriod(window.Per)
	}
	if x.preflight {
		out.Reason, out.Meter = reasonPreflights, ""
	}
	return out
}

// completeWindow finds the window of d, of which the nodes have reported only the limit, in a tier of the
// gateway's own policy, which may be nil. The result has no Per unless exactly one window fits.
func completeWindow(d admit.Denier, tier *limiter.Tier) (limiter.Window, limiter.Kind) {
	found := limiter.Window{Limit: d.Window.Limit}
	if tier != nil && d.Unit != contract.Requests {
		tier = tier.Meter(d.Unit)
	}
	if tier == nil {
		return found, limiter.Kind{}
	}
	matches := 0
	for _, w := range tier.Windows() {
		if w.Limit == found.Limit {
			found.Per = w.Per
			matches++
		}
	}
	if matches != 1 {
		return limiter.Window{Limit: found.Limit}, limiter.Kind{}
	}
	return found, tier.KindOf(found)
}

// limitingTier returns the tier by which the request is counted for subject, or nil if that is unknown.
func (x *exchange) limitingTier(subject client.Subject) *limiter.Tier {
	c := &x.caller
	switch {
	case x.preflight && x.rules.preflights != nil:
		return x.rules.preflights.tier
	case c.judgedByAddress:
		return x.rules.wrongKeys.tier
	case c.countedHere:
		return x.rules.addresses.tier
	case c.standIn:
		return nil
	case subject == client.OrganizationSubject && c.shared.tier != nil:
		return c.shared.tier
	}
	return c.Tier
}

// subjectName returns whose limit or status it was. subject is NoSubject unless the nodes have named one.
func (x *exchange) subjectName(subject client.Subject) string {
	if subject == client.NoSubject {
		subject = x.caller.Subject()
	}
	switch {
	case x.caller.address, x.caller.judgedByAddress:
		return "address"
	case subject == client.OrganizationSubject:
		return "organization"
	}
	return "key"
}

// deniedBy returns the limit that has denied the request, or nil. The response must be over.
func (x *exchange) deniedBy() *denial {
	d := x.receipt.deniedBy
	switch {
	case x.refusal == "" || x.upstreamStatus >= 400: // any error is the upstream's
		return nil
	case x.caller.awaitsLookup(): // this replaces what the default tier has denied
		d = &denial{Reason: client.LookupPending.String(), Subject: "key"}
	case d != nil:
	case x.refusal == contract.PayloadTooLarge:
		d = &denial{Reason: reasonBody, Subject: x.subjectName(client.NoSubject)}
		if most := x.caller.maxBody(); most > 0 {
			d.Limit = &most
		}
	case x.refusal == contract.ValidationError: // a prompt that can't pass even without a decision
		d = &denial{Reason: client.CostExceedsLimit.String(), Subject: x.subjectName(client.NoSubject)}
	case x.refusal == contract.RateLimitExceeded && x.route.ShowUsage:
		d = &denial{Reason: reasonUsageReads, Subject: "key", Limit: new(int64(usageReadsPerSecond)), Window: "1s"}
	case x.refusal == contract.RateLimitExceeded:
		d = &denial{Reason: reasonUploads, Subject: x.subjectName(client.KeySubject), Limit: new(int64(tokens.MaxPending))}
	default:
		return nil
	}
	d.RetryAfter, _ = strconv.ParseInt(x.out.Header().Get(contract.HeaderRetryAfter), 10, 64) // 0 without the header
	return d
}

package gateway

import (
	"errors"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/route"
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

// describeDenial returns the limit that denies the request by v, or else the one that would deny it in
// a dry run. Both are nil if there is none.
func (m *match) describeDenial(r *rules, v *admit.Verdict) (deniedBy, wouldDenyBy *denial) {
	switch {
	case errors.Is(v.Err, failopen.ErrAllowance):
		deniedBy = &denial{Reason: reasonAllowance}
	case v.Err == nil && !v.Allowed:
		deniedBy = m.describeDenier(r, v.Denier(), m.culprit(v))
	case v.WouldDeny != nil:
		wouldDenyBy = m.describeDenier(r, v.WouldBeDenier(), m.culprit(v))
	}
	return deniedBy, wouldDenyBy
}

// describeDenier describes d. item is the one whose limit that is, or nil.
func (m *match) describeDenier(r *rules, d admit.Denier, item *route.Limit) *denial {
	out := &denial{
		Reason: d.Reason.String(), Subject: m.caller.subjectName(d.Subject), Meter: d.Unit,
		RetryAfter: int64((d.Window.RetryAfter + time.Second - 1) / time.Second),
	}
	if m.exclusion != nil {
		out.Meter = m.exclusion.meter
	}
	tier := m.limitingTier(r, d.Subject)
	switch {
	case item == nil:
	case keyname.IsAddress(item.Key):
		out.Subject, tier = "address", item.Tier
	default:
		out.Subject, out.Tier, tier = subjectAlso, item.Tier.Name(), item.Tier
	}
	window := limiter.Window{Limit: d.Window.Limit, Per: policyPeriod(d.Window)}
	kind := limiter.Kind{Refill: limiter.Rate(d.Window.Refill), Fixed: d.Window.Fixed}
	if window.Per == 0 && d.Unit != "" && d.Reason != client.NotInPlan {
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
	if m.preflight {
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
func (m *match) limitingTier(r *rules, subject client.Subject) *limiter.Tier {
	c := &m.caller
	switch {
	case m.preflight:
		return r.preflights.tier
	case c.judgedByAddress:
		return r.wrongKeys.tier
	case c.countedHere:
		return r.addresses.tier
	case c.standIn:
		return nil
	case subject == client.OrganizationSubject && c.Shared.Tier != nil:
		return c.Shared.Tier
	}
	return c.Own().Tier
}

// subjectName returns whose limit or status it was. subject is NoSubject unless the nodes have named one.
func (c *caller) subjectName(subject client.Subject) string {
	if subject == client.NoSubject {
		subject = c.Subject()
	}
	switch {
	case c.Anonymous, c.judgedByAddress:
		return "address"
	case subject == client.OrganizationSubject:
		return "organization"
	}
	return "key"
}

// deniedBy returns the limit that has denied the request, or nil.
func (s *summary) deniedBy() *denial {
	d, c, code := s.decision.deniedBy, &s.match.caller, s.out.errorCode
	switch {
	case code == "" || s.delivery.upstreamStatus >= 400: // any error is the upstream's
		return nil
	case s.out.awaitsLookup: // this replaces what the default tier has denied
		d = &denial{Reason: client.LookupPending.String(), Subject: "key"}
	case d != nil:
	case code == contract.PayloadTooLarge:
		d = &denial{Reason: reasonBody, Subject: c.subjectName(client.NoSubject)}
		if most := c.maxBody(); most > 0 {
			d.Limit = &most
		}
	case code == contract.ValidationError: // a prompt that can't pass even without a decision
		d = &denial{Reason: client.CostExceedsLimit.String(), Subject: c.subjectName(client.NoSubject)}
	case code == contract.RateLimitExceeded && s.match.rule.ShowUsage:
		d = &denial{Reason: reasonUsageReads, Subject: "key", Limit: new(int64(usageReadsPerSecond)), Window: "1s"}
	case code == contract.RateLimitExceeded:
		d = &denial{Reason: reasonUploads, Subject: c.subjectName(client.KeySubject), Limit: new(int64(tokens.MaxPending))}
	default:
		return nil
	}
	d.RetryAfter, _ = strconv.ParseInt(s.out.conn.Header().Get(contract.HeaderRetryAfter), 10, 64) // 0 without the header
	return d
}

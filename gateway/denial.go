package gateway

import (
	"cmp"
	"errors"
	"strconv"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/tokens"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A denial says which limit has denied a request. It is a part of a line in the access log, and
// templates are chosen by it.
type denial struct {
	Reason     string `json:"reason"`
	Subject    string `json:"subject,omitempty"`
	Tier       string `json:"tier,omitempty"` // only for an entry of also
	Meter      string `json:"meter,omitempty"`
	Limit      *int64 `json:"limit,omitempty"`
	Window     string `json:"window,omitempty"`
	Kind       string `json:"kind,omitempty"` // of Window: token_bucket or fixed
	RetryAfter int64  `json:"retry_after_seconds,omitempty"`

	per time.Duration // of the window, as the policy has it. For a bucket, Window is the time that it takes to fill
}

// The reasons for the limits that only the gateway has. The others are those of client.Reason.
const (
	reasonAllowance  = "allowance_used_up"
	reasonBody       = "body_too_large"
	reasonKeyMissing = "key_missing"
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
		out.Window, out.per = limiter.FormatPeriod(window.Per), cmp.Or(kind.Refill.Per, window.Per)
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
func (out *responder) deniedBy() *denial {
	d, c, code := out.decision.deniedBy, &out.match.caller, out.errorCode
	switch {
	case code == "" || out.call.upstreamStatus >= 400: // any error is the upstream's
		return nil
	case out.awaitsLookup: // this replaces what the default tier has denied
		return &denial{Reason: client.LookupPending.String(), Subject: "key"}
	case code == contract.Forbidden && d != nil && d.Reason == client.ConcurrencyLimited.String():
		return &denial{Reason: client.NotInPlan.String(), Subject: d.Subject, Tier: d.Tier}
	case d != nil:
		return d
	}
	d = &denial{Subject: c.subjectName(client.NoSubject)}
	switch code {
	case contract.InvalidAPIKey:
		d.Reason, d.Subject = client.KeyUnknown.String(), "key"
		if out.in.lacksKey() {
			d.Reason = reasonKeyMissing
		}
	case contract.Forbidden:
		d.Reason = client.NotInPlan.String()
		if c.Status == policy.Suspended {
			d.Reason = client.KeySuspended.String()
		}
	case contract.PayloadTooLarge:
		if d.Reason = reasonBody; out.match.rejection == errLargerThanBuffer {
			d.Limit = new(int64(maxBufferedBody))
		} else if c.maxBody() > 0 {
			d.Limit = new(c.maxBody())
		}
	case contract.ValidationError: // a prompt that can't pass even without a decision
		d.Reason = client.CostExceedsLimit.String()
	case contract.RateLimitExceeded:
		if out.match.rule.Respond != nil {
			return &denial{Reason: reasonUsageReads, Subject: "key", Limit: new(int64(usageReadsPerSecond)), Window: "1s"}
		}
		return &denial{Reason: reasonUploads, Subject: c.subjectName(client.KeySubject), Limit: new(int64(tokens.MaxPending))}
	default:
		return nil
	}
	return d
}

// deniedBy returns the limit that has denied the request, with the wait that the client was told, or nil.
func (s *summary) deniedBy() *denial {
	d := s.out.deniedBy()
	if d != nil {
		d.RetryAfter, _ = strconv.ParseInt(s.out.conn.Header().Get(contract.HeaderRetryAfter), 10, 64) // 0 without the header
	}
	return d
}

package gateway

import (
	"net/http"
	"slices"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
)

// A plan can have none for a meter or for concurrent. The nodes deny such requests too, but the gateway
// doesn't ask them: the answer is then the same while it fails open, and it reads no prompt in vain.
// As on the nodes, the request counts for nothing.

// An exclusion is a meter, or runs, that a request needs and one of its tiers doesn't include.
type exclusion struct {
	meter   string // "": runs
	subject client.Subject
	culprit int // as in admit.Verdict
}

// findExclusion returns the first exclusion of a request that isn't rejected already, or nil. uses
// reports whether the request takes from a meter.
func (m *match) findExclusion(uses func(meter string) bool) *exclusion {
	if m.rejection != nil || m.caller.standIn {
		return nil
	}
	l, culprit := &m.limits, 0
	if meter, ok := excludedBy(l.Own.Tier, l.Run, uses); ok {
		return &exclusion{meter, m.caller.Subject(), culprit}
	}
	if l.Shared.Tier != nil {
		culprit++
	}
	if meter, ok := excludedBy(l.Shared.Tier, l.Run, uses); ok {
		return &exclusion{meter, client.OrganizationSubject, culprit}
	}
	for i := range l.Items {
		if meter, ok := excludedBy(l.Items[i].Tier, false, uses); ok { // an item without slots takes none
			return &exclusion{meter, client.NoSubject, culprit + 1 + i}
		}
	}
	return nil
}

// excludedBy returns a meter in use that tier doesn't include, or "" if it has no slot for a run. It returns
// false if the tier includes everything, is a dry run, or is nil.
func excludedBy(tier *limiter.Tier, isRun bool, uses func(meter string) bool) (meter string, ok bool) {
	if tier == nil || tier.Shadow() {
		return "", false
	}
	if i := slices.IndexFunc(tier.Excluded(), uses); i >= 0 {
		return tier.Excluded()[i], true
	}
	return "", isRun && tier.Concurrent() == 0
}

// alwaysUses reports whether the request takes from a meter whatever its body is.
func alwaysUses(in *request, rule *route.Rule, meter string) bool {
	if _, ok := rule.Meters[meter]; ok {
		return true
	}
	return in.http.Method == http.MethodPost &&
		(meter == rule.PlainUsage || meter == rule.Usage && !in.rules.HasFreeModel())
}

// verdict returns the denial of req. The nodes aren't asked, so it has no numbers.
func (e *exclusion) verdict(req *admit.Request) admit.Verdict {
	d := client.Decision{Reason: client.NotInPlan, Subject: e.subject, DeniedBy: e.meter}
	if e.meter == "" {
		d.Reason = client.ConcurrencyLimited
	}
	v := admit.Local(req, d)
	v.Culprit = e.culprit
	return v
}

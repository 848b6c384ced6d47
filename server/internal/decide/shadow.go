package decide

import (
	"cmp"
	"crypto/sha256"
	"log/slog"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/metrics"
)

// shadowEvery is the shortest time between two log lines about would-be denials.
const shadowEvery = time.Second

// A WouldDeny describes the denial that a request would have got if its shadow tier were enforced.
type WouldDeny struct {
	Reason  limiter.Reason
	Subject contract.Subject // never NoSubject
	Meters  limiter.Meters   // those that would have denied it, as an enforced tier reports them
	// Organization is the ID of the organization whose limit it was. It is empty for a key's limit, and may be
	// empty if the call names the organization without one of its keys.
	Organization string

	item resolved
}

// SubjectName returns "key" or "organization".
func (w *WouldDeny) SubjectName() string {
	if w.Subject == contract.OrganizationSubject {
		return "organization"
	}
	return "key"
}

// Identity returns that of the key or organization whose limit it was, as sluice top shows it.
func (w *WouldDeny) Identity() limiter.Identity { return w.item.key.ID }

// SHA256 returns the hash of the listed or looked-up key whose limit it was, and false if there is none.
func (w *WouldDeny) SHA256() (hash [sha256.Size]byte, ok bool) {
	return w.item.listed, w.Subject == contract.KeySubject && w.item.listed != hash
}

// organizationID returns the ID of the organization that an item counts for, or "" if that is not known.
func (r *resolver) organizationID(it *resolved) string {
	switch {
	case !it.countsForOrganization():
		return ""
	case it.listedOrganization:
		return r.rules.names.Organization(it.key.ID)
	}
	if id := r.service.Lookups.Peek(it.listed).Organization.Name; r.service.Hasher.Organization(id) == it.key { // the key may have moved
		return id
	}
	return ""
}

// isShadowedCheck reports whether the item is a check that passes whatever its windows say. A shadow
// tier allows no key that the policy refuses.
func (it *resolved) isShadowedCheck() bool {
	return it.lease == nil && it.refused == limiter.ReasonNone && it.tier.Shadow()
}

// liftShadow completes the result of an item with a shadow tier: a denial becomes an allowance with a
// WouldDeny. overruled says that another key really denies the request, which is then not marked.
func (c *Call) liftShadow(it *resolved, r *Result, overruled bool) {
	r.Shadow = true
	var why limiter.Reason
	switch {
	case it.lease == nil:
		why = it.tier.Shade(&r.Decision)
	case r.Lease.Granted:
		why, r.Lease.Reason = r.Lease.Reason, limiter.ReasonNone
	default:
		return // there is no room for the lease
	}
	r.OverShadowLimit = why != limiter.ReasonNone
	if r.OverShadowLimit && !overruled && !(it.readsUsage() && c.resolver.isPeek(it)) {
		r.WouldDeny = &WouldDeny{Reason: why, Subject: cmp.Or(it.subject, contract.KeySubject), Meters: denyingMeters(r.Meters), item: *it}
		r.WouldDeny.Organization = c.resolver.organizationID(it)
		if !c.ofOneRequest {
			c.recordWouldDeny(r.WouldDeny)
		}
	}
	for i := range r.Meters {
		it.tier.Shade(&r.Meters[i].Decision)
		r.Meters[i].Shadow = true
	}
}

// IsDryRun reports whether all limits that r shows belong to shadow tiers.
func (r *Result) IsDryRun() bool {
	return r.Shadow && !slices.ContainsFunc(r.Meters, func(m limiter.Meter) bool { return m.Limit > 0 && !m.Shadow })
}

func denyingMeters(all limiter.Meters) (denying limiter.Meters) {
	for i := range all {
		if all[i].Reason != limiter.ReasonNone {
			denying = append(denying, all[i])
		}
	}
	return denying
}

// recordOfOneRequest counts the would-be denials of a request's items if all of them pass, and otherwise removes them.
func (c *Call) recordOfOneRequest(results []Result) {
	for i := range results {
		switch r := &results[i]; {
		case r.WouldDeny == nil:
		case slices.ContainsFunc(results, func(other Result) bool { return !other.Allowed }):
			r.WouldDeny = nil
		default:
			c.recordWouldDeny(r.WouldDeny)
		}
	}
}

// recordWouldDeny counts a would-be denial for metrics and sluice top, and logs a sample. A peek is
// no request, and is left out.
func (c *Call) recordWouldDeny(w *WouldDeny) {
	it := &w.item
	if c.followUp || c.resolver.isPeek(it) {
		return
	}
	kind, call, meter := metrics.ShadowedCheck, "check", ""
	if it.lease != nil {
		kind, call = metrics.ShadowedAcquisition, "acquire"
	}
	c.countersOf(it.tier).counts.Shadowed(c.stripe, kind, w.Reason).Add(1)
	if len(w.Meters) > 0 {
		meter = w.Meters[0].Name
	}
	c.addTo(c.service.WouldDeny, it, meter, 1)
	if events := c.service.shadowLines.Count(c.wall, shadowEvery); events > 0 {
		c.service.Log.LogAttrs(c.ctx, slog.LevelInfo, "a shadow tier would have denied a request", slog.String("call", call),
			slog.String("tier", it.tier.Name()), slog.String("reason", sluicev1.Reason(w.Reason).String()),
			slog.String("identity", it.key.ID.String()), c.resolver.nameOf(it), slog.Int64("more", events-1))
	}
}

// Package account computes a customer's plan (its status, tier, quotas and organization) from the
// policy and the result of a key lookup.
//
// [policy.ResolveLayers] says which source wins, and nothing else applies that rule. Checks, usage reports, the admin API and the gateway get their
// entries in different ways, and all pass them to the functions here, which are pure.
package account

import (
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Plan has the limits and the status of an API key or an organization. It is a value, and no method
// changes it. The zero Plan is that of an unknown key.
type Plan struct {
	// Tier has the customer's quota and billing day. It may be nil unless the Status is Active.
	Tier *limiter.Tier
	// Status is the more severe of the key's and its organization's.
	Status policy.Status
	Source Source
	Counts Counts
	// RenewsOn is the key's billing day, or else its organization's. It is 0 if none is set.
	RenewsOn uint8
	// Quota is what the application returns for the key itself. Tier has the part of it that applies.
	Quota limiter.Quota
	// Organization is the key's organization, or the one that the plan belongs to. It is zero if there is none.
	Organization policy.Organization

	entry *policy.Layer // nil unless the policy lists the key
}

// A Source says who has chosen a plan.
type Source uint8

// The sources.
const (
	Caller      Source = iota // nobody knows the key, so it has the tier that the call names, or the default tier
	Policy                    // the policy lists the key or the organization
	Application               // a key lookup has returned it
	Gateway                   // sluice gateway has looked up the key, and sent its plan
	Nobody                    // the key has to be looked up, and there is no result
)

// Counts says which counts a request takes from.
type Counts uint8

// The counts.
const (
	OwnCount          Counts = iota // the key's, because it has no organization
	SharedCount                     // only the organization's, because the key has no limits of its own
	BothCounts                      // the key's and its organization's
	OrganizationCount               // that of the organization that the plan belongs to
	FallbackCount                   // the one that a key uses while it can't be verified: see [Plan.Fallback]
)

// OfKey returns the plan of a key that is not looked up.
func OfKey(r *policy.Resolution) Plan {
	plan := Plan{Tier: r.Tier, Status: r.Status, RenewsOn: r.RenewsOn, entry: r.Entry}
	if r.Known {
		plan.Source = Policy
	}
	if r.Organization != nil {
		plan = plan.In(*r.Organization, r.OrganizationOnly)
	}
	return plan
}

// OfOrganization returns the plan of an organization itself.
func OfOrganization(o policy.Organization, source Source) Plan {
	return Plan{Tier: o.Tier, Status: o.Status, Source: source, Counts: OrganizationCount, RenewsOn: o.RenewsOn, Organization: o}
}

// Unverified returns the plan of a key or an organization about which the application has said nothing.
// It allows no request.
func Unverified() Plan { return Plan{Source: Nobody} }

// In returns the plan of the key as a member of o. shared says that the key has no limits of its own.
func (p Plan) In(o policy.Organization, shared bool) Plan {
	p.Organization, p.Status, p.Counts = o, p.Status.Within(o.Status), BothCounts
	if shared {
		p.Tier, p.RenewsOn, p.Counts = o.Tier, o.RenewsOn, SharedCount
	}
	return p
}

// WithOnly returns the plan with tier in place of all its limits, including its organization's. The
// status stays.
func (p Plan) WithOnly(tier *limiter.Tier) Plan {
	if p.Tier, p.entry = tier, nil; p.Counts != FallbackCount {
		p.Counts = OwnCount
	}
	return p
}

// Over returns the plan that results from p and other. p comes from the policy, a gateway or the call. other
// is what the application or this process's policy says about the same key or organization. The more
// severe status applies. A listed key also gets from the application what its entry doesn't name. Any other
// plan keeps its limits.
//
// If other has no result, p applies unchanged. So it does if the application doesn't have the key,
// except that a gateway's plan is only a copy of the application's entry, and ends with it.
func (p Plan) Over(other Plan) Plan {
	if p.entry != nil && other.Source == Application && other.Tier != nil && other.Counts != OrganizationCount {
		p = p.withLookup(&other)
	}
	switch {
	case p.Status == policy.Unknown: // the key is rejected already, and stays so
	case other.Source == Application && other.Status == policy.Unknown:
		if p.Source == Gateway && p.Status == policy.Active {
			p.Status = policy.Unknown
		}
	case p.Status.Within(other.Status) != p.Status:
		if p.Status = other.Status; other.Organization.Status == other.Status {
			p.Organization = other.Organization // so that the denial names the right subject
		}
	}
	return p
}

// withLookup returns the plan of a listed key for which the application has the plan lookedUp. The key keeps
// its entry if the entry's windows can't be combined with the application's tier.
func (p Plan) withLookup(lookedUp *Plan) Plan {
	var layer policy.Layer
	if lookedUp.Counts != SharedCount {
		layer = policy.Layer{Tier: lookedUp.Tier, Quota: lookedUp.Quota}
		if lookedUp.RenewsOn != lookedUp.Organization.RenewsOn { // else it is not the key's own
			layer.RenewsOn = lookedUp.RenewsOn
		}
	}
	layered := p
	if own := &p.Organization; own.Name == "" || own.Name == lookedUp.Organization.Name && lookedUp.Organization.Tier != nil {
		layered.Organization = lookedUp.Organization
		layered.Organization.Status = lookedUp.Organization.Status.Within(own.Status)
	}
	var shared bool
	layered.Tier, layered.RenewsOn, shared = policy.ResolveLayers(nil, layered.organization(), &layer, p.entry)
	switch {
	case layered.Tier == nil:
		return p
	case layered.organization() == nil:
		return layered
	}
	return layered.In(layered.Organization, shared)
}

// organization returns nil if the plan has none.
func (p *Plan) organization() *policy.Organization {
	if p.Organization.Name == "" {
		return nil
	}
	return &p.Organization
}

// MaxBody returns the size of the largest request body, or 0 if there is no limit. Custom limits have no
// such setting, so a customer who has only those gets that of its organization's tier or the default tier.
func (p *Plan) MaxBody(rules *policy.Policy) int64 {
	for _, tier := range [...]*limiter.Tier{p.Tier, p.Organization.Tier, rules.DefaultTier()} {
		if tier != nil && (p.Source == Caller || !policy.IsCallLimits(tier.Name())) {
			return tier.MaxBody()
		}
	}
	return 0
}

// OfItsOrganization returns the plan of the key's organization. If the key may not be used, the
// application need not describe the organization, and the result then has the key's status.
func (p Plan) OfItsOrganization(rules *policy.Policy) Plan {
	o := p.Organization
	if o.Tier == nil {
		return Plan{Status: p.Status, Source: p.Source, Organization: o}
	}
	if _, listed := rules.Organization(o.Name); listed {
		return OfOrganization(o, Policy)
	}
	return OfOrganization(o, p.Source)
}

// IsLookedUp reports whether the plan comes from the application, or would if that had responded.
func (p *Plan) IsLookedUp() bool { return p.Source >= Application }

// IsKnown reports whether the policy or the application knows the key, which makes it a customer's.
func (p *Plan) IsKnown() bool { return p.Source != Caller && p.Source != Nobody }

// Refusal returns why the plan allows no request, or ReasonNone.
func (p *Plan) Refusal() limiter.Reason {
	switch {
	case p.Status == policy.Active:
		return limiter.ReasonNone
	case p.Source == Nobody, p.Status == policy.Unrecognized:
		return limiter.ReasonLookupPending
	case p.Status == policy.Suspended:
		return limiter.ReasonKeySuspended
	case p.Status == policy.Revoked:
		return limiter.ReasonKeyRevoked
	}
	return limiter.ReasonKeyUnknown
}

// Subject returns who is suspended or, if the plan is active, whose limits its Tier has. It is
// NoSubject where there is no organization to tell the key from.
func (p *Plan) Subject() contract.Subject {
	switch {
	case p.Counts == OrganizationCount:
		return contract.OrganizationSubject
	case p.Status == policy.Suspended && p.Organization.Status == policy.Suspended:
		return contract.OrganizationSubject
	case p.Status == policy.Suspended:
		return contract.KeySubject
	case p.Status != policy.Active:
	case p.Counts == SharedCount:
		return contract.OrganizationSubject
	case p.Counts == BothCounts:
		return contract.KeySubject
	}
	return contract.NoSubject
}

// Resolution returns the plan in the form that the policy has for listed keys.
func (p Plan) Resolution() policy.Resolution {
	r := policy.Resolution{Tier: p.Tier, Status: p.Status, RenewsOn: p.RenewsOn, Entry: p.entry, OrganizationOnly: p.Counts == SharedCount}
	if p.Counts == SharedCount || p.Counts == BothCounts {
		r.Organization = &p.Organization
	}
	return r
}

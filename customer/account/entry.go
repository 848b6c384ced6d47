package account

import (
	"errors"
	"fmt"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// An Entry is what the application says about an API key. It names its tiers, so it stays valid when
// the policy changes.
type Entry struct {
	Key            Terms
	OrganizationID string // empty if the key has no organization
	Organization   Terms
}

// Terms are the fields that an entry has for a key or for an organization.
type Terms struct {
	Tier     string // a tier's name, limits, or both: see policy.WithLimits
	Name     string
	Quota    limiter.Quota
	Status   policy.Status // Unknown if there is none
	RenewsOn uint8         // 0 if there is none
}

// TermsOf returns the terms that result in this tier, which may be nil, and status.
func TermsOf(tier *limiter.Tier, status policy.Status, name string) Terms {
	t := Terms{Status: status, Name: name}
	if tier != nil {
		t.Tier, t.Quota = policy.LookupName(tier), tier.Quota()
	}
	return t
}

// SharesLimits reports whether the key has only the limits of its organization.
func (e *Entry) SharesLimits() bool {
	return e.OrganizationID != "" && (e.Key.Tier == "" || e.Key.Tier == policy.OrganizationTier)
}

// OfEntry returns the plan of a looked-up key that the policy doesn't list. It fails if the key is active,
// and it or its organization needs a tier that p lacks or doesn't allow. It allocates only for an error,
// or for a quota or limits that were not used recently.
func OfEntry(p *policy.Policy, e *Entry) (Plan, error) {
	plan := Plan{Status: e.Key.Status, Source: Application, Quota: e.Key.Quota}
	lookedUp := policy.Layer{Quota: e.Key.Quota, RenewsOn: e.Key.RenewsOn}
	var err error
	if !e.SharesLimits() {
		lookedUp.Tier, err = e.Key.tier(p)
	}
	if e.OrganizationID != "" {
		o, organizationErr := Organization(p, e.OrganizationID, e.Organization)
		plan = plan.In(o, e.SharesLimits())
		if err == nil && organizationErr != nil && plan.Status == policy.Active {
			err = fmt.Errorf("organization: %w", organizationErr)
		}
	}
	if err != nil && plan.Status == policy.Active {
		return Plan{}, err
	}
	if lookedUp.Tier != nil || e.SharesLimits() { // a blocked key needs no tier
		plan.Tier, plan.RenewsOn, _ = policy.ResolveLayers(nil, plan.organization(), &lookedUp, nil)
	}
	return plan, nil
}

// OfLookup is OfEntry for an entry that comes from the application. It also applies
// [policy.Policy.WithoutUnsold], except to a key whose requests count for an organization too. For such a
// key, the organization's plan decides which meters are sold.
func OfLookup(p *policy.Policy, e *Entry) (Plan, error) {
	plan, err := OfEntry(p, e)
	if plan.Organization.Tier = p.WithoutUnsold(plan.Organization.Tier); plan.Counts != BothCounts {
		plan.Tier = p.WithoutUnsold(plan.Tier)
	}
	return plan, err
}

// Organization returns the organization that has these terms in the application. If p lists it, the
// policy's tier, name and billing day win. The application's quota still applies, and either side can
// suspend it. With an error, the result has everything but a tier.
func Organization(p *policy.Policy, id string, t Terms) (policy.Organization, error) {
	if listed, ok := p.Organization(id); ok {
		o := *listed
		o.Status, o.Tier = o.Status.Within(t.Status), o.Tier.WithQuota(t.Quota)
		return o, nil
	}
	tier, err := t.Resolve(p)
	return policy.Organization{Name: id, DisplayName: t.Name, Status: t.Status, Tier: tier, RenewsOn: t.RenewsOn}, err
}

var errNoTier = errors.New("has neither tier nor limits: return one of the two")

// Resolve returns the tier of t, with its billing day and its quota. Limits of the quota for which the
// tier has no monthly window have no effect. The error begins with the name of the field.
func (t *Terms) Resolve(p *policy.Policy) (*limiter.Tier, error) {
	tier, err := t.tier(p)
	if err != nil {
		return nil, err
	}
	return tier.RenewingOn(int(t.RenewsOn)).WithQuota(t.Quota), nil
}

// tier is Resolve without the billing day and the quota.
func (t *Terms) tier(p *policy.Policy) (*limiter.Tier, error) {
	if t.Tier == "" {
		return nil, errNoTier
	}
	if t.Tier == policy.OrganizationTier {
		return nil, errors.New("tier: " + t.Tier + " is only valid for a key that has an organization")
	}
	tier, err := p.OfLookup(t.Tier)
	if err == nil {
		return tier, nil
	}
	switch name, limits := policy.CutLimits(t.Tier); {
	case policy.IsCallLimits(t.Tier), limits != "" && !errors.Is(err, policy.ErrUnknownTier):
		return nil, fmt.Errorf("limits: %w", err)
	case policy.Showable(name):
		return nil, fmt.Errorf("tier: the policy has no tier %s: add the tier, or fix the application", name)
	}
	return nil, errors.New("tier: the policy has no tier with this name: add the tier, or fix the application")
}

package admin

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// planNotes returns a sentence for each reason why the subject's plan may not be what an operator expects.
func (in *inspection) planNotes() (notes []string) {
	if e := in.standing.enforcement; e != nil && e.database != nil {
		for _, warning := range e.database.warnings {
			notes = append(notes, "The entry in your database applies only in part: "+warning+".")
		}
		if err := e.database.invalid; err != nil {
			notes = append(notes, "The entry in your database is invalid: "+err.Error()+".")
		}
	}
	if in.standing.policyOnly {
		notes = append(notes, "No node has cached a looked-up key of this organization, so a suspension or a quota in your database would not apply.")
	}
	notes = append(notes, tierNotes(in.names.policy, in.standing.Tier)...)
	if o := in.standing.Organization; o != nil && !in.standing.OrganizationOnly {
		notes = append(notes, tierNotes(in.names.policy, o.Tier)...)
	}
	return notes
}

// tierNotes returns the sentences about a tier, which may be nil.
func tierNotes(p *policy.Policy, tier *limiter.Tier) (notes []string) {
	if tier != nil && slices.ContainsFunc(p.RemovedTiers(), func(t *limiter.Tier) bool { return t.Name() == tier.Name() }) {
		notes = append(notes, fmt.Sprintf("The policy no longer has the tier %s. Its last definition applies only until the nodes restart.", tier.Name()))
	}
	if tier != nil && policy.CustomLimitsOf(tier) != "" {
		notes = append(notes, fmt.Sprintf("The limits %s in your database change those of the tier %s.", policy.CustomLimitsOf(tier), tier.Name()))
	}
	for _, l := range account.QuotaLimits(tier) {
		if l.Limit < l.OfTier {
			notes = append(notes, fmt.Sprintf("The quota of %d %s in your database is below the %d of the tier %s.", l.Limit, l.Name, l.OfTier, tier.Name()))
		}
	}
	return notes
}

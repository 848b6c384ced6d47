package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// A plan is the part of an answer that affects requests.
type plan struct {
	status           policy.Status
	own, shared      planTier
	organization     string
	organizationOnly bool
}

type planTier struct {
	name     string
	custom   string // limits next to the tier
	renewsOn uint32
	quota    limiter.Quota
}

func planTierOf(tier *limiter.Tier) planTier {
	if tier == nil {
		return planTier{}
	}
	return planTier{tier.Name(), policy.CustomLimitsOf(tier), health.RenewalDay(tier), tier.Quota()}
}

func (e *enforcement) planOf(c *cachedAnswer) plan {
	of := e.subject
	of.cached = c
	r := of.resolution()
	p := plan{status: r.Status, own: planTierOf(r.Tier), organizationOnly: r.OrganizationOnly}
	if o := r.Organization; o != nil {
		p.organization, p.shared = o.Name, planTierOf(o.Tier)
	}
	return p
}

func (t planTier) String() string {
	text := "tier " + cmp.Or(t.name, "not in the policy")
	if t.custom != "" {
		text += ", limits " + t.custom
	}
	if t.renewsOn > 0 {
		text += fmt.Sprintf(", renews on day %d", t.renewsOn)
	}
	if t.quota != (limiter.Quota{}) {
		text += ", quota " + t.quota.String()
	}
	return text
}

func (p plan) String() string {
	switch {
	case p.status == policy.Unknown:
		return "no such key"
	case p.status == policy.Unrecognized:
		return "a status that Sluice doesn't know"
	case p.status != policy.Active:
		return p.status.String()
	case p.organizationOnly:
		return fmt.Sprintf("active, with only the limits of organization %s (%v)", p.organization, p.shared)
	case p.organization != "":
		return fmt.Sprintf("active, %v, in organization %s (%v)", p.own, p.organization, p.shared)
	}
	return fmt.Sprintf("active, %v", p.own)
}

func (p plan) proto() *adminv1.DatabaseEntry {
	return &adminv1.DatabaseEntry{
		Status: keyStatus(p.status), Tier: p.own.name, RenewsOn: p.own.renewsOn, OrganizationOnly: p.organizationOnly,
		MemberOf: p.organization, MemberOfTier: p.shared.name, MemberOfRenewsOn: p.shared.renewsOn,
		Quota: maps.Collect(p.own.quota.All()), MemberOfQuota: maps.Collect(p.shared.quota.All()),
	}
}

// addTo tells resp how the nodes differ from the database, or from each other if that can't be asked.
func (e *enforcement) addTo(resp *adminv1.InspectResponse) {
	resp.ChangeWithinMs = ceilMillis(e.within)
	reference := cmp.Or(e.database, e.shown())
	outdated, expired := e.differing(e.inForce, reference), e.differing(e.expired, reference)
	var notes []string
	if e.database != nil && len(outdated) > 0 {
		resp.Database, resp.OutdatedNodes = e.planOf(e.database).proto(), nodesOf(outdated)
		notes = append(notes, fmt.Sprintf("The database differs from what is enforced. It now says: %v.", e.planOf(e.database)))
	}
	notes = append(notes, e.describe("Enforced on %s: %v.", outdated)...)
	notes = append(notes, e.describe("An expired result on %s says: %v. It is used only if a new lookup fails.", expired)...)
	for _, why := range e.unanswered {
		notes = append(notes, "A node that may enforce an older result did not respond ("+why+").")
	}
	if e.database != nil && (len(outdated)+len(expired) > 0 || !e.allows(e.database)) {
		notes = append(notes, e.changeTimeNote())
	}
	resp.LookupNotes = notes
}

func (e *enforcement) differing(answers []*cachedAnswer, reference *cachedAnswer) []*cachedAnswer {
	return slices.DeleteFunc(slices.Clone(answers), func(c *cachedAnswer) bool { return !e.differs(c, reference) })
}

// describe formats the nodes and the plan for each different plan among the answers.
func (e *enforcement) describe(format string, answers []*cachedAnswer) (notes []string) {
	for len(answers) > 0 {
		first := answers[0]
		same := slices.DeleteFunc(slices.Clone(answers), func(c *cachedAnswer) bool { return e.differs(c, first) })
		notes = append(notes, fmt.Sprintf(format, strings.Join(nodesOf(same), ", "), e.planOf(first)))
		answers = e.differing(answers, first)
	}
	return notes
}

func nodesOf(answers []*cachedAnswer) (nodes []string) {
	for _, c := range answers {
		nodes = append(nodes, c.node)
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

func (e *enforcement) changeTimeNote() string {
	const gateways = " to reach every node and every sluice gateway. Inspect can't see a gateway's cache."
	if e.hasFeed {
		return fmt.Sprintf("A change takes up to %s through the feed, and otherwise up to %s,", health.Wait(changeMargin), health.Wait(e.within)) + gateways
	}
	return "A change takes up to " + health.Wait(e.within) + gateways
}

package decide

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/admission"
)

// A UsageReader reads the usage of keys at their holders. operator.Operator and cluster.Alone implement it.
type UsageReader interface {
	Usage(ctx context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage]
}

// OrganizationUsage is the result of [Call.Usage] for one organization.
type OrganizationUsage struct {
	ID  string // empty if the request has no valid one
	Err error  // if it is set, only ID is valid

	Source sluicev1.PlanSource // unspecified if no tier is known
	// Tier has the windows that were read. If no tier is known, it is the policy's CalendarTier, and may be nil.
	Tier   *limiter.Tier
	Status policy.Status // Unknown if nobody has said
	Name   string
	limiter.KeyUsage
	ReadAt time.Time // the waits in KeyUsage began no later
	// ZoneUnknown says that no tier is known, and that the policy has quotas in several time zones.
	ZoneUnknown bool

	guessesRenewalDay bool
}

// Usage returns the usage of organizations, and changes nothing. Each is described by the JSON
// object that a key lookup would return. The results are in the same order.
func (c *Call) Usage(organizations [][]byte) ([]OrganizationUsage, error) {
	if err := c.setLength(len(organizations)); err != nil {
		return nil, err
	}
	results, entries := make([]OrganizationUsage, len(organizations)), make([]lookup.OrganizationEntry, len(organizations))
	err := c.forEachAdmitted(len(organizations), func(i int) {
		var err error
		if entries[i], err = lookup.DecodeOrganization(organizations[i]); err == nil {
			results[i], err = describedPlan(c.rules.policy, &entries[i])
		}
		if results[i].ID = entries[i].ID; err != nil {
			results[i].Err = invalidOrganization(c.field(i), err)
		}
	})
	if err != nil {
		return nil, err
	}
	now, _ := c.service.Clock()
	wait := c.Deadline().Sub(now)
	ctx, cancel := context.WithTimeout(c.ctx, wait)
	defer cancel()
	lookups, cancelLookups := context.WithTimeout(ctx, wait/2)
	defer cancelLookups()
	c.service.preferKnownPlans(lookups, c.rules.policy, entries, results)
	c.service.readUsage(ctx, results)
	for i := range results {
		if err := results[i].Err; err != nil {
			c.recordFailure(&Item{}, err)
		}
	}
	return results, nil
}

// forEachAdmitted calls work for n items as fast as the node has time for them, or returns the error
// of a rejection. What the call waits for afterwards doesn't count as a sign of overload.
func (c *Call) forEachAdmitted(n int, work func(i int)) error {
	r := admission.Claim(c.ctx)
	if r != nil {
		if r.Checks = n; !c.Await(r) {
			return withRetryDelay(c.Reject(n))
		}
		defer r.End(false)
		defer r.Leave()
	}
	for i := range n {
		if r != nil && i > 0 && i%cluster.TurnCalls == 0 {
			r.Share()
		}
		work(i)
	}
	return nil
}

// describedPlan returns the plan that the caller has sent. An invalid one is an error even if the
// policy or the cache would win, so that a mistake doesn't stay hidden until the next restart.
func describedPlan(p *policy.Policy, o *lookup.OrganizationEntry) (OrganizationUsage, error) {
	u := OrganizationUsage{Status: o.Status, Name: o.Name, guessesRenewalDay: o.RenewsOn == 0}
	if o.Tier == "" {
		if u.Tier = p.CalendarTier(); u.Tier != nil {
			u.Tier, u.ZoneUnknown = u.Tier.RenewingOn(o.RenewsOn), p.HasSeveralTimeZones()
		}
		return u, nil
	}
	var err error
	u.Tier, err = o.Plan(p)
	u.Source, u.Status = sluicev1.PlanSource_PLAN_SOURCE_REQUEST, o.Status.Within(policy.Active)
	return u, err
}

// preferKnownPlans replaces the caller's plans with those of the lookup caches and the policy.
func (s *Service) preferKnownPlans(ctx context.Context, p *policy.Policy, entries []lookup.OrganizationEntry, results []OrganizationUsage) {
	var ids []string
	var places []int
	for i := range results {
		if results[i].Err == nil {
			ids, places = append(ids, results[i].ID), append(places, i)
		}
	}
	// If another node's cache can't be read, the result's Source tells the caller whose plan was used.
	answers, _ := s.Lookups.Organizations(ctx, p, ids, func(j int, cached *policy.Organization) bool {
		return results[places[j]].describes(cached)
	})
	for j, i := range places {
		u := &results[i]
		switch _, isListed := p.Organization(u.ID); {
		case answers[j].Answered && isListed:
			u.usePlan(&answers[j].Organization, sluicev1.PlanSource_PLAN_SOURCE_POLICY)
		case answers[j].Answered:
			u.usePlan(&answers[j].Organization, sluicev1.PlanSource_PLAN_SOURCE_LOOKUP)
		case isListed:
			var terms account.Terms
			if p.KeyLookup() != nil { // no cache knows the application's entry, so the caller's description stands in for it
				terms = account.Terms{Quota: entries[i].Quota, Status: entries[i].Status}
			}
			o, _ := account.Organization(p, u.ID, terms) // a listed organization always has a tier
			u.usePlan(&o, sluicev1.PlanSource_PLAN_SOURCE_POLICY)
		}
	}
}

// describes reports whether the caller has sent the plan and the status of o.
func (u *OrganizationUsage) describes(o *policy.Organization) bool {
	return u.Source == sluicev1.PlanSource_PLAN_SOURCE_REQUEST && u.Status == o.Status &&
		o.Tier != nil && u.Tier.Ref() == o.Tier.Ref() && u.Tier.Quota() == o.Tier.Quota()
}

func (u *OrganizationUsage) usePlan(o *policy.Organization, source sluicev1.PlanSource) {
	u.Status, u.Name = o.Status, o.DisplayName
	if o.Tier != nil { // a suspended organization needs none
		u.Tier, u.Source, u.guessesRenewalDay, u.ZoneUnknown = o.Tier, source, false, false
	}
}

// noWindows is read for an organization without a tier if the policy has no calendar windows. That
// still finds its runs.
var noWindows, _ = limiter.NewTier(limiter.TierSpec{Name: "(none)"})

// readUsage sets the usage or the error of each result that has no error yet.
func (s *Service) readUsage(ctx context.Context, results []OrganizationUsage) {
	var queries []limiter.UsageQuery
	var places []int
	for i := range results {
		if u := &results[i]; u.Err == nil {
			q := limiter.UsageQuery{Key: s.Hasher.Organization(u.ID), Tier: cmp.Or(u.Tier, noWindows), StoredRenewalDay: u.guessesRenewalDay}
			queries, places = append(queries, q), append(places, i)
		}
	}
	all := s.UsageReader.Usage(ctx, queries)
	readAt := s.Now()
	for j, r := range all {
		if u := &results[places[j]]; r.Err != nil {
			u.Err = rpcerror.Unavailable("the usage could not be read: " + r.Err.Error())
		} else {
			u.KeyUsage, u.ReadAt = r.Value, readAt
		}
	}
}

func invalidOrganization(at rpcerror.Field, err error) error {
	return rpcerror.BadRequest(contract.InvalidRequest, fmt.Sprintf("/%s/%d", at.List, at.Index), fmt.Sprintf("%s[%d]", at.List, at.Index), err.Error())
}

package account_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

const file = `
tiers:
  key: {windows: [{limit: 10, per: calendar_month}]}
  app: {windows: [{limit: 20, per: calendar_month}]}
  file: {windows: [{limit: 30, per: calendar_month}]}
  flat: {windows: [{limit: 40, per: 1m}]}
default_tier: flat
organizations:
  active: {tier: file, renews_on: 9}
  suspended: {tier: file, renews_on: 9, status: suspended}
`

func parse(t *testing.T) *policy.Policy {
	p, err := policy.Parse([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func quota(limits map[string]uint32) limiter.Quota {
	q, _ := limiter.NewQuota(limits)
	return q
}

// allTerms returns every combination of the tiers with a status and a quota.
func allTerms(tiers ...string) (all []account.Terms) {
	for _, tier := range tiers {
		for _, status := range []policy.Status{policy.Active, policy.Suspended, policy.Revoked} {
			for _, q := range []limiter.Quota{{}, quota(map[string]uint32{"requests": 7}), quota(map[string]uint32{"tokens": 7})} {
				all = append(all, account.Terms{Tier: tier, Status: status, Quota: q, RenewsOn: 17})
			}
		}
	}
	return all
}

// An effect is what a plan does to requests.
type effect struct {
	fails             bool
	refusal           limiter.Reason
	subject           contract.Subject
	own, shared       string // limits and billing days
	hasOwn, hasShared bool
}

// naiveLimit is the manual's rule for one tier. It returns "" if there is no such tier.
func naiveLimit(tier string, q limiter.Quota, day int) string {
	limit, ok := map[string]uint32{"key": 10, "app": 20, "file": 30, "flat": 40}[tier]
	switch {
	case !ok:
		return ""
	case tier == "flat":
		day = 1
	case q.String() == "requests=7":
		limit = 7
	}
	return fmt.Sprint(limit, "@", day)
}

func naiveEffect(e *account.Entry) effect {
	var want effect
	organization := policy.Active
	if e.OrganizationID != "" {
		want.hasShared, organization = true, e.Organization.Status
		want.shared = naiveLimit(e.Organization.Tier, e.Organization.Quota, 17)
		if e.OrganizationID != "unlisted" {
			want.shared = naiveLimit("file", e.Organization.Quota, 9)
		}
		if e.OrganizationID == "suspended" && organization == policy.Active {
			organization = policy.Suspended
		}
	}
	if want.hasOwn = e.Key.Tier != "" || !want.hasShared; want.hasOwn {
		want.own = naiveLimit(e.Key.Tier, e.Key.Quota, 17)
	}
	switch {
	case e.Key.Status == policy.Revoked || organization == policy.Revoked:
		return effect{refusal: limiter.ReasonKeyRevoked}
	case organization == policy.Suspended:
		return effect{refusal: limiter.ReasonKeySuspended, subject: contract.OrganizationSubject}
	case e.Key.Status == policy.Suspended:
		return effect{refusal: limiter.ReasonKeySuspended, subject: contract.KeySubject}
	case want.hasOwn && want.own == "" || want.hasShared && want.shared == "":
		return effect{fails: true}
	case !want.hasOwn:
		want.subject = contract.OrganizationSubject
	case want.hasShared:
		want.subject = contract.KeySubject
	}
	return want
}

func effectOf(plan account.Plan, err error) effect {
	if err != nil {
		return effect{fails: true}
	}
	got := effect{refusal: plan.Refusal(), subject: plan.Subject()}
	if got.refusal != limiter.ReasonNone {
		return got
	}
	describe := func(t *limiter.Tier) string { return fmt.Sprint(t.Limit(), "@", t.RenewsOn()) }
	switch plan.Counts {
	case account.SharedCount:
		got.hasShared, got.shared = true, describe(plan.Tier)
	case account.BothCounts:
		got.hasShared, got.shared, got.hasOwn, got.own = true, describe(plan.Organization.Tier), true, describe(plan.Tier)
	default:
		got.hasOwn, got.own = true, describe(plan.Tier)
	}
	return got
}

func TestEveryCombinationOfPolicyAndEntry(t *testing.T) {
	p := parse(t)
	for _, key := range allTerms("", "key", "flat", "missing") {
		for _, id := range []string{"", "unlisted", "active", "suspended"} {
			for _, organization := range allTerms("", "app", "flat", "missing") {
				e := account.Entry{Key: key, OrganizationID: id, Organization: organization}
				if got, want := effectOf(account.OfEntry(p, &e)), naiveEffect(&e); got != want {
					t.Fatalf("%+v: got %+v, want %+v", e, got, want)
				}
			}
		}
	}
}

func TestAnUnverifiedKeyPassesOnlyInTheFallbackCount(t *testing.T) {
	p, plan := parse(t), account.Unverified()
	fallback := plan.Fallback(p)
	if plan.Refusal() != limiter.ReasonLookupPending || fallback.Refusal() != limiter.ReasonNone ||
		fallback.Counts != account.FallbackCount || fallback.Tier != p.DefaultTier() {
		t.Errorf("%+v, and in the fallback %+v", plan, fallback)
	}
}

func TestQuotaLimitsLeavesOutThoseWithoutAWindow(t *testing.T) {
	tier, _ := parse(t).Tier("key")
	got := account.QuotaLimits(tier.WithQuota(quota(map[string]uint32{"requests": 7, "tokens": 8})))
	if !slices.Equal(got, []account.QuotaLimit{{Name: "requests", Limit: 7, OfTier: 10}}) {
		t.Errorf("got %v", got)
	}
}

func TestTheMostSevereStatusWins(t *testing.T) {
	p := parse(t)
	bySeverity := []policy.Status{policy.Active, policy.Unrecognized, policy.Suspended, policy.Revoked}
	reasons := []limiter.Reason{limiter.ReasonNone, limiter.ReasonLookupPending, limiter.ReasonKeySuspended, limiter.ReasonKeyRevoked}
	for i, own := range bySeverity {
		listed := account.Plan{Tier: p.DefaultTier(), Status: own, Source: account.Policy}
		for j, ofKey := range bySeverity {
			for k, ofOrganization := range bySeverity {
				other, err := account.OfEntry(p, &account.Entry{
					Key: account.Terms{Tier: "key", Status: ofKey}, OrganizationID: "o", Organization: account.Terms{Tier: "app", Status: ofOrganization},
				})
				got := listed.Over(other)
				if err != nil || got.Refusal() != reasons[max(i, j, k)] || got.Tier != listed.Tier || got.Source != account.Policy {
					t.Errorf("%v, %v, %v: got %+v, %v", own, ofKey, ofOrganization, got, err)
				}
			}
		}
		for _, silent := range []account.Plan{account.Unverified(), {Source: account.Application}} {
			if got := listed.Over(silent); got != listed {
				t.Errorf("%v without an entry: got %+v", own, got)
			}
		}
	}
}

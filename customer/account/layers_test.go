package account_test

import (
	"fmt"
	"testing"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// layeredPolicy returns a policy that lists the key "k" with these fields.
func layeredPolicy(t *testing.T, entry string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  free: {windows: [{limit: 10}, {limit: 100, per: calendar_month}], max_body: 1kB}
  pro: {windows: [{limit: 60}, {limit: 900, per: calendar_month}], max_body: 2kB}
  weekly: {windows: [{limit: 5, per: 7d}]}
default_tier: free
call_limits: {}
organizations: {listed: {tier: free, renews_on: 9}}
keys: [{sha256: %s, %s}]`, policy.HashKey("k"), entry))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func describe(plan account.Plan) string {
	limits := func(t *limiter.Tier) (text string) {
		for _, w := range t.Windows() {
			text += fmt.Sprint(" ", w.Limit)
		}
		return t.Name() + text
	}
	switch text := fmt.Sprintf("%s on day %d", limits(plan.Tier), plan.RenewsOn); plan.Counts {
	case account.SharedCount:
		return "shares " + text + " with " + plan.Organization.Name
	case account.BothCounts:
		return text + ", and " + limits(plan.Organization.Tier) + " of " + plan.Organization.Name
	default:
		return text
	}
}

func TestAListedKeyGetsWhatItsEntryLeavesOutFromItsLookup(t *testing.T) {
	pro := account.Terms{Tier: "pro", Status: policy.Active, RenewsOn: 17, Quota: quota(map[string]uint32{"requests": 777})}
	own := account.Entry{Key: pro}
	member := account.Entry{Key: account.Terms{Status: policy.Active}, OrganizationID: "acme", Organization: pro}
	for _, c := range []struct {
		entry    string
		lookedUp account.Entry
		want     string
	}{
		{"name: A", own, "pro 60 777 on day 17"},
		{"windows: [{limit: 600}]", own, "pro 600 777 on day 17"},
		{"windows: [{limit: 5, per: calendar_month}]", own, "pro 60 5 on day 17"},
		{"tier: free, renews_on: 3", own, "free 10 777 on day 3"},
		{"tier: free", account.Entry{Key: account.Terms{Tier: "weekly", Status: policy.Active, Quota: pro.Quota}}, "free 10 777 on day 0"},
		{"organization: listed", own, "pro 60 777 on day 17, and free 10 100 of listed"},
		{"name: A", member, "shares pro 60 777 on day 17 with acme"},
		{"windows: [{limit: 7}]", member, "pro 7 on day 17, and pro 60 777 of acme"},
		{"tier: free", member, "free 10 100 on day 17, and pro 60 777 of acme"},
		{"organization: listed", member, "shares free 10 100 on day 9 with listed"},
		{`organization: listed, tier: "@organization"`, own, "shares free 10 100 on day 9 with listed"},
		// A bucket can't be combined with a sliding week, so the key keeps its entry.
		{"windows: [{limit: 2, per: 1s, burst: 4}]", account.Entry{Key: account.Terms{Tier: "weekly", Status: policy.Active}}, "free 4 100 on day 0"},
	} {
		p := layeredPolicy(t, c.entry)
		r, _ := p.Resolve("k", "")
		listed := account.OfKey(&r)
		lookedUp, err := account.OfEntry(p, &c.lookedUp)
		plan := listed.Over(lookedUp)
		if got := describe(plan); err != nil || got != c.want || plan.Tier.HasMonthlyWindows() && plan.Tier.RenewsOn() != max(1, int(plan.RenewsOn)) {
			t.Errorf("%s over %+v: %v, got %s (its tier renews on %d), want %s", c.entry, c.lookedUp, err, got, plan.Tier.RenewsOn(), c.want)
		}
		if unknown := (account.Plan{Source: account.Application}); listed.Over(unknown) != listed || listed.Over(account.Unverified()) != listed {
			t.Errorf("%s: the key loses its entry without an answer from the application", c.entry)
		}
	}
}

func TestALookedUpKeyHasItsOrganizationsBillingDay(t *testing.T) {
	e := account.Entry{
		Key:            account.Terms{Tier: "free", Status: policy.Active},
		OrganizationID: "acme", Organization: account.Terms{Tier: "weekly", Status: policy.Active, RenewsOn: 17},
	}
	if plan, err := account.OfEntry(layeredPolicy(t, ""), &e); err != nil || plan.Tier.RenewsOn() != 17 || plan.RenewsOn != 17 {
		t.Errorf("%v: %+v", err, plan)
	}
}

func TestCustomLimitsKeepMaxBody(t *testing.T) {
	p := layeredPolicy(t, "")
	terms := func(tier string) account.Terms { return account.Terms{Tier: tier, Status: policy.Active} }
	for e, want := range map[account.Entry]int64{
		{Key: terms(policy.WithLimits("pro", "=600/1m"))}:                           2000,
		{Key: terms(policy.WithLimits("weekly", "=600/1m"))}:                        0,
		{Key: terms("=600/1m"), OrganizationID: "acme", Organization: terms("pro")}: 2000,
		{Key: terms("=600/1m")}:                                                     1000,
	} {
		if plan, err := account.OfEntry(p, &e); err != nil || plan.MaxBody(p) != want {
			t.Errorf("%+v: %v, got %d, want %d", e, err, plan.MaxBody(p), want)
		}
	}
}

func TestCustomLimitsAloneUnlockNoMeter(t *testing.T) {
	p, err := policy.Parse([]byte("{tiers: {free: {meters: {exports: none}}, pro: {meters: {exports: unlimited}}}, default_tier: free, call_limits: {}}"))
	if err != nil {
		t.Fatal(err)
	}
	terms := func(tier string) account.Terms { return account.Terms{Tier: tier, Status: policy.Active} }
	for e, excluded := range map[account.Entry]bool{
		{Key: terms("=7/1m")}:                                                  true,
		{Key: terms("=7/1m;exports=1/1h")}:                                     false,
		{Key: terms(policy.WithLimits("pro", "=7/1m"))}:                        false,
		{Key: terms("=7/1m"), OrganizationID: "o", Organization: terms("pro")}: false,
		{Key: terms(""), OrganizationID: "o", Organization: terms("=7/1m")}:    true,
	} {
		plan, err := account.OfLookup(p, &e)
		if err != nil || plan.Tier.Excludes("exports") != excluded {
			t.Fatalf("%+v: %v, want excluded: %v", e, err, excluded)
		}
		if atLeader, _ := p.ByRef(plan.Tier.Ref()); atLeader != plan.Tier {
			t.Errorf("another node doesn't find %s", plan.Tier.Ref())
		}
		if _, err := p.OfLookup(policy.LookupName(plan.Tier)); err != nil {
			t.Errorf("a gateway can't name %s: %v", plan.Tier.Ref(), err)
		}
	}
}

package policy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func plans(t *testing.T, keyDay, organizationDay int) *Policy {
	t.Helper()
	p, err := Parse(fmt.Appendf(nil, `
tiers:
  free: {windows: [{limit: 10}], meters: {tokens: none}}
  pro:
    windows: [{limit: 60, per: 1m}, {limit: 900, per: calendar_day}]
    meters: {tokens: [{limit: 5000, per: calendar_month}]}
default_tier: free
organizations: {acme: {tier: pro, renews_on: %d}}
keys:
  - {sha256: %x, tier: pro, renews_on: %d, organization: acme}
  - {sha256: %x, renews_on: 31, windows: [{limit: 7, per: calendar_month}]}
  - {sha256: %x, renews_on: 9}
`, organizationDay, sha256.Sum256([]byte("billed")), keyDay, sha256.Sum256([]byte("own")), sha256.Sum256([]byte("sliding"))))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestRenewalDays(t *testing.T) {
	p := plans(t, 17, 5)
	for key, want := range map[string]struct {
		day       int
		ownLimits bool
	}{"billed": {17, false}, "own": {31, true}, "sliding": {1, false}} {
		r, _ := p.Resolve(key, "")
		if r.Tier.RenewsOn() != want.day || r.OwnLimits() != want.ownLimits {
			t.Errorf("%s renews on %d, own limits: %v", key, r.Tier.RenewsOn(), r.OwnLimits())
		}
		if other, _ := p.ByRef(r.Tier.Ref()); other != r.Tier {
			t.Errorf("%s: another node doesn't find %s", key, r.Tier.Ref())
		}
	}
	r, _ := p.Resolve("billed", "")
	if tokens, _ := p.ByRef(r.Tier.Meter("tokens").Ref()); tokens.RenewsOn() != 17 || r.Organization.Tier.RenewsOn() != 5 {
		t.Errorf("the meter renews on %d, the organization on %d", tokens.RenewsOn(), r.Organization.Tier.RenewsOn())
	}
	if named, err := p.OfCall(r.Tier.Ref()); named != r.Tier {
		t.Errorf("a gateway can't name the tier: %v", err)
	}
	if !p.HasCalendarWindows() || Default().HasCalendarWindows() || p.Longest() != 31*24*time.Hour || slices.Max(p.Periods()) != time.Minute {
		t.Errorf("longest %v, periods %v", p.Longest(), p.Periods())
	}
	if w := r.Tier.Windows()[1]; w != (limiter.Window{Limit: 900, Per: limiter.CalendarDay}) {
		t.Errorf("window: %+v", w)
	}
}

func TestRenewalDaysChangeTheFingerprint(t *testing.T) {
	all := map[string]bool{}
	for _, days := range [][2]int{{1, 1}, {17, 1}, {1, 17}, {18, 1}} {
		all[plans(t, days[0], days[1]).Fingerprint()] = true
	}
	if len(all) != 4 {
		t.Errorf("4 policies have %d fingerprints", len(all))
	}
}

func TestCalendarProblems(t *testing.T) {
	const tiers = "tiers: {a: {windows: [{limit: 1}]}}\n"
	for file, want := range map[string]string{
		"tiers: {a: {windows: [{limit: 1, per: year}]}}":          "per: must be calendar_month, calendar_day, or a duration",
		"tiers: {a: {windows: [{limit: 1, per: 31d}]}}":           "per: must be calendar_month,",
		"tiers: {a: {windows: [{limit: 1, per: calendar_week}]}}": "per: must be calendar_month,",
		tiers + "call_limits: {per: calendar_day}":                "per-request limits can't have calendar windows",
		tiers + "organizations: {o: {tier: a, renews_on: 32}}":    "organizations.o.renews_on: must be from 1 to 31",
		tiers + "organizations: {o: {tier: a, renews_on: 0}}":     "organizations.o.renews_on: must be from 1 to 31",
	} {
		if _, err := Parse([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", file, err, want)
		}
	}
	if _, err := ParseCallLimits("=5/calendar_month"); err == nil || !strings.Contains(err.Error(), "only the policy") {
		t.Errorf("per-request limits: %v", err)
	}
}

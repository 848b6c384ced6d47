package policy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

func TestProblemsOfKindsAndZones(t *testing.T) {
	for fields, want := range map[string]string{
		"windows: [{limit: 2, burst: 4, fixed: true}]":               "windows[0].fixed: a window can't be both a token bucket and fixed to the clock: remove burst or fixed",
		"windows: [{limit: 2, per: 7m, fixed: true}]":                "windows[0].per: must divide 12h for a fixed window, is 7m: write 6m or 8m, or remove fixed",
		"windows: [{limit: 2, per: 5h, fixed: true}]":                "windows[0].per: must divide 12h for a fixed window, is 5h: write 4h or 6h, or remove fixed",
		"windows: [{limit: 2, per: 11ms, fixed: true}]":              "windows[0].per: must divide 12h for a fixed window, is 11ms: write 10ms or 12ms",
		"windows: [{limit: 2, per: 1d, fixed: true}]":                "windows[0].per: must divide 12h for a fixed window, is 1d: for a day or a month, remove fixed and write calendar_day",
		"windows: [{limit: 2, per: calendar_day, fixed: true}]":      "windows[0].fixed: a calendar window is always fixed to the clock: remove this field",
		"windows: [{limit: 2, per: calendar_day, burst: 4}]":         "windows[0].burst: a calendar window can't have a burst",
		"windows: [{limit: 2, burst: 0}]":                            "windows[0].burst: must be from 1 to 200000000, is 0",
		"windows: [{limit: 2, per: 1d, burst: 19}]":                  "windows[0].burst: an empty bucket must fill within 9d: raise limit, or shorten per, or lower burst to 18",
		"windows: [{limit: 5500, per: 1s, burst: 5}]":                "windows[0].burst: must be at least 6",
		"windows: [{limit: 2, fixed: 1}]":                            "windows[0].fixed: must be true or false",
		"windows: [{limit: 2, burst: 4}, {limit: 9, per: 1h}]":       "windows[1]: a window with burst or fixed can only be combined with calendar_day and calendar_month",
		"windows: [{limit: 2}, {limit: 9, per: 1h, fixed: true}]":    "windows[1]: a window with burst or fixed can only be combined",
		"windows: [{limit: 2}], meters: {m: [{limit: 1, burst: x}]}": "meters.m[0].burst: must be a whole number",
		"windows: [{limit: 2}], time_zone: America/Los_Angles":       "time_zone: unknown time zone: did you mean America/Los_Angeles?",
		"windows: [{limit: 2, time_zone: Asia/Tokyo}]":               "windows[0].time_zone: unknown field: put time_zone in a tier",
		"windows: [{limit: 2}], time_zone: Local":                    "time_zone: unknown time zone: write a name from the IANA database",
		"windows: [{limit: 2}], time_zone: ''":                       "time_zone: unknown time zone: write a name",
		"windows: [{limit: 2}], time_zone: -8":                       "time_zone: must be text, is a number",
	} {
		_, err := Parse([]byte("tiers:\n  t: {" + fields + "}"))
		if want = "line 2: tiers.t." + want; err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s:\n got %v\nwant %s", fields, err, want)
		}
	}
}

func TestKeysInheritKindsAndZones(t *testing.T) {
	p := mustParse(t, `
tiers:
  shop:
    time_zone: Asia/Tokyo
    concurrent: 1
    windows: [{limit: 2, per: 1s, burst: 40}, {limit: 100, per: calendar_month}]
    meters: {fixed: [{limit: 5, per: 1h, fixed: true}], sliding: [{limit: 5}]}
keys:
  - {sha256: `+HashKey("runs")+`, concurrent: 2, renews_on: 17}
  - {sha256: `+HashKey("own")+`, windows: [{limit: 9}], meters: {fixed: [{limit: 1}], sliding: [{limit: 1, burst: 2}]}, time_zone: UTC}
`)
	runs, _ := p.Resolve("runs", "")
	quota, _ := limiter.NewQuota(map[string]uint32{limiter.QuotaRequests: 7})
	for _, tier := range []*limiter.Tier{p.DefaultTier(), runs.Tier, runs.Tier.WithQuota(quota)} {
		if tier.Kind().Refill != (limiter.Rate{Units: 2, Per: time.Second}) || tier.Zone().String() != "Asia/Tokyo" ||
			!tier.Meter("fixed").Kind().Fixed || !tier.Meter("sliding").Kind().IsSliding() {
			t.Errorf("%s has %+v in %v", tier.Ref(), tier.Kind(), tier.Zone())
		}
	}
	own, _ := p.Resolve("own", "")
	if tier := own.Tier; !tier.Kind().IsSliding() || tier.Zone() != nil || tier.Meter("fixed").Kind().Fixed || !tier.Meter("sliding").Kind().IsBucket() {
		t.Errorf("the key with its own limits has %+v in %v", tier.Kind(), tier.Zone())
	}
}

func TestKindsAndZonesChangeTheFingerprint(t *testing.T) {
	seen := map[string]string{}
	for _, fields := range []string{
		"windows: [{limit: 60}]", "windows: [{limit: 60, fixed: true}]", "windows: [{limit: 60, burst: 60}]",
		"windows: [{limit: 1, per: 1s, burst: 60}]", "windows: [{limit: 60}], time_zone: Asia/Tokyo", "windows: [{limit: 60}], time_zone: Asia/Seoul",
		"windows: [{limit: 60}], meters: {m: [{limit: 1}]}", "windows: [{limit: 60}], meters: {m: [{limit: 1, fixed: true}]}",
	} {
		fingerprint := mustParse(t, "tiers: {t: {"+fields+"}}").Fingerprint()
		if other, ok := seen[fingerprint]; ok {
			t.Errorf("%s has the fingerprint of %s", fields, other)
		}
		seen[fingerprint] = fields
	}
}

// An older node rejects a field even if it has its default value.
func TestNewerFields(t *testing.T) {
	for fields, want := range map[string][]string{
		"windows: [{limit: 1}]": nil,
		"windows: [{limit: 1, fixed: false}], time_zone: UTC, any_key: false, meters: {m: [{limit: 1, burst: 1}]}": {"any_key", "burst", "fixed", "time_zone"},
	} {
		if got := mustParse(t, "tiers: {t: {"+fields+"}}").NewerFields(); !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", fields, got, want)
		}
	}
}

func TestCalendarTierHasTheLatestZone(t *testing.T) {
	const day = "windows: [{limit: 1, per: calendar_day}]"
	one := mustParse(t, "tiers: {a: {"+day+", time_zone: Asia/Tokyo}, b: {windows: [{limit: 1}]}}")
	if zone := one.CalendarTier().Zone(); zone.String() != "Asia/Tokyo" || one.HasSeveralTimeZones() || one.Longest() != 25*time.Hour {
		t.Errorf("one zone: %v, with a longest window of %v", zone, one.Longest())
	}
	three := mustParse(t, "tiers: {a: {"+day+", time_zone: Asia/Tokyo}, b: {"+day+", time_zone: America/Denver}, c: {"+day+"}}")
	if zone := three.CalendarTier().Zone(); zone.String() != "America/Denver" || !three.HasSeveralTimeZones() {
		t.Errorf("three zones: %v", zone)
	}
}

package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func wantAll(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

func TestInspectPrintsCalendarWindows(t *testing.T) {
	k := keyOf(&adminv1.InspectResponse{
		Tier: "pro", Status: adminv1.KeyStatus_KEY_STATUS_ACTIVE, RenewsOn: 31, MemberOf: "acme", MemberOfRenewsOn: 5, HistoryTruncated: true,
		History: []*adminv1.Admission{{AgeMs: 10, Units: 2}},
		Windows: []*adminv1.Window{
			{Limit: 60, PerMs: 60_000, Used: 2, Remaining: 58},
			{Limit: 100, PerMs: 31 * 86_400_000, Used: 7, Remaining: 93, Calendar: "calendar_month", EndsUnix: time.Date(2027, 2, 28, 0, 0, 0, 0, time.UTC).Unix()},
		},
	})
	var text strings.Builder
	k.print(&text)
	wantAll(t, text.String(), "acme, which renews on day 5 of the month", "renews on day 31 of the month, or the last day", "60 per 1m at least 2",
		"100 per calendar_month 7 93 renews 2027-02-28 00:00 UTC", "2 units allowed in the last 1m")
	encoded, err := json.Marshal(k)
	if err != nil {
		t.Fatal(err)
	}
	wantAll(t, string(encoded), `"calendar":"calendar_month","ends_unix":1803772800`, `"renews_on":31,"member_of_renews_on":5`)
}

func TestPolicyCheckShowsRenewalDays(t *testing.T) {
	text := "tiers:\n  free: {windows: [{limit: 10, per: calendar_day}]}\n  pro: {windows: [{limit: 60}], meters: {tokens: [{limit: 9, per: calendar_month}]}}\n" +
		"organizations: {acme: {tier: pro, renews_on: 5}, small: {tier: free, renews_on: 6}}\nkeys:\n" +
		"- {sha256: " + policy.HashKey("gold") + ", tier: pro, renews_on: 17, organization: acme}\n" +
		"- {sha256: " + policy.HashKey("daily") + ", tier: free, renews_on: 3}\n" +
		"- {sha256: " + policy.HashKey("own") + ", tier: free, renews_on: 3, windows: [{limit: 5, per: calendar_month}]}\n"
	_, out, _ := checkText(t, text, "--key", "gold")
	wantAll(t, out, "tier pro limits", "9 tokens per calendar_month renews on day 17 of the month shared", "renews on day 5 of the month",
		"warning: organizations.small.renews_on, keys[1].renews_on: renews_on has no effect")
	_, out, _ = checkText(t, text, "--key", "gold", "-o", "json")
	wantAll(t, out, `"per_ms": 86400000, "calendar": "calendar_day"`, `"renews_on": 17, "organization_renews_on": 5`)
}

func TestPolicyCheckComparesCalendarWindows(t *testing.T) {
	for windows, idle := range map[string]string{
		"{limit: 10, per: calendar_day}, {limit: 310, per: calendar_month}": "",
		"{limit: 10, per: calendar_day}, {limit: 311, per: calendar_month}": "311 per calendar_month",
		"{limit: 10, per: calendar_day}, {limit: 10, per: calendar_month}":  "10 per calendar_day",
		"{limit: 10, per: 1d}, {limit: 311, per: calendar_month}":           "311 per calendar_month",
		"{limit: 10, per: 1d}, {limit: 10, per: calendar_day}":              "10 per calendar_day",
		"{limit: 19, per: 1m}, {limit: 10, per: calendar_month}":            "", // a minute can have the units of two months
		"{limit: 21, per: 1m}, {limit: 10, per: calendar_month}":            "21 per 1m",
		"{limit: 25, per: 30d}, {limit: 10, per: calendar_month}":           "", // 30 days can touch January, February and March
	} {
		_, out, stderr := checkText(t, "tiers: {free: {windows: ["+windows+"]}}\n")
		_, warnings, _ := strings.Cut(out, "warning: tier free: ")
		if got, _, _ := strings.Cut(warnings, " never denies"); got != idle || stderr != "" || strings.Contains(warnings, "warning") {
			t.Errorf("%s: want a warning only about %q:\n%s%s", windows, idle, out, stderr)
		}
	}
}

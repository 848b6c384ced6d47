package admincmd

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func inspectText(resp *adminv1.InspectResponse) string {
	var text strings.Builder
	keyOf(resp).print(&text)
	return text.String()
}

func TestFurtherCountsDontLookLikeTheKeysOwnRows(t *testing.T) {
	count := func(used uint64) *adminv1.InspectResponse {
		return &adminv1.InspectResponse{
			Tier: "pro", Status: adminv1.KeyStatus_KEY_STATUS_ACTIVE, Concurrent: 2, Quota: map[string]uint32{"requests": 900},
			Windows: []*adminv1.Window{{Limit: 10, PerMs: 60_000, Used: used}, {Limit: 900, Calendar: "calendar_month", Used: used, EndsUnix: 1}},
		}
	}
	key := count(3)
	key.MemberOf, key.MemberOfUsage, key.UnverifiedUsage = "org_17", count(7), count(5)
	text := inspectText(key)
	for _, pattern := range []string{
		`calendar_month`, `per 1m`, `runs:`, `(?m)^tier `, `(?m)^window `, `(?m)^quota +900 requests a month`,
		`organization org_17, with tier pro:\n.*\n  10 in 1m +7 .*\n  900 a month +7 .*\n  2 at a time +0 +2`, `unverified .*\n.*\n  10 in 1m +5 `,
	} {
		if n := len(regexp.MustCompile(pattern).FindAllString(text, -1)); n != 1 {
			t.Errorf("%d matches of %s in\n%s", n, pattern, text)
		}
	}
}

func TestInspectExplainsInexactCounts(t *testing.T) {
	const exact, recovering, degraded = adminv1.Exactness_EXACTNESS_EXACT, adminv1.Exactness_EXACTNESS_RECOVERING, adminv1.Exactness_EXACTNESS_DEGRADED
	for _, c := range []struct {
		key, organization adminv1.Exactness
		warmUpMS          uint32
		want              string
	}{
		{recovering, exact, 0, `exactness recovering: .*failover.*network partition.*sluice usage accept organization org_17`},
		{exact, recovering, 0, `exactness exact organization org_17.*This count is recovering: .*sluice usage accept`},
		{degraded, exact, 0, `exactness degraded: .*sluice usage accept organization org_17`},
		{degraded, exact, 3_600_001, `exactness warming up .*sluice usage accept organization org_17`},
		{degraded, exact, 3_600_000, `exactness warming up .*are missing\. organization org_17`},
	} {
		text := inspectText(&adminv1.InspectResponse{
			Exactness: c.key, WarmUpMs: c.warmUpMS, MemberOf: "org_17", MemberOfUsage: &adminv1.InspectResponse{Exactness: c.organization},
		})
		words := strings.Join(strings.Fields(text), " ")
		if !regexp.MustCompile(c.want).MatchString(words) || strings.Contains(words, "This count") != (c.organization != exact) {
			t.Errorf("want %s in\n%s", c.want, text)
		}
	}
}

func TestUsageWithoutATierHasNoLimits(t *testing.T) {
	resp := &adminv1.InspectResponse{
		Found: true, Meters: []*adminv1.Meter{{Name: "tokens"}},
		Periods: []*adminv1.PeriodUsage{
			{Calendar: "calendar_month", Used: 3, EndsUnix: 1800144000}, {Meter: "tokens", Calendar: "calendar_day", Used: 70, EndsUnix: 1800144000},
		},
	}
	want := `\n\? per calendar_month +3 +\? +renews 2027-01-17 00:00 UTC\n\? tokens per calendar_day +70 +\? .*\n\n`
	if text := inspectText(resp); !regexp.MustCompile(want).MatchString(text) {
		t.Error(text)
	}
	encoded, _ := json.Marshal(keyOf(resp))
	for _, want := range []string{`"windows":[{"limit":null,"per_ms":2678400000,"used":3,"remaining":null`, `"limits_unknown":true`} {
		if !strings.Contains(string(encoded), want) {
			t.Errorf("%s lacks %s", encoded, want)
		}
	}
}

func TestInspectWithoutAVerdict(t *testing.T) {
	text := inspectText(&adminv1.InspectResponse{Identity: "abc", MemberOf: "org_17"})
	if !strings.HasPrefix(text, "identity ") || !strings.Contains(text, "use --organization") {
		t.Error(text)
	}
}

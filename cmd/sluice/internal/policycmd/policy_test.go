package policycmd

import (
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

func TestPolicyCheckShowsRenewalDays(t *testing.T) {
	text := "tiers:\n  free: {windows: [{limit: 10, per: calendar_day}], meters: {tokens: none}}\n  pro: {windows: [{limit: 60}], meters: {tokens: [{limit: 9, per: calendar_month}]}}\n" +
		"organizations: {acme: {tier: pro, renews_on: 5}, small: {tier: free, renews_on: 6}}\nkeys:\n" +
		"- {sha256: " + policy.HashKey("gold") + ", tier: pro, renews_on: 17, organization: acme}\n" +
		"- {sha256: " + policy.HashKey("daily") + ", tier: free, renews_on: 3}\n" +
		"- {sha256: " + policy.HashKey("own") + ", tier: free, renews_on: 3, windows: [{limit: 5, per: calendar_month}]}\n"
	_, out, _ := checkText(t, text, "--key", "gold")
	clitest.WantAll(t, out, "tier pro, from its entry limits", "9 tokens per calendar_month from the tier", "renews on day 17 of the month from its entry member", "renews on day 5 of the month",
		"warning: keys[1].renews_on: renews_on has no effect")
	_, out, _ = checkText(t, text, "--key", "gold", "-o", "json")
	clitest.WantAll(t, out, `"per_ms": 86400000, "calendar": "calendar_day"`, `"renews_on": 17, "organization_renews_on": 5`)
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

// The hash is the same whichever editor or shell has written the key.
func TestPolicyHash(t *testing.T) {
	for _, in := range []string{"sk_a", "sk_a\n", "\uFEFFsk_a\r\n", "\xff\xfes\x00k\x00_\x00a\x00\r\x00\n\x00"} {
		if code, out, stderr := command(t, in, "policy", "hash"); code != 0 || out != policy.HashKey("sk_a")+"\n" {
			t.Errorf("%q: %d %q %s", in, code, out, stderr)
		}
	}
	long := strings.Repeat("k", limiter.MaxKeyLen)
	if _, out, _ := command(t, "\uFEFF"+long+"\r\n", "policy", "hash"); out != policy.HashKey(long)+"\n" {
		t.Errorf("the longest key: %q", out)
	}
	for in, want := range map[string]string{
		"sk_a \r\n": "spaces", `"sk_a"`: "quotes", "sk_a # mine": "comment", "# mine\nsk_a\n": "several lines", " \n": "1 to 256 bytes", "z\xfcrich": "not UTF-8",
	} {
		if code, out, stderr := command(t, in, "policy", "hash"); code != cli.ExitFailed || out != "" || !strings.Contains(stderr, want) || strings.Contains(stderr, "sk_a") {
			t.Errorf("%q: %d %q %q, want %q", in, code, out, stderr, want)
		}
	}
}

func TestPolicyCheckShowsKindsAndZones(t *testing.T) {
	const text = `default_tier: shop
tiers:
  shop: {windows: [{limit: 2, per: 1s, burst: 40}, {limit: 172840, per: calendar_day}]}
  sports: {windows: [{limit: 200, per: 15m, fixed: true}], time_zone: Asia/Tokyo}
  news: {windows: [{limit: 200, per: 15m}], time_zone: Asia/Tokyo}
  video: {windows: [{limit: 10000, per: calendar_day}], time_zone: EST}
`
	_, out, _ := checkText(t, text)
	clitest.WantAll(t, out, "2 per 1s (burst 40), 172840 per calendar_day", "200 per 15m (fixed) (Asia/Tokyo)", "10000 per calendar_day (EST)",
		"tiers.news.time_zone: time_zone has no effect", "tier video: EST has no daylight saving time")
	if strings.Contains(out, "tiers.sports.time_zone") {
		t.Errorf("the zone of a fixed window is called unused:\n%s", out)
	}
	if strings.Contains(out, "never denies") { // the bucket allows 40 more than its rate
		t.Errorf("a window is called idle:\n%s", out)
	}
	_, out, _ = checkText(t, text, "-o", "json")
	clitest.WantAll(t, out, `"limit": 40, "per_ms": 20000, "refill_units": 2, "refill_per_ms": 1000`, `"fixed": true`, `"time_zone": "EST"`)
}

func TestAddressMustHaveTheFormThatIsCounted(t *testing.T) {
	const v4, v6, noRange = "as ip:10.0.0.1,", "as ip:2001:db9::/64,", "a range can't be listed"
	for key, want := range map[string]string{
		"ip:2001:db9::1": v6, "ip:2001:DB9::/64": v6, "ip:2001:0db9:0::/64": v6, "ip:2001:db9::1/64": v6,
		"ip:2001:db9::1/128": v6, "ip:[2001:db9::1]": v6, "ip:2001:db9::1%eth0": v6,
		"IP:10.0.0.1": v4, "ip:010.000.0.01": v4, "ip:::ffff:10.0.0.1": v4, "ip:10.0.0.1/32": v4, "ip:10.0.0.1:443": v4,
		"ip:10.0.0.0/8": noRange, "ip:2001:db9::/48": noRange, "ip:::ffff:10.0.0.0/104": noRange,
	} {
		code, out, stderr := command(t, key, "policy", "hash")
		if code != cli.ExitFailed || out != "" || !strings.Contains(stderr, want) || !strings.Contains(stderr, "sha256sum") {
			t.Errorf("hash of %s: %d %q %q, want %q", key, code, out, stderr, want)
		}
		code, _, stderr = checkText(t, "tiers: {free: {windows: [{limit: 1}]}}\n", "--key", key)
		if code != cli.ExitFailed || !strings.Contains(stderr, want) {
			t.Errorf("check of %s: %d %q, want %q", key, code, stderr, want)
		}
	}
	for _, key := range []string{"ip:10.0.0.1", "ip:100.0.200.0", "ip:2001:db9::/64", "ip:::/64", "ip:unknown", "ip:10.0.0.1:login", "2001:db9::1"} {
		if _, out, stderr := command(t, key, "policy", "hash"); out != policy.HashKey(key)+"\n" {
			t.Errorf("%s: %q %s", key, out, stderr)
		}
	}
}

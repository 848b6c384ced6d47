package policy

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

var withMeters = fmt.Sprintf(`
tiers:
  std:
    windows: [{limit: 60}]
    concurrent: none
    meters:
      tokens: [{limit: 100000}, {limit: 2000000, per: 1d}]
      search: [{limit: 10}]
      images: none
keys:
  - {sha256: %x, meters: {tokens: [{limit: 5000000, per: 1d}], images: [{limit: 3}]}}
  - {sha256: %x, windows: [{limit: 5}]}
`, sha256.Sum256([]byte("own-meters")), sha256.Sum256([]byte("own-windows")))

// spell returns the limits of a tier as a call would bring them.
func spell(t *limiter.Tier) string {
	spec := limiter.TierSpec{Windows: t.Windows(), Concurrent: t.Concurrent()}
	for _, m := range t.Meters() {
		spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: m.MeterName(), Windows: m.Windows()})
	}
	return spellLimits(&spec)
}

func TestOwnLimitsReplaceOnlyWhatTheyName(t *testing.T) {
	p := mustParse(t, withMeters)
	for key, want := range map[string]string{
		"other":       "=60/1m;search=10/1m;tokens=100000/1m,2000000/1d",
		"own-meters":  "=60/1m;images=3/1m;search=10/1m;tokens=100000/1m,5000000/1d",
		"own-windows": "=5/1m;search=10/1m;tokens=100000/1m,2000000/1d",
	} {
		r, err := p.Resolve(key, "")
		if err != nil || spell(r.Tier) != want {
			t.Fatalf("%s: %v, %v, want %s", key, spell(r.Tier), err, want)
		}
		if got, ok := p.ByRef(r.Tier.Meter("tokens").Ref()); !ok || got != r.Tier.Meter("tokens") {
			t.Errorf("%s: another node does not find its meter", key)
		}
	}
	if got := p.Meters(); !slices.Equal(got, []string{"images", "search", "tokens"}) {
		t.Errorf("the meters are %v", got)
	}
	if p.Longest() != 24*time.Hour || p.LargestLimit() != 5_000_000 || !slices.Contains(p.Periods(), 24*time.Hour) {
		t.Errorf("longest is %v, largest %d, periods %v", p.Longest(), p.LargestLimit(), p.Periods())
	}
}

func TestMetersAreInTheFingerprint(t *testing.T) {
	seen := map[string]bool{}
	for _, file := range []string{
		withMeters, strings.Replace(withMeters, "limit: 10}", "limit: 11}", 1), strings.Replace(withMeters, "search", "find", 1),
		strings.Replace(withMeters, "limit: 3}", "limit: 4}", 1), withMeters + "call_limits: {}", withMeters + "call_limits: {meters: {}}",
		withMeters + "call_limits: {meters: {tokens: {limit: 5}}}", withMeters + "call_limits: {meters: {tokens: {limit: 6}}}",
	} {
		print := mustParse(t, file).Fingerprint()
		if seen[print] {
			t.Errorf("has the fingerprint of another policy:\n%s", file)
		}
		seen[print] = true
	}
}

func TestProblemsOfMeters(t *testing.T) {
	var many []string
	for i := range MaxMeters + 1 {
		many = append(many, fmt.Sprintf("m%d: [{limit: 1}]", i))
	}
	for meters, want := range map[string]string{
		"[tokens]":                           "tiers.free.meters: must be a mapping with meter names as keys",
		"{Tokens: [{limit: 1}]}":             "tiers.free.meters.Tokens: a meter's name must be a small letter",
		"{sk_live_1: [{limit: 1}]}":          "tiers.free.meters[0]: a meter's name",
		"{requests: [{limit: 1}]}":           "no meter can have the name requests",
		"{a: [{limit: 1}], a: [{limit: 2}]}": "is given twice",
		"{tokens: {limit: 1}}":               "tiers.free.meters.tokens: must be a list",
		"{tokens: }":                         "tiers.free.meters.tokens: ",
		"{tokens: []}":                       "is an empty list: write 1 to 4 windows, unlimited or none",
		"{tokens: [{limit: 0}]}":             "tiers.free.meters.tokens[0].limit: ",
		"{" + strings.Join(many, ", ") + "}": "meters.m64: too many meters",
	} {
		_, err := Parse([]byte(tierWith("{windows: [{limit: 1}], meters: " + meters + "}")))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "sk_live") {
			t.Errorf("%.40s: %v, want %s", meters, err, want)
		}
	}
}

func TestMetersInTheLimitsOfACall(t *testing.T) {
	long := "=1/1s" + strings.Repeat(";a-meter-with-a-long-name-%d=1000/1m,10000/1h", 5)
	long = fmt.Sprintf(long, 1, 2, 3, 4, 5)
	for _, tt := range []struct{ bounds, text, want string }{
		{"{}", "=60/60s;5;tokens=100000/1m,2000000/24h;search=1/1s", "=60/1m;5;search=1/1s;tokens=100000/1m,2000000/1d"},
		{"{}", "=60/1m;tokens=5/1m", "=60/1m;tokens=5/1m"},
		{"{}", long, long},
		{"{}", long + long[5:], "must have at most 256"},
		{"{}", "=tokens=5/1m", "limits begin with the windows for requests"},
		{"{}", "=60/1m;tokens=5/1m;5", "only meters may follow"},
		{"{}", "=60/1m;tokens=5/1m;tokens=6/1h", "meter tokens is given twice"},
		{"{}", "=60/1m;tokens=5", "meter tokens: window 1 must be a limit and a period"},
		{"{}", "=60/1m;requests=5/1m", "no meter can have the name requests"},
		{"{limit: 100}", "=60/1m;tokens=101/1m", "meter tokens: a limit is 101, and the policy's call_limits, which have no field meters, allow up to 100"},
		{"{limit: 100, meters: {tokens: {limit: 500, per: 1h}}}", "=60/1m;tokens=500/1h", "=60/1m;tokens=500/1h"},
		{"{meters: {tokens: {limit: 500, per: 1h}}}", "=60/1m;tokens=501/1h", "call_limits.meters allow up to 500"},
		{"{meters: {tokens: {limit: 500, per: 1h}}}", "=60/1m;tokens=500/2h", "call_limits.meters allow up to 1h"},
		{"{meters: {tokens: {}}}", "=60/1m;search=1/1m", "meter search is not among the policy's call_limits.meters: [tokens]"},
	} {
		tier, err := mustParse(t, oneTier+"call_limits: "+tt.bounds).OfCall(tt.text)
		if err != nil && !strings.Contains(err.Error(), tt.want) || err == nil && (tier.Name() != tt.want || spell(tier) != tt.want) {
			t.Errorf("%s with %s: %v, %v, want %s", tt.text, tt.bounds, tier, err, tt.want)
		}
	}
}

func TestCallersCanNameEveryMeter(t *testing.T) {
	for _, name := range []string{"a", "a-1", "", "1", "A", "a_b", "a\n", "requests", strings.Repeat("a", 32), strings.Repeat("a", 33)} {
		if got, want := fmt.Sprint(checkMeterName(name)), fmt.Sprint(contract.CheckMeterName(name)); got != want {
			t.Errorf("%q: %s, and in the contract %s", name, got, want)
		}
	}
}

package policy

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/limiter"
)

// planText returns the limits of a tier, as in "60/1m,5/calendar_month runs=2 tokens=9/1m exports=none".
func planText(t *limiter.Tier) string {
	windows := func(of *limiter.Tier) string {
		var all []string
		for _, w := range of.Windows() {
			if all = append(all, fmt.Sprintf("%d/%s", w.Limit, limiter.FormatPeriod(w.Per))); of.KindOf(w).IsBucket() {
				all[len(all)-1] = fmt.Sprintf("burst%d", w.Limit)
			}
		}
		return strings.Join(all, ",")
	}
	parts := []string{windows(t)}
	if !t.UnlimitedRuns() {
		parts = append(parts, fmt.Sprint("runs=", t.Concurrent()))
	}
	for _, m := range t.Meters() {
		parts = append(parts, m.MeterName()+"="+windows(m))
	}
	for _, name := range t.Excluded() {
		parts = append(parts, name+"=none")
	}
	return strings.TrimSpace(strings.Join(parts, " "))
}

// withEntry returns a policy with the tier pro, and the key "k" in it.
func withEntry(tier, entry string) string {
	return fmt.Sprintf("tiers: {pro: {%s}}\nkeys: [{sha256: %s, %s}]", tier, HashKey("k"), entry)
}

func TestAKeysWindowReplacesOnlyThoseOfItsKind(t *testing.T) {
	const (
		calendar = "[{limit: 10, per: 1s}, {limit: 60}, {limit: 100, per: calendar_day}, {limit: 500, per: calendar_month}]"
		sliding  = "[{limit: 60}, {limit: 100, per: 1d}, {limit: 300, per: 7d}, {limit: 500, per: 30d}]"
		bucket   = "[{limit: 1, per: 1d, burst: 5}, {limit: 500, per: calendar_month}]"
	)
	for _, c := range []struct{ tier, key, want string }{
		{calendar, "[{limit: 600}]", "600/1m,100/calendar_day,500/calendar_month"},
		{calendar, "[{limit: 1000000000}]", "1000000000/1m,100/calendar_day,500/calendar_month"},
		{calendar, "[{limit: 9, per: calendar_month}]", "10/1s,60/1m,100/calendar_day,9/calendar_month"},
		{calendar, "[{limit: 9, per: 30d}, {limit: 8, per: 24h}]", "10/1s,60/1m,8/1d,9/30d"},
		{calendar, "[{limit: 2, per: 1s, burst: 40}]", "burst40,100/calendar_day,500/calendar_month"},
		{calendar, "unlimited", ""},
		{sliding, "[{limit: 9, per: 1h}]", "9/1h,100/1d,300/7d,500/30d"},
		{sliding, "[{limit: 9, per: calendar_month}, {limit: 8, per: calendar_day}]", "60/1m,8/calendar_day,300/7d,9/calendar_month"},
		{sliding, "[{limit: 9, per: 7d}]", "60/1m,100/1d,9/7d,500/30d"},
		{bucket, "[{limit: 9, per: calendar_day}]", "burst5,9/calendar_day,500/calendar_month"},
		{bucket, "[{limit: 9}]", "9/1m,500/calendar_month"},
		{"unlimited", "[{limit: 9}]", "9/1m"},
	} {
		r, _ := mustParse(t, withEntry("windows: "+c.tier, "windows: "+c.key)).Resolve("k", "")
		if got := planText(r.Tier); got != c.want {
			t.Errorf("%s over %s: got %s, want %s", c.key, c.tier, got, c.want)
		}
		r, _ = mustParse(t, withEntry("meters: {m: "+c.tier+"}", "meters: {m: "+c.key+"}")).Resolve("k", "")
		if got := strings.TrimPrefix(planText(r.Tier), "m="); got != c.want {
			t.Errorf("a meter with %s over %s: got %s, want %s", c.key, c.tier, got, c.want)
		}
	}
}

func TestAKeyCanGainOrLoseWhatItsPlanSells(t *testing.T) {
	const tier = "concurrent: none, meters: {search: [{limit: 10}], exports: none, tokens: unlimited}"
	for entry, want := range map[string]string{
		"name: Acme":                      "runs=0 search=10/1m exports=none",
		"concurrent: unlimited":           "search=10/1m exports=none",
		"concurrent: 3":                   "runs=3 search=10/1m exports=none",
		"meters: {exports: [{limit: 2}]}": "runs=0 exports=2/1m search=10/1m",
		"meters: {exports: Unlimited}":    "runs=0 search=10/1m",
		"meters: {search: none}":          "runs=0 exports=none search=none",
		"meters: {tokens: [{limit: 7}]}":  "runs=0 search=10/1m tokens=7/1m exports=none",
	} {
		p := mustParse(t, withEntry(tier, entry))
		r, _ := p.Resolve("k", "")
		if got := planText(r.Tier); got != want {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
		if other, _ := p.Resolve("other", ""); planText(other.Tier) != "runs=0 search=10/1m exports=none" {
			t.Errorf("%s has changed the tier: %s", entry, planText(other.Tier))
		}
	}
}

func TestWindowsThatCannotBeCombinedAreAnError(t *testing.T) {
	for _, c := range []struct{ tier, key, fix string }{
		{"[{limit: 9, per: 1d}]", "[{limit: 2, per: 1s, burst: 40}]", "write {limit: 9, per: calendar_day} in the key's windows"},
		{"[{limit: 2, per: 1s, burst: 4}]", "[{limit: 9, per: 30d}]", "write {limit: 9, per: calendar_month} in the key's windows"},
		{"[{limit: 8, per: 1d}, {limit: 9, per: 30d}]", "[{limit: 1, per: 1s}, {limit: 2}, {limit: 3, per: 1h}]", "give the key fewer rate limits"},
	} {
		for _, field := range []string{"windows: %s", "meters: {m: %s}"} {
			_, err := Parse([]byte(withEntry(fmt.Sprintf(field, c.tier), fmt.Sprintf(field, c.key))))
			if text := fmt.Sprint(err); !strings.HasPrefix(text, "line 2: keys[0]: its windows can't be combined") || !strings.Contains(text, c.fix) {
				t.Errorf("%s over %s: %v", c.key, c.tier, err)
			}
			wantsMeter := strings.HasPrefix(field, "meters") && strings.HasPrefix(c.fix, "write")
			if strings.Contains(fmt.Sprint(err), "windows for meter m ") != wantsMeter {
				t.Errorf("%s names the wrong list: %v", field, err)
			}
		}
	}
}

var layeredPolicy = fmt.Sprintf(`
tiers:
  free: {windows: [{limit: 10}, {limit: 100, per: calendar_month}], concurrent: none, meters: {exports: none}}
  pro: {windows: [{limit: 60}, {limit: 900, per: calendar_month}], concurrent: 4, meters: {exports: [{limit: 5}]}, max_body: 2MB}
default_tier: free
call_limits: {limit: 5000}
organizations: {acme: {tier: pro, renews_on: 17}}
keys:
  - {sha256: %s, organization: acme}
  - {sha256: %s, organization: acme, tier: free}
  - {sha256: %s, organization: acme, tier: free, renews_on: 3}
  - {sha256: %s, organization: acme, windows: [{limit: 7}]}
  - {sha256: %s, windows: [{limit: 600}]}
`, HashKey("member"), HashKey("own tier"), HashKey("own day"), HashKey("capped"), HashKey("raised"))

func TestAnEntryChangesOnlyWhatItNames(t *testing.T) {
	p := mustParse(t, layeredPolicy)
	for _, c := range []struct {
		key, call, tier, limits string
		day                     uint8
		shared                  bool
	}{
		{"member", "", "pro", "60/1m,900/calendar_month runs=4 exports=5/1m", 17, true},
		{"member", "free", "pro", "60/1m,900/calendar_month runs=4 exports=5/1m", 17, true},
		{"own tier", "pro", "free", "10/1m,100/calendar_month runs=0 exports=none", 17, false},
		{"own day", "", "free", "10/1m,100/calendar_month runs=0 exports=none", 3, false},
		{"capped", "", "pro", "7/1m", 17, false}, // its organization's count has the rest
		{"raised", "", "free", "600/1m,100/calendar_month runs=0 exports=none", 0, false},
		{"raised", "pro", "pro", "600/1m,900/calendar_month runs=4 exports=5/1m", 0, false},
		{"raised", "=5/1s,70/1d;2", "=5/1s,70/1d;2", "600/1m,70/1d runs=2", 0, false},
	} {
		r, err := p.Resolve(c.key, c.call)
		if err != nil || r.Tier.Name() != c.tier || planText(r.Tier) != c.limits || r.RenewsOn != c.day || r.OrganizationOnly != c.shared {
			t.Fatalf("%s in %q: %v, %s %s, day %d, shared %v", c.key, c.call, err, r.Tier.Name(), planText(r.Tier), r.RenewsOn, r.OrganizationOnly)
		}
		if r.Tier.HasMonthlyWindows() && r.Tier.RenewsOn() != max(1, int(c.day)) {
			t.Errorf("%s renews on %d", c.key, r.Tier.RenewsOn())
		}
		atLeader, ok := mustParse(t, layeredPolicy).ByRef(r.Tier.Ref())
		if !ok || atLeader.Ref() != r.Tier.Ref() || planText(atLeader) != c.limits {
			t.Errorf("%s in %q: another node doesn't find %s", c.key, c.call, r.Tier.Ref())
		}
	}
}

func TestCustomLimitsKeepTheRestOfTheirTier(t *testing.T) {
	p := mustParse(t, layeredPolicy)
	for limits, want := range map[string]string{
		"=600/1m":               "600/1m,900/calendar_month runs=4 exports=5/1m",
		"=600/1m;0":             "600/1m,900/calendar_month runs=0 exports=5/1m",
		"=9/30d;8;exports=2/1d": "60/1m,9/30d runs=8 exports=5/1m,2/1d",
	} {
		tier, err := p.OfLookup(WithLimits("pro", limits) + "@17")
		if err != nil || tier.Name() != "pro" || tier.MaxBody() != 2e6 || planText(tier) != want {
			t.Fatalf("%s: %v, want %s", limits, err, want)
		}
		if atLeader, ok := mustParse(t, layeredPolicy).ByRef(tier.Ref()); !ok || planText(atLeader) != want || atLeader.RenewsOn() != tier.RenewsOn() {
			t.Errorf("another node doesn't find %s", tier.Ref())
		}
		if _, err := p.OfCall(WithLimits("pro", limits)); err == nil {
			t.Errorf("any call may name %s", tier.Ref())
		}
	}
	for _, text := range []string{WithLimits("gone", "=1/1m"), WithLimits("pro", "=5001/1m"), WithLimits("pro", "=x"), WithLimits("=1/1m", "=1/1m")} {
		if _, err := p.OfLookup(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

func TestAnOmissionThatCouldMeanTwoThingsIsAnError(t *testing.T) {
	for _, c := range []struct {
		file string
		want []string // parts of the only problem; nil: the file is valid
	}{
		{"tiers:\n  free: {}\n  pro: {meters: {search: [{limit: 1}], exports: none}}", []string{
			"line 2: tiers.free.meters: lacks meter exports, which the plan pro has", `"meters: {exports: unlimited, search: unlimited}"`,
			`"meters: {exports: none, search: none}"`, `"meters: {exports: [{limit: 1000000000, per: 1s}], search: [{limit: 1000000000, per: 1s}]}"`,
		}},
		{"tiers:\n  free: {meters: {a: none}}\n  pro: {meters: {a: none, b: unlimited}}", []string{"line 2: tiers.free.meters: lacks meter b", `add "b: unlimited"`}},
		{"tiers:\n  free: {}\n  pro: {concurrent: 5}", []string{
			"line 2: tiers.free.concurrent: is missing although the plan pro has it", `"concurrent: unlimited"`, `"concurrent: none"`, `"concurrent: 0"`,
		}},
		{withEntry("", "concurrent: 2"), []string{"tiers.pro.concurrent: is missing although keys[0] has it"}},
		{"tiers: {pro: {meters: {search: }}}", []string{"tiers.pro.meters.search: must be a list such as [{limit: 10, per: 1m}], unlimited or none, is empty"}},
		{"tiers: {pro: {}}\ncount_organizations: false", []string{"line 2: count_organizations: can't be false", "remove this field"}},
		{"tiers: {pro: {}}\nenvoy: {api_key_budgets: false}", []string{"envoy.api_key_budgets: can't be false"}},
		{"tiers: {pro: {}}\ncount_organizations: true\nenvoy: {api_key_budgets: true}", nil},
		{"tiers: {pro: {}, item: {any_key: true, concurrent: 5, meters: {search: [{limit: 1}]}}}", nil},
		{"tiers: {pro: {concurrent: 5, meters: {search: [{limit: 1}]}}, item: {any_key: true}}", nil},
		{withEntry("", "meters: {search: [{limit: 1}]}"), []string{"tiers.pro.meters: lacks meter search, which keys[0] has"}},
		{"tiers: {pro: {max_body: unlimited}}", nil},
		{"tiers: {pro: {windows: [{limit: unlimited}]}}", []string{"write unlimited in the place of the whole list"}},
		{"tiers: {pro: {meters: {search: [{limit: 0}]}}}", []string{"or none for a meter that isn't sold"}},
	} {
		_, err := Parse([]byte(c.file))
		lacks := func(part string) bool { return !strings.Contains(err.Error(), part) }
		if (err == nil) != (c.want == nil) || err != nil && (slices.ContainsFunc(c.want, lacks) || !lacks("\n")) {
			t.Errorf("%s:\n got %v\nwant %q", c.file, err, c.want)
		}
	}
}

func TestRunsAreUnlimitedIfNoPlanLimitsThem(t *testing.T) {
	p := mustParse(t, "tiers: {pro: {windows: [{limit: 5}]}, item: {any_key: true, concurrent: 5}}")
	if pro, _ := p.Tier("pro"); !pro.UnlimitedRuns() {
		t.Errorf("pro allows %d runs", pro.Concurrent())
	}
}

func TestNewWaysToStateALimitWaitForAllNodes(t *testing.T) {
	for file, want := range map[string]string{
		"tiers: {t: {concurrent: 1}}":                            "tiers without windows",
		"tiers: {t: {windows: unlimited}}":                       "unlimited",
		"tiers: {t: {windows: [{limit: 1}], concurrent: none}}":  "none",
		"tiers: {t: {windows: [{limit: 1}], meters: {m: none}}}": "none",
		"tiers: {t: {windows: [{limit: 1}]}, u: {windows: [{limit: 1}]}}\norganizations: {o: {tier: t}}\n" +
			"keys: [{organization: o, sha256: " + HashKey("k") + "}]": "keys without a tier",
	} {
		if got := mustParse(t, file).NewerFields(); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %q, want %q", file, got, want)
		}
	}
}

// These edits change the meaning of a file, but not the fingerprint that 0.6.0 gives it.
func TestEditsThatKeepTheFingerprintAreStillChanges(t *testing.T) {
	file := "tiers: {free: {windows: [{limit: 1}]}}\norganizations: {acme: {tier: free}}\nkeys: [{organization: acme, sha256: " + HashKey("k") + "}]"
	before := mustParse(t, file)
	for from, to := range map[string]string{"organization: acme,": "organization: acme, tier: free,", "[{limit: 1}]": "[{limit: 1}], concurrent: 0"} {
		if after := mustParse(t, replaceOnce(t, file, from, to)); after.Fingerprint() != before.Fingerprint() || after.Same(before) {
			t.Errorf("%s: fingerprints %s and %s, same: %v", to, before.Fingerprint(), after.Fingerprint(), after.Same(before))
		}
	}
	if !before.Same(mustParse(t, "# a comment\n"+file)) {
		t.Error("a comment is a change")
	}
}

func TestEveryWayToStateALimitHasItsOwnFingerprint(t *testing.T) {
	seen := make(map[string]string)
	for _, tier := range []string{
		"concurrent: 0, meters: {m: [{limit: 1}]}", "concurrent: unlimited, meters: {m: [{limit: 1}]}",
		"concurrent: 0, meters: {m: none}", "concurrent: 0, meters: {m: unlimited}",
	} {
		for _, entry := range []string{"name: a", "windows: unlimited", "concurrent: unlimited", "concurrent: 0", "meters: {m: none}", "meters: {m: unlimited}"} {
			file := withEntry(tier, entry)
			fingerprint := mustParse(t, file).Fingerprint()
			if other := seen[fingerprint]; other != "" {
				t.Errorf("%s has the fingerprint of %s", file, other)
			}
			seen[fingerprint] = file
		}
	}
}

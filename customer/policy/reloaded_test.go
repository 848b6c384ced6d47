package policy

import (
	"slices"
	"testing"
	"time"
)

func TestRemovedTiersAreKeptOnlyForLookups(t *testing.T) {
	const lookup = "\nkey_lookup: {url: 'http://127.0.0.1/keys'}"
	first := mustParse(t, "tiers: {a: {windows: [{limit: 1}], meters: {tokens: none}}, old: {windows: [{limit: 5, per: 2d}, {limit: 9, per: calendar_month}], meters: {tokens: [{limit: 7}]}}}"+lookup)
	file := mustParse(t, "tiers: {a: {windows: [{limit: 2}]}}"+lookup)
	p := mustParse(t, "tiers: {b: {windows: [{limit: 3}]}}"+lookup).KeepingTiersOf(file.KeepingTiersOf(first))

	old, err := p.OfLookup("old@17")
	if err != nil || old.RenewsOn() != 17 {
		t.Fatalf("after two reloads: %v, %v", old, err)
	}
	if a, err := p.OfLookup("a"); err != nil || a.Limit() != 2 {
		t.Errorf("the last definition of a: %v, %v", a, err)
	}
	if got, _ := p.ByRef(old.Meter("tokens").Ref()); got != old.Meter("tokens") {
		t.Errorf("another node's reference to its meter gives %v", got)
	}
	if _, ok := p.Meter("tokens"); !ok || p.Longest() < 48*time.Hour || !p.HasCalendarWindows() {
		t.Errorf("its meter or windows are missing")
	}
	if _, err := p.Resolve("key", "old"); err == nil {
		t.Errorf("a call can name it")
	}
	if file.RemovedTiers() != nil || file.KeepingTiersOf(first).Fingerprint() != file.Fingerprint() {
		t.Errorf("the file's policy or its fingerprint has changed")
	}
	if restored := first.KeepingTiersOf(p).RemovedTiers(); len(restored) != 1 || restored[0].Name() != "b" {
		t.Errorf("after restoring the first file: %v", restored)
	}
	if kept := mustParse(t, "tiers: {a: {windows: [{limit: 1}]}}").KeepingTiersOf(first).RemovedTiers(); kept != nil {
		t.Errorf("without a key_lookup: %v", kept)
	}
}

func TestRestartedCounts(t *testing.T) {
	with := func(windows string) *Policy {
		return mustParse(t, "tiers: {pro: {windows: [{limit: 5}"+windows+"], meters: {tokens: [{limit: 5}"+windows+"]}}}")
	}
	const sliding, month, day = ", {limit: 9, per: 30d}", ", {limit: 9, per: calendar_month}", ", {limit: 9, per: calendar_day}"
	for _, c := range []struct{ before, after, want string }{
		{sliding, month, "30d became calendar_month"},
		{month, sliding, "calendar_month became 30d"},
		{month + ", {limit: 9, per: 24h}", month + day, "1d became calendar_day"},
		{month, ", {limit: 8, per: calendar_month}", ""},
		{sliding, ", {limit: 9, per: 7d}", ""},
		{sliding, sliding + month, ""},
	} {
		var want []string
		if c.want != "" {
			want = []string{"tier pro, meter tokens: " + c.want, "tier pro: " + c.want}
		}
		if got := with(c.after).RestartedCounts(with(c.before)); !slices.Equal(got, want) {
			t.Errorf("from %s to %s: got %q, want %q", c.before, c.after, got, want)
		}
	}
}

func TestAKeysOwnWindowsRestartNoCountOfItsTier(t *testing.T) {
	const tiers = "tiers: {pro: {windows: [{limit: 5, per: calendar_month}]}}\n"
	with := func(per string) *Policy {
		return mustParse(t, tiers+"keys: [{sha256: '"+HashKey("a")+"', tier: pro, windows: [{limit: 9, per: "+per+"}]}]")
	}
	listed, changed := with("1m").RestartedCounts(mustParse(t, tiers)), with("calendar_month").RestartedCounts(with("30d"))
	if listed != nil || !slices.Equal(changed, []string{"a key of tier pro: 30d became calendar_month"}) {
		t.Errorf("after listing the key %q, and after changing it %q", listed, changed)
	}
}

package policy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestAliasesMeanWhatTheyStandFor(t *testing.T) {
	anchored := mustParse(t, `
x-base: &base {max_body: 1MiB, concurrent: 2, windows: &slow [{limit: 10}]}
tiers:
  free: {<<: *base, meters: &meters {search: *slow, exports: [{limit: 1, per: 1h}]}}
  pro: &pro
    <<: *base
    windows: [{limit: 600}]
    meters: {<<: *meters, search: [{limit: 60}]}
  team: *pro
`)
	const pro = "{max_body: 1MiB, concurrent: 2, windows: [{limit: 600}], meters: {search: [{limit: 60}], exports: [{limit: 1, per: 1h}]}}"
	expanded := mustParse(t, `
tiers:
  free: &unused {max_body: 1MiB, concurrent: 2, windows: [{limit: 10}], meters: {search: [{limit: 10}], exports: [{limit: 1, per: 1h}]}}
  pro: `+pro+`
  team: `+pro)
	if anchored.Fingerprint() != expanded.Fingerprint() {
		t.Error("the fingerprints differ")
	}
	if !slices.Equal(anchored.NewerFields(), []string{"YAML aliases"}) || expanded.NewerFields() != nil {
		t.Errorf("newer fields: %v with aliases, and %v without", anchored.NewerFields(), expanded.NewerFields())
	}
}

func TestProblemsInASharedBlockAreListedOnce(t *testing.T) {
	file := "x-base: &base\n  windows:\n  - limit: 0\n  - per: 1h\n  sk_live_secret: 1\ntiers:\n"
	for i := range 50 {
		file += fmt.Sprintf("  t%d: {<<: *base}\n", i)
	}
	_, err := Parse([]byte(file))
	got := strings.Split(fmt.Sprint(err), "\n")
	if len(got) != 3 || got[0] != "line 3: tiers.t0.windows[0].limit: "+zeroLimit ||
		got[1] != "line 4: tiers.t0.windows[1].limit: is required" || !strings.HasPrefix(got[2], "line 5: tiers.t0: unknown field;") {
		t.Error(err)
	}
}

// Nine levels of ten aliases each would be a billion values.
func TestAliasesAreCapped(t *testing.T) {
	file := "x-0: &a0 {windows: [{limit: 1}]}\n"
	for i := range 9 {
		file += fmt.Sprintf("x-%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 10))
	}
	_, err := Parse([]byte(file + "tiers: {free: *a9}\n"))
	if !strings.HasPrefix(fmt.Sprint(err), "line 7: the aliases up to here repeat more than 1000000 values") {
		t.Error(err)
	}
}

package reload

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server/metrics"
)

// A policy and the rules that it needs are published as one snapshot, before requests can see it.
func TestPolicyAndRulesArePublishedTogether(t *testing.T) {
	dir := t.TempDir()
	policyPath, rulesPath := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "rules.yaml")
	writeBoth := func(rule string) {
		for path, text := range map[string]string{
			policyPath: "tiers: {one: {windows: [{limit: 1}]}}\nenvoy: {charges: [{domain: shop, rule: " + rule + "}]}",
			rulesPath:  "domain: shop\ndescriptors: [{key: " + rule + ", rate_limit: {unit: hour, requests_per_unit: 1}}]",
		} {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	writeBoth("user")
	var r *Reloader
	var published, current []*Snapshot
	r, err := New(Config{
		PolicyFile: policyPath, EnvoySettings: (*policy.Policy).Envoy, Metrics: metrics.New(), Log: slog.New(slog.DiscardHandler),
		MembersLacking: noOlderMembers,
		Publish:        func(next *Snapshot) { published, current = append(published, next), append(current, r.Current()) },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := r.LoadRuleFiles(rulesPath); err != nil {
		t.Fatal(err)
	}
	first := r.Current()

	writeBoth("team")
	r.ReloadFiles()
	if len(published) == 0 {
		t.Fatal("nothing is published")
	}
	for i, s := range published {
		if s.Policy.Envoy().Charges[0].Rule != "team" || s.Rules.Rule("shop", "team") == nil || s.Ruleset == first.Ruleset {
			t.Errorf("snapshot %d has parts of the old files", i)
		}
	}
	if current[0] != first {
		t.Error("Current returns the new snapshot before it is published")
	}
	if r.Current() != published[len(published)-1] {
		t.Error("Current does not return the last snapshot that was published")
	}
}

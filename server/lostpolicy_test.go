package server_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// metricsHave reports an error for each line that the node's metrics lack.
func metricsHave(t *testing.T, m *member, lines ...string) {
	t.Helper()
	_, page := m.page("/metrics")
	for _, line := range lines {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Errorf("the metrics lack %s:\n%s", line, page)
		}
	}
}

// A policy file that is cut off at the end of a line may still be valid. Revoked keys then pass, and checks that name a
// missing tier fail, which gateways may treat as allowed. So the node must warn of what the new policy lacks.
func TestWhatAPolicyLostIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		path, log := filepath.Join(t.TempDir(), "policy.yaml"), new(testlog.Log)
		const tiers = "tiers:\n  ten: {windows: [{limit: 10}]}\n  pro: {windows: [{limit: 60}]}\ndefault_tier: ten\n"
		full := tiers + fmt.Sprintf("keys:\n  - {sha256: %s, status: revoked}\nrequire_known_keys: true\n", policy.HashKey("bad"))
		write(t, path, full)
		a := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.PolicyFile, c.Log = path, log.Logger(slog.LevelInfo) })
		metricsHave(t, a, `sluice_policy_last_reload_successful 1`, `sluice_policy_losses_total{part="keys"} 0`)

		write(t, path, tiers)
		a.ReloadPolicy()
		if text := log.String(); !strings.Contains(text, `level=WARN msg="the new policy removes keys or settings that the previous policy had`) || !strings.Contains(text, "1 of 1 keys; require_known_keys") {
			t.Errorf("no warning: %s", text)
		}
		metricsHave(t, a, `sluice_policy_losses_total{part="keys"} 1`, `sluice_policy_losses_total{part="require_known_keys"} 1`)

		write(t, path, "tiers:\n  ten: {windows: [{limit: 10}]}\n")
		a.ReloadPolicy()
		for _, tier := range []string{"pro", "pro", "sk_live_1234567890"} {
			if _, err := a.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "k", Tier: tier}); err == nil {
				t.Errorf("a check in tier %s passes", tier)
			}
		}
		if text := log.String(); strings.Count(text, "their tier is not in the policy") != 2 || !strings.Contains(text, "tier=pro") || strings.Contains(text, "sk_live_") {
			t.Errorf("want a line for the tier, and one without a name: %s", text)
		}
		metricsHave(t, a, `sluice_policy_losses_total{part="tiers"} 1`, `sluice_tier_errors_total{reason="unknown"} 3`)

		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		a.ReloadPolicy()
		metricsHave(t, a, `sluice_policy_last_reload_successful 0`)
		write(t, path, full)
		a.ReloadPolicy()
		metricsHave(t, a, `sluice_policy_last_reload_successful 1`)
	})
}

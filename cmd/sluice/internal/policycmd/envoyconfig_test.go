package policycmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

const shopRules = "../../../../server/envoyrules/testdata"

func TestPolicyCheckKnowsEnvoyConfigurations(t *testing.T) {
	for _, path := range []string{shopRules, shopRules + "/shop.yaml"} {
		code, out, _ := command(t, "", "policy", "check", path)
		if code != 0 || !strings.Contains(out, "shop    plan.user             7 per week     replaces daily\n") || !strings.Contains(out, "domains: 1, rules: 13") {
			t.Errorf("%s: exit code %d\n%s", path, code, out)
		}
	}
	bad := filepath.Join(t.TempDir(), "year.yaml")
	if err := os.WriteFile(bad, []byte("domain: d\ndescriptors:\n  - {key: a, rate_limit: {unit: year, requests_per_unit: 7}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out, _ := command(t, "", "policy", "check", bad); code != 0 || !strings.Contains(out, "7 per year  sliding 30 days") || !strings.Contains(out, "more than 7 requests can be allowed per year") {
		t.Errorf("exit code %d: %s", code, out)
	}
	if err := os.WriteFile(bad, []byte("domain: d\ndescriptors:\n  - {key: a, rate_limit: {unit: years}}\n  - {key: b, rate_limit: {unit: day}}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := command(t, "", "policy", "check", bad); code != cli.ExitFailed || !strings.Contains(stderr, bad+": line 3: unit: is") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}

func TestPolicyCheckHoldsChargesToTheRules(t *testing.T) {
	check := func(rule string) (code int, stdout, stderr string) {
		path := filepath.Join(t.TempDir(), "policy.yaml")
		text := "tiers: {free: {windows: [{limit: 1}]}}\nenvoy: {charges: [{domain: shop, rule: " + rule + "}]}\n"
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return command(t, "", "policy", "check", path, "--envoy-config", shopRules, "-o", "json")
	}
	code, out, stderr := check("plan.user")
	var got policyJSON
	if err := json.Unmarshal([]byte(out), &got); err != nil || code != 0 || len(got.Tiers) != 1 || got.EnvoyConfig == nil || len(got.EnvoyConfig.Rules) != 13 || len(got.EnvoyConfig.WithPolicy) != 16 {
		t.Errorf("exit code %d, %v: %s%s", code, err, out, stderr)
	}
	if code, _, stderr = check("plan.usr"); code != cli.ExitFailed || !strings.Contains(stderr, `policy.yaml: line 2: envoy.charges[0]: the --envoy-config files have no rule "plan.usr" in the domain "shop"`) {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}

// Envoy's rules know no API keys. A key in the environment is meant for other commands, and does no harm.
func TestPolicyCheckWarnsOfAKeyForEnvoyConfigurations(t *testing.T) {
	if code, out, stderr := command(t, "", "policy", "check", shopRules, "--key", "k"); code != 0 || !strings.Contains(stderr, "--key is ignored") {
		t.Errorf("exit code %d: %s%s", code, out, stderr)
	}
	t.Setenv("SLUICE_KEY", "k")
	if code, _, stderr := command(t, "", "policy", "check", shopRules); code != 0 || stderr != "" {
		t.Errorf("with SLUICE_KEY: exit code %d: %s", code, stderr)
	}
}

package server_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// The status names the line and the cause for which a file was refused. Neither it nor the log has an API key that is in the file.
func TestStatusSaysWhyAFileWasRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const (
			goodRules = "domain: shop\ndescriptors:\n  - {key: user, rate_limit: {unit: second, requests_per_unit: 1}}\n"
			tiers     = "tiers:\n  ten: {windows: [{limit: 10, per: 10m}]}\n"
		)
		dir := t.TempDir()
		policy, rules := filepath.Join(dir, "policy.yaml"), filepath.Join(dir, "rules.yaml")
		write(t, policy, tiers)
		write(t, rules, goodRules)
		log := new(testlog.Log)
		nodes := newNodes(t)
		a := nodes.start("a", func(c *server.Config) {
			c.PolicyFile, c.EnvoyRateLimit, c.EnvoyConfig, c.Log = policy, true, rules, log.Logger(slog.LevelDebug)
		})
		testwait.Until(t, "the node is ready", func() bool { return len(a.Cluster().Reporter().Status().Problems) == 0 })
		problems := func() string {
			a.ReloadPolicy()
			return strings.Join(a.Cluster().Reporter().Status().Problems, "\n")
		}
		for _, key := range []string{"sk_live_abc", "4eC39HqLyjWDarjtT1zdp7dc", "550e8400-e29b-41d4-a716-446655440000", "abcdefghijklmnopqrstuvwxyzabcdef"} {
			for _, c := range []struct{ file, text, want string }{
				{policy, "tiers:\n  ten: {windows: [{limit: KEY, per: 10m}]}\n", "line 2: tiers.ten.windows[0].limit: must be"},
				{policy, tiers + "KEY: ten\n", "line 3: "},
				{policy, tiers + "default_tier: KEY\n", "line 3: default_tier: must be the name of a tier"},
				{policy, tiers + "keys:\n  - {sha256: KEY, tier: ten}\n", "line 4: keys[0].sha256"},
				{policy, tiers + "keys: *KEY\n", "line 3: not YAML"},
				{policy, "tiers:\n  KEY: {windows: 1}\n", "line 2: "},
				{policy, "tiers:\n  KEY: {windows: [" + strings.Repeat("{limit: 1, per: 1s}, ", 40) + "]}\n", "line 2: "},
				{policy, "tiers:\n  KEY: {windows: [{limit: 1, per: 1s}]}\ndefault_tier: ten\n", "line 3: "},
				{policy, tiers + "a: 1\nb: 1\nc: 1\nd: 1\n", "; run sluice policy check to see the other errors"},
				{policy, tiers + "envoy:\n  charges:\n    - {domain: shop, rule: user_KEY}\n", `line 5: envoy.charges[0]: the --envoy-config files have no rule "…" in the domain "shop"`},
				{rules, goodRules + "  - {key: a, rate_limit: {unit: fortnight, requests_per_unit: 1}}\n", `line 4: unit: is "fortnight", must be`},
				{rules, goodRules + "  - {key: a, value: KEY}\n  - {key: a, value: KEY}\n", `line 5: key: "…" already has a descriptor in ` + rules + ", line 4"},
				{rules, goodRules + "KEY: 1\n", "line 4: …: unknown field"},
				{rules, goodRules + "  - *KEY\n", "line 4: not YAML"},
			} {
				write(t, c.file, strings.ReplaceAll(c.text, "KEY", key))
				if got := problems(); !strings.Contains(got, c.file+": line ") || !strings.Contains(got, c.want) || strings.Contains(got+log.String(), key) {
					t.Fatalf("%s\nthe status has %q, want %q and not %s. The log:\n%s", c.text, got, c.want, key, log)
				}
				write(t, policy, tiers)
				write(t, rules, goodRules)
				if got := problems(); got != "" {
					t.Errorf("with good files: %s", got)
				}
			}
		}
		if err := os.Remove(policy); err != nil {
			t.Fatal(err)
		}
		if got := problems(); !strings.Contains(got, "before you restart the node: "+policy+": ") {
			t.Errorf("without the file: %q", got)
		}
	})
}

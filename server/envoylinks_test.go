package server_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

func TestRulesInALinkedFolderAreFollowed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir, teams := t.TempDir(), t.TempDir()
		link := func(name, target string) {
			t.Helper()
			if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
				t.Fatal(err)
			}
		}
		write(t, filepath.Join(teams, "shop.yaml"), shopOf(10))
		link("teams", teams)
		link("README.md", "none")
		var log testlog.Log
		m := newNodes(t).launch("a", func(c *server.Config) {
			c.Cluster, c.EnvoyRateLimit, c.EnvoyConfig, c.Log = nil, true, dir, log.Logger(slog.LevelInfo)
		})
		// after makes a change, and returns what the node logs in the next minute.
		after := func(wantLimit uint32, change func()) string {
			t.Helper()
			before := len(log.String())
			change()
			time.Sleep(time.Minute)
			if _, limit := m.hit(t, "a", 0); limit != wantLimit {
				t.Errorf("the limit is %d, want %d", limit, wantLimit)
			}
			return log.String()[before:]
		}
		if lines := after(10, func() { write(t, filepath.Join(dir, "notes.md"), "text") }); lines != "" {
			t.Errorf("ignored files cause log lines:\n%s", lines)
		}
		after(200, func() { write(t, filepath.Join(teams, "shop.yaml"), shopOf(200)) })
		lines := after(200, func() { link("more.yaml", filepath.Join(teams, ".more")) })
		if strings.Count(lines, "\n") != 1 || !strings.Contains(lines, "more.yaml") {
			t.Errorf("want one line that names the broken link:\n%s", lines)
		}
		after(3000, func() {
			write(t, filepath.Join(teams, "shop.yaml"), shopOf(3000))
			write(t, filepath.Join(teams, ".more"), "domain: more\n")
		})
	})
}

// A node keeps trying to read an empty folder, and a policy waits for a rule that it lacks.
func TestUnreadableRulesDoNotRepeatAPolicyError(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir, policyFile := t.TempDir(), filepath.Join(t.TempDir(), "policy.yaml")
		rulesFile := filepath.Join(dir, "shop.yaml")
		write(t, rulesFile, shopOf(10))
		write(t, policyFile, clusterPolicy)
		var log testlog.Log
		newNodes(t).launch("a", func(c *server.Config) {
			c.Cluster, c.Policy, c.PolicyFile = nil, nil, policyFile
			c.EnvoyRateLimit, c.EnvoyConfig, c.Log = true, dir, log.Logger(slog.LevelError)
		})
		if err := os.Remove(rulesFile); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		write(t, policyFile, clusterPolicy+"envoy: {charges: [{domain: shop, rule: other}]}\n")
		time.Sleep(time.Minute)
		if got := strings.Count(log.String(), "\n"); got != 2 {
			t.Errorf("%d errors, want one for the rules and one for the policy:\n%s", got, log.String())
		}
	})
}

package server_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server"
)

// shopOf returns a configuration of envoyproxy/ratelimit with one limit for each user.
func shopOf(perHour int) string {
	return fmt.Sprintf("domain: shop\ndescriptors:\n  - {key: user, rate_limit: {unit: hour, requests_per_unit: %d}}\n", perHour)
}

// hit asks a node for a hit of a user; a negative number gives hits back. It returns how many remain, and of how many.
func (m *member) hit(t *testing.T, user string, hits int) (remaining, limit uint32) {
	t.Helper()
	d := &commonv3.RateLimitDescriptor{
		Entries:    []*commonv3.RateLimitDescriptor_Entry{{Key: "user", Value: user}},
		HitsAddend: wrapperspb.UInt64(uint64(max(hits, -hits))), IsNegativeHits: hits < 0,
	}
	resp, err := ratelimitv3.NewRateLimitServiceClient(m.conn).ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{Domain: "shop", Descriptors: []*commonv3.RateLimitDescriptor{d}})
	if err != nil {
		t.Fatal(err)
	}
	return resp.GetStatuses()[0].GetLimitRemaining(), resp.GetStatuses()[0].GetCurrentLimit().GetRequestsPerUnit()
}

// All nodes count a user in one history, also while the files of some are older, and take hits back from it.
func TestRulesForEnvoyInACluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		with := func(name string, perHour int) func(*server.Config) {
			path := filepath.Join(t.TempDir(), name+".yaml")
			write(t, path, shopOf(perHour))
			return func(c *server.Config) {
				withAdmin(c)
				c.EnvoyRateLimit, c.EnvoyConfig = true, path
				c.Policy = parsed(t, clusterPolicy+"envoy: {charges: [{domain: shop, rule: user}]}\n")
			}
		}
		older, newer := c.launch("older", with("older", 10)), c.launch("newer", with("newer", 20))
		c.settle()
		fingerprint := func(m *member) string {
			_, page := m.page("/metrics")
			_, info, _ := strings.Cut(page, "\nsluice_policy_info{")
			info, _, _ = strings.Cut(info, "}")
			return info
		}
		if fingerprint(older) == "" || fingerprint(older) == fingerprint(newer) {
			t.Errorf("nobody notices that the files differ: %s", fingerprint(older))
		}
		for i := range 40 { // some are held by each node
			user := key(i)
			older.hit(t, user, 4)
			if remaining, limit := newer.hit(t, user, 5); remaining != 11 || limit != 20 {
				t.Fatalf("%s: %d of %d remain after 9 hits", user, remaining, limit)
			}
			if remaining, limit := older.hit(t, user, 0); remaining != 1 || limit != 10 {
				t.Fatalf("%s: %d of %d remain by the older file", user, remaining, limit)
			}
			if remaining, _ := older.hit(t, user, -3); remaining != 4 {
				t.Fatalf("%s: %d remain after 3 were given back", user, remaining)
			}
		}
	})
}

// A report may reach a node that has never had a look, and the rules may have changed since the look.
func TestAllNodesKnowABudget(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		path := filepath.Join(t.TempDir(), "shop.yaml")
		write(t, path, shopOf(10))
		with := func(c *server.Config) { c.EnvoyRateLimit, c.EnvoyConfig = true, path }
		looks, reports := c.launch("looks", with), c.launch("reports", with)
		c.settle()
		looks.hit(t, "first", 0)
		write(t, path, shopOf(20))
		looks.ReloadPolicy()
		reports.ReloadPolicy()
		for i := range 20 { // some are held by each node
			reports.hit(t, key(i), 15)
			reports.hit(t, key(i), 15)
		}
		for i := range 20 {
			if remaining, limit := looks.hit(t, key(i), 0); remaining != 0 || limit != 20 {
				t.Fatalf("%s: %d of %d remain after 30 hits", key(i), remaining, limit)
			}
		}
	})
}

func TestRulesForEnvoyAreReadAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		dir := t.TempDir()
		write(t, filepath.Join(dir, "shop.yaml"), shopOf(10))
		var log testlog.Log
		m := c.launch("a", withPolicyFile(t, clusterPolicy), func(c *server.Config) {
			c.Cluster, c.EnvoyRateLimit, c.EnvoyConfig, c.Log = nil, true, dir, log.Logger(slog.LevelInfo)
		})
		limit := func(want uint32) func() bool {
			return func() bool {
				_, got := m.hit(t, "a", 0)
				return got == want
			}
		}
		if !limit(10)() {
			t.Fatal("the rules are not in use")
		}
		write(t, filepath.Join(dir, "shop.yaml"), shopOf(20))
		testwait.Until(t, "the new file counts", limit(20))

		write(t, filepath.Join(dir, "more.yaml"), shopOf(30)) // the domain a second time
		m.ReloadPolicy()
		if !limit(20)() || !strings.Contains(log.String(), "some --envoy-config rules are invalid") {
			t.Errorf("a mistake was taken, or is not in the log:\n%s", log.String())
		}
		write(t, filepath.Join(dir, "more.yaml"), strings.Replace(shopOf(30), "key: user", "key: user, value: b", 1))
		m.loadPolicy(clusterPolicy + "envoy: {merge_domains: true}\n")
		if _, got := m.hit(t, "b", 0); got != 30 {
			t.Errorf("of a domain in two files %d counts, want 30", got)
		}
		for _, file := range []string{"shop.yaml", "more.yaml"} {
			write(t, filepath.Join(dir, file), strings.Replace(shopOf(1), "shop", file, 1))
		}
		m.ReloadPolicy()
		if !strings.Contains(log.String(), "a domain was removed from the --envoy-config files, so their rules no longer limit its requests\" domain=shop") {
			t.Errorf("the log does not say that a domain is gone:\n%s", log.String())
		}
	})
}

// A policy and the rules that it charges may change one after the other. Until both fit together the old ones stay.
func TestChargesAndTheirRulesChangeTogether(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		dir := t.TempDir()
		rules, policy := filepath.Join(dir, "shop.yaml"), filepath.Join(dir, "policy.yaml")
		writePolicy := func(charged string) {
			write(t, policy, clusterPolicy+"envoy: {charges: [{domain: shop, rule: "+charged+"}]}\n")
		}
		older, newer := shopOf(10), strings.Replace(shopOf(20), "key: user", "key: user, value: a", 1)
		write(t, rules, older)
		writePolicy("user_a")
		config := server.Config{MaxKeys: 1000, EnvoyRateLimit: true, EnvoyConfig: rules, PolicyFile: policy}
		const missing = `envoy.charges[0]: the --envoy-config files have no rule "user_a" in the domain "shop"; the domain's rules are user`
		if _, err := server.Start(config); err == nil || !strings.HasPrefix(err.Error(), policy+": line ") || !strings.HasSuffix(err.Error(), missing) {
			t.Error("a node starts with a charge that names no rule:", err)
		}
		writePolicy("user")
		var log testlog.Log
		m := newNodes(t).launch("a", func(c *server.Config) {
			c.Cluster, c.EnvoyRateLimit, c.EnvoyConfig, c.PolicyFile, c.Log = nil, true, rules, policy, log.Logger(slog.LevelInfo)
		})
		expect := func(when string, want uint32) {
			t.Helper()
			m.ReloadPolicy()
			if _, got := m.hit(t, "a", 0); got != want {
				t.Errorf("%s the limit is %d, want %d\n%s", when, got, want, log.String())
			}
		}
		write(t, rules, newer)
		expect("while the policy charges a rule that is gone", 10)
		writePolicy("user_a")
		expect("when the policy charges the new one", 20)
		writePolicy("user")
		expect("while the policy charges a rule that is not there yet", 20)
		write(t, rules, older)
		expect("when it is there", 10)
		for _, refused := range []string{"rejected the --envoy-config files", "rejected the policy file"} {
			if strings.Count(log.String(), refused) != 1 {
				t.Errorf("not once in the log: %s\n%s", refused, log.String())
			}
		}
	})
}

// A wrong rule stops neither the start nor a change of other rules, even if the policy charges it, and operators see it.
func TestAWrongRuleForEnvoyTakesNoOtherAlong(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const wrong = "  - {key: tokens, rate_limit: {unit: days}}\n"
		path := filepath.Join(t.TempDir(), "shop.yaml")
		write(t, path, shopOf(10)+wrong)
		var log testlog.Log
		c := newNodes(t)
		m := c.launch("a", func(c *server.Config) {
			withAdmin(c)
			c.EnvoyRateLimit, c.EnvoyConfig, c.Log = true, path, log.Logger(slog.LevelInfo)
			c.Policy = parsed(t, clusterPolicy+"envoy: {charges: [{domain: shop, rule: tokens}]}\n")
		})
		c.settle()
		expect := func(when string, want uint32, successful string) {
			t.Helper()
			if _, got := m.hit(t, "a", 0); got != want {
				t.Errorf("%s the limit is %d, want %d", when, got, want)
			}
			if _, page := m.page("/metrics"); !strings.Contains(page, "\nsluice_policy_last_reload_successful "+successful) {
				t.Errorf("%s sluice_policy_last_reload_successful is not %s", when, successful)
			}
		}
		expect("at the start", 10, "0")
		if !strings.Contains(log.String(), path+": line 4: unit: is") {
			t.Errorf("the log does not name the mistake:\n%s", log.String())
		}
		reload := func(text string) {
			write(t, path, text)
			m.ReloadPolicy()
		}
		reload(shopOf(20) + wrong)
		expect("after a change beside the mistake", 20, "0")
		right := strings.Replace(wrong, "days", "day", 1)
		reload(strings.Replace(shopOf(30), "hour", "hours", 1) + right)
		expect("when the rule itself is wrong", 20, "0")
		reload(shopOf(20) + right)
		expect("when all is right", 20, "1")
	})
}

// Without any rule that is right there is nothing to start with.
func TestANodeDoesNotStartWithWrongRulesForEnvoy(t *testing.T) {
	path := filepath.Join(t.TempDir(), "shop.yaml")
	write(t, path, strings.Replace(shopOf(1), "hour", "years", 1))
	if _, err := server.Start(server.Config{MaxKeys: 1000, EnvoyRateLimit: true, EnvoyConfig: path}); err == nil || !strings.Contains(err.Error(), path+": line 3: unit: is") {
		t.Error(err)
	}
	if _, err := server.Start(server.Config{MaxKeys: 1000, EnvoyConfig: path}); err == nil || !strings.Contains(err.Error(), "needs Envoy's rate limit service") {
		t.Error(err)
	}
}

// Such a descriptor is no rule, and keeps its requests from the rule for the key alone.
func TestANewDescriptorWithoutALimitCounts(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "shop.yaml")
		write(t, path, shopOf(10))
		m := newNodes(t).launch("a", func(c *server.Config) { c.Cluster, c.EnvoyRateLimit, c.EnvoyConfig = nil, true, path })
		write(t, path, shopOf(10)+"  - {key: user, value: ann}\n")
		m.ReloadPolicy()
		if _, limit := m.hit(t, "ann", 1); limit != 0 {
			t.Errorf("ann has the limit %d", limit)
		}
	})
}

package server_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

// reloadEvents has a short name and the counted result for each log message about a reload.
var reloadEvents = []struct{ message, name, result string }{
	{"policy reloaded", "policy applied", "applied"},
	{"policy unchanged", "policy unchanged", "unchanged"},
	{"rejected the policy file", "policy refused", "refused"},
	{"loaded Envoy rules", "rules applied", "applied"},
	{"Envoy rules unchanged", "rules unchanged", "unchanged"},
	{"rejected the --envoy-config files", "rules refused", "refused"},
	{"some --envoy-config rules are invalid", "rules partly refused", "refused"},
}

// A reloadRig is a node that follows a policy file and a folder of rules.
type reloadRig struct {
	t        *testing.T
	node     *member
	log      testlog.Log
	policy   string // path of the policy file
	rules    string // path of the folder
	metrics  string // address of /metrics
	logStart int    // length of the log after the start
}

// newReloadRig starts a node whose policy charges the rule "user", which has a limit of 10.
func newReloadRig(t *testing.T) *reloadRig {
	r := &reloadRig{t: t, policy: filepath.Join(t.TempDir(), "policy.yaml"), rules: t.TempDir()}
	write(t, r.policy, charging("user"))
	write(t, filepath.Join(r.rules, "shop.yaml"), shopOf(10))
	r.metrics = closedPort(t)
	r.node = newNodes(t).launch("a", func(c *server.Config) {
		c.Cluster, c.Metrics = nil, r.metrics
		c.PolicyFile, c.EnvoyRateLimit, c.EnvoyConfig = r.policy, true, r.rules
		c.Log = r.log.Logger(slog.LevelInfo)
	})
	r.logStart = len(r.log.String())
	return r
}

func charging(rule string) string {
	return clusterPolicy + "envoy: {charges: [{domain: shop, rule: " + rule + "}]}\n"
}

// events returns the reloads that the node has logged, and the counts that they imply.
func (r *reloadRig) events() (string, map[string]int) {
	var names []string
	counts := map[string]int{"applied": 0, "unchanged": 0, "refused": 0}
	for line := range strings.Lines(r.log.String()[r.logStart:]) {
		for _, e := range reloadEvents {
			if strings.Contains(line, `msg="`+e.message) {
				names = append(names, e.name)
				counts[e.result]++
			}
		}
	}
	all := strings.Join(names, ", ")
	// Rules that are applied in part count only as refused.
	counts["applied"] -= strings.Count(all, "rules applied, rules partly refused")
	return all, counts
}

// rejected returns which files the node's status reports as rejected.
func (r *reloadRig) rejected() string {
	problems := strings.Join(server.Problems(r.node.Node), "\n")
	var files []string
	if strings.Contains(problems, "the policy file was rejected") {
		files = append(files, "policy")
	}
	if strings.Contains(problems, "the --envoy-config files were rejected") {
		files = append(files, "rules")
	}
	return strings.Join(files, ", ")
}

// What a node logs, counts and enforces, for each order in which valid, invalid and unreadable
// files can arrive.
func TestReloadOutcomes(t *testing.T) {
	type step = func(*reloadRig)
	policy := func(text string) step { return func(r *reloadRig) { write(r.t, r.policy, text) } }
	ruleFile := func(name, text string) step {
		return func(r *reloadRig) { write(r.t, filepath.Join(r.rules, name), text) }
	}
	rules := func(text string) step { return ruleFile("shop.yaml", text) }
	remove := func(r *reloadRig, path string) {
		if err := os.Remove(path); err != nil {
			r.t.Fatal(err)
		}
	}
	removePolicy := func(r *reloadRig) { remove(r, r.policy) }
	removeRules := func(r *reloadRig) { remove(r, filepath.Join(r.rules, "shop.yaml")) }
	sighup := func(r *reloadRig) { r.node.ReloadPolicy() }
	poll := func(*reloadRig) {
		synctest.Sleep(8 * time.Second) // long enough for a missing file to count as removed
	}
	// Each of these has a rule "user_a": in place of "user", in addition to it, or as a second file.
	renamed := strings.Replace(shopOf(20), "key: user", "key: user, value: a", 1)
	added := shopOf(10) + "  - {key: user, value: a, rate_limit: {unit: hour, requests_per_unit: 20}}\n"
	secondFile := ruleFile("more.yaml", renamed)
	const merging = clusterPolicy + "envoy: {merge_domains: true}\n"

	for _, c := range []struct {
		name     string
		steps    []step
		events   string
		limit    uint32 // of the user "a" in the end
		rejected string
	}{
		{"nothing changes", []step{poll, sighup}, "policy unchanged, rules unchanged", 10, ""},
		{"valid policy", []step{policy(clusterPolicy), poll}, "policy applied", 10, ""},
		{"invalid policy", []step{policy("no policy"), poll, sighup}, "policy refused, policy refused, rules unchanged", 10, "policy"},
		{"unreadable policy", []step{removePolicy, poll, poll}, "policy refused", 10, "policy"},
		{"policy comes back", []step{removePolicy, poll, policy(charging("user")), poll}, "policy refused, policy unchanged", 10, ""},
		{"valid rules", []step{rules(shopOf(20)), poll}, "rules applied", 20, ""},
		{"invalid rules", []step{rules("{"), poll}, "rules partly refused", 10, "rules"},
		{"one invalid rule", []step{rules(shopOf(20) + "  - {key: b, rate_limit: {unit: days}}\n"), poll}, "rules applied, rules partly refused", 20, "rules"},
		{"unreadable rules", []step{removeRules, poll, poll, sighup}, "rules refused, policy unchanged, rules refused", 10, "rules"},
		{"invalid policy, valid rules", []step{policy("no policy"), rules(shopOf(20)), poll}, "policy refused, rules applied", 20, "policy"},
		{"valid policy, invalid rules", []step{policy(clusterPolicy), rules("{"), poll}, "policy applied, rules partly refused", 10, "rules"},
		{"charge without its rule", []step{policy(charging("user_a")), poll}, "policy refused", 10, "policy"},
		{"charged rule is removed", []step{rules(renamed), poll}, "rules refused", 10, "rules"},
		{"charge without its rule, other rules", []step{policy(charging("user_a")), rules(shopOf(20)), sighup}, "policy refused, rules applied, policy refused", 20, "policy"},
		{"charge, then unreadable rules", []step{policy(charging("user_a")), poll, removeRules, poll, poll}, "policy refused, rules refused, policy refused", 10, "policy, rules"},
		{"charge, then added rule", []step{policy(charging("user_a")), poll, rules(added), poll}, "policy refused, rules applied, policy applied", 20, ""},
		{"charge, then renamed rule", []step{policy(charging("user_a")), poll, rules(renamed), poll}, "policy refused, rules refused, rules applied, policy applied", 20, ""},
		{"renamed rule, then charge", []step{rules(renamed), poll, policy(charging("user_a")), poll}, "rules refused, rules applied, policy applied", 20, ""},
		{"renamed rule, then no charge", []step{rules(renamed), poll, policy(clusterPolicy), poll}, "rules refused, rules applied, policy applied", 20, ""},
		{"both at once", []step{rules(renamed), policy(charging("user_a")), poll}, "rules applied, policy applied", 20, ""},
		{"both at once by SIGHUP", []step{rules(renamed), policy(charging("user_a")), sighup, poll}, "rules applied, policy applied, rules unchanged", 20, ""},
		{"second file, then merging", []step{secondFile, poll, policy(merging), poll}, "rules applied, rules partly refused, rules unchanged, policy applied", 20, ""},
		{"merging ends", []step{policy(merging), secondFile, poll, policy(clusterPolicy), poll}, "rules applied, policy applied, rules partly refused, policy applied", 20, "rules"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := newReloadRig(t)
				for _, step := range c.steps {
					step(r)
				}
				events, counts := r.events()
				if events != c.events {
					t.Errorf("logged %q, want %q", events, c.events)
				}
				_, page := get(t, r.metrics, "/metrics")
				for result, count := range counts {
					if line := fmt.Sprintf("sluice_policy_reloads_total{result=%q} %d\n", result, count); !strings.Contains(page, line) {
						t.Errorf("the metrics lack %s", line)
					}
				}
				if _, limit := r.node.hit(t, "a", 0); limit != c.limit {
					t.Errorf("the limit is %d, want %d", limit, c.limit)
				}
				if rejected := r.rejected(); rejected != c.rejected {
					t.Errorf("the status reports %q as rejected, want %q", rejected, c.rejected)
				}
			})
		})
	}
}

package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/gateway/config"
)

// loadRules loads a file whose second line is text. Its policy requires known keys.
func loadRules(t *testing.T, text string) (config.Config, error) {
	t.Helper()
	return load(rulesFile(t, text))
}

// rulesFile writes a gateway's file with this text and a policy, and returns its path.
func rulesFile(t *testing.T, text string) string {
	t.Helper()
	path := write(t, "policy: rules\n"+text+"\n")
	for name, content := range map[string]string{"key": "the-key-of-the-upstream", "rules": `
tiers:
  free: {windows: [{limit: 5}], meters: {calls: [{limit: 9}], lockout: [{limit: 1}], tokens: [{limit: 9}]}}
  item: {windows: [{limit: 5}], any_key: true}
require_known_keys: true`} {
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func TestProblemsOfRulesHaveTheirLineAndFix(t *testing.T) {
	also := func(entry string) string { return `routes: [{pattern: "/a/{id}", also: [` + entry + `]}]` }
	const model = "models: {big: {input: 1, output: 1, meters: "
	for text, want := range map[string]string{
		"key_from: []":                                  "key_from: must list 1 to 16 places",
		"key_from: bearer":                              "key_from: must be a list",
		"key_from: [query]":                             "key_from[0]: must be bearer, basic,",
		"key_from: [{cookie: a}]":                       "the fields here are basic, scheme",
		"key_from: [{header: A, query: a}]":             "must have exactly one field",
		"key_from: [{basic: name}]":                     "must be password or user",
		"key_from: [{scheme: Basic}]":                   "the scheme Basic is encoded",
		"key_from: [{scheme: 'Token '}]":                "must be the one word",
		"key_from: [{header: X-Request-Id}]":            "is reserved",
		"key_from: [{query: '?key'}]":                   "name of a query parameter",
		"key_from: [{trusted_header: X-Id}]":            "add the proxy's address to trusted_proxies",
		"upstream_key_file: key\nkey_from: [basic]":     "add upstream_key_header",
		"on_denial: lockout":                            "such as {lockout: 1}",
		"on_denial: {lockout: 1, calls: 1}":             "must be one meter",
		"on_denial: {lockout: 0}":                       "from 1 to",
		"on_denial: {lokout: 1}":                        `on_denial.lokout: the policy has no meter "lokout": add it to the meters of a tier, or use one of these: calls, lockout, tokens`,
		"charge: {meters: [calls]}":                     "statuses or except is required",
		"charge: {statuses: [2xx]}":                     "meters is required",
		"charge: {meters: [cals], statuses: [2xx]}":     `charge.meters[0]: the policy has no meter "cals"`,
		"charge: {meters: [requests], statuses: [2xx]}": "move the quota to a meter",
		"charge: {meters: [calls], statuses: [2xxx]}":   "statuses[0]: must be a status from 100 to 599",
		"charge: {meters: [calls], except: [600]}":      "except[0]: must be a status",
		model + "{tokens: tokns}}}":                     `models.big.meters.tokens: the policy has no meter "tokns"`,
		model + "{tokens: calls, requests: calls}}}":    "choose a separate meter",
		also("{tier: itme, by: [key]}"):                 `also[0].tier: the policy has no tier "itme": add it to the policy, or use one of these: free, item`,
		also("{tier: free, by: [key]}"):                 `add any_key: true to the tier "free"`,
		also("{tier: item}"):                            "by is required",
		also("{by: [key]}"):                             "tier is required",
		also("{tier: item, by: [user]}"):                "by[0]: must be customer, key, address, route,",
		also("{tier: item, by: [{path: name}]}"):        `has no variable "name": add {name} to the pattern, or use one of these: id`,
		also("{tier: item, by: [{normalize: true}]}"):   "give each its own entry",
		also("{tier: item, by: [], tiers: [fre]}"):      `also[0].tiers[0]: the policy has no tier "fre"`,

		also(strings.Repeat("{tier: item, by: []}, ", 7)):                                                           "at most 6 entries",
		"routes: [{pattern: /, unlimited: true, also: [{tier: item, by: []}]}]":                                     "remove unlimited or also",
		"routes: [{pattern: /, public: true, also: [{tier: item, by: []}]}]":                                        "set anonymous.tier, or default_tier",
		"on_denial: {calls: 1}\nroutes: [{pattern: /, meters: {calls: 1}}]":                                         "a meter of its own",
		model + "{tokens: tokens}}}\nroutes: [{pattern: /, api: openai, usage: tokens}]":                            "already counts the meter tokens",
		"routes: [{pattern: /, meters: {a: 1, b: 1, c: 1, d: 1, e: 1, f: 1, g: 1, h: 1}}]\non_denial: {lockout: 1}": "remove 1",
	} {
		if _, err := loadRules(t, text); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%s\n got %v\nwant line 2 and %s", text, err, want)
		}
	}
}

func TestMistakesOfRules(t *testing.T) {
	const calls = "\nroutes: [{pattern: /, run: true, meters: {calls: 1}}]"
	for text, want := range map[string]string{
		"on_denial: {lockout: 1}\ncharge: {meters: [calls], statuses: [2xx]}" + calls: "",

		"charge: {meters: [calls], statuses: [2xx]}":                       "no route uses",
		"charge: {meters: [calls], statuses: [200]}" + calls:               "add 202",
		"on_denial: {lockout: 30}":                                         "not a duration",
		"key_from: [{trusted_header: X-Id}]\ntrusted_proxies: [0.0.0.0/0]": "list only your proxies",
		"routes: [{pattern: /, cost: 6, also: [{tier: item, by: []}]}]":    "denies all its requests",
	} {
		c, err := loadRules(t, text)
		if err != nil {
			t.Fatal(err)
		}
		if got := append(c.Unusable(), c.Mistakes()...); want == "" && got != nil || want != "" && (len(got) != 1 || !strings.Contains(got[0].Text, want)) {
			t.Errorf("%s\n got %v\nwant %q", text, got, want)
		}
	}
}

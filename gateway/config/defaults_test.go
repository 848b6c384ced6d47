package config_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
)

// loadWithPolicy loads a gateway's file that names a policy, unless policyText is empty.
func loadWithPolicy(t *testing.T, policyText, gatewayText string) config.Config {
	t.Helper()
	dir := t.TempDir()
	if policyText != "" {
		gatewayText = "policy: policy.yaml\n" + gatewayText
	}
	for name, text := range map[string]string{"policy.yaml": policyText, "gateway.yaml": gatewayText} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err := config.Open(filepath.Join(dir, "gateway.yaml")).Load()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDefaultKeyPrefixes(t *testing.T) {
	const plain = "tiers: {free: {windows: [{limit: 5}]}}\n"
	const lookup = plain + "key_lookup: {url: 'https://app.example/', prefixes: [k, 'ab:']}"
	for _, c := range []struct {
		policy, gateway string
		want            []string
	}{
		{"", "fail: closed", []string{"sk_live_"}},
		{"", "key_prefixes: []", nil},
		{plain, "", nil},
		{plain + "key_lookup: {url: 'https://app.example/'}", "", nil},
		{lookup, "", []string{"ab:", "k"}},
		{lookup, "key_prefixes: ['k:']", []string{"k:"}},
		{lookup, "key_prefixes: []", nil},
	} {
		if got := loadWithPolicy(t, c.policy, c.gateway).KeyPrefixes; !slices.Equal(got, c.want) {
			t.Errorf("%s\n%s\nhas the prefixes %q, want %q", c.policy, c.gateway, got, c.want)
		}
	}
}

func TestPreflightLimits(t *testing.T) {
	for _, c := range []struct{ paid, more, want string }{
		{"{limit: 60}", "", "60/1m0s"},
		{"{limit: 20, per: 1s}, {limit: 5000, per: calendar_month}", "", "25/1s 1200/1m0s"},
		{"{limit: 2, per: 1s, burst: 50}", "", "52/1s 170/1m0s"},
		{"{limit: 1000000, per: calendar_month}", "", "6000/1m0s"},
		{"{limit: 1000000000}", "", "6000/1m0s"},
		{"{limit: 60}", "keys: [{sha256: " + policy.HashKey("a") + ", tier: paid, windows: [{limit: 900}]}]", "900/1m0s"},
		{"{limit: 60}", "call_limits: {}\nkey_lookup: {url: 'https://app.example/'}", "6000/1m0s"},
	} {
		text := "tiers: {free: {windows: [{limit: 25, per: 1d}]}, paid: {windows: [" + c.paid + "]}, " +
			"item: {any_key: true, windows: [{limit: 9999}]}}\ndefault_tier: free\n" + c.more
		loaded := loadWithPolicy(t, text, "")
		tier, err := loaded.PreflightLimits()
		if err != nil {
			t.Fatal(err)
		}
		var windows []string
		for _, w := range tier.Windows() {
			windows = append(windows, fmt.Sprint(w.Limit, "/", w.Per))
		}
		if got := strings.Join(windows, " "); got != c.want {
			t.Errorf("%s %s: preflights have %s, want %s", c.paid, c.more, got, c.want)
		}
	}
}

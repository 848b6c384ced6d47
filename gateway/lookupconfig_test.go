package gateway_test

import (
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/limiter/contract"
)

func TestLookupConfiguration(t *testing.T) {
	const providerKey = "the-key-of-the-upstream"
	for name, test := range map[string]struct {
		fields, extra string
		change        func(*config.Config)
		want          string // in the error or a warning; "": there is neither
	}{
		"no default tier":       {},
		"same prefixes":         {fields: "prefixes: [sk_]"},
		"narrower prefixes":     {fields: "prefixes: [sk_live_a]", want: "don't match key_lookup.prefixes would have no tier"},
		"narrower with default": {fields: "prefixes: [sk_live_a]", extra: "default_tier: free"},
		"other prefixes":        {fields: "prefixes: [ab_]", extra: "default_tier: free", want: "no key will be looked up"},
		"missing token":         {fields: "token_file: missing.token", want: "policy: key_lookup.token_file: "},
		"any token is a key":    {change: func(c *config.Config) { c.KeyPrefixes = nil }},
		"upstream key":          {change: func(c *config.Config) { c.UpstreamKey = providerKey }},
		"no timeout":            {change: func(c *config.Config) { c.LookupTimeout = 0 }, want: "lookup_timeout: must be from 1ms to 10s"},
		"upstream key for unverified keys": {
			fields: "on_failure: default_tier", extra: "default_tier: free",
			change: func(c *config.Config) { c.UpstreamKey = providerKey },
		},
	} {
		t.Run(name, func(t *testing.T) {
			c, log := config.Default(), &logs{}
			c.Policy = lookupPolicy(t, nowhere, test.fields, test.extra)
			if test.change != nil {
				test.change(&c)
			}
			g, err := gateway.New(c, &url.URL{Scheme: "http", Host: "127.0.0.1:1"}, struct{ gateway.Limiter }{}, log.Logger(slog.LevelWarn))
			got := log.String()
			if err != nil {
				got = err.Error()
			} else {
				g.CloseLookups()
			}
			if !strings.Contains(got, test.want) || test.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestReloadAddsAndRemovesKeyLookup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var app, nodeApp lookuptest.App
		app.Set(customer, `{"tier": "pro"}`)
		nodeApp.Override(lookuptest.Hang)
		network := newMemoryNetwork(t)
		f := follow(t, setup{network: network, node: lookupPolicy(t, nodeApp.Serve(t, listen(t, network)), "", "")})
		f.post(t, "/", enterprise+"2", "") // opens a stream to the node before there is a key_lookup
		withoutLookup := followedPolicy + listed(enterprise, "enterprise")
		withLookup := withoutLookup + fmt.Sprintf("key_lookup: {url: %q, token_file: lookup.token}\n", app.Serve(t, listen(t, network)))
		const firstToken, secondToken = "the-first-token-for-lookups", "the-second-token-for-lookups"

		f.write(t, "policy.yaml", withLookup)
		time.Sleep(10 * filewatch.Interval)
		f.logs.want(t, "rejected the new configuration", 1)
		if len(f.logs.Lines("key_lookup.token_file", "lookup.token")) != 1 || f.gateway.LookupStatus() != nil {
			t.Fatalf("the missing token isn't reported:\n%s", f.logs)
		}

		f.write(t, "lookup.token", firstToken)
		time.Sleep(10 * filewatch.Interval)
		f.post(t, "/", customer, "").wantPassed(t, 60, 59)

		f.write(t, "lookup.token", secondToken)
		f.hangUp()
		f.post(t, "/", unlisted, "").wantError(t, contract.InvalidAPIKey)
		if got := app.Stats().Authorization; got != "Bearer "+secondToken {
			t.Errorf("after SIGHUP the application got %q", got)
		}

		// The loss of a token that is in use doesn't hold up other changes.
		if err := os.Remove(filepath.Join(f.dir, "lookup.token")); err != nil {
			t.Fatal(err)
		}
		f.write(t, "gateway.yaml", followedConfig+"lookup_timeout: 200ms\n")
		f.hangUp()
		f.logs.want(t, "rejected the token file or CA file for key lookups", 1)
		app.Override(lookuptest.Hang)
		start := time.Now()
		f.post(t, "/", colleague, "").wantError(t, contract.ServiceUnavailable)
		wantElapsed(t, start, 200*time.Millisecond)
		f.post(t, "/", customer, "").wantPassed(t, 60, 58)

		f.write(t, "policy.yaml", withoutLookup)
		f.hangUp()
		if s := f.gateway.LookupStatus(); s != nil {
			t.Errorf("lookups go on: %+v", s)
		}
	})
}

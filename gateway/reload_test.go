package gateway_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/configfile/filewatch"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

// followed is a gateway that follows its files.
type followed struct {
	*rig
	dir     string
	hangups chan os.Signal
}

// The files of a gateway, and the policy with which one more key is of the tier enterprise.
const (
	followedConfig = "limiter: 127.0.0.1:7070\npolicy: policy.yaml\nroutes: [{pattern: /templates, tiers: [enterprise]}]\n"
	followedPolicy = "tiers:\n  pro: {windows: [{limit: 60}]}\n  enterprise: {windows: [{limit: 600}]}\ndefault_tier: pro\nkeys:\n"
)

// listed is an entry of the policy's directory.
func listed(key, tier string) string {
	return "  - {sha256: " + policy.HashKey(key) + ", tier: " + tier + "}\n"
}

func follow(t *testing.T, s setup) *followed {
	t.Helper()
	f := &followed{dir: t.TempDir(), hangups: make(chan os.Signal, 1)}
	f.write(t, "gateway.yaml", followedConfig)
	f.write(t, "policy.yaml", followedPolicy+listed(enterprise, "enterprise"))
	file := config.Open(filepath.Join(f.dir, "gateway.yaml"))
	cfg, err := file.Load()
	if err != nil {
		t.Fatal(err)
	}
	s.config = func(c *config.Config) { *c = cfg }
	f.rig = newRig(t, s)
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); f.gateway.Follow(ctx, file, f.hangups) }()
	t.Cleanup(func() { stop(); <-done })
	return f
}

// write replaces a file as a whole, as editors do.
func (f *followed) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(f.dir, name)
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

// hangUp sends SIGHUP, and returns when the gateway has handled it.
func (f *followed) hangUp() {
	f.hangups <- syscall.SIGHUP
	synctest.Wait()
}

// awaitPolls waits for the two polls that notice a changed file: the second sees that it is no
// longer being written.
func (f *followed) awaitPolls() {
	synctest.Sleep(2 * filewatch.Interval)
}

// wantChanges requires that the gateway has applied n new configurations.
func (f *followed) wantChanges(t *testing.T, n int) {
	t.Helper()
	f.logs.want(t, "configuration reloaded", n)
}

// A customer becomes enterprise while the gateway serves, then the route is closed.
func TestPolicyAndRoutesAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		f.request(t, "GET", "/templates", pro, nil).wantError(t, contract.Forbidden)
		f.write(t, "policy.yaml", followedPolicy+listed(enterprise, "enterprise")+listed(pro, "enterprise"))
		f.awaitPolls()
		f.wantChanges(t, 1)
		if res := f.request(t, "GET", "/templates", pro, nil); res.status != http.StatusOK {
			t.Errorf("the new customer: status %d, %s", res.status, res.body)
		}
		f.write(t, "gateway.yaml", strings.Replace(followedConfig, "[enterprise]", "[pro]", 1))
		f.awaitPolls()
		f.wantChanges(t, 2)
		f.request(t, "GET", "/templates", pro, nil).wantError(t, contract.Forbidden)
	})
}

// A request keeps the configuration that it began with.
func TestReloadLeavesRequestsUnderWayAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started, finish := make(chan struct{}), make(chan struct{})
		f := follow(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			close(started)
			<-finish
			w.WriteHeader(http.StatusNotFound) // the gateway writes the body
		}})
		answer := make(chan result)
		go func() { answer <- f.request(t, "GET", "/", pro, nil) }()
		testwait.Receive(t, "the upstream has the request", started)
		f.write(t, "gateway.yaml", followedConfig+"refusals: {not_found: {message: New words.}}\n")
		f.hangUp()
		f.wantChanges(t, 1)
		close(finish)
		if res := testwait.Receive(t, "the response arrives", answer); res.status != http.StatusNotFound || strings.Contains(string(res.body), "New words.") {
			t.Errorf("status %d, %s", res.status, res.body)
		}
	})
}

// A configuration with a mistake is refused as a whole, and so is a file that a full disk has left empty.
func TestABadConfigurationIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		for i, bad := range []string{"routes: [{patern: /}]", "", "# routes:\n", "---\n", "null", "\uFEFF", "policy: missing.yaml", "policy: [a]"} {
			f.write(t, "gateway.yaml", bad)
			f.hangUp()
			f.logs.want(t, "rejected the new configuration", i+1)
			f.request(t, "GET", "/templates", pro, nil).wantError(t, contract.Forbidden)
		}
		f.write(t, "gateway.yaml", followedConfig)
		f.hangUp()
		f.logs.want(t, "configuration unchanged", 1)
	})
}

// The settings of the client for the nodes stay until a restart. The rest of the file is applied.
func TestWhatNeedsARestartIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		f.write(t, "gateway.yaml", strings.Replace(followedConfig, ":7070", ":7071\nfail: open\nallowance: {}\ntimeout: 1s", 1)+"cors: {origins: [\"*\"]}\n")
		f.hangUp()
		f.logs.want(t, "some changed settings keep their previous values until you restart the gateway", 1)
		if f.logs.count("configuration reloaded") != 1 || !strings.Contains(f.logs.String(), `"fields":"limiter, fail, allowance, timeout"`) {
			t.Errorf("the log is\n%s", f.logs)
		}
	})
}

// A reload keeps the gateway's own counts of addresses.
func TestReloadForgetsNoAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, setup{})
		const open = "policy: policy.yaml\nanonymous: {tier: low}\nroutes: [{pattern: /, public: true}]\n"
		withLow := strings.Replace(followedPolicy, "tiers:\n", "tiers:\n  low: {windows: [{limit: 2}]}\n", 1) + listed(pro, "pro")
		f.write(t, "policy.yaml", withLow) // the node has no such tier
		f.write(t, "gateway.yaml", open)
		f.hangUp()
		f.wantChanges(t, 1)
		for range 2 {
			if res := f.request(t, "GET", "/", "", nil); res.status != http.StatusOK {
				t.Fatalf("status %d, %s", res.status, res.body)
			}
		}
		f.write(t, "gateway.yaml", open+"sync_ceiling: 10s\n")
		f.hangUp()
		f.wantChanges(t, 2)
		f.request(t, "GET", "/", "", nil).wantError(t, contract.RateLimitExceeded)
	})
}

// A route without limits needs no node, and keeps the rest of its rules.
func TestUnlimitedRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := clienttest.New(t)
		down.SetDown(true)
		r := newRig(t, setup{
			limiter: func(*client.Client) gateway.Limiter { return down.Client() },
			config: func(c *config.Config) {
				c.Routes = []route.Rule{
					{Pattern: "GET /health", Public: true, Unlimited: true},
					{Pattern: "GET /mine", Unlimited: true, Tiers: []string{"pro"}},
				}
			},
		})
		for i := range 100 {
			if res := r.request(t, "GET", "/health", "", nil); res.status != http.StatusOK {
				t.Fatalf("probe %d: status %d, %s", i, res.status, res.body)
			} else if i == 0 {
				res.wantUncounted(t)
			}
		}
		if res := r.request(t, "GET", "/mine", pro, nil); res.status != http.StatusOK {
			t.Errorf("with a key: status %d, %s", res.status, res.body)
		}
		r.request(t, "GET", "/mine", suspended, nil).wantError(t, contract.Forbidden)
		r.request(t, "GET", "/mine", free, nil).wantError(t, contract.Forbidden)
		if asked := down.Requests(); len(asked) != 0 {
			t.Errorf("the limiter was asked %+v", asked)
		}
		r.request(t, "GET", "/mine", "", nil).wantError(t, contract.InvalidAPIKey)
	})
}

func TestCustomersOutliveTheirTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app, s := new(lookuptest.App), setup{network: newMemoryNetwork(t)}
		app.Set(customer, `{"organization": {"id": "o", "tier": "legacy"}}`)
		without := "key_lookup: {url: '" + app.Serve(t, listen(t, s.network)) + "'}\n" + strings.TrimSuffix(followedPolicy, "keys:\n")
		with := strings.Replace(without, "tiers:\n", "tiers:\n  legacy: {windows: [{limit: 7}]}\n", 1)
		s.node = mustParse(t, without).KeepingTiersOf(mustParse(t, with))
		f := follow(t, s)
		for i, file := range []string{with, without} {
			f.write(t, "policy.yaml", file)
			f.hangUp()
			f.request(t, "GET", "/", customer, nil).wantPassed(t, 7, int64(6-i))
		}
		if log := fmt.Sprint(f.logs); !strings.Contains(log, "keep their last definition only until a restart") {
			t.Errorf("the log has no warning:\n%s", log)
		}
	})
}

// loadConfig reads a configuration file that has a file policy.yaml next to it.
func loadConfig(t *testing.T, text, policyText string) (config.Config, error) {
	dir := t.TempDir()
	for name, content := range map[string]string{"gateway.yaml": text, "policy.yaml": policyText} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return config.Open(filepath.Join(dir, "gateway.yaml")).Load()
}

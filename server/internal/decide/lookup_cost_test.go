package decide

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// newServiceWithListedKeys returns a Service that looks up keys in app. Its policy lists the key
// "listed", and "listed-member" with an organization.
func newServiceWithListedKeys(t *testing.T, app *lookuptest.App) *Service {
	network := new(memnet.Network)
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers:
  pro: {windows: [{limit: 100000, per: 1m}]}
organizations: {acme: {tier: pro}}
keys:
  - {sha256: %x, tier: pro}
  - {sha256: %x, tier: pro, organization: acme}
key_lookup: {url: %q}
`, sha256.Sum256([]byte("listed")), sha256.Sum256([]byte("listed-member")), app.Serve(t, lis)))
	if err != nil {
		t.Fatal(err)
	}
	now := limiter.Instant(time.Hour)
	return newService(t, &now, func(c *Config) {
		c.Policy, c.Lookups = p, lookup.New(lookup.Config{Log: c.Log, Dial: network.Dial, Identify: c.Hasher.Key})
		t.Cleanup(c.Lookups.Close)
	})
}

func TestCachedKeyAllocatesNoMoreThanListedKey(t *testing.T) {
	racetest.InOneGoroutine(t) // the detector adds allocations
	synctest.Test(t, func(t *testing.T) {
		app := new(lookuptest.App)
		app.Set("cached", `{"tier": "pro", "name": "Ann"}`)
		app.Set("cached-member", `{"tier": "pro", "name": "Bob", "organization": {"id": "org_17", "tier": "pro"}}`)
		s := newServiceWithListedKeys(t, app)
		allocations := func(key string) float64 {
			return testing.AllocsPerRun(100, func() { // its first run, which looks the key up, isn't counted
				c := s.Begin(t.Context(), metrics.Check, "")
				result, err := c.One(Item{Key: key})
				if c.End(&err); err != nil || result.Reason != limiter.ReasonNone {
					t.Fatalf("%s: %v, %v", key, result.Reason, err)
				}
			})
		}
		for _, suffix := range []string{"", "-member"} {
			listed, cached := allocations("listed"+suffix), allocations("cached"+suffix)
			t.Logf("%v allocations for listed%s, %v for cached%[2]s", listed, suffix, cached)
			if cached > listed {
				t.Errorf("cached%s allocates more", suffix)
			}
		}
	})
}

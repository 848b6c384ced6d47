package nameindex_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
)

// filledCache returns a cache with so many keys, all named Müller, each in an organization of its own.
func filledCache(t testing.TB, keys int) (*lookup.Cache, limiter.Hasher) {
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hasher, app := limiter.NewHasher(secrets, 7), new(lookuptest.App)
	p, err := policy.Parse([]byte("tiers: {free: {windows: [{limit: 1}]}}\nkey_lookup: {ttl: 1h, url: '" + app.Serve(t, lis) + "'}"))
	if err != nil {
		t.Fatal(err)
	}
	cache := lookup.New(lookup.Config{Identify: hasher.Key})
	t.Cleanup(cache.Close)
	cache.SetPolicy(p)
	var waiting []*lookup.Pending
	for i := range keys {
		key := fmt.Sprint("sk_", i)
		app.Set(key, fmt.Sprintf(`{"tier": "free", "name": "Müller", "organization": {"id": "org_%d", "tier": "free"}}`, i))
		r, _ := p.Resolve(key, "")
		_, pending := cache.Get(p, key, r.SHA256)
		if waiting = append(waiting, pending); len(waiting) == lookup.MaxBatch || i == keys-1 {
			lookup.Wait(t.Context(), testwait.Deadline, waiting...)
			waiting = nil
		}
	}
	return cache, hasher
}

func TestSearchOfTheCacheIsLimitedAndAllocatesNothingPerKey(t *testing.T) {
	const keys = 1000
	cache, hasher := filledCache(t, keys)
	if found := nameindex.FindLookedUp(cache, hasher, peer.Query{SearchCache: true, Name: hasher.Key("Müller")}); len(found) != peer.MaxNamed {
		t.Errorf("found %d keys, want %d", len(found), peer.MaxNamed)
	}
	q := peer.Query{SearchCache: true, Name: hasher.Key("Other"), Prefix: "00000000", Keys: []limiter.Key{hasher.Organization("org_7")}}
	var found []peer.FoundKey
	allocations := testing.AllocsPerRun(1, func() { found = nameindex.FindLookedUp(cache, hasher, q) })
	if len(found) != 1 || found[0].Answer.OrganizationID != "org_7" || allocations > keys/10 {
		t.Errorf("found %v with %v allocations", found, allocations)
	}
}

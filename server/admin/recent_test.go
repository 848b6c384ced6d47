package admin_test

import (
	"cmp"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestInspectShowsTheTierLastUsed(t *testing.T) {
	const base = `
tiers:
  free: {windows: [{limit: 60}], meters: {tokens: unlimited}}
  login: {windows: [{limit: 3, per: 15m}], meters: {tokens: [{limit: 9}]}}
call_limits: {}
`
	const withDefault, known = "default_tier: free\n", "require_known_keys: true\n"
	listing := func(key string) string { return "keys: [{sha256: " + policy.HashKey(key) + ", tier: login}]\n" }
	type lists = map[string]peer.LimitedKeys
	used := func(tier string, ago time.Duration) peer.LimitedKeys {
		return peer.LimitedKeys{Keys: []peer.LimitedKey{{TierRef: tier, Count: 1, Since: time.Minute, Last: ago}}}
	}
	sampled := used("free", 2)
	sampled.Sampled = true
	scoped := used("login", 1)
	scoped.Keys[0].SHA256 = sha256.Sum256([]byte("k"))
	ownTier := used("free", 1)
	ownTier.Keys[0].SHA256 = scoped.Keys[0].SHA256

	for name, c := range map[string]struct {
		policy, tier      string
		requests, denials lists
		key               string // "": k/scope
		want              string
		assumed           bool
		keptFor           time.Duration // the key's history
	}{
		"another tier":            {requests: lists{"a": used("login", 1)}, want: "login"},
		"the default tier":        {requests: lists{"a": used("free", 1)}, want: "free"},
		"forgotten":               {want: "free", assumed: true},
		"forgotten, with hits":    {keptFor: time.Minute, want: "free", assumed: true},
		"forgotten, kept longer":  {keptFor: 15 * time.Minute, want: "login", assumed: true},
		"kept longer by a former": {keptFor: 15 * time.Minute, requests: lists{"a": used("free", 1)}, want: "free"},
		"a removed tier":          {requests: lists{"a": used("gone", 1)}, want: "free", assumed: true},
		"an explicit tier":        {tier: "free", requests: lists{"a": used("login", 1)}, want: "free"},
		"per-request limits":      {requests: lists{"a": used("=5/1m", 1)}, want: "=5/1m"},
		"only denied":             {denials: lists{"a": used("login", 1)}, want: "login"},
		"only denied by a meter":  {denials: lists{"a": used("login#tokens", 1)}, want: "login"},
		"denied after the sample": {requests: lists{"a": sampled}, denials: lists{"a": used("login", 1)}, want: "login"},
		"denied before it":        {requests: lists{"a": sampled}, denials: lists{"a": used("login", 3)}, want: "free"},
		"the latest of all nodes": {requests: lists{"a": used("free", 2), "b": used("login", 1), "c": used("free", 3)}, want: "login"},
		"no default tier":         {policy: "\n", requests: lists{"a": used("login", 1)}, want: "login"},
		"a listed key":            {policy: withDefault + listing("k/scope"), requests: lists{"a": used("free", 1)}, want: "login"},
		"a scope's own tier":      {policy: known + listing("k"), requests: lists{"a": ownTier}, want: "free"},
		"a scope's explicit tier": {policy: known + listing("k"), tier: "free", requests: lists{"a": ownTier}, want: "free"},
		"a gateway's address":     {policy: known, key: "ip:192.0.2.1", requests: lists{"a": used("free", 1)}, want: "free"},
		"an address's given tier": {policy: known, key: "ip:192.0.2.1", tier: "login", want: "login"},
		"an idle address":         {policy: known + withDefault, key: "ip:192.0.2.1", keptFor: time.Minute, want: "free", assumed: true},
		"an uncounted address":    {policy: known + withDefault, key: "ip:192.0.2.1"},
		"a key no longer listed":  {policy: "require_known_keys: true\n", requests: lists{"a": used("login", 1)}},
		"a scope of a listed key": {policy: "require_known_keys: true\n" + listing("k"), requests: lists{"a": scoped}, want: "login"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := policy.Parse([]byte(base + cmp.Or(c.policy, withDefault)))
			if err != nil {
				t.Fatal(err)
			}
			cluster := &fakeCluster{requests: lists{}, limited: lists{}}
			cluster.inspect = func(limiter.Key, *limiter.Tier) (peer.KeyStatus, error) {
				status := peer.KeyStatus{Age: age}
				if c.keptFor > 0 {
					status.Found, status.State = true, limiter.KeyState{Horizon: c.keptFor, History: []limiter.Entry{{At: 1, Units: 1}}}
				}
				return status, nil
			}
			r := serve(t, cluster, p)
			key := cmp.Or(c.key, "k/scope")
			id := r.hasher.Key(key).ID
			copyWithID(cluster.requests, c.requests, id)
			copyWithID(cluster.limited, c.denials, id)
			resp, err := r.Inspect(t.Context(), &adminv1.InspectRequest{Key: key, Tier: c.tier})
			if err != nil || resp.GetTier() != c.want || resp.GetTierAssumed() != c.assumed {
				t.Errorf("tier %q, assumed %v, %v; want %q, %v", resp.GetTier(), resp.GetTierAssumed(), err, c.want, c.assumed)
			}
		})
	}
}

// copyWithID copies lists of one key each, and gives that key the identity id.
func copyWithID(to, from map[string]peer.LimitedKeys, id limiter.Identity) {
	for node, list := range from {
		key := list.Keys[0]
		key.ID = id
		list.Keys = []peer.LimitedKey{key}
		to[node] = list
	}
}

func TestListLimitedShowsTheTierLastUsed(t *testing.T) {
	used := func(tier string, ago time.Duration) peer.LimitedKeys {
		return peer.LimitedKeys{Keys: []peer.LimitedKey{{Tier: tier, TierRef: tier, Count: 1, Last: ago}}}
	}
	cluster := &fakeCluster{limited: map[string]peer.LimitedKeys{"a": used("two", 3), "b": used("one", 1), "c": used("two", 2)}}
	resp, err := serve(t, cluster, tiers(t)).ListLimited(t.Context(), &adminv1.ListLimitedRequest{})
	if keys := resp.GetKeys(); err != nil || len(keys) != 1 || keys[0].GetTier() != "one" || keys[0].GetDenials() != 3 {
		t.Errorf("%v, %v; want 3 denials in the tier one", resp, err)
	}
}

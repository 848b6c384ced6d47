package nameindex_test

import (
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
)

// What a node has noted outlives a policy, for the keys that the next one lists too. Others take no memory.
func TestNotesFollowThePolicy(t *testing.T) {
	secrets, err := limiter.NewSecrets([]byte("the secret of the cluster"))
	if err != nil {
		t.Fatal(err)
	}
	hasher, seen := limiter.NewHasher(secrets, 7), new(nameindex.Seen)
	parse := func(keys string) *policy.Policy {
		p, err := policy.Parse([]byte("tiers: {free: {windows: [{limit: 1}]}}\nkeys: [" + keys + "]"))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	first := parse("{sha256: " + policy.HashKey("goes") + "}, {sha256: " + policy.HashKey("stays") + "}")
	names := nameindex.New(first, hasher, seen)
	var q peer.Query
	for _, key := range []string{"goes", "stays", "unlisted"} {
		r, _ := first.Resolve(key, "")
		names.Note(key, &r)
		q.Keys = append(q.Keys, hasher.Key(key))
	}
	if found := seen.Find(q); len(found) != 2 {
		t.Errorf("%d keys are noted, want the two that are listed", len(found))
	}
	names = nameindex.New(parse("{sha256: "+policy.HashKey("stays")+", name: Acme}"), hasher, seen)
	if found := seen.Find(q); len(found) != 1 || found[0].Key != hasher.Key("stays") || names.Name(found[0].Key.ID) != "Acme" {
		t.Errorf("with the next policy: %v", found)
	}
}

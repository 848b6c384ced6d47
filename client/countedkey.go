package client

import (
	"hash/maphash"

	"github.com/overten/sluice/client/internal/tierfield"
	"github.com/overten/sluice/limiter/keyname"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A countedKey is what the limiter counts for. An API key and an organization of the same name are two keys.
//
// Routing, remembered denials and the fail-open allowance go by it, so the keys that have only their
// organization's limits share all of these. Run IDs and queues stay with the API key.
type countedKey struct {
	name           string
	isOrganization bool
}

// countedKeyOf returns what a request with these fields counts for.
func countedKeyOf(key, tier, organization string) countedKey {
	if tier == tierfield.Organization {
		return countedKey{key, true}
	}
	if organization != "" {
		return countedKey{organization, true}
	}
	name, isOrganization := keyname.OrganizationID(key)
	return countedKey{name, isOrganization}
}

func (r *CheckRequest) counted() countedKey { return countedKeyOf(r.Key, r.Tier, r.Organization) }

func countedKeyOfRun(run *sluicev1.AcquireRequest) countedKey {
	return countedKeyOf(run.GetKey(), run.GetTier(), run.GetOrganization())
}

// hash returns a hash that differs for an organization and an API key of the same name.
func (k countedKey) hash(seed maphash.Seed) uint64 {
	h := maphash.String(seed, k.name)
	if k.isOrganization {
		return ^h
	}
	return h
}

// A namedKey is the key that a request names. The requests of one call must each have another.
type namedKey string

func namedKeyOf(key, tier string) namedKey {
	if tier == tierfield.Organization {
		return namedKey("\xff" + key) // no key begins so, as keys are UTF-8
	}
	return namedKey(key)
}

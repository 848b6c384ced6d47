package server

import (
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/lookup"
)

// newLookups returns the node's cache of key lookups. It starts when the decider gives it a policy
// with a key_lookup.
func newLookups(c *Config, secrets limiter.Secrets) *lookup.Cache {
	hasher := limiter.NewHasher(secrets, c.partitions)
	of := lookup.Config{Log: c.Log, MaxKeys: max(c.MaxKeys, lookup.DefaultMaxKeys), Identify: hasher.Key}
	if c.network != nil {
		of.Dial = c.network.Dial
	}
	return lookup.New(of)
}

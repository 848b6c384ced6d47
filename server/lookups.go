package server

import (
	"context"
	"path/filepath"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
)

// newLookups returns the node's cache of key lookups. It starts when the decider gives it a policy
// with a key_lookup.
func (n *Node) newLookups(c *Config, secrets limiter.Secrets) *lookup.Cache {
	hasher := limiter.NewHasher(secrets, c.partitions)
	of := lookup.Config{Log: c.Log, MaxKeys: c.cacheCapacity(), Identify: hasher.Key, WatchPolicy: true}
	if c.Cluster != nil {
		of.Fallback, of.Members = n.answersOfPeers, n.membersAtPeers
		if c.Cluster.DataDir != "" {
			of.MemberFile, of.Secret = filepath.Join(c.Cluster.DataDir, "organization-keys"), c.Secret
		}
	}
	if c.network != nil {
		of.Dial = c.network.Dial
	}
	return lookup.New(of)
}

// cacheCapacity returns how many looked-up keys the node may cache.
func (c *Config) cacheCapacity() int {
	capacity := max(c.MaxKeys, lookup.DefaultMaxKeys)
	if c.MaxCachedKeys > 0 {
		return min(capacity, c.MaxCachedKeys)
	}
	return capacity
}

// leaseMemory returns the limit of the memory for leases while the node has the policy p.
func (c *Config) leaseMemory(p *policy.Policy) int64 {
	if p.KeyLookup() != nil && c.MaxLeaseMemoryWithLookups > 0 {
		return c.MaxLeaseMemoryWithLookups
	}
	return c.MaxLeaseMemory
}

// shareMemory changes the limit of the memory for leases if the new policy p adds or removes key_lookup.
func (n *Node) shareMemory(c *Config, p *policy.Policy) {
	if limit := c.leaseMemory(p); limit != n.table.MaxLeaseMemory() {
		n.table.SetMaxLeaseMemory(limit)
		n.log.Info("changed the memory limit for leases, which share their memory with the cache of key lookups", "max_lease_mib", limit>>20)
	}
}

// answersOfPeers is the node's lookup.Fallback. Proxies spread a customer's requests over all nodes,
// so in an outage of the application each node needs the answer that any of them has.
func (n *Node) answersOfPeers(ctx context.Context, p *policy.Policy, hashes []lookup.Hash) []lookup.KnownKey {
	keys, _ := n.cachedAtPeers(ctx, p, peer.Query{Hashes: hashes}) // a node that doesn't respond has no answers to add
	return keys
}

// membersAtPeers is the node's lookup.MemberSource.
func (n *Node) membersAtPeers(ctx context.Context, p *policy.Policy, organizations []lookup.Hash) ([]lookup.KnownKey, bool) {
	return n.cachedAtPeers(ctx, p, peer.Query{MembersOf: organizations})
}

// cachedAtPeers returns the cached keys that match q on any node, and whether every node has responded.
func (n *Node) cachedAtPeers(ctx context.Context, p *policy.Policy, q peer.Query) (keys []lookup.KnownKey, complete bool) {
	byNode, errs := n.cluster.Operator().Find(ctx, q)
	for _, found := range byNode {
		for _, k := range found {
			if k.Answer != nil {
				keys = append(keys, lookup.KnownKey{Hash: k.SHA256, Key: k.Key, Age: k.Answer.Age, Answer: nameindex.AnswerOf(p, k.Answer)})
			}
		}
	}
	return keys, len(errs) == 0 && len(byNode) > 0
}

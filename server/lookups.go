package server

import (
	"context"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/keynames"
	"github.com/overten/sluice/server/lookup"
)

// newLookups returns the node's cache of key lookups. It starts when the decider gives it a policy
// with a key_lookup.
func (n *Node) newLookups(c *Config, secrets limiter.Secrets) *lookup.Cache {
	hasher := limiter.NewHasher(secrets, c.partitions)
	of := lookup.Config{Log: c.Log, MaxKeys: max(c.MaxKeys, lookup.DefaultMaxKeys), Identify: hasher.Key}
	if c.Cluster != nil {
		of.Fallback = n.answersOfPeers
	}
	if c.network != nil {
		of.Dial = c.network.Dial
	}
	return lookup.New(of)
}

// answersOfPeers is the node's lookup.Fallback. Proxies spread a customer's requests over all nodes,
// so in an outage of the application each node needs the answer that any of them has.
func (n *Node) answersOfPeers(ctx context.Context, p *policy.Policy, hashes []lookup.Hash) (all []lookup.KnownKey) {
	byNode, _ := n.cluster.Find(ctx, peer.Query{Hashes: hashes}) // a node that doesn't respond has no answers to add
	for _, found := range byNode {
		for _, k := range found {
			if k.Answer != nil {
				all = append(all, lookup.KnownKey{Hash: k.SHA256, Age: k.Answer.Age, Answer: keynames.AnswerOf(p, k.Answer)})
			}
		}
	}
	return all
}

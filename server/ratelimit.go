package server

import "github.com/overten/sluice/limiter/policy"

// Ratelimit has the settings of a node that takes the place of envoyproxy/ratelimit. As in that service only rules limit Envoy's
// requests: those of other domains pass, even if they have an API key.
type Ratelimit struct {
	Shadow                 bool                // all rules are in shadow mode
	Together, MergeDomains bool                // true: as if the policy's field envoy said so
	Headers                policy.EnvoyHeaders // of answers, unless the policy names others; zero: none
}

const countsAlone = "it has no --join (SLUICE_JOIN), so it counts alone: with several replicas, each lets the whole limit pass"

// initReplica takes c.Ratelimit. It warns if the node stands in for envoyproxy/ratelimit and joins no other: replicas of that service
// count together without being told.
func (n *Node) initReplica(c *Config) {
	n.ratelimit = c.Ratelimit
	n.unjoined = (c.Ratelimit != nil || c.XDS != nil) && (c.Cluster == nil || len(seeds(c.Cluster.Join)) == 0)
	if n.unjoined {
		n.log.Warn("this node may let too much pass", "cause", countsAlone)
	}
}

// envoySettings returns the settings for Envoy of p, which must not be nil. Together and MergeDomains are on if p or r has them
// on, and the headers of r count if p names none. With a nil r the result is that of p alone. p is not changed.
func (r *Ratelimit) envoySettings(p *policy.Policy) policy.Envoy {
	of := p.Envoy()
	if r == nil {
		return of
	}
	of.Together, of.MergeDomains = of.Together || r.Together, of.MergeDomains || r.MergeDomains
	if of.Headers == nil {
		of.Headers = &r.Headers
	}
	return of
}

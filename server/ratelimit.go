package server

import "github.com/overten/sluice/customer/policy"

// Ratelimit has the settings of a node that takes the place of envoyproxy/ratelimit. As in that service only rules limit Envoy's
// requests: those of other domains pass, even if they have an API key.
type Ratelimit struct {
	Shadow                 bool                // all rules are in shadow mode
	Together, MergeDomains bool                // true: as if the policy's field envoy said so
	Headers                policy.EnvoyHeaders // of answers, unless the policy names others; zero: none
}

const countsAlone = "the node has no --join (SLUICE_JOIN), so it counts requests on its own. If you run several instances, " +
	"each instance allows the full limit"

// initReplica warns if the node stands in for envoyproxy/ratelimit and joins no other: replicas of that service
// count together without being told.
func (n *Node) initReplica(c *Config) {
	n.unjoined = (c.Ratelimit != nil || c.XDS != nil) && (c.Cluster == nil || len(seeds(c.Cluster.Join)) == 0)
	if n.unjoined {
		n.log.Warn("this node may allow more requests than the limits", "cause", countsAlone)
	}
}

// envoySettings returns a function that combines a policy's settings for Envoy with those of c.
// Together and MergeDomains are on if either has them on, and the policy's headers take precedence.
func envoySettings(c *Config) func(*policy.Policy) policy.Envoy {
	replica, usesXDS := c.Ratelimit, c.XDS != nil
	return func(p *policy.Policy) policy.Envoy {
		settings := p.Envoy()
		if replica != nil {
			settings.Together = settings.Together || replica.Together
			settings.MergeDomains = settings.MergeDomains || replica.MergeDomains
			if settings.Headers == nil {
				settings.Headers = &replica.Headers
			}
		}
		if usesXDS && settings.Headers == nil {
			settings.Headers = new(policy.EnvoyHeaders) // Envoy Gateway has the proxy add them, and clients would get them twice
		}
		return settings
	}
}

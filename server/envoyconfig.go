package server

import (
	"errors"

	"github.com/overten/sluice/server/internal/port/envoy"
)

// envoyServices returns the configuration of Envoy's services, which the caller passes to envoy.Register. n.decider must be set.
func (n *Node) envoyServices(c *Config) envoy.Config {
	of := envoy.Config{
		Decider: n.decider, RateLimit: c.EnvoyRateLimit, Authz: c.EnvoyAuthz, Fields: c.HTTPFields,
		Rules: n.rulesForEnvoy, Uncounted: n.metrics.Domain(""), Invalid: n.reportEnvoy,
	}
	if r := c.Ratelimit; r != nil {
		of.RulesOnly, of.Shadow = true, r.Shadow
	}
	if n.xds != nil {
		of.NoRules = n.xds.whyNoRules
	}
	return of
}

// initEnvoyConfig loads the files of c.EnvoyConfig, or prepares for c.XDS. If only some rules are
// invalid, it logs that and returns nil. Call it after initPolicy.
func (n *Node) initEnvoyConfig(c *Config) error {
	if c.XDS != nil {
		return n.initXDS(c)
	}
	if c.EnvoyConfig == "" {
		if len(c.Policy.Envoy().Charges) > 0 {
			n.log.Warn(chargesWithoutRules)
		}
		return nil
	}
	if !c.EnvoyRateLimit {
		return errors.New("an envoyproxy/ratelimit configuration needs Envoy's rate limit service, which is turned off: turn on --envoy-ratelimit")
	}
	return n.reloader.LoadRuleFiles(c.EnvoyConfig)
}

// rulesForEnvoy returns the current rules for Envoy's requests, nil if there are none.
func (n *Node) rulesForEnvoy() *envoy.Ruleset { return n.reloader.Current().Ruleset }

package config

import (
	"errors"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// lastResortLimits are those of an address if the gateway knows no tier for it.
const lastResortLimits = "=60/1m"

// An AnonymousTier says how requests without a key are counted.
type AnonymousTier struct {
	Named     string        // to send to the nodes; "": their default tier
	Local     *limiter.Tier // for the gateway's own count, if the nodes can't count an address
	OnlyLocal bool          // the policy has no tier for addresses, so the nodes aren't called
}

// AnonymousTier returns the tier in Anonymous.Tier, or else the default tier. It returns an error if the
// policy rules out Anonymous.Tier. Without a policy file, only the nodes know the tiers.
func (c *Config) AnonymousTier() (AnonymousTier, error) {
	p, named := c.Policy, c.Anonymous.Tier
	if named == "" && !p.BuiltIn() && p.DefaultTier() != nil {
		named = p.DefaultTier().Name()
	}
	var tier *limiter.Tier
	var err error
	switch {
	case p.BuiltIn() && policy.IsCallLimits(named):
		tier, err = policy.ParseCallLimits(named)
	case named == "" || p.BuiltIn() && mayBeTier(p, named):
		tier, err = policy.ParseCallLimits(lastResortLimits)
		return AnonymousTier{Named: named, Local: tier, OnlyLocal: !p.BuiltIn()}, err
	default:
		tier, err = p.OfCall(named)
	}
	if err != nil {
		return AnonymousTier{}, err
	}
	return AnonymousTier{Named: tier.Name(), Local: tier}, nil
}

// mayBeTier reports whether another policy than p could have a tier with this name.
func mayBeTier(p *policy.Policy, name string) bool {
	_, err := p.OfCall(name)
	return err == nil || errors.Is(err, policy.ErrUnknownTier)
}

// Anonymous says how requests without a key are limited, by client address.
type Anonymous struct {
	// Tier that an address counts under, or limits such as "=60/1m". The node must have or allow it too.
	// Empty: the default tier.
	Tier string
}

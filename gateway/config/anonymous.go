package config

import (
	"cmp"
	"errors"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// This file chooses the tier for requests without a key. If the configuration names none, that is
// usualAnonymousTier, or else the policy's default tier. If there is neither, each gateway counts
// addresses by itself, with lastResortLimits.
const (
	usualAnonymousTier = keyname.AddressTier
	lastResortLimits   = "=60/1m"
)

// An AnonymousTier says how requests without a key are counted.
type AnonymousTier struct {
	Named string        // to send to the nodes; "": they have no tier for addresses
	Local *limiter.Tier // for the gateway's own count, if the nodes can't count an address
}

// AnonymousTier returns an error if the policy rules out Anonymous.Tier. Without a policy file, only
// the nodes can tell whether a tier exists.
func (c *Config) AnonymousTier() (AnonymousTier, error) {
	named := cmp.Or(c.Anonymous.Tier, usualAnonymousTier)
	tier, err := c.Policy.OfCall(named)
	switch {
	case err == nil:
	case c.Policy.BuiltIn() && policy.IsCallLimits(named):
		tier, err = policy.ParseCallLimits(named)
	case c.Policy.BuiltIn() && errors.Is(err, policy.ErrUnknownTier):
		tier, err = policy.ParseCallLimits(lastResortLimits)
		return AnonymousTier{named, tier}, err
	case c.Anonymous.Tier != "":
	case c.Policy.DefaultTier() != nil:
		tier, err = c.Policy.DefaultTier(), nil
	default:
		tier, err = policy.ParseCallLimits(lastResortLimits)
		return AnonymousTier{Local: tier}, err
	}
	if err != nil {
		return AnonymousTier{}, err
	}
	return AnonymousTier{tier.Name(), tier}, nil
}

// Anonymous says how requests without a key are limited, by client address.
type Anonymous struct {
	// Tier that an address counts under, or limits such as "=60/1m". The node must have or allow it too.
	// Empty: see anonymous.go.
	Tier string
}

// NodesCountAddresses reports whether nodes with the gateway's policy accept a client's address as a key.
func (c *Config) NodesCountAddresses() bool {
	anonymous, _ := c.AnonymousTier()
	r, _ := c.Policy.Resolve(keyname.AddressPrefix, anonymous.Named)
	return anonymous.Named != "" && (r.Status == policy.Active || r.LookUp) // nodes skip the lookup of a gateway's addresses
}

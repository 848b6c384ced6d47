package config

import (
	"reflect"

	"github.com/overten/sluice/customer/lookup"
)

// KeepFixed sets the fields of c that only a restart can change to their values in old. It returns the names of those
// that were different.
func (c *Config) KeepFixed(old *Config) (kept []string) {
	if c.Limiter != old.Limiter {
		kept = append(kept, "limiter")
	}
	if c.TargetOnly != old.TargetOnly {
		kept = append(kept, "target_only")
	}
	if c.Fail != old.Fail {
		kept = append(kept, "fail")
	}
	if !reflect.DeepEqual(c.Allowance, old.Allowance) {
		kept = append(kept, "allowance")
	}
	if c.Timeout != old.Timeout || c.HasTimeout != old.HasTimeout {
		kept = append(kept, "timeout")
	}
	if c.UpstreamProxy != old.UpstreamProxy {
		kept = append(kept, "upstream_proxy")
	}
	c.UpstreamProxy = old.UpstreamProxy
	c.Limiter, c.TargetOnly, c.Fail, c.Allowance = old.Limiter, old.TargetOnly, old.Fail, old.Allowance
	c.Timeout, c.HasTimeout = old.Timeout, old.HasTimeout
	return kept
}

// Same reports whether both configurations have equal fields, and policies that say the same. Their policies must not be
// nil.
func (c *Config) Same(other *Config) bool {
	a, b := *c, *other
	// The fingerprint doesn't show if relative paths now start at another folder.
	if !a.Policy.Same(b.Policy) || a.Policy.BuiltIn() != b.Policy.BuiltIn() ||
		!lookup.SameConnection(a.Policy.KeyLookup(), b.Policy.KeyLookup()) {
		return false
	}
	a.Policy, b.Policy = nil, nil
	return reflect.DeepEqual(a, b)
}

package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/internal/apikey"
	"github.com/overten/sluice/gateway/internal/upstream"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/limiter"
)

// Validate returns an error with one line for each problem of c, or nil. Texts that look like API keys are masked in it.
func (c *Config) Validate() error {
	var errs []error
	found := validator{c}.problems()
	validator{c}.redact(found)
	for _, p := range found {
		errs = append(errs, fmt.Errorf("gateway: %v", p))
	}
	return errors.Join(errs...)
}

// A validator finds the problems that make a Config invalid. Each group of settings has its checks in
// the file that reads it.
type validator struct{ *Config }

// redact replaces what looks like an API key in the fields and texts of found, because a configuration may have one
// by mistake. It changes found in place.
func (c validator) redact(found []problem) {
	keys := apikey.NewForm(c.KeyPrefixes)
	for i, p := range found {
		if strings.Contains(p.Field, "@") { // after a typo, the URL of upstream_proxy can be read as a field's name
			p.Field = address.Redact(p.Field)
		}
		found[i].Field, found[i].Text = keys.Redact(p.Field), keys.Redact(p.Text)
	}
}

// problems returns the problems of c, or nil. Without a Policy it does not check the anonymous tier and the routes. The
// problems have no Line, and may quote an API key: pass them to redact before they are shown.
func (c validator) problems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	// With TLS the port may be missing. Only the code that makes the client knows whether it speaks TLS.
	if _, err := address.Targets(c.Limiter, address.TargetOptions{UsualPort: "7070", AnyPort: true}); err != nil {
		report("limiter", "%v", err)
	}
	if c.Fail != client.FailOpen && c.Fail != client.FailClosed {
		report("fail", "must be open or closed")
	}
	checkRange := func(field string, d, least, most time.Duration) {
		if d < least || d > most {
			report(field, "must be from %v to %v, is %v", limiter.FormatPeriod(least), limiter.FormatPeriod(most), limiter.FormatPeriod(d))
		}
	}
	checkRange("timeout", c.Timeout, minTimeout, maxTimeout)
	checkRange("lookup_timeout", c.LookupTimeout, minTimeout, maxTimeout)
	checkRange("sync_ceiling", c.SyncCeiling, minCeiling, maxCeiling)
	for i, p := range c.TrustedProxies {
		if !p.IsValid() {
			report(yamlfile.Index("trusted_proxies", i), "must be a network such as 10.0.0.0/8")
		}
	}
	found = append(found, c.keyFromProblems()...)
	found = append(found, c.keyHeaderProblems()...)
	if err := upstream.CheckProxy(c.UpstreamProxy); err != nil {
		report("upstream_proxy", "%v", err)
	}
	found = append(found, c.Memory.problems()...)
	found = append(found, c.CORS.problems()...)
	if c.Policy == nil {
		report("policy", "is required")
		return found
	}
	switch {
	case c.Policy.DefaultTier() != nil || c.rejectsUnknownKeys():
	case c.Policy.KeyLookup() != nil && c.KeyFrom.Has(keysource.TrustedHeader):
		report("policy", "IDs in a trusted_header that don't match key_lookup.prefixes would have no tier: "+
			"remove the prefixes, or set default_tier or require_known_keys in the policy")
	case c.Policy.KeyLookup() != nil:
		report("policy", "keys that don't match key_lookup.prefixes would have no tier: set default_tier or require_known_keys in the policy, "+
			"or remove key_prefixes")
	default:
		report("policy", "keys that are not listed in the policy would have no tier: set default_tier or require_known_keys in the policy")
	}
	switch _, err := c.AnonymousTier(); {
	case errors.Is(err, policy.ErrUnknownTier):
		report("anonymous.tier", "the policy has no tier %q", c.Anonymous.Tier)
	case err != nil:
		report("anonymous.tier", "%v", err)
	}
	return slices.Concat(found, c.modelProblems(), c.routeProblems(), c.lockoutProblems(), c.chargeProblems())
}

// tierProblems returns the problems of the tiers that may use a route or a model. at is their field.
func (c validator) tierProblems(at, what string, tiers []string) (found []problem) {
	var fix string
	if c.Policy.BuiltIn() {
		fix = ": set policy to the nodes' policy file"
	}
	for i, name := range tiers {
		found = append(found, c.unknownTier(yamlfile.Index(at, i), name)...)
	}
	if d := c.Policy.DefaultTier(); len(tiers) > 0 && c.Policy.Keys() == 0 && c.Policy.KeyLookup() == nil && d != nil && !slices.Contains(tiers, d.Name()) {
		found = append(found, problem{Field: at, Text: fmt.Sprintf(
			"no key could use this %s: the policy lists no keys, so every key has the default tier, %s%s", what, d.Name(), fix)})
	}
	return found
}

package config

import (
	"context"
	"slices"
	"strings"

	"github.com/overten/sluice/client/admit/keysource"
)

// looksUpAllKeys reports whether every API key that the gateway accepts is listed or looked up.
func (c validator) looksUpAllKeys() bool {
	l := c.Policy.KeyLookup()
	if len(c.KeyPrefixes) == 0 || c.KeyFrom.Has(keysource.TrustedHeader) {
		return l.Covers("")
	}
	return !slices.ContainsFunc(c.KeyPrefixes, func(prefix string) bool { return !l.Covers(prefix) })
}

// rejectsUnknownKeys reports whether a key passes only if the policy or the application knows it.
func (c validator) rejectsUnknownKeys() bool {
	return c.Policy.RequireKnownKeys() || c.looksUpAllKeys()
}

// looksUpAnyKeys reports whether an API key that the gateway accepts can be looked up.
func (c *Config) looksUpAnyKeys() bool {
	l := c.Policy.KeyLookup()
	overlaps := func(own string) bool {
		return l.Covers(own) || slices.ContainsFunc(l.Prefixes, func(prefix string) bool { return strings.HasPrefix(prefix, own) })
	}
	return l != nil && (len(c.KeyPrefixes) == 0 || c.KeyFrom.Has(keysource.TrustedHeader) || slices.ContainsFunc(c.KeyPrefixes, overlaps))
}

// lookupMistakes returns the probable mistakes in how c and its policy's key_lookup fit together.
func (c advisor) lookupMistakes() []Mistake {
	if c.Policy.KeyLookup() == nil || c.looksUpAnyKeys() {
		return nil
	}
	return []Mistake{{Text: "no key will be looked up, because key_prefixes does not overlap with the policy's key_lookup.prefixes: " +
		"add the policy's prefixes to key_prefixes"}}
}

// lookedUpMetadata adds gatewayv1.LookedUp to every call and stream of a connection. It is sent even
// without a key_lookup, because a reload can add one while streams are open.
type lookedUpMetadata map[string]string

func (m lookedUpMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return m, nil
}

func (lookedUpMetadata) RequireTransportSecurity() bool { return false }

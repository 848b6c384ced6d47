package config

import (
	"fmt"
	"net/netip"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/gateway/route/pathmatch"
	"github.com/overten/sluice/internal/configfile/yamlfile"
	"github.com/overten/sluice/internal/web/httptext"
	"github.com/overten/sluice/limiter/contract"
)

// sampleKeyPrefix is what API keys begin with for a gateway that has neither a policy nor key_prefixes.
const sampleKeyPrefix = "sk_live_"

// How many entries key_prefixes may have, and how short and long each.
const maxKeyPrefixes, minKeyPrefix, maxKeyPrefix = 20, 2, 64

// keyPrefixes returns the valid prefixes in the list f, or the default for c if f is absent. c must
// have its Policy and KeyFrom.
func (d *decoder) keyPrefixes(f field, c *Config) (prefixes []string) {
	if !f.Given() {
		return c.defaultKeyPrefixes()
	}
	items, _ := d.Items(f)
	if len(items) > maxKeyPrefixes {
		d.Report(f, "must have at most %d entries, has %d", maxKeyPrefixes, len(items))
		return nil
	}
	for _, item := range items {
		var p string
		switch {
		case !d.text(item, &p):
		case len(p) < minKeyPrefix || len(p) > maxKeyPrefix || !contract.WellFormedKey(p):
			d.Report(item, "must be %d to %d characters long, contain only visible ASCII characters, and not begin with ip:", minKeyPrefix, maxKeyPrefix)
		default:
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

func (c *Config) defaultKeyPrefixes() []string {
	switch l := c.Policy.KeyLookup(); {
	case c.Policy.BuiltIn():
		return []string{sampleKeyPrefix}
	case l == nil, c.KeyFrom.Has(keysource.TrustedHeader): // the lookup's prefixes may be those of IDs, which no client may send
		return nil
	default:
		return l.Prefixes
	}
}

// keyFrom returns the sources in the list f, or nil if f is absent.
func (d *decoder) keyFrom(f field) (sources keysource.List) {
	if !d.Is(f, yaml.SequenceNode, "a list such as [bearer, {query: api_key}]") {
		return nil
	}
	items, _ := d.Items(f)
	if len(items) == 0 || len(items) > keysource.MaxSources {
		d.Report(f, "must list 1 to %d places, such as [bearer, {query: api_key}]: omit the field to use bearer and X-Api-Key", keysource.MaxSources)
		return nil
	}
	for _, item := range items {
		sources = append(sources, d.keySource(item))
	}
	return sources
}

func (d *decoder) keySource(f field) keysource.Source {
	const forms = "bearer, basic, {basic: password}, {scheme: NAME}, {header: NAME}, {query: NAME}, {path: NAME}, {body: NAME} or {trusted_header: NAME}"
	switch {
	case f.Value.Value == "bearer":
		return keysource.Bearer()
	case f.Value.Value == "basic":
		return keysource.Source{Kind: keysource.BasicUser}
	case f.Value.Kind != yaml.MappingNode:
		d.Report(f, "must be %s", forms)
		return keysource.Source{}
	}
	m, _ := d.Mapping(f, "basic", "scheme", "header", "query", "path", "body", "trusted_header")
	if len(f.Value.Content) != 2 {
		d.Report(f, "must have exactly one field: give each place its own entry, as in [{header: X-Auth-Token}, {query: api_key}]")
	}
	s := keysource.Source{Kind: keysource.BasicUser}
	switch {
	case d.choice(m.Get("basic"), "user", "password"):
		s.Kind = keysource.BasicPassword
	case d.text(m.Get("scheme"), &s.Name):
		s.Kind = keysource.Scheme
	case d.text(m.Get("header"), &s.Name):
		s.Kind = keysource.Header
	case d.text(m.Get("query"), &s.Name):
		s.Kind = keysource.Query
	case d.text(m.Get("path"), &s.Name):
		s.Kind = keysource.Path
	case d.text(m.Get("body"), &s.Name):
		s.Kind = keysource.Form
	case d.text(m.Get("trusted_header"), &s.Name):
		s.Kind = keysource.TrustedHeader
	}
	return s
}

func (c validator) keyFromProblems() (found []problem) {
	for i, s := range c.KeyFrom {
		report := func(text string) {
			found = append(found, problem{Field: yamlfile.Index("key_from", i), Text: text})
		}
		isOpenToo := func(other keysource.Source) bool {
			return other.Kind == keysource.Header && httptext.SameName(other.Name, s.Name)
		}
		switch err := s.Check(); {
		case err != nil:
			report(err.Error())
		case s.Kind == keysource.Path:
			found = append(found, c.pathKeyProblems(yamlfile.Index("key_from", i), s.Name)...)
		case s.Kind == keysource.TrustedHeader && len(c.TrustedProxies) == 0:
			report("a trusted_header counts only from a trusted proxy: add the proxy's address to trusted_proxies")
		case s.Kind == keysource.TrustedHeader && slices.ContainsFunc(c.KeyFrom, isOpenToo):
			report("this header is also listed as a header that any client may send: remove one of the two entries")
		case s.Kind == keysource.TrustedHeader && len(c.KeyPrefixes) == 0 && c.clientsSendKeys():
			report("a client could send a customer's ID as its API key, and be taken for that customer: " +
				"set key_prefixes to what your keys begin with and no ID does, such as [sk_live_], or keep only trusted_header in key_from")
		}
	}
	if i := slices.IndexFunc(c.KeyFrom, isUnusualSource); i >= 0 && c.UpstreamKey != "" && c.UpstreamKeyHeader == "" {
		found = append(found, problem{Field: "upstream_key_file", Text: fmt.Sprintf(
			"with %v in key_from, the gateway can't tell where the upstream expects its key: add upstream_key_header, such as Authorization",
			c.KeyFrom[i])})
	}
	return found
}

// pathKeyProblems returns the problems of the entry at of key_from, which names a path variable. They
// don't repeat the name unless a pattern has it, because it may be a key by mistake.
func (c validator) pathKeyProblems(at, name string) (found []problem) {
	isUsed := false
	for i, r := range c.Routes {
		for _, v := range pathmatch.Variables(r.Pattern) {
			if isUsed = isUsed || v.Name == name; v.Name == name && !v.IsSegment() {
				found = append(found, problem{Field: yamlfile.Index("routes", i) + ".pattern", Text: fmt.Sprintf(
					"key_from reads the API key from this variable, and a key is one segment: write {%s}/ instead of {%[1]s...}", name)})
			}
		}
	}
	if !isUsed {
		found = append(found, problem{Field: at, Text: `no route's pattern has this variable: add a route that has it, such as "/v1/{key}/" for {path: key}`})
	}
	return found
}

// Table returns the table of c.Routes, and the problems of their patterns.
func (c *Config) Table() (*route.Table, []route.Problem) {
	return route.NewTable(c.Routes, c.KeyFrom.Names(keysource.Path)...)
}

// isUnusualSource reports whether the upstream's key can't take the place of a key from s.
func isUnusualSource(s keysource.Source) bool {
	return s != keysource.Bearer() && s.Kind != keysource.Path && s.Kind != keysource.Form &&
		(s.Kind != keysource.Header || !httptext.SameName(s.Name, "X-Api-Key"))
}

// clientsSendKeys reports whether a key can come from anyone but a trusted proxy.
func (c *Config) clientsSendKeys() bool {
	return len(c.KeyFrom) == 0 || slices.ContainsFunc(c.KeyFrom, func(s keysource.Source) bool { return s.Kind != keysource.TrustedHeader })
}

func (c advisor) keyFromMistakes() (all []Mistake) {
	if !c.KeyFrom.Has(keysource.TrustedHeader) {
		return nil
	}
	if slices.ContainsFunc(c.TrustedProxies, func(p netip.Prefix) bool { return p.Bits() == 0 }) {
		all = append(all, Mistake{Text: "anyone can name any customer in the trusted_header, because trusted_proxies has all addresses: " +
			"list only your proxies"})
	}
	return all
}

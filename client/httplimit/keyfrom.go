package httplimit

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"

	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/limiter/contract"
)

// A KeySource is a place where a request may have its API key, for [Config].KeyFrom.
type KeySource struct{ source keysource.Source }

// FromBearer reads the key from "Authorization: Bearer KEY".
func FromBearer() KeySource { return KeySource{keysource.Bearer()} }

// FromScheme reads the key from "Authorization: SCHEME KEY" or `SCHEME token="KEY"`, with the scheme in any case.
func FromScheme(scheme string) KeySource { return from(keysource.Scheme, scheme) }

// FromBasicUser reads the key from the user name of basic authentication.
func FromBasicUser() KeySource { return from(keysource.BasicUser, "") }

// FromBasicPassword reads the key from the password of basic authentication.
func FromBasicPassword() KeySource { return from(keysource.BasicPassword, "") }

// FromHeader reads the key from a header.
func FromHeader(name string) KeySource { return from(keysource.Header, name) }

// FromQuery reads the key from a query parameter.
func FromQuery(name string) KeySource { return from(keysource.Query, name) }

// FromTrustedHeader reads a customer's ID from a header that one of [Config].TrustedProxies has set, for
// example after it has checked a JWT. The ID needs no prefix. The middleware removes the header from
// all other requests.
func FromTrustedHeader(name string) KeySource { return from(keysource.TrustedHeader, name) }

func from(kind keysource.Kind, name string) KeySource {
	return KeySource{keysource.Source{Kind: kind, Name: name}}
}

// A keyFinder applies Config.KeyFrom. Without that option it has no sources.
type keyFinder struct {
	sources  keysource.List
	prefixes []string
	proxies  []netip.Prefix
}

func newKeyFinder(c *Config) (*keyFinder, error) {
	f := &keyFinder{prefixes: slices.Clone(c.KeyPrefixes), proxies: slices.Clone(c.TrustedProxies)}
	for i, s := range c.KeyFrom {
		if err := s.source.Check(); err != nil {
			return nil, fmt.Errorf("httplimit: Config.KeyFrom[%d]: %w", i, err)
		}
		f.sources = append(f.sources, s.source)
	}
	switch {
	case c.Key == nil && len(f.sources) == 0:
		return nil, errors.New("httplimit: Config.Key is missing: set it, or set Config.KeyFrom")
	case c.Key != nil && len(f.sources)+len(f.prefixes)+len(f.proxies) > 0:
		return nil, errors.New("httplimit: Config.Key can't be combined with KeyFrom, KeyPrefixes or TrustedProxies: remove Key or the others")
	case f.sources.Has(keysource.TrustedHeader) && len(f.proxies) == 0:
		return nil, errors.New("httplimit: Config.KeyFrom has a trusted header: add the proxy that sets it to Config.TrustedProxies")
	}
	return f, nil
}

// key stands in for Config.Key. It also removes forged headers from r, which is the middleware's copy.
func (f *keyFinder) key(r *http.Request) (key, tier string, err error) {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr)
	trusted := slices.ContainsFunc(f.proxies, func(p netip.Prefix) bool { return p.Contains(peer.Addr().Unmap().WithZone("")) })
	f.sources.RemoveForged(r.Header, trusted)
	places := keysource.Request{Header: r.Header, RawQuery: r.URL.RawQuery, Trusted: trusted}
	if keysource.IsPreflight(r) { // the customer must not pay for it, and the handler might serve it like a GET
		places = keysource.Request{Header: r.Header}
	}
	found := f.sources.Find(places, f.prefixes)
	if found.Text == "" {
		return "", "", contract.Error{Code: contract.InvalidAPIKey}
	}
	return found.Text, "", nil
}

// reveals reports whether a request ID contains anything that r has in place of a key.
func (f *keyFinder) reveals(id string, r *http.Request) bool {
	if len(f.sources) == 0 {
		return false
	}
	secrets := f.sources.Secrets(keysource.Request{Header: r.Header, RawQuery: r.URL.RawQuery})
	return slices.ContainsFunc(secrets, func(secret string) bool { return contract.TellsKey(id, secret) })
}

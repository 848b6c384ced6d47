package route

import (
	"crypto/sha256"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
)

// clientAddress returns the IP address of the client that sent r, or the zero Addr if it is not known. That is the
// address of the peer, unless the peer is a trusted proxy. Then it is the right-most address in X-Forwarded-For that
// is not a trusted proxy, because the client itself may have written what is left of that. If an entry is not an
// address, clientAddress returns the proxy that wrote the entry.
func clientAddress(r *http.Request, trusted []netip.Prefix) netip.Addr {
	addr := parseHop(r.RemoteAddr)
	if !contains(trusted, addr) {
		return addr
	}
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	for _, text := range slices.Backward(hops) {
		if text = strings.TrimSpace(text); text == "" { // a list may have empty elements
			continue
		}
		hop := parseHop(text)
		if !hop.IsValid() {
			return addr
		}
		if addr = hop; !contains(trusted, addr) {
			return addr
		}
	}
	return addr
}

// parseHop returns the IP address in s, which may have a port or brackets. It returns the zero Addr if there is none.
func parseHop(s string) netip.Addr {
	if a, err := netip.ParseAddrPort(s); err == nil {
		return plain(a.Addr())
	}
	if inner, ok := strings.CutPrefix(s, "["); ok {
		s = strings.TrimSuffix(inner, "]")
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Addr{}
	}
	return plain(a)
}

// plain returns the one form in which addresses are compared: IPv4 also for an IPv4 address in IPv6 notation, and no
// zone.
func plain(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }

func contains(networks []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// IsTrusted reports whether the peer that sent r is one of the trusted proxies.
func IsTrusted(r *http.Request, trusted []netip.Prefix) bool {
	return contains(trusted, parseHop(r.RemoteAddr))
}

// AddressKey returns the key under which the client that sent r is counted by its address.
func AddressKey(r *http.Request, trusted []netip.Prefix) string {
	return keyname.AddressKey(clientAddress(r, trusted))
}

// PeerKey returns the key of a connection's remote address.
func PeerKey(remoteAddr string) string { return keyname.AddressKey(parseHop(remoteAddr)) }

// AddressEntry returns the policy's entry for a result of AddressKey. It is zero if there is none.
// tier is that of addresses, which the entry keeps unless it names a tier or an organization.
func AddressEntry(p *policy.Policy, key string, tier *limiter.Tier) policy.Resolution {
	if p.Keys() == 0 {
		return policy.Resolution{}
	}
	return p.ListedIn(sha256.Sum256([]byte(key)), tier)
}

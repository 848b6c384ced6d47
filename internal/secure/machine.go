package secure

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
)

// OnThisMachine reports whether a connection comes from loopback or from another of this machine's own
// addresses. from and to are its two ends, as IP:port. A container or pod counts as a machine.
func OnThisMachine(from, to string) bool {
	ip, ok := ipOf(from)
	if !ok {
		return false
	}
	local, _ := ipOf(to)
	return ip.IsLoopback() || ip == local || isInterfaceAddress(ip)
}

// IsLoopback reports whether address, an IP:port, is on loopback.
func IsLoopback(address string) bool {
	ip, _ := ipOf(address)
	return ip.IsLoopback()
}

func ipOf(address string) (netip.Addr, bool) {
	at, err := netip.ParseAddrPort(address)
	return at.Addr().Unmap(), err == nil
}

// isInterfaceAddress asks the system each time, because addresses come and go. An address with a zone
// never matches: another machine may have the same link-local address on another link.
func isInterfaceAddress(ip netip.Addr) bool {
	addresses, _ := net.InterfaceAddrs() // after an error, no address counts as this machine's
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == ip
	})
}

// IsOwnHost reports whether the Host header of a request can't be a web page's own name. A page can
// make its name resolve to this machine (DNS rebinding), and the browser then lets it read the
// responses. That doesn't work with an IP address, or with a name that the operator has given to this
// machine. g may be nil.
func (g *Guard) IsOwnHost(header string) bool {
	host := strings.ToLower(strings.TrimSuffix(hostOf(header), "."))
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return true
	}
	if header == "" || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	if name, err := os.Hostname(); err == nil && strings.EqualFold(host, name) {
		return true
	}
	return g != nil && g.hasName(host)
}

// hasName reports whether host is one of the port's Hosts, or a name in its certificate.
func (g *Guard) hasName(host string) bool {
	if slices.ContainsFunc(g.Hosts, func(name string) bool { return strings.EqualFold(host, name) }) {
		return true
	}
	own := g.current().certificate
	return own != nil && own.Leaf != nil && own.Leaf.VerifyHostname(host) == nil
}

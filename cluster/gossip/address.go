package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"time"
)

// resolveAddresses sets s.bind from s.Bind, and s.advertise from s.Advertise. Without Advertise it picks an address of the
// machine if Bind is for all interfaces, and else leaves s.advertise zero. s.Resolve and s.Timing must be set: each lookup of a
// name blocks for up to Timing.Lookup. The error names the flag.
func (s *settled) resolveAddresses(ctx context.Context) error {
	host, port, err := splitHostPort(s.Bind)
	if err != nil {
		return fmt.Errorf("--gossip: %q: %w", s.Bind, err)
	}
	if host == "" {
		host = netip.IPv4Unspecified().String()
	}
	ip, err := s.oneAddress(ctx, host)
	if err != nil {
		return fmt.Errorf("--gossip: %w", err)
	}
	s.bind = netip.AddrPortFrom(ip, port)
	switch {
	case s.Advertise != "":
		if s.advertise, err = s.oneAddress(ctx, s.Advertise); err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
		if s.advertise.IsUnspecified() || s.advertise.IsMulticast() {
			return fmt.Errorf("--advertise: other nodes cannot reach the address %s", s.advertise)
		}
	case ip.IsUnspecified():
		addrs, err := net.InterfaceAddrs()
		if err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
		if s.advertise, err = reachable(addrs, ip.Is6()); err != nil {
			return fmt.Errorf("--advertise: %w", err)
		}
	}
	return nil
}

// AnnouncedIP returns the IP at which other nodes reach a member with this Bind and Advertise. It may block to resolve names. Its
// error is that of Start.
func AnnouncedIP(bind, advertise string) (netip.Addr, error) {
	s := withDefaults(Config{Bind: bind, Advertise: advertise})
	err := s.resolveAddresses(context.Background())
	return s.announced(), err
}

// announced returns the IP that others are told. resolveAddresses must have succeeded.
func (s *settled) announced() netip.Addr { return cmp.Or(s.advertise, s.bind.Addr()) }

// oneAddress returns an IP for a host, which may be an IP or a name. Of several it prefers the first of IPv4. It blocks for up to
// Timing.Lookup, and returns an error if the name has no address.
func (s *settled) oneAddress(ctx context.Context, host string) (netip.Addr, error) {
	ips, err := s.lookUp(ctx, host)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%q is not an IP address, and DNS cannot resolve it: %w", host, err)
	}
	for _, ip := range ips {
		if plain(ip).Is4() {
			return plain(ip), nil
		}
	}
	if len(ips) == 0 {
		return netip.Addr{}, fmt.Errorf("%q has no address", host)
	}
	return plain(ips[0]), nil
}

// lookUp returns all current addresses of a host, which may be an IP. It resolves a name each time. That blocks for up to
// Timing.Lookup.
func (s *settled) lookUp(ctx context.Context, host string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timing.Lookup)
	defer cancel()
	return s.Resolve(ctx, host)
}

// OwnAddress returns the address of this machine at which other nodes most likely reach it. That is the first one that its host name has, if
// an interface has it too: in a pod with IPv4 and IPv6 it is of the family that Services have by default. Otherwise it picks
// among the interfaces, IPv4 first and then private addresses. It blocks for up to 2 s, and returns an error if there are only
// loopback and link-local addresses.
func OwnAddress(ctx context.Context) (netip.Addr, error) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return netip.Addr{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	host, _ := os.Hostname()
	named, _ := net.DefaultResolver.LookupHost(ctx, host) // it keeps the order of /etc/hosts; without a name the interfaces decide
	return preferNamed(addrs, named)
}

// preferNamed returns the first of named, which are IPs as text, that is among addrs, the addresses of the interfaces, and is
// neither loopback nor link-local. If there is none, it returns the result of reachable for addrs, with IPv6 allowed.
func preferNamed(addrs []net.Addr, named []string) (netip.Addr, error) {
	for _, name := range named {
		for _, a := range addrs {
			if ip, err := reachable([]net.Addr{a}, true); err == nil && ip.String() == name {
				return ip, nil
			}
		}
	}
	return reachable(addrs, true)
}

// reachable returns the one of addrs, the addresses of this machine's interfaces, that other nodes most likely reach. It prefers
// IPv4 to IPv6, then private addresses to public ones, then the earlier one. It considers IPv6 only if six is true, and never
// loopback or link-local addresses. It returns an error if none is left.
func reachable(addrs []net.Addr, six bool) (netip.Addr, error) {
	var best netip.Addr
	var bestRank int
	for _, a := range addrs {
		n, ok := a.(*net.IPNet)
		if !ok {
			continue
		}
		ip, ok := netip.AddrFromSlice(n.IP)
		ip = plain(ip)
		if !ok || !ip.IsGlobalUnicast() || ip.Is6() && !six {
			continue
		}
		rank := 1
		if ip.IsPrivate() {
			rank += 1
		}
		if ip.Is4() {
			rank += 2
		}
		if rank > bestRank {
			best, bestRank = ip, rank
		}
	}
	if bestRank == 0 {
		return netip.Addr{}, errors.New("no network interface has an address that other nodes can reach: set the address explicitly")
	}
	return best, nil
}

// plain returns ip as IPv4 if it is IPv4 mapped to IPv6, and without its zone, so that equal addresses compare equal.
func plain(ip netip.Addr) netip.Addr { return ip.Unmap().WithZone("") }

// splitHostPort splits host:port. The host may be empty, and the port must be a number from 0 to 65535. The error does not quote
// text.
func splitHostPort(text string) (host string, port uint16, err error) {
	host, digits, err := net.SplitHostPort(text)
	if err != nil {
		return "", 0, errors.New("is not host:port")
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	if err != nil {
		return "", 0, errors.New("the port is not a number from 0 to 65535")
	}
	return host, uint16(n), nil
}

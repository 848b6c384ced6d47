package cli

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/overten/sluice/limiter/keyname"
)

var errRange = errors.New("gateways and proxies count each IPv4 address and each IPv6 /64 network by itself, " +
	"so a range can't be listed or inspected")

// CheckAddressKey returns an error if key is "ip:" and an address or a network, but not in the form
// that gateways and proxies count. The error names that form.
func CheckAddressKey(key string) error {
	prefix, text, _ := strings.Cut(key, ":")
	if !strings.EqualFold(prefix+":", keyname.AddressPrefix) {
		return nil
	}
	network, ok := parseNetwork(text)
	if !ok {
		return nil
	}
	address, hostBits := keyname.PlainAddress(network.Addr()), network.Addr().BitLen()-network.Bits()
	if hostBits > 64 || address.Is4() && hostBits > 0 {
		return errRange
	}
	if counted := keyname.AddressKey(address); counted != key {
		return fmt.Errorf("gateways and proxies count this address as %s, so use that key", counted)
	}
	return nil
}

var zerosBeforeDigit = regexp.MustCompile(`\b0+(\d)`)

// parseNetwork parses a network, or an address as a network of one. It accepts leading zeros,
// brackets, a zone and a port.
func parseNetwork(text string) (network netip.Prefix, ok bool) {
	text = zerosBeforeDigit.ReplaceAllString(strings.TrimSpace(text), "$1")
	if network, err := netip.ParsePrefix(text); err == nil {
		return network, true
	}
	address, err := netip.ParseAddr(strings.Trim(text, "[]"))
	if err != nil {
		withPort, _ := netip.ParseAddrPort(text)
		address = withPort.Addr()
	}
	return netip.PrefixFrom(address, address.BitLen()), address.IsValid()
}

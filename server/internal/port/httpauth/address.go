package httpauth

import (
	"net/netip"
	"strings"

	"github.com/overten/sluice/limiter/keyname"
)

// keyOfAddress returns the key under which to count sent, which begins with keyname.AddressPrefix.
// It returns "" unless the gateway says, with address=1 in the query, that it wrote sent itself. A
// header couldn't say that, because some gateways pass on all of a client's headers.
func keyOfAddress(sent string, byGateway bool) string {
	if !byGateway {
		return ""
	}
	address, err := netip.ParseAddr(strings.TrimPrefix(sent, keyname.AddressPrefix))
	if err != nil || address.Is4() { // nginx has "unix:" for a client on a Unix socket
		return sent
	}
	return keyname.AddressKey(address)
}

package secure_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/overten/sluice/internal/secure"
)

func TestOnlyThisMachinesAddressesAreOnIt(t *testing.T) {
	const port = "198.51.100.1:7090"
	want := map[string]bool{"127.0.0.9:1": true, "198.51.100.1:1": true, "198.51.100.2:1": false, "[2001:db8::1]:1": false, "": false, "pipe": false}
	own, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range own {
		want[netip.AddrPortFrom(netip.MustParsePrefix(a.String()).Addr(), 1).String()] = true
	}
	for from, local := range want {
		if secure.OnThisMachine(from, port) != local {
			t.Errorf("%q: want %v", from, local)
		}
	}
	if secure.OnThisMachine("", "") {
		t.Error("two unknown addresses are not the same machine")
	}
}

package gossip

import (
	"net"
	"testing"
)

func TestOwnAddressIsTheFirstOfTheHostName(t *testing.T) {
	for _, c := range []struct {
		want              string
		interfaces, named []string
	}{
		{"10.1.0.5", []string{"127.0.0.1", "fd00::5", "10.1.0.5"}, []string{"10.1.0.5", "fd00::5"}},
		{"fd00::5", []string{"127.0.0.1", "10.1.0.5", "fd00::5"}, []string{"fd00::5", "10.1.0.5"}},
		{"fd00::5", []string{"::1", "169.254.172.2", "fe80::1", "fd00::5"}, nil},
		{"10.1.0.5", []string{"127.0.0.1", "10.1.0.5"}, []string{"127.0.0.1", "192.0.2.1"}},
	} {
		var addrs []net.Addr
		for _, ip := range c.interfaces {
			addrs = append(addrs, &net.IPNet{IP: net.ParseIP(ip)})
		}
		if got, err := preferNamed(addrs, c.named); err != nil || got.String() != c.want {
			t.Errorf("interfaces %v, host name %v: %v, %v; want %s", c.interfaces, c.named, got, err, c.want)
		}
	}
}

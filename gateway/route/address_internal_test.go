package route

import (
	"net/http"
	"net/netip"
	"testing"
)

func TestAddressKey(t *testing.T) {
	for s, want := range map[string]string{
		"203.0.113.7:80": "ip:203.0.113.7", "203.0.113.7": "ip:203.0.113.7", "[::ffff:203.0.113.7]:80": "ip:203.0.113.7",
		"[2001:db8:1:2:3::4%eth0]:80": "ip:2001:db8:1:2::/64", "2001:db8:1:2::9": "ip:2001:db8:1:2::/64", "[2001:db8::1]": "ip:2001:db8::/64",
		"64:ff9b::203.0.113.7": "ip:203.0.113.7", "64:ff9b:1:5::cb00:7107": "ip:203.0.113.7", "64:ff9b:2::cb00:7107": "ip:64:ff9b:2::/64",
		"::1": "ip:::/64", "@": "ip:unknown", "": "ip:unknown", "[": "ip:unknown",
	} {
		if got := PeerKey(s); got != want {
			t.Errorf("%q: %s, want %s", s, got, want)
		}
	}
}

func TestClientAddressBehindTrustedProxies(t *testing.T) {
	for _, test := range []struct {
		name, want string
		hops       []string
	}{
		{"all are trusted", "10.0.0.3", []string{"10.0.0.3", " 10.0.0.2"}},
		{"nobody is named", "10.0.0.1", nil},
		{"an entry is no address", "10.0.0.2", []string{"203.0.113.7, nonsense,10.0.0.2"}},
		{"the last is no address", "10.0.0.1", []string{"203.0.113.7", "unknown"}},
		{"empty elements", "203.0.113.7", []string{"192.0.2.1, 203.0.113.7, ,10.0.0.2, ", ""}},
	} {
		r := &http.Request{RemoteAddr: "10.0.0.1:1", Header: http.Header{"X-Forwarded-For": test.hops}}
		got := clientAddress(r, []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")})
		if got.String() != test.want {
			t.Errorf("%s: address is %v, want %s", test.name, got, test.want)
		}
	}
}

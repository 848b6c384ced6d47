package address

import (
	"slices"
	"strings"
	"testing"

	_ "google.golang.org/grpc" // registers the resolvers of dns, passthrough and unix
)

// wants checks that err has the text want, or is nil if want is "".
func wants(t *testing.T, address string, err error, want string) {
	t.Helper()
	if err == nil && want != "" {
		t.Errorf("%q was accepted, want the error %q", address, want)
	}
	if err != nil && (want == "" || err.Error() != want) {
		t.Errorf("%q: got %q, want %q", address, err, want)
	}
}

func TestListen(t *testing.T) {
	for address, want := range map[string]string{
		"127.0.0.1:7070": "", ":7070": "", "[::]:0": "", "localhost:0": "", ":http": "", "[fe80::1%eth0]:7070": "", "node_1.example.:7070": "",

		"":                      "is empty: write host:port, such as 127.0.0.1:7070",
		"7071":                  `"7071" is a port without a host: write 127.0.0.1:7071`,
		"0.0.0.0":               `"0.0.0.0" has no port: write 0.0.0.0:7070`,
		"0.0.0.0:":              `"0.0.0.0:" has no port: write 0.0.0.0:7070`,
		"127.0.0.1:99999":       `"127.0.0.1:99999" has a port that is not from 1 to 65535: write 127.0.0.1:7070`,
		"127.0.0.1:-1":          `"127.0.0.1:-1" has a port that is not a number: write 127.0.0.1:7070`,
		"http://127.0.0.1:7071": `"http://127.0.0.1:7071" is a URL: write 127.0.0.1:7071`,
		"*:7071":                `"*:7071" contains '*': write :7071`,
		"::":                    `"::" is an IPv6 address without brackets and a port: write [::]:7070`,
		"127.0.0.1:7071,":       `"127.0.0.1:7071," has a port that is not a number: write 127.0.0.1:7071`,
		`"127.0.0.1:7071"`:      `"\"127.0.0.1:7071\"" contains '"': write 127.0.0.1:7071`,
		"a b:7071":              `"a b:7071" contains a space (separate addresses with commas): write host:port, such as 127.0.0.1:7070`,
		"$(IP):7071":            `"$(IP):7071" contains '$': write host:port, such as 127.0.0.1:7070`,
	} {
		wants(t, address, Listen(address, "7070"), want)
	}
}

func TestDial(t *testing.T) {
	host, port, err := Dial("[::1]:7946", "7946")
	if host != "::1" || port != 7946 || err != nil {
		t.Errorf("got %q, %d, %v", host, port, err)
	}
	for address, want := range map[string]string{
		":7946":         `":7946" has no host: write :7946`,
		"seed:0":        `"seed:0" has a port that is not from 1 to 65535: write seed:7946`,
		"seed":          `"seed" has no port: write seed:7946`,
		"seed:7946/":    `"seed:7946/" contains a path: write seed:7946`,
		"tcp://seed:80": `"tcp://seed:80" is a URL: write seed:80`,
	} {
		_, _, err := Dial(address, "7946")
		wants(t, address, err, want)
	}
}

func TestHost(t *testing.T) {
	for host, want := range map[string]string{
		"10.0.0.1": "", "fd00::1": "", "node-1.example": "",

		"10.0.0.1:7946":   `"10.0.0.1:7946" is not a valid host: write 10.0.0.1`,
		"http://10.0.0.1": `"http://10.0.0.1" is a URL: write 10.0.0.1`,
		"[fd00::1]":       `"[fd00::1]" is not a valid host: write fd00::1`,
		"a b":             `"a b" contains a space: use a host name or an IP address`,
		"":                `"" is empty: use a host name or an IP address`,
	} {
		wants(t, host, Host(host), want)
	}
}

func TestTarget(t *testing.T) {
	for target, want := range map[string]string{
		"127.0.0.1:7070": "", "[::1]:7070": "", ":7070": "", "dns:///sluice:7070": "", "dns:sluice:7070": "", "dns://10.0.0.10/sluice:7070": "",
		"unix:/run/sluice.sock": "", "unix:sluice.sock": "", "unix:///run/sluice.sock": "", "unix-abstract:sluice": "",
		"passthrough:///127.0.0.1:7070": "", "passthrough:///unix:/run/sluice.sock": "", "DNS:///sluice:7070": "", "mine:///whatever": "",

		"http://127.0.0.1:7071":   `"http://127.0.0.1:7071" is a URL: write 127.0.0.1:7071`,
		"grpc://sluice/":          `"grpc://sluice/" is a URL: write sluice:7070`,
		"https://sluice:7071":     `"https://sluice:7071" is a URL: write sluice:7071, and turn on TLS`,
		"redis://:secret@sluice":  `"redis://...@sluice" is a URL: write sluice:7070`,
		"me:secret@sluice:7070":   `"...@sluice:7070" contains a user name: write sluice:7070`,
		"sluice:7070?key=secret":  `"sluice:7070?..." contains a path: write sluice:7070`,
		"sluice":                  `"sluice" has no port: write sluice:7070`,
		"sluice:0":                `"sluice:0" has a port that is not from 1 to 65535: write sluice:7070`,
		"localhost:7070/":         `"localhost:7070/" contains a path: write localhost:7070`,
		"dns:///sluice":           `"dns:///sluice" has no port: write dns:///sluice:7070`,
		"dns://sluice:7070":       `"dns://sluice:7070" has a DNS server but no host: write dns:///sluice:7070`,
		"dns:///http://sluice:80": `"dns:///http://sluice:80" is a URL: write dns:///sluice:80`,
		"passthrough://sluice:1":  `"passthrough://sluice:1" is empty: write passthrough:///sluice:1`,
		"passthrough:///sluice":   `"passthrough:///sluice" has no port: write passthrough:///sluice:7070`,
		"unix://run/sluice.sock":  `"unix://run/sluice.sock" has a host in front of its path: write unix:///run/sluice.sock`,
		"unix:":                   `"unix:" has no address to connect to`,
	} {
		err := Target(target, TargetOptions{UsualPort: "7070", Resolves: func(scheme string) bool { return scheme == "mine" }})
		wants(t, target, err, want)
	}
}

// With AnyPort a target needs no port: TLS uses 443, and a dialer of the caller's own may know any name.
func TestTargetWithAnyPort(t *testing.T) {
	for _, target := range []string{"sluice.example", "dns:///sluice.example", "passthrough:///bufnet", "10.0.0.1", "[::1]"} {
		if err := Target(target, TargetOptions{UsualPort: "7070", AnyPort: true}); err != nil {
			t.Error(err)
		}
	}
	for _, target := range []string{"https://sluice.example", "sluice.example:", "sluice.example:99999", "sluice.example/", ""} {
		if Target(target, TargetOptions{UsualPort: "7070", AnyPort: true}) == nil {
			t.Errorf("%q was accepted", target)
		}
	}
}

func TestList(t *testing.T) {
	for list, want := range map[string][]string{
		"a:1, ,b:2,":      {"a:1", "b:2"},
		" a:1\n\tb:2\r\n": {"a:1", "b:2"},
		" , \n":           nil,
		"":                nil,
	} {
		if got := List(list); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", list, got, want)
		}
	}
}

// For any input no check panics, and no error shows the text in front of an @.
func FuzzTarget(f *testing.F) {
	for _, s := range []string{"a:1", "http://u:secret@h:1/?q#f", "dns:///[::1", "unix:@", "://", "%zz://x", "[", "]:1", "@:@"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		target := "secret:secret@" + s
		_, _, dial := Dial(target, "7070")
		for _, err := range []error{Target(target, TargetOptions{UsualPort: "7070"}), Listen(target, "7070"), Host(target), dial} {
			if err == nil || !strings.Contains(s, "secret") && strings.Contains(err.Error(), "secret") {
				t.Errorf("%q: %v", target, err)
			}
		}
	})
}

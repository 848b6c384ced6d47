package server

import (
	"net"
	"testing"
)

func TestStatusURL(t *testing.T) {
	for _, c := range []struct {
		listens, public string
		encrypted       bool
		want            string
	}{
		{"127.0.0.1", "10.0.0.2:7946", false, "http://127.0.0.1:7090/statusz"},
		{"0.0.0.0", "10.0.0.2:7946", false, "http://10.0.0.2:7090/statusz"},
		{"::", "[fd00::2]:7946", false, "http://[fd00::2]:7090/statusz"},
		{"::", "node-1:7090", true, "https://node-1:7090/statusz"},
	} {
		if got := statusURL(&net.TCPAddr{IP: net.ParseIP(c.listens), Port: 7090}, c.public, c.encrypted); got != c.want {
			t.Errorf("%s, want %s", got, c.want)
		}
	}
}

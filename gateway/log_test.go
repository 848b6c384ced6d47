package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

func TestRequestID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan string, 1)
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(contract.HeaderRequestID, "the-upstreams-own")
			seen <- r.Header.Get(contract.HeaderRequestID)
		}})
		for sent, kept := range map[string]bool{
			"abc-1.2_3": true, "": false, "no spaces": false, strings.Repeat("x", 129): false, free: false,
		} {
			res := r.request(t, "GET", "/", pro, nil, header{contract.HeaderRequestID, sent}, header{"Connection", "X-Request-Id"})
			res.wantHeaders(t)
			got := res.header.Get(contract.HeaderRequestID)
			if up := <-seen; up != got {
				t.Errorf("client got %q, upstream %q", got, up)
			}
			if kept && got != sent || !kept && len(got) != 32 {
				t.Errorf("sent %q, got %q", sent, got)
			}
		}
		if strings.Contains(r.logs.String(), free) {
			t.Error("a key that was sent as a request id is in the log")
		}
	})
}

// The log never contains an API key, wherever the client or the upstream puts it.
func TestKeyIsNeverLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, prefixes := range [][]string{{"sk_live_"}, {"sk_"}, nil} {
			testKeyIsNeverLogged(t, prefixes)
		}
	})
}

// The standard library quotes an upstream's broken trailer in its own log lines.
func TestKeyInATrailerIsNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{raw: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nno trailer " + free + "\r\n\r\n"})
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", pro)
		io.Copy(io.Discard, conn) // the answer breaks off
		if log := r.logs.String(); !strings.Contains(log, "no trailer sk_live_…") || strings.Contains(log, free) {
			t.Errorf("log is %s", log)
		}
	})
}

func testKeyIsNeverLogged(t *testing.T, prefixes []string) {
	r := newRig(t, setup{config: func(c *config.Config) { c.KeyPrefixes = prefixes }, upstream: func(w http.ResponseWriter, r *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprintf(conn, "nonsense %s\r\n\r\n", r.Header.Get("Authorization"))
		conn.Close()
	}})
	for _, key := range []string{free, pro, revoked, unlisted, "sk_live_%"} {
		other := pro
		if prefixes == nil {
			other = url.PathEscape(key) // nothing else shows that this is a key
		}
		for _, path := range []string{"/verify", "/keys/" + other + "/x?key=" + other, "/run"} {
			r.request(t, "POST", path, key, nil, header{contract.HeaderRequestID, "a-" + key})
			r.request(t, "POST", path, key, strings.NewReader(strings.Repeat("x", 2000)))
		}
	}
	if log := r.logs.String(); strings.Contains(log, "sk_live_test") {
		t.Errorf("there is a key in the log: %s", log)
	}
	if r.logs.count("request") == 0 || r.logs.count("upstream failed") == 0 {
		t.Errorf("the log lacks what it should have: %s", r.logs)
	}
}

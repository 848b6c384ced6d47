package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/gateway/config"
)

// Headers that describe the client pass only from trusted proxies, in whatever spelling they are sent.
func TestHeadersOfProxies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan *http.Request, 1)
		names := []string{
			"Forwarded", "X-Forwarded-Prefix", "X-Forwarded-Port", "X-Forwarded-Ssl", "X-Forwarded-Scheme", "X-Forwarded-Server",
			"X-Forwarded-Uri", "X-Forwarded-Client-Cert", "X-Real-Ip", "True-Client-Ip", "X-Client-Ip", "X-Cluster-Client-Ip",
			"Cf-Connecting-Ip", "X-Original-Url", "X-Original-Host", "X-Rewrite-Url", "X-Envoy-External-Address", "Client-Cert", "Remote-User",
			"Forwarded-For", "Fastly-Client-Ip", "X-Vercel-Forwarded-For", "Cloudfront-Viewer-Address", "X-Remote-Addr",
		}
		for _, trusted := range []bool{false, true} {
			r := newRig(t, setup{
				config: func(c *config.Config) {
					if trusted {
						c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
					}
				},
				upstream: func(_ http.ResponseWriter, r *http.Request) {
					io.Copy(io.Discard, r.Body)
					seen <- r
				},
			})
			for _, connection := range []string{"X-Mine", strings.Join(names, ", ")} {
				headers := []header{{"Connection", connection}, {"Proxy", "forged"}, {"X-Kept", "1"}}
				for _, name := range names {
					headers = append(headers, header{name, "of a proxy"})
					if other := strings.Replace(name, "-", "_", 1); other != name {
						headers = append(headers, header{other, "forged"})
					}
				}
				r.request(t, "GET", "/", pro, nil, headers...)
				h := (<-seen).Header
				for _, name := range names {
					want := ""
					if trusted {
						want = "of a proxy"
					}
					if got := strings.Join(h.Values(name), "|"); got != want {
						t.Errorf("trusted %v, Connection %q: %s is %q, want %q", trusted, connection, name, got, want)
					}
				}
				if s := fmt.Sprint(h); strings.Contains(s, "forged") || h.Get("X-Kept") != "1" {
					t.Errorf("trusted %v: the upstream got %v", trusted, h)
				}
			}
		}
	})
}

// The upstream gets the request's trailer, but without such headers.
func TestTrailerOfTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan *http.Request, 1)
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			seen <- r
		}})
		conn := r.dial(t)
		fmt.Fprintf(conn, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nTransfer-Encoding: chunked\r\nTrailer: X-Real-IP, X-Sum\r\n"+
			"Connection: close\r\n\r\n1\r\nx\r\n0\r\nX-Real-IP: forged\r\nX-Sum: 1\r\nX-Forwarded-For: forged\r\n\r\n", pro)
		io.Copy(io.Discard, conn)
		got := <-seen
		if _, ok := got.Trailer["X-Real-Ip"]; ok || strings.Contains(fmt.Sprint(got.Trailer, got.Header), "forged") || got.Trailer.Get("X-Sum") != "1" {
			t.Errorf("the upstream got the trailer %v and the headers %v", got.Trailer, got.Header)
		}
	})
}

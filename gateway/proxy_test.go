package gateway_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/limiter/contract"
)

func TestUpstreamRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan *http.Request, 1)
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r }})
		r.request(t, "POST", "/a%20b/c?x=1", pro, nil,
			header{"X-Forwarded-For", "1.2.3.4"}, header{"X-Forwarded-Proto", "https"}, header{"Forwarded", "for=1.2.3.4"},
			header{"Connection", "X-Hop"}, header{"X-Hop", "1"}, header{"X-Mine", "2"})
		got := <-seen
		for name, want := range map[string]string{
			"Authorization": "Bearer " + pro, "X-Mine": "2", "X-Hop": "", "Forwarded": "",
			"X-Forwarded-For": "127.0.0.1", "X-Forwarded-Proto": "http", "X-Forwarded-Host": strings.TrimPrefix(r.url, "http://"),
		} {
			if v := strings.Join(got.Header.Values(name), "|"); v != want {
				t.Errorf("%s is %q, want %q", name, v, want)
			}
		}
		if got.RequestURI != "/a%20b/c?x=1" {
			t.Errorf("request is for %s", got.RequestURI)
		}
	})
}

// The upstream gets the query byte for byte, even if Go's parser does not understand it.
func TestQueryPassesAsItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan string, 1)
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.RequestURI }})
		for _, uri := range []string{"/x?filter=a;b&z=1&a=2", "/x?q=100%&z=1&a=2", "/x?sig=%zz", "/x?b=1&a=%2f", "/x?", "/x"} {
			conn := r.dial(t)
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: close\r\n\r\n", uri, pro)
			io.Copy(io.Discard, conn)
			if got := <-seen; got != uri {
				t.Errorf("%s arrived as %s", uri, got)
			}
		}
	})
}

// Clients cannot forge the gateway's headers with underscores, which servers for CGI and WSGI read as hyphens.
func TestOwnHeadersHaveOneSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan http.Header, 1)
		for _, trusted := range [][]netip.Prefix{nil, {netip.MustParsePrefix("127.0.0.1/32")}} {
			r := newRig(t, setup{
				config:   func(c *config.Config) { c.TrustedProxies = trusted },
				upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header },
			})
			r.request(t, "POST", "/run", pro, nil, header{"X_Forwarded_For", "forged"}, header{"x_forwarded-for", "forged"},
				header{"X_FORWARDED_HOST", "forged"}, header{"X-Forwarded_Proto", "forged"}, header{"X_Request_Id", "forged"},
				header{"X_RateLimit_Lease", "forged"}, header{"X_Mine", "kept"})
			h := <-seen
			if s := fmt.Sprint(h); strings.Contains(s, "forged") || !strings.Contains(s, "kept") {
				t.Errorf("trusted %v: the upstream got %v", trusted, h)
			}
			for _, name := range []string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Request-Id", gateway.LeaseHeader} {
				if n := len(h.Values(name)); n != 1 {
					t.Errorf("trusted %v: the upstream got %d of %s", trusted, n, name)
				}
			}
		}
	})
}

func TestTrustedProxyIsBelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan http.Header, 1)
		r := newRig(t, setup{
			config:   func(c *config.Config) { c.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")} },
			upstream: func(_ http.ResponseWriter, r *http.Request) { seen <- r.Header },
		})
		r.request(t, "GET", "/", pro, nil, header{"X-Forwarded-For", "1.2.3.4"},
			header{"X-Forwarded-Proto", "https"}, header{"X-Forwarded-Host", "api.example"})
		h := <-seen
		got := h.Get("X-Forwarded-For") + " " + h.Get("X-Forwarded-Proto") + " " + h.Get("X-Forwarded-Host")
		if want := "1.2.3.4, 127.0.0.1 https api.example"; got != want {
			t.Errorf("forwarded is %q, want %q", got, want)
		}
	})
}

// The gateway replaces the upstream's headers about limits, and passes on the rest.
func TestUpstreamResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const text = "as it is"
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		io.WriteString(z, text)
		z.Close()
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			h := w.Header()
			h.Set("X-RateLimit-Limit", "1")
			h.Set("X-RateLimit-Remaining", "1")
			h.Set("X-RateLimit-Reset", "1")
			h.Set("Retry-After", "7")
			h.Set("ETag", `"v1"`)
			switch r.URL.Path {
			case "/gzip":
				h.Set("Content-Encoding", "gzip")
				w.Write(packed.Bytes())
			case "/304":
				w.WriteHeader(http.StatusNotModified)
			case "/302":
				http.Redirect(w, r, fmt.Sprintf("http://%s/elsewhere", r.Context().Value(http.LocalAddrContextKey)), http.StatusFound)
			case "/201":
				w.WriteHeader(http.StatusCreated)
				io.WriteString(w, text)
			default:
				io.WriteString(w, text)
			}
		}})
		tests := []struct {
			method, path string
			status       int
			body         string
		}{
			{"GET", "/", 200, text}, {"HEAD", "/", 200, ""}, {"GET", "/304", 304, ""},
			{"POST", "/201", 201, text}, {"POST", "/302", 302, ""}, {"GET", "/gzip", 200, packed.String()},
		}
		for _, test := range tests {
			res := r.request(t, test.method, test.path, enterprise, nil)
			res.wantHeaders(t)
			if res.status != test.status || string(res.body) != test.body || res.err != nil {
				t.Errorf("%s %s: status %d, %q, %v", test.method, test.path, res.status, res.body, res.err)
			}
			if got := res.header.Get("Location"); (got == "/elsewhere") != (test.status == 302) {
				t.Errorf("%s %s: Location is %q", test.method, test.path, got)
			}
			if got := res.number(t, contract.HeaderLimit); got != 600 {
				t.Errorf("%s %s: limit is %d, want 600", test.method, test.path, got)
			}
			if res.header.Get("ETag") != `"v1"` || res.header.Get("Retry-After") != "7" {
				t.Errorf("%s %s: headers are %v", test.method, test.path, res.header)
			}
		}
	})
}

func TestUpstreamErrors(t *testing.T) {
	const own = `{ "success": false, "error": "not_found", "message": "No such run." }`
	gzipped := func(s string) string {
		var b bytes.Buffer
		z := gzip.NewWriter(&b)
		io.WriteString(z, s)
		z.Close()
		return b.String()
	}
	long := `{"success":false,"error":"not_found","message":"` + strings.Repeat("x", 64<<10) + `"}`
	tests := []struct {
		name     string
		method   string
		status   int
		encoding string
		body     string
		want     contract.Code // empty: it passes untouched
	}{
		{"own", "GET", 404, "", own, ""},
		{"own in gzip", "GET", 404, "gzip", gzipped(own), ""},
		{"own, another status", "GET", 400, "", own, contract.InvalidRequest},
		{"own, one member more", "GET", 404, "", `{"success":false,"error":"not_found","message":"","trace":"x"}`, contract.NotFound},
		{"own, too long", "GET", 404, "", long, contract.NotFound},
		{"own in gzip, too long", "GET", 404, "gzip", gzipped(long), contract.NotFound},
		{"own, padded", "GET", 404, "", own + strings.Repeat(" ", 64<<10), contract.NotFound},
		{"own in gzip, padded", "GET", 404, "gzip", gzipped(own + strings.Repeat(" ", 64<<10)), contract.NotFound},
		{"own in an unknown encoding", "GET", 404, "compress", own, contract.NotFound},
		{"no gzip", "GET", 404, "gzip", own, contract.NotFound},
		{"two codes of one status", "GET", 400, "", `{"success":false,"error":"preflight_failed","message":"x"}`, ""},
		{"trace", "POST", 500, "", "Traceback: ...", contract.InternalError},
		{"gateway's timeout", "GET", 504, "", "<html>", contract.UpstreamError},
		{"status that the contract lacks", "GET", 418, "", "", contract.InvalidRequest},
		{"no capacity", "GET", 503, "", "", contract.ServiceUnavailable},
		{"limited", "GET", 429, "", "slow down", contract.RateLimitExceeded},
		{"head", "HEAD", 404, "", own, ""},
		{"head, status that the contract lacks", "HEAD", 418, "", "", contract.InvalidRequest},
		{"run", "RUN", 422, "", "bad", contract.ValidationError},
	}
	for _, test := range tests {
		runInBubble(t, test.name, func(t *testing.T) {
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "text/x-own")
				w.Header().Set("Www-Authenticate", "Bearer")
				w.Header().Set("Trailer", "X-Trace")
				defer w.Header().Set("X-Trace", "a stack")
				if test.encoding != "" {
					w.Header().Set("Content-Encoding", test.encoding)
				}
				w.WriteHeader(test.status)
				io.WriteString(w, test.body)
			}})
			method, path := test.method, "/"
			if method == "RUN" {
				method, path = "POST", "/run"
			}
			res := r.request(t, method, path, free, nil)
			if test.status == http.StatusTooManyRequests { // Sluice's reset says nothing about the upstream's limit
				res.wantUncounted(t)
			} else {
				res.wantHeaders(t)
			}
			if res.header.Get("Www-Authenticate") != "Bearer" {
				t.Error("a header of the upstream is lost")
			}
			if method == "HEAD" {
				if want := (contract.Error{Code: test.want}).Status(); test.want != "" && res.status != want || test.want == "" && res.status != test.status {
					t.Errorf("status %d", res.status)
				}
				return
			}
			if test.want == "" {
				if res.status != test.status || string(res.body) != test.body || res.header.Get("Content-Type") != "text/x-own" {
					t.Errorf("status %d, %q, %v", res.status, res.body, res.header)
				}
				return
			}
			res.wantErrorBody(t, test.want)
			if e := res.header.Get("Content-Encoding"); e != "" || len(res.trailer) > 0 {
				t.Errorf("Content-Encoding is %q, the trailer %v", e, res.trailer)
			}
			wait := res.header.Get(contract.HeaderRetryAfter)
			if due := res.status == 429 || res.status == 503; due != (wait != "") {
				t.Errorf("Retry-After is %q", wait)
			}
		})
	}
}

// HTTP clients act by themselves on some statuses that the contract lacks. At a 416 a download that is resumed knows that
// it has all.
func TestStatusesForHTTPClientsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const own = `{"success":false,"error":"invalid_request","message":"own words"}`
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/range":
				http.ServeContent(w, r, "x.bin", time.Time{}, strings.NewReader("12345"))
			case "/match":
				http.Error(w, "a stack", http.StatusPreconditionFailed)
			case "/expect":
				w.WriteHeader(http.StatusExpectationFailed)
				io.WriteString(w, own)
			}
		}})
		for _, test := range []struct {
			method, path string
			status       int
			size         string
		}{
			{"GET", "/range", 416, "bytes */5"}, {"HEAD", "/range", 416, "bytes */5"}, {"GET", "/match", 412, ""}, {"GET", "/expect", 417, ""},
		} {
			res := r.request(t, test.method, test.path, pro, nil, header{"Range", "bytes=5-"})
			res.wantHeaders(t)
			body, ok := contract.ParseBody(res.body)
			if res.status != test.status || res.header.Get("Content-Range") != test.size ||
				test.method != "HEAD" && (!ok || body.Error != contract.InvalidRequest) || (test.path == "/expect") != (string(res.body) == own) {
				t.Errorf("%s %s: status %d, Content-Range %q, %q", test.method, test.path, res.status, res.header.Get("Content-Range"), res.body)
			}
		}
	})
}

// The gateway does not add a Content-Type to a response without one.
func TestAnswerWithoutAType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{raw: "HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\n<html>"})
		res := r.request(t, "GET", "/", free, nil)
		if got := res.header.Values("Content-Type"); string(res.body) != "<html>" || len(got) != 0 {
			t.Errorf("body %q, Content-Type %q", res.body, got)
		}
	})
}

func TestRetryAfterOfTheUpstreamStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", "99")
			http.Error(w, "busy", http.StatusServiceUnavailable)
		}})
		res := r.request(t, "GET", "/", free, nil)
		res.wantError(t, contract.ServiceUnavailable)
		if got := res.header.Get("Retry-After"); got != "99" {
			t.Errorf("Retry-After is %s, want the upstream's", got)
		}
	})
}

func TestUpstreamDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{at: nowhere})
		res := r.request(t, "POST", "/run", free, strings.NewReader("x"))
		res.wantError(t, contract.UpstreamError)
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use", n)
		}
		if log := r.logs.String(); !strings.Contains(log, res.header.Get(contract.HeaderRequestID)) || r.logs.count("upstream failed") != 1 {
			t.Errorf("log is %s", log)
		}
		for range 20 { // an outage is no line for each request
			r.request(t, "GET", "/", enterprise, nil).wantError(t, contract.UpstreamError)
		}
		if n := r.logs.count("upstream failed"); n != 1 {
			t.Errorf("%d lines", n)
		}
	})
}

// The log says what to do when --upstream has the wrong scheme, or a certificate of an authority that is not trusted.
func TestUpstreamWithAnotherScheme(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := newMemoryNetwork(t)
		encrypted, plain := newUpstream(t, network, http.NotFound), newUpstream(t, network, http.NotFound)
		encrypted.Config.ErrorLog = log.New(io.Discard, "", 0)
		encrypted.StartTLS()
		plain.Start()
		for at, remedy := range map[string]string{
			encrypted.URL: "(set SSL_CERT_FILE to",
			"https://" + plain.Listener.Addr().String(): "use http:// in --upstream)",
		} {
			r := newRig(t, setup{network: network, at: at})
			r.request(t, "GET", "/", pro, nil).wantError(t, contract.UpstreamError)
			if !strings.Contains(r.logs.String(), remedy) {
				t.Errorf("%s: the log lacks %q:\n%s", at, remedy, r.logs)
			}
		}
	})
}

func TestUploadThatGrowsTooLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := make(chan int64, 1)
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) {
			n, err := io.Copy(io.Discard, r.Body)
			if err != nil {
				n = -1
			}
			got <- n
		}})
		for size, want := range map[int]int64{1024: 1024, 1025: -1, 1 << 20: -1} {
			for path, key := range map[string]string{"/run": free, "/public": ""} {
				// A reader of another type than those that net/http knows has no length.
				body := io.MultiReader(strings.NewReader(strings.Repeat("x", size)))
				res := r.request(t, "POST", path, key, body)
				if want < 0 {
					res.wantError(t, contract.PayloadTooLarge)
				} else if res.status != 200 {
					t.Errorf("%d bytes: status %d, %s", size, res.status, res.body)
				}
				if n := <-got; n != want {
					t.Errorf("%d bytes: the upstream got %d, want %d", size, n, want)
				}
			}
		}
		if n := r.inUse(t, free); n != 0 {
			t.Errorf("%d runs in use", n)
		}
	})
}

func TestUploadThatIsBroken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body) }})
		conn := r.dial(t)
		fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nTransfer-Encoding: chunked\r\n\r\nnonsense\r\n", free)
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b, _ := io.ReadAll(res.Body)
		result{status: res.StatusCode, header: res.Header, body: b}.wantError(t, contract.InvalidRequest)
		r.waitInUse(t, free, 0)
	})
}

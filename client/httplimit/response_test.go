package httplimit_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// served returns the response of h to a request over a real connection.
func served(t *testing.T, h http.Handler) *http.Response {
	t.Helper()
	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)
	req, err := http.NewRequestWithContext(context.Background(), "GET", srv.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "sk_live_1")
	res, err := srv.Client().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { res.Body.Close() })
	return res
}

// httputil.ReverseProxy removes all headers after early hints, and adds those of its upstream.
func TestHeadersThroughAReverseProxy(t *testing.T) {
	for _, hints := range []bool{false, true} {
		upstream := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if hints {
				w.WriteHeader(http.StatusEarlyHints)
			}
			w.Header().Set(contract.HeaderLimit, "7")
			w.Header().Set(contract.HeaderRequestID, r.Header.Get(contract.HeaderRequestID))
			io.WriteString(w, "fine")
		}))
		defer upstream.Close()
		to, err := url.Parse(upstream.URL)
		if err != nil {
			t.Fatal(err)
		}
		proxy := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(to) }}
		res := served(t, limited(t, clienttest.New(t).Client(), config(), proxy.ServeHTTP))
		wantLimit(t, res.Header, "60", "59")
	}
}

func TestNestedMiddlewaresShowTheTightest(t *testing.T) {
	hints := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusEarlyHints) }
	for _, limits := range [][2]uint32{{2, 100}, {100, 2}} {
		for _, handler := range []http.HandlerFunc{nil, hints} {
			outer, inner := clienttest.New(t), clienttest.New(t)
			outer.Limit(apiKey, limits[0])
			inner.Limit(apiKey, limits[1])
			api := limited(t, outer.Client(), config(), limited(t, inner.Client(), config(), handler).ServeHTTP)
			wantLimit(t, served(t, api).Header, "2", "1")
			inner.Deny(apiKey, time.Second)
			wantLimit(t, served(t, api).Header, strconv.Itoa(int(limits[1])), "0")
		}
	}
}

func TestHeadersAreOnEveryAnswerOfTheHandler(t *testing.T) {
	for name, handler := range map[string]http.HandlerFunc{
		"an error":   func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no", http.StatusTeapot) },
		"a redirect": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/new", http.StatusFound) },
		"no headers": func(w http.ResponseWriter, _ *http.Request) { clear(w.Header()) },
		"a panic": func(w http.ResponseWriter, _ *http.Request) {
			clear(w.Header())
			panic("a bug")
		},
	} {
		t.Run(name, func(t *testing.T) {
			api := limited(t, clienttest.New(t).Client(), config(), handler)
			recovering := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				defer func() {
					if recover() != nil {
						http.Error(w, "sorry", http.StatusInternalServerError)
					}
				}()
				api.ServeHTTP(w, r)
			})
			wantLimit(t, serve(recovering, request(http.MethodGet)).Result().Header, "60", "59")
		})
	}
}

func TestRefuse(t *testing.T) {
	limiter := clienttest.New(t)
	limiter.Deny(apiKey, time.Second)
	cfg := config()
	for name, test := range map[string]struct {
		refuse func(http.ResponseWriter, *http.Request, contract.Error)
		status int
		body   string
	}{
		"own body": {func(w http.ResponseWriter, r *http.Request, e contract.Error) {
			io.WriteString(w, r.Method+" "+string(e.Code)+": "+e.Message)
		}, 429, "GET rate_limit_exceeded: Too many requests. Please wait a moment and try again."},
		"own status": {func(w http.ResponseWriter, _ *http.Request, _ contract.Error) {
			w.WriteHeader(http.StatusTeapot)
		}, 418, ""},
		"nothing": {func(http.ResponseWriter, *http.Request, contract.Error) {}, 429,
			string(contract.Error{Code: contract.RateLimitExceeded}.Body().Encode())},
	} {
		t.Run(name, func(t *testing.T) {
			cfg.Refuse = test.refuse
			res := served(t, limited(t, limiter.Client(), cfg, nil))
			body, err := io.ReadAll(res.Body)
			if res.StatusCode != test.status || string(body) != test.body || err != nil {
				t.Errorf("answered %d %q, %v; want %d %q", res.StatusCode, body, err, test.status, test.body)
			}
			wantLimit(t, res.Header, "60", "0")
			if h := res.Header; h.Get("Retry-After") != "1" || h.Get("Cache-Control") != "no-store" {
				t.Errorf("headers are %v", h)
			}
		})
	}
}

func TestRefuseOfAMissingKeyHasAChallenge(t *testing.T) {
	cfg := config()
	cfg.Key = httplimit.Bearer()
	cfg.Refuse = func(w http.ResponseWriter, _ *http.Request, _ contract.Error) { io.WriteString(w, "who?") }
	r := request("GET")
	r.Header.Del("Authorization")
	w := serve(limited(t, clienttest.New(t).Client(), cfg, nil), r)
	if w.Code != 401 || w.Header().Get("WWW-Authenticate") == "" || w.Body.String() != "who?" {
		t.Errorf("answered %d %v %s", w.Code, w.Header(), w.Body)
	}
	wantNoLimit(t, w.Header())
}

// The contract promises a Retry-After with 429 and 503, whether the limiter or Config.Key refuses the request.
func TestRetryAfterOfEachRefusal(t *testing.T) {
	for _, code := range []contract.Code{contract.RateLimitExceeded, contract.ServiceUnavailable, contract.Forbidden} {
		cfg := config()
		cfg.Key = func(*http.Request) (string, string, error) { return "", "", contract.Error{Code: code} }
		w := serve(limited(t, clienttest.New(t).Client(), cfg, nil), request("GET"))
		wait, _ := strconv.Atoi(w.Header().Get("Retry-After"))
		if due := code != contract.Forbidden; due != (wait >= 30 && wait <= 60) || !due && wait != 0 {
			t.Errorf("%s: Retry-After is %q", code, w.Header().Get("Retry-After"))
		}
	}
	if _, wait := httplimit.Denial(client.RateLimited, 0); wait <= 0 {
		t.Errorf("a denial without a wait: Retry-After is %v", wait)
	}
}

// Libraries for WebSockets need an http.Hijacker.
func TestHandlerMayHijack(t *testing.T) {
	res := served(t, limited(t, clienttest.New(t).Client(), config(), func(w http.ResponseWriter, _ *http.Request) {
		hijacker, ok := w.(http.Hijacker)
		if !ok {
			t.Error("it is no http.Hijacker")
			return
		}
		conn, _, err := hijacker.Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		io.WriteString(conn, "HTTP/1.1 204 No Content\r\nX-Own: 1\r\n\r\n")
		conn.Close()
	}))
	if res.StatusCode != 204 || res.Header.Get("X-Own") != "1" {
		t.Errorf("answered %d %v", res.StatusCode, res.Header)
	}
}

// A proxy removes all headers after an informational response, and answers an upgrade with those that it finds after Hijack.
func TestHeadersOfAnUpgradeAfterEarlyHints(t *testing.T) {
	res := served(t, limited(t, clienttest.New(t).Client(), config(), func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		clear(w.Header())
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_ = (&http.Response{StatusCode: http.StatusNoContent, ProtoMajor: 1, ProtoMinor: 1, Header: w.Header()}).Write(conn)
	}))
	wantLimit(t, res.Header, "60", "59")
}

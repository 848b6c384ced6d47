package routers

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/internal/testkit/testwait"
)

const (
	apiKey     = "sk_live_1"
	keyHeaders = "Authorization, X-Api-Key"
)

func always(*http.Request) bool   { return true }
func tokens(*http.Request) string { return "tokens" }

// newLimit returns the middleware for cfg, which gets a Key.
func newLimit(t *testing.T, limiter *client.Client, cfg httplimit.Config) middleware {
	t.Helper()
	cfg.Key = httplimit.Bearer("sk_live_")
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	limit, err := httplimit.New(limiter, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return limit
}

// An outcome is all that a client and an operator see of an exchange.
type outcome struct {
	Status          int
	Header, Trailer http.Header
	Body            string
	BrokeOff        bool
	Notes           string
	LeftoverFiles   int
}

// send sends the request of x on a new connection.
func send(url string, http2 bool, x exchange) (o outcome) {
	path := x.path
	if path == "" {
		path = "/files/7"
	}
	r, _ := http.NewRequest("POST", url+path, strings.NewReader(x.body))
	r.Header.Set("X-Api-Key", apiKey)
	r.Header.Set("Content-Type", x.contentType)
	transport := &http.Transport{Protocols: protocols(http2)}
	defer transport.CloseIdleConnections()
	res, err := (&http.Client{Transport: transport, Timeout: testwait.Deadline}).Do(r)
	if err != nil {
		return outcome{BrokeOff: true}
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return outcome{Status: res.StatusCode, Header: res.Header, Trailer: res.Trailer, Body: string(body), BrokeOff: err != nil}
}

// observe runs one exchange in a new server. The result lacks the headers that the middleware adds.
func observe(t *testing.T, r router, a *app, x exchange) outcome {
	responded := make(chan struct{})
	a.handler = func(w http.ResponseWriter, r *http.Request) error { return x.handler(a, responded, w, r) }
	url, stop := r.serve(t, a)
	o := send(url, a.http2, x)
	close(responded)
	stop()
	maps.DeleteFunc(o.Header, func(name string, _ []string) bool {
		return name == "Date" || name == "X-Request-Id" || strings.HasPrefix(name, "X-Ratelimit-")
	})
	maps.DeleteFunc(o.Header, func(name string, values []string) bool {
		return name == "Cache-Control" && slices.Equal(values, []string{"private"}) || name == "Vary" && slices.Equal(values, []string{keyHeaders})
	})
	o.Notes = a.notes.String()
	files, err := os.ReadDir(os.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		o.LeftoverFiles++
		os.Remove(os.TempDir() + "/" + file.Name())
	}
	return o
}

func TestAllowedRequestsBehaveAsWithoutTheMiddleware(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	limiter := clienttest.New(t).Client()
	plain := newLimit(t, limiter, httplimit.Config{})
	run := newLimit(t, limiter, httplimit.Config{Run: always, Reserve: always})
	model := newLimit(t, limiter, httplimit.Config{Usage: tokens})
	setups := map[string][]middleware{"a check": {plain}, "a run": {run}, "nested middleware with Usage": {model, run}}
	for _, r := range routers {
		for _, http2 := range []bool{false, true} {
			for _, x := range exchanges() {
				if !r.netHTTP && (http2 || x.netHTTPOnly) {
					continue
				}
				t.Run(fmt.Sprintf("%s, HTTP2 %v, %s", r.name, http2, x.name), func(t *testing.T) {
					want := observe(t, r, &app{http2: http2}, x)
					for name, limits := range setups {
						if got := observe(t, r, &app{http2: http2, limits: limits}, x); !reflect.DeepEqual(got, want) {
							t.Errorf("with %s:\n got %+.200v\nwant %+.200v", name, got, want)
						}
					}
				})
			}
		}
	}
}

func TestResponsesArePrivate(t *testing.T) {
	limit := newLimit(t, clienttest.New(t).Client(), httplimit.Config{})
	for _, r := range routers {
		for name, finish := range map[string]func(http.ResponseWriter) error{
			"a body":   func(w http.ResponseWriter) error { _, err := io.WriteString(w, "export"); return err },
			"a status": func(w http.ResponseWriter) error { w.WriteHeader(http.StatusNotFound); return nil },
			"a flush":  func(w http.ResponseWriter) error { _ = http.NewResponseController(w).Flush(); return nil },
			"an error": func(http.ResponseWriter) error { return io.EOF },
		} {
			url, stop := r.serve(t, &app{limits: []middleware{limit}, handler: func(w http.ResponseWriter, _ *http.Request) error {
				w.Header().Set("Cache-Control", "public, max-age=60")
				w.Header().Set("CDN-Cache-Control", "max-age=60")
				w.Header().Set("Vary", "Origin")
				return finish(w)
			}})
			h := send(url, false, exchange{}).Header
			stop()
			got := slices.Concat(h["Cache-Control"], h["Cdn-Cache-Control"], h["Vary"])
			if want := []string{"private, max-age=60", "no-store", "Origin, " + keyHeaders}; !slices.Equal(got, want) {
				t.Errorf("%s with %s: got %q, want %q", r.name, name, got, want)
			}
		}
	}
}

// The comparison means something only if the handlers do what their names say.
func TestExchangesWithoutTheMiddleware(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	wanted := map[string]string{
		"file":                       "200 10000 bytes in 1 temporary file\n",
		"timeout":                    "503 too slow",
		"error after reading none":   "403 not for you\n",
		"flush after reading part":   "200 firstsecond",
		"hijack after reading all":   "418 own",
		"panic after reading all":    "0 ",
		"failed copy without a body": "403 not for you\n",
	}
	for _, x := range exchanges() {
		want, ok := wanted[x.name]
		if !ok {
			continue
		}
		delete(wanted, x.name)
		if o := observe(t, routers[0], new(app), x); fmt.Sprint(o.Status, " ", o.Body) != want || o.LeftoverFiles != 0 {
			t.Errorf("%s: %+v, want %q", x.name, o, want)
		}
	}
	if len(wanted) > 0 {
		t.Errorf("there are no such exchanges: %v", wanted)
	}
}

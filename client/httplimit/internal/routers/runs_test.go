package routers

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	adaptor2 "github.com/gofiber/fiber/v2/middleware/adaptor"
	adaptor3 "github.com/gofiber/fiber/v3/middleware/adaptor"
	"github.com/valyala/fasthttp"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A rig is a handler behind the middleware in one router.
type rig struct {
	*clienttest.Limiter
	url string
	log testlog.Log // of the middleware
}

func newRig(t *testing.T, r router, cfg httplimit.Config, h handler) *rig {
	rig := &rig{Limiter: clienttest.New(t)}
	cfg.Log = rig.log.Logger(slog.LevelWarn)
	url, stop := r.serve(t, &app{limits: []middleware{newLimit(t, rig.Client(), cfg)}, handler: h})
	t.Cleanup(stop)
	rig.url = url
	return rig
}

func (r *rig) send() outcome {
	return send(r.url, false, exchange{body: `{"max_tokens": 100, "prompt": "1234"}`})
}

func inEachRouter(t *testing.T, test func(*testing.T, router)) {
	for _, r := range routers {
		t.Run(r.name, func(t *testing.T) { test(t, r) })
	}
}

func TestDeniedRequestReachesNoHandler(t *testing.T) {
	inEachRouter(t, func(t *testing.T, r router) {
		rig := newRig(t, r, httplimit.Config{}, func(http.ResponseWriter, *http.Request) error {
			t.Error("the handler was called")
			return nil
		})
		rig.Deny(apiKey, 7*time.Second)
		o := rig.send()
		if o.Status != 429 || o.Header.Get("Retry-After") != "7" || o.Header.Get("Content-Type") != "application/json" ||
			!strings.Contains(o.Body, "rate_limit_exceeded") {
			t.Errorf("%+v", o)
		}
	})
}

func TestRunHoldsItsSlotUntilTheHandlerEnds(t *testing.T) {
	for _, end := range []string{"nothing", "page", "error", "panic"} {
		inEachRouter(t, func(t *testing.T, r router) {
			entered, leave := make(chan bool, 2), make(chan bool)
			rig := newRig(t, r, httplimit.Config{Run: always}, func(w http.ResponseWriter, r *http.Request) error {
				entered <- true
				<-leave
				return responders[end](w, r)
			})
			rig.LimitRuns(apiKey, 1)
			first := make(chan outcome, 1)
			go func() { first <- rig.send() }()
			testwait.Receive(t, "the first request", entered)
			if second := rig.send(); second.Status != 429 {
				t.Errorf("%s: a second run gets %+v", end, second)
			}
			close(leave)
			if o := <-first; !o.BrokeOff && o.Header.Get("X-Ratelimit-Remaining") == "" {
				t.Errorf("%s: the limit headers are missing: %+v", end, o)
			}
			if runs := rig.Runs(apiKey); len(runs) > 0 || rig.log.String() != "" {
				t.Errorf("%s: runs %v are left, and the log has %q", end, runs, rig.log.String())
			}
		})
	}
}

// Fiber streams a response, and serves a hijacked connection, after the handler has returned.
func TestRunHoldsItsSlotWhileFiberStreams(t *testing.T) {
	for _, r := range slices.DeleteFunc(slices.Clone(routers), func(r router) bool { return r.netHTTP }) {
		for _, hijacks := range []bool{false, true} {
			entered, leave := make(chan bool), make(chan bool)
			work := func() {
				entered <- true
				<-leave
			}
			rig := newRig(t, r, httplimit.Config{Run: always}, func(_ http.ResponseWriter, r *http.Request) error {
				c := r.Context().Value(fasthttpKey{}).(*fasthttp.RequestCtx)
				if hijacks {
					c.Hijack(func(net.Conn) { work() })
				} else {
					c.SetBodyStream(readerFunc(work), -1)
				}
				return nil
			})
			go rig.send()
			testwait.Receive(t, "the stream", entered)
			if runs := rig.Runs(apiKey); len(runs) != 1 {
				t.Errorf("%s, hijacks %v: runs %v during the stream", r.name, hijacks, runs)
			}
			close(leave)
			testwait.Until(t, "the slot is free", func() bool { return len(rig.Runs(apiKey)) == 0 })
		}
	}
}

// A readerFunc is an empty stream that calls a function when it is read.
type readerFunc func()

func (f readerFunc) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// A bufferingWriter drops the body, which Gin's timeout middleware would send after the handler.
type bufferingWriter struct{ gin.ResponseWriter }

func (bufferingWriter) Write(b []byte) (int, error) { return len(b), nil }

func TestGinBehindOtherMiddleware(t *testing.T) {
	limiter, router := clienttest.New(t), gin.New()
	router.Use(func(c *gin.Context) {
		c.Header("Access-Control-Allow-Origin", "*")
		c.Writer = bufferingWriter{c.Writer}
	})
	var exposed string
	router.POST("/", forGin(newLimit(t, limiter.Client(), httplimit.Config{Usage: tokens})), func(c *gin.Context) {
		exposed = c.Writer.Header().Get("Access-Control-Expose-Headers")
		c.JSON(http.StatusOK, "an answer without usage")
	})
	r := httptest.NewRequest("POST", "/", strings.NewReader(`{"max_tokens": 100, "prompt": "1234"}`))
	r.Header.Set("X-Api-Key", apiKey)
	router.ServeHTTP(httptest.NewRecorder(), r)
	if used := limiter.MeterUsed(apiKey, "tokens"); used != 101 || !strings.Contains(exposed, "Retry-After") {
		t.Errorf("%d of 101 reserved tokens are counted, and browsers can read %q", used, exposed)
	}
}

func TestAcceptedRunKeepsItsSlot(t *testing.T) {
	inEachRouter(t, func(t *testing.T, r router) {
		rig := newRig(t, r, httplimit.Config{Run: always}, func(w http.ResponseWriter, _ *http.Request) error {
			w.WriteHeader(http.StatusAccepted)
			return nil
		})
		if o := rig.send(); o.Status != 202 || len(rig.Runs(apiKey)) != 1 {
			t.Errorf("%+v, runs %v", o, rig.Runs(apiKey))
		}
	})
}

func TestReservedCostIsSettled(t *testing.T) {
	cfg := httplimit.Config{Reserve: always, Cost: func(*http.Request) uint32 { return 50 }}
	inEachRouter(t, func(t *testing.T, r router) {
		rig := newRig(t, r, cfg, func(_ http.ResponseWriter, r *http.Request) error {
			httplimit.SetCost(r.Context(), 7)
			return nil
		})
		rig.Limit(apiKey, 100)
		rig.send()
		want := "86"
		if !r.netHTTP {
			want = "43" // Fiber has the headers from before the handler, with the second request's 50
		}
		if left := rig.send().Header.Get("X-Ratelimit-Remaining"); left != want || rig.log.String() != "" {
			t.Errorf("%s units are left, want %s, and the log has %q", left, want, rig.log.String())
		}
	})
}

func TestTheHandlers429HasOnlyItsOwnLimit(t *testing.T) {
	inEachRouter(t, func(t *testing.T, r router) {
		rig := newRig(t, r, httplimit.Config{}, func(w http.ResponseWriter, _ *http.Request) error {
			w.Header().Set("X-Ratelimit-Remaining", "0")
			w.WriteHeader(http.StatusTooManyRequests)
			return nil
		})
		h := rig.send().Header
		if h.Get("X-Ratelimit-Remaining") != "0" || r.netHTTP && h.Get("X-Ratelimit-Reset") != "" {
			t.Errorf("the headers are %v", h)
		}
	})
}

func TestTokensAreSettled(t *testing.T) {
	model := func(w http.ResponseWriter, r *http.Request) error {
		res := &http.Response{StatusCode: 200, Body: io.NopCloser(strings.NewReader(`{"usage": {"total_tokens": 12}}`))}
		httplimit.SettleUsage(r.Context(), "tokens", res)
		_, err := io.Copy(w, res.Body)
		return err
	}
	for name, test := range map[string]struct {
		handler handler
		tokens  uint32
		warns   bool
	}{
		"usage": {model, 12, false}, "error": {responders["error"], 0, false}, "panic": {responders["panic"], 0, false},
		"no usage": {responders["page"], 101, true},
	} {
		inEachRouter(t, func(t *testing.T, r router) {
			rig := newRig(t, r, httplimit.Config{Usage: tokens}, test.handler)
			rig.send()
			warns := len(rig.log.Lines("reported no actual cost")) > 0
			if used := rig.MeterUsed(apiKey, "tokens"); used != test.tokens || warns != test.warns {
				t.Errorf("%s: %d tokens, want %d; the log has %q", name, used, test.tokens, rig.log.String())
			}
		})
	}
}

// Fiber's own adaptor calls the handler after the middleware has returned. That suffices for checks.
func TestFibersAdaptorIsReported(t *testing.T) {
	setCost := func(_ http.ResponseWriter, r *http.Request) error {
		httplimit.SetCost(r.Context().Value(fasthttpKey{}).(*fasthttp.RequestCtx), 7)
		return nil
	}
	for _, build := range []func(*app) fasthttp.RequestHandler{
		func(a *app) fasthttp.RequestHandler { return inFiber2(a, adaptor2.HTTPMiddleware) },
		func(a *app) fasthttp.RequestHandler { return inFiber3(a, adaptor3.HTTPMiddleware) },
	} {
		for name, cfg := range map[string]httplimit.Config{"check": {}, "run": {Run: always}, "reservation": {Reserve: always}, "model": {Usage: tokens}} {
			rig := newRig(t, router{serve: overFasthttp(build)}, cfg, setCost)
			rig.Limit(apiKey, 1)
			first, second := rig.send(), rig.send()
			if reported := len(rig.log.Lines("adaptor.HTTPMiddleware")) > 0; first.Status != 200 || second.Status != 429 || reported != (name != "check") {
				t.Errorf("%s: statuses %d and %d, and the log has %q", name, first.Status, second.Status, rig.log.String())
			}
			if used := rig.MeterUsed(apiKey, "tokens"); name == "model" && used != 101 {
				t.Errorf("%d of 101 reserved tokens are counted", used)
			}
		}
	}
}

func TestTimeoutInsideTheMiddlewareIsReported(t *testing.T) {
	responded, reported := make(chan bool), make(chan bool)
	slow := http.TimeoutHandler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-responded
		httplimit.SetMeter(r.Context(), "tokens", 7)
		close(reported)
	}), time.Millisecond, "")
	cfg := httplimit.Config{Run: always, Meters: func(*http.Request) client.Meters { return client.Meter("tokens", 50) }}
	rig := newRig(t, routers[0], cfg, func(w http.ResponseWriter, r *http.Request) error {
		slow.ServeHTTP(w, r)
		return nil
	})
	rig.send()
	close(responded)
	<-reported
	if len(rig.log.Lines("slots are freed")) != 1 || len(rig.log.Lines("it is not counted")) != 1 {
		t.Errorf("the log has %q", rig.log.String())
	}
}

func TestReadmeLinksToTheTestedFunctions(t *testing.T) {
	readme, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"gin.go", "fiber2.go", "fiber3.go"} {
		if !strings.Contains(string(readme), "(httplimit/internal/routers/"+file+")") {
			t.Errorf("client/README.md doesn't link to %s", file)
		}
	}
}

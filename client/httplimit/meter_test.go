package httplimit_test

import (
	"math"
	"net/http"
	"strings"
	"testing"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

// taking returns a Config by which each request takes these meters of key.
func taking(key string, meters client.Meters) httplimit.Config {
	cfg := config()
	cfg.Key = func(*http.Request) (string, string, error) { return key, "pro", nil }
	cfg.Meters = func(*http.Request) client.Meters { return meters }
	return cfg
}

// wantMeter fails the test unless h has each header of a meter once, with these numbers, such as 400/1000; "": none.
func wantMeter(t *testing.T, h http.Header, meter, want string) {
	t.Helper()
	limit, remaining, reset := contract.MeterHeaders(meter)
	got := strings.Trim(strings.Join(h[remaining], ",")+"/"+strings.Join(h[limit], ","), "/")
	if got != want || len(h[reset]) != len(h[limit]) {
		t.Errorf("%s: %q and the reset %q, want %q", meter, got, h[reset], want)
	}
}

func TestEachDecisionHasTheHeadersOfMeters(t *testing.T) {
	l := clienttest.New(t)
	l.LimitMeter(apiKey, "tokens", 1000)
	h := limited(t, l.Client(), taking(apiKey, client.Meter("tokens", 600).And(client.Meter("search", 1))), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Del("X-RateLimit-Limit-Tokens")
		w.Header().Add("X-RateLimit-Remaining-Tokens", "7") // as a proxy does
	})
	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} {
		w := serve(h, request(http.MethodGet))
		if w.Code != status {
			t.Errorf("answered %d, want %d", w.Code, status)
		}
		wantMeter(t, w.Header(), "tokens", "400/1000")
		wantMeter(t, w.Header(), "search", "")
	}
	l.SetDown(true)
	wantNoLimit(t, serve(h, request(http.MethodGet)).Header())
}

func TestHugeEstimateIsDeniedAndNoError(t *testing.T) {
	l := clienttest.New(t)
	l.LimitMeter(apiKey, "tokens", 1000)
	w := serve(limited(t, l.Client(), taking(apiKey, client.Meter("tokens", math.MaxUint32)), nil), request(http.MethodGet))
	if want, _ := httplimit.Denial(client.CostExceedsLimit, 0); w.Code != want.Status() || !strings.Contains(w.Body.String(), "tokens limit") {
		t.Errorf("answered %d %s", w.Code, w.Body)
	}
}

func TestSetMeterSettlesKeysWithoutMetersOfTheirOwn(t *testing.T) {
	l := clienttest.New(t)
	cfg := taking(apiKey, client.Meter("tokens", 600))
	cfg.Reserve = func(*http.Request) bool { return true }
	own := client.Meter("tokens", 5).And(client.Meter("search", 1))
	cfg.Also = func(*http.Request) []client.CheckRequest {
		return []client.CheckRequest{{Key: "same"}, {Key: "own cost", Cost: client.Cost(1)}, {Key: "own meters", Meters: own}, {Key: "own both", Cost: client.Cost(1), Meters: own}}
	}
	want := map[string][2]uint32{apiKey: {3, 70}, "same": {3, 70}, "own cost": {1, 70}, "own meters": {3, 5}, "own both": {1, 5}}
	for key := range want {
		l.Limit(key, 10)
	}
	l.LimitMeter(apiKey, "tokens", 1000)
	l.LimitMeter("same", "tokens", 700)
	l.LimitMeter("own both", "search", 9)
	c := l.Client()
	w := serve(limited(t, c, cfg, func(_ http.ResponseWriter, r *http.Request) {
		httplimit.SetCost(r.Context(), 3)
		httplimit.SetMeter(r.Context(), "tokens", 10)
		httplimit.SetMeter(r.Context(), "tokens", 70)
	}), request(http.MethodGet))
	wantMeter(t, w.Header(), "tokens", "630/700")
	wantMeter(t, w.Header(), "search", "8/9")
	for key, want := range want {
		d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(0)})
		if got := [2]uint32{10 - d.Remaining, l.MeterUsed(key, "tokens")}; err != nil || got != want || len(l.Runs(key)) > 0 {
			t.Errorf("%s: requests and tokens are %v, want %v; held are %v (%v)", key, got, want, l.Runs(key), err)
		}
	}
}

func TestNestedMiddlewaresShowTheTighterMeterAndSettleTheirOwn(t *testing.T) {
	l := clienttest.New(t)
	for key, units := range map[string][2]uint32{"outer": {700, 9}, "inner": {1000, 3}} {
		l.LimitMeter(key, "tokens", units[0])
		l.LimitMeter(key, "search", units[1])
	}
	c, both := l.Client(), client.Meter("tokens", 600).And(client.Meter("search", 1))
	h := limited(t, c, taking("innermost", client.Meters{}), func(w http.ResponseWriter, r *http.Request) {
		clear(w.Header())
		httplimit.SetMeter(r.Context(), "tokens", 70)
		httplimit.SetMeter(r.Context(), "images", 2)
	})
	h = limited(t, c, taking("outer", both), limited(t, c, taking("inner", both), h.ServeHTTP).ServeHTTP)
	w := serve(h, request(http.MethodPost))
	wantMeter(t, w.Header(), "tokens", "630/700")
	wantMeter(t, w.Header(), "search", "2/3")
	for key, want := range map[string][2]uint32{"outer": {70, 0}, "inner": {70, 0}, "innermost": {0, 2}} {
		if got := [2]uint32{l.MeterUsed(key, "tokens"), l.MeterUsed(key, "images")}; got != want {
			t.Errorf("%s: tokens and images are %v, want %v", key, got, want)
		}
	}
}

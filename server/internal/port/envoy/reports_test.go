package envoy_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/server"
)

func TestAReportAfterACostOfOneTakesWhatIsLeft(t *testing.T) {
	r := startWithRules(t, budgets, "")
	r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
	r.rules(t, "ok: ok 39/100", hits(60, "user", "a"))
	r.rules(t, "ok: ok 38/100", descriptor("user", "a"))
	r.limit(t, 60, descriptor("user", "a")) // the cost is in the request
	r.rules(t, "OVER: OVER 0/100", descriptor("user", "a"))

	// Another value of the same rule has had no cost of 1.
	r.rules(t, "ok: ok 40/100", hits(60, "user", "b"))
	r.rules(t, "OVER: OVER 0/100", hits(60, "user", "b"))
	r.rules(t, "ok: ok 0/100", hits(40, "user", "b"))

	r.rules(t, "ok: ok 99/100", descriptor("trial", "a"))
	r.rules(t, "ok: ok 0/100", hits(500, "trial", "a"))
	r.rules(t, "ok: ok 0/100", descriptor("trial", "a"))

	withLimit := func(n int) *commonv3.RateLimitDescriptor {
		d := hits(n, "tokens", "a")
		d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 10, Unit: typev3.RateLimitUnit_HOUR}
		return d
	}
	r.rules(t, "ok: ok 9/10", withLimit(1))
	r.rules(t, "OVER: OVER 0/10", withLimit(11))
	r.rules(t, "OVER: OVER 0/10", withLimit(1))
}

func TestAReportMayComeLongAfterItsRequest(t *testing.T) {
	for delay, want := range map[time.Duration]string{59 * time.Minute: "OVER: OVER 0/100", time.Hour: "ok: ok 99/100"} {
		r := startWithRules(t, budgets, "")
		r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
		r.wait(delay)
		r.rules(t, "OVER: OVER 0/100", hits(500, "user", "a"))
		r.rules(t, want, descriptor("user", "a"))
	}
}

func TestOneRequestDoesNotStarveRetries(t *testing.T) {
	r := startWithRules(t, budgets, "")
	r.rules(t, "ok: ok 99/100", descriptor("user", "a"))
	r.rules(t, "ok: ok 59/100", hits(40, "user", "a"))
	for range 60 { // only the first one takes what is left
		r.rules(t, "OVER: OVER 0/100", hits(70, "user", "a"))
		r.wait(time.Second)
	}
	r.rules(t, "ok: ok 60/100", hits(40, "user", "a"))
	r.rules(t, "OVER: OVER 0/100", hits(70, "user", "a"))
	r.rules(t, "ok: ok 0/100", hits(60, "user", "a"))
}

func TestAReportAfterACostOfOneCountsOnAllItsRules(t *testing.T) {
	for together, plain := range map[string]string{"false": "94", "true": "99"} {
		r := startWithRules(t, budgets, "{together: "+together+"}")
		r.rules(t, "ok: ok 99/100 ok 999/1000", descriptor("user", "a"), descriptor("team", "a"))
		r.limit(t, 0, hits(300, "user", "a"), hits(300, "team", "a"), hits(5, "plain", "a"))
		r.rules(t, "OVER: OVER 0/100", descriptor("user", "a"))
		r.rules(t, "ok: ok 698/1000", descriptor("team", "a"))
		r.rules(t, "ok: ok "+plain+"/100", descriptor("plain", "a"))
	}
}

// startWithKeys starts a node whose tiers allow 100 units a minute. envoy is that field of its policy.
func startWithKeys(t *testing.T, envoy string) (*rig, *testlog.Log) {
	t.Helper()
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 100, per: 1m}]}
  trial: {windows: [{limit: 100, per: 1m}], shadow: true}
default_tier: free
envoy: ` + envoy))
	if err != nil {
		t.Fatal(err)
	}
	log := new(testlog.Log)
	return start(t, func(c *server.Config) { c.Policy, c.Log = p, log.Logger(slog.LevelWarn) }), log
}

const keySetting = "envoy.api_key_budgets"

func TestReportsOfAPIKeysTakeWhatIsLeftWithTheSetting(t *testing.T) {
	r, log := startWithKeys(t, "{api_key_budgets: true}")
	for cost, key := range []string{"a", "b"} {
		r.limit(t, 0, hits(cost, "api_key", key))
		r.rules(t, "OVER: ok OVER 0/100", descriptor("path", "/"), hits(500, "api_key", key))
		r.rules(t, "OVER: OVER 0/100", hits(cost, "api_key", key))
	}

	r.rules(t, "ok: ok 99/100", descriptor("api_key", "c", "tier", "trial"))
	r.rules(t, "ok: ok 0/100", hits(500, "api_key", "c", "tier", "trial"))
	r.rules(t, "ok: ok 0/100", descriptor("api_key", "c", "tier", "trial"))

	r.authorize(t, nil, "x-api-key", "d") // no report follows a request of another service
	r.rules(t, "OVER: OVER 99/100", hits(500, "api_key", "d"))
	r.rules(t, "ok: ok 98/100", descriptor("api_key", "d"))

	if strings.Contains(log.String(), keySetting) {
		t.Errorf("the log asks for a setting that is on:\n%s", log)
	}
}

func TestTheLogNamesTheSettingIfReportsOfAPIKeysAreRejected(t *testing.T) {
	r, log := startWithKeys(t, "{}")
	const key = "sk_live_secret"
	wantWarnings := func(want int) {
		t.Helper()
		if got := strings.Count(log.String(), keySetting); got != want || strings.Contains(log.String(), key) {
			t.Fatalf("%d warnings, want %d, and none with the key:\n%s", got, want, log)
		}
	}
	requests := func(n int) {
		for range n {
			r.limit(t, 0, descriptor("api_key", key))
			r.limit(t, 0, hits(500, "api_key", key))
		}
	}
	for range 5 { // expensive requests are no reports
		r.rules(t, "OVER: OVER 100/100", hits(500, "api_key", key))
		r.wait(time.Second)
	}
	requests(2)
	wantWarnings(0)
	requests(1)
	wantWarnings(1)
	requests(10)
	wantWarnings(1)
	r.rules(t, "ok: ok 87/100", hits(0, "api_key", key))
	r.wait(10 * time.Minute)
	requests(3)
	wantWarnings(2)
}

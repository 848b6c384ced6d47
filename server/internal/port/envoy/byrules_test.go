package envoy_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/server"
)

// startWithRules starts a node with rules for the domain api, the list descriptors. envoy is the field of that name in its policy.
func startWithRules(t *testing.T, descriptors, envoy string) *rig {
	t.Helper()
	path := filepath.Join(t.TempDir(), "api.yaml")
	if err := os.WriteFile(path, []byte("domain: api\ndescriptors:\n"+descriptors), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, func(c *server.Config) {
		c.EnvoyConfig = path
		if envoy != "" {
			p, err := policy.Parse([]byte("tiers: {free: {windows: [{limit: 2}]}}\nenvoy: " + envoy))
			if err != nil {
				t.Fatal(err)
			}
			c.Policy = p
		}
	})
}

// hits returns a descriptor with hits of its own; fewer than 0 are negative hits.
func hits(n int, entries ...string) *commonv3.RateLimitDescriptor {
	d := descriptor(entries...)
	d.HitsAddend, d.IsNegativeHits = wrapperspb.UInt64(uint64(max(n, -n))), n < 0
	return d
}

// codes returns the answer in short: the overall code, and for each descriptor its code, what remains, and the limit's name.
func short(resp *ratelimitv3.RateLimitResponse) string {
	letter := func(c ratelimitv3.RateLimitResponse_Code) string {
		return map[ratelimitv3.RateLimitResponse_Code]string{ratelimitv3.RateLimitResponse_OK: "ok", ratelimitv3.RateLimitResponse_OVER_LIMIT: "OVER"}[c]
	}
	all := []string{letter(resp.GetOverallCode()) + ":"}
	for _, s := range resp.GetStatuses() {
		one := letter(s.GetCode())
		if l := s.GetCurrentLimit(); l != nil {
			one += fmt.Sprintf(" %d/%d%s", s.GetLimitRemaining(), l.GetRequestsPerUnit(), l.GetName())
		}
		all = append(all, one)
	}
	return strings.Join(all, " ")
}

func (r *rig) rules(t *testing.T, want string, descriptors ...*commonv3.RateLimitDescriptor) *ratelimitv3.RateLimitResponse {
	t.Helper()
	resp := r.limit(t, 0, descriptors...)
	if got := short(resp); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	return resp
}

// The log names the rule that denies requests, once a second, and never what clients sent.
func TestTheLogNamesTheRuleThatDenies(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "api.yaml")
	if err := os.WriteFile(path, []byte("domain: api\ndescriptors: [{key: user, rate_limit: {unit: hour, requests_per_unit: 0}}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	r := start(t, func(c *server.Config) { c.EnvoyConfig, c.Log = path, slog.New(slog.NewTextHandler(log, nil)) })
	for range 3 {
		r.rules(t, "OVER: OVER 0/0", descriptor("user", "secret"))
	}
	r.wait(time.Second)
	r.rules(t, "OVER: OVER 0/0", descriptor("user", "secret"))
	written, err := os.ReadFile(log.Name())
	if err != nil {
		t.Fatal(err)
	}
	var denied []string
	for line := range strings.Lines(string(written)) {
		if _, about, ok := strings.Cut(line, "msg=denied "); ok {
			denied = append(denied, strings.TrimSpace(about))
		}
	}
	const about = "call=ShouldRateLimit domain=api rule=user denials="
	if want := []string{about + "1", about + "3"}; !slices.Equal(denied, want) {
		t.Errorf("got %q, want %q", denied, want)
	}
}

func TestRulesDecide(t *testing.T) {
	r := startWithRules(t, `
  - key: user
    rate_limit: {unit: minute, requests_per_unit: 2, name: each}
  - key: user
    value: root
    rate_limit: {unlimited: true}
  - key: user
    value: banned
    rate_limit: {unit: hour, requests_per_unit: 0}
  - key: path
    value: /a*
    share_threshold: true
    rate_limit: {unit: day, requests_per_unit: 2}
`, "")
	a := descriptor("user", "a")
	resp := r.rules(t, "ok: ok 1/2each", a)
	if s := resp.GetStatuses()[0]; s.GetCurrentLimit().GetUnit() != ratelimitv3.RateLimitResponse_RateLimit_MINUTE || s.GetDurationUntilReset().AsDuration() != time.Minute {
		t.Errorf("%v", s)
	}
	r.wait(10500 * time.Millisecond)
	r.rules(t, "ok: ok 0/2each", a)
	if s := r.rules(t, "OVER: OVER 0/2each", a).GetStatuses()[0]; s.GetDurationUntilReset().AsDuration() != 50*time.Second {
		t.Errorf("a denied request waits %v", s.GetDurationUntilReset().AsDuration())
	}
	r.rules(t, "ok: ok 1/2each", descriptor("user", "b"))
	r.rules(t, "ok: ok", descriptor("other", "a"))
	r.rules(t, "OVER: ok 0/2each OVER 0/0 ok ok", descriptor("user", "b"), descriptor("user", "banned"), descriptor("user", "root"), descriptor("none", ""))
	if left := r.limit(t, 0, descriptor("user", "root")).GetStatuses()[0].GetLimitRemaining(); left != 4294967295 {
		t.Errorf("unlimited: %d", left)
	}
	r.rules(t, "ok: ok 1/2", descriptor("path", "/ab"))
	r.rules(t, "ok: ok 0/2", descriptor("path", "/ac"))
	r.rules(t, "OVER: OVER 0/2", descriptor("path", "/ad"))
	r.wait(50 * time.Second)
	r.rules(t, "ok: ok 0/2each", a) // a sliding window: the first has left, the second has not
}

// Nobody who sends an API key reaches the history of a rule, whatever the key is.
func TestRulesCountApartFromKeys(t *testing.T) {
	r := startWithRules(t, "  - {key: api_key, rate_limit: {unit: minute, requests_per_unit: 2}}\n", "")
	r.limit(t, 2, descriptor("api_key", "k"))
	other, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{Domain: "other", Descriptors: []*commonv3.RateLimitDescriptor{descriptor("api_key", "k")}})
	if err != nil || short(other) != "ok: ok 1/2" {
		t.Errorf("%v, %v", other, err)
	}
}

func TestHitsOfRules(t *testing.T) {
	r := startWithRules(t, "  - {key: user, rate_limit: {unit: minute, requests_per_unit: 10}}\n", "")
	r.rules(t, "ok: ok 7/10", hits(3, "user", "a"))
	r.rules(t, "OVER: OVER 0/10", hits(8, "user", "a"))
	r.rules(t, "ok: ok 0/10", hits(7, "user", "a"))  // the denied ones count nothing
	r.rules(t, "ok: ok 0/10", hits(-5, "user", "a")) // nor are they given back
	resp := r.rules(t, "OVER: OVER 0/10", hits(2_000_000_000, "user", "b"))
	if wait := resp.GetStatuses()[0].GetDurationUntilReset().AsDuration(); wait != time.Minute {
		t.Errorf("hits that can never pass wait %v", wait)
	}
}

func TestReplacesShadowAndQuota(t *testing.T) {
	r := startWithRules(t, `
  - {key: read, rate_limit: {unit: minute, requests_per_unit: 1, name: read}}
  - {key: file, rate_limit: {unit: minute, requests_per_unit: 3, replaces: [{name: read}]}}
  - {key: new, shadow_mode: true, rate_limit: {unit: minute, requests_per_unit: 1}}
  - {key: small, quota_mode: true, rate_limit: {unit: minute, requests_per_unit: 1}}
  - {key: large, quota_mode: true, rate_limit: {unit: minute, requests_per_unit: 2}}
`, "")
	read, file, small, large := descriptor("read", ""), descriptor("file", ""), descriptor("small", ""), descriptor("large", "")
	r.rules(t, "ok: ok ok 2/3", read, file)
	r.rules(t, "ok: ok 0/1read", read)
	r.rules(t, "ok: ok ok 1/3", read, file)
	r.rules(t, "ok: ok 0/1", descriptor("new", ""))
	r.rules(t, "ok: ok 0/1", descriptor("new", ""))
	r.rules(t, "ok: ok 0/1 ok 1/2", small, large)
	r.rules(t, "ok: OVER 0/1 ok 0/2", small, large) // one quota is left
	r.rules(t, "OVER: OVER 0/1 OVER 0/2", small, large)
	r.rules(t, "OVER: OVER 0/1read OVER 0/2", read, large)
}

func TestLimitsInTheRequest(t *testing.T) {
	r := startWithRules(t, "  - {key: user, rate_limit: {unit: minute, requests_per_unit: 1}}\n", "")
	with := func(limit uint32, unit typev3.RateLimitUnit) *commonv3.RateLimitDescriptor {
		d := descriptor("user", "a")
		d.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: limit, Unit: unit}
		return d
	}
	r.rules(t, "ok: ok 4/5 ok 2/3", with(5, typev3.RateLimitUnit_HOUR), with(3, typev3.RateLimitUnit_MINUTE)) // each unit has its history
	r.rules(t, "ok: ok 0/2", with(2, typev3.RateLimitUnit_MINUTE))
	r.rules(t, "OVER: OVER 0/1", descriptor("user", "a")) // the rule has the same unit
	r.rules(t, "OVER: OVER 0/0", with(0, typev3.RateLimitUnit_DAY))
	r.rules(t, "ok: ok 4/5 ok 2/3", with(5, typev3.RateLimitUnit_YEAR), with(3, typev3.RateLimitUnit_MONTH))
	zero := with(1, typev3.RateLimitUnit_DAY)
	zero.Limit.UnitMultiplier = wrapperspb.UInt32(0)
	for want, d := range map[string]*commonv3.RateLimitDescriptor{
		"unit: must be from SECOND to YEAR, is UNKNOWN": with(1, typev3.RateLimitUnit_UNKNOWN), "unit_multiplier: must be 1 or more": zero,
	} {
		_, err := r.limits.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{Domain: "api", Descriptors: []*commonv3.RateLimitDescriptor{d}})
		if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "descriptors[0].limit."+want) {
			t.Error(err)
		}
	}
}

// A period is its unit times its multiplier, in files and in requests. One of more than 30 days counts in 30 days.
func TestPeriods(t *testing.T) {
	const month = 30 * 24 * time.Hour
	for _, c := range []struct {
		unit   string
		times  uint32
		window time.Duration
	}{
		{"SECOND", 30, 30 * time.Second}, {"MINUTE", 1, time.Minute}, {"HOUR", 5, 5 * time.Hour}, {"WEEK", 2, 14 * 24 * time.Hour},
		{"MONTH", 2, month}, {"YEAR", 1, month}, {"YEAR", 4294967295, month},
	} {
		r := startWithRules(t, fmt.Sprintf("  - {key: file, rate_limit: {unit: %s, unit_multiplier: %d, requests_per_unit: 1}}\n", c.unit, c.times), "")
		brought := descriptor("request", "a")
		brought.Limit = &commonv3.RateLimitDescriptor_RateLimitOverride{
			RequestsPerUnit: 1, Unit: typev3.RateLimitUnit(ratelimitv3.RateLimitResponse_RateLimit_Unit_value[c.unit]), UnitMultiplier: wrapperspb.UInt32(c.times),
		}
		both := []*commonv3.RateLimitDescriptor{descriptor("file", "a"), brought}
		for _, s := range r.rules(t, "ok: ok 0/1 ok 0/1", both...).GetStatuses() {
			l := s.GetCurrentLimit()
			if l.GetUnit().String() != c.unit || max(l.GetUnitMultiplier().GetValue(), 1) != c.times || s.GetDurationUntilReset().AsDuration() != c.window {
				t.Errorf("%v: %v", c, s)
			}
		}
		r.wait(c.window - time.Second)
		r.rules(t, "OVER: OVER 0/1 OVER 0/1", both...)
		r.wait(time.Second)
		r.rules(t, "ok: ok 0/1 ok 0/1", both...)
	}
}

// What Envoy reports at the end of a stream counts in any case, and may be given back.
func TestCharges(t *testing.T) {
	r := startWithRules(t, `
  - key: user
    descriptors:
      - {key: tokens, rate_limit: {unit: minute, requests_per_unit: 100}}
`, "{charges: [{domain: api, rule: user.tokens}]}")
	of := []string{"user", "a", "tokens", ""}
	r.rules(t, "ok: ok 100/100", hits(0, of...))
	r.rules(t, "ok: ok 10/100", hits(90, of...))
	r.rules(t, "OVER: OVER 0/100", hits(30, of...))
	r.rules(t, "OVER: OVER 0/100", hits(0, of...))
	r.rules(t, "ok: ok 5/100", hits(-25, of...))
	r.rules(t, "ok: ok 100/100", hits(-5000, of...))
	r.rules(t, "ok: ok 99/100", hits(1, of...))
}

func TestTogether(t *testing.T) {
	const rules = `
  - {key: user, rate_limit: {unit: minute, requests_per_unit: 5}}
  - {key: path, rate_limit: {unit: minute, requests_per_unit: 1}}
  - {key: banned, rate_limit: {unit: minute, requests_per_unit: 0}}
  - {key: new, shadow_mode: true, rate_limit: {unit: minute, requests_per_unit: 5}}
`
	user, path, banned, shadow := descriptor("user", "a"), descriptor("path", "/"), descriptor("banned", ""), descriptor("new", "")
	r := startWithRules(t, rules, "{together: true}")
	r.rules(t, "ok: ok 4/5 ok 0/1 ok 4/5", user, path, shadow)
	r.rules(t, "OVER: ok 4/5 OVER 0/1 ok 4/5", user, path, shadow)
	r.rules(t, "OVER: ok 4/5 OVER 0/0", user, banned)
	r.rules(t, "ok: ok 3/5 ok 2/5", user, user) // of one history
	r = startWithRules(t, rules, "")
	r.rules(t, "ok: ok 4/5 ok 0/1", user, path)
	r.rules(t, "OVER: ok 3/5 OVER 0/1", user, path)
}

func TestHeadersOfRules(t *testing.T) {
	headers := func(resp *ratelimitv3.RateLimitResponse) string {
		var all []string
		for _, h := range resp.GetResponseHeadersToAdd() {
			all = append(all, h.GetKey()+"="+h.GetValue())
		}
		return strings.Join(all, " ")
	}
	const rules = "  - {key: a, rate_limit: {unit: minute, requests_per_unit: 1}}\n  - {key: b, rate_limit: {unit: hour, requests_per_unit: 9}}\n"
	r := startWithRules(t, rules, "")
	a, b := descriptor("a", ""), descriptor("b", "")
	if got := headers(r.limit(t, 0, a, b)); got != "X-Ratelimit-Limit=1 X-Ratelimit-Remaining=0 X-Ratelimit-Reset=1800000060" {
		t.Error(got)
	}
	if got := headers(r.limit(t, 0, a, b)); got != "Retry-After=60 X-Ratelimit-Limit=1 X-Ratelimit-Remaining=0 X-Ratelimit-Reset=1800000060" {
		t.Error(got)
	}
	if got := headers(r.limit(t, 0, descriptor("none", ""))); got != "" {
		t.Error(got)
	}
	r = startWithRules(t, rules, "{headers: {limit: RateLimit-Limit, remaining: Left, reset: RateLimit-Reset}}")
	if got := headers(r.limit(t, 0, b)); got != "RateLimit-Limit=9 Left=8 RateLimit-Reset=3600" {
		t.Error(got)
	}
	r = startWithRules(t, rules, "{headers: {}}")
	if got := headers(r.limit(t, 2, a, b)); got != "" {
		t.Error("a policy that wants no headers:", got)
	}
}

func TestMetadataOfRulesThatPass(t *testing.T) {
	r := startWithRules(t, `
  - {key: a, metadata: {pool: {name: one}, x: 1}, rate_limit: {unit: minute, requests_per_unit: 1}}
  - {key: b, metadata: {pool: {size: 2}, x: 2}, rate_limit: {unit: minute, requests_per_unit: 9}}
`, "")
	a, b := descriptor("a", "v"), descriptor("b", "")
	if got := fmt.Sprint(r.limit(t, 0, a, b).GetDynamicMetadata().AsMap()); got != "map[descriptors:[map[entries:[a=v]] map[entries:[b=]]] domain:api metadata:map[pool:map[name:one size:2] x:1]]" {
		t.Error(got)
	}
	if got := fmt.Sprint(r.limit(t, 0, a, b).GetDynamicMetadata().AsMap()["metadata"]); got != "map[pool:map[size:2] x:2]" {
		t.Error("of the second alone:", got)
	}
	if got := r.limit(t, 0, a).GetDynamicMetadata(); got != nil {
		t.Error("of a request that is refused:", got)
	}
}

// A rule that lets nothing pass has a limit too, unlike a key that is unknown.
func TestALimitOfZeroHasItsHeaders(t *testing.T) {
	r := startWithRules(t, "- {key: user, rate_limit: {unit: hour, requests_per_unit: 0}}", "")
	if got := brief(r.rules(t, "OVER: OVER 0/0", descriptor("user", "a"))); !strings.Contains(got, "\nx-ratelimit-limit: 0\n") {
		t.Errorf("the answer is %q", got)
	}
}

// Bytes that are not UTF-8 count, and appear in the metadata, as 0x1a.
func TestRulesTakeValuesThatAreNotUTF8(t *testing.T) {
	r := startWithRules(t, "  - {key: a, metadata: {x: 1}, rate_limit: {unit: minute, requests_per_unit: 1}}", "")
	resp := r.limitRaw(t, unreadable(t, descriptor("a", "caf\x7f")))
	if got := fmt.Sprint(resp.GetDynamicMetadata().AsMap()["descriptors"]); got != "[map[entries:[a=caf\x1a]]]" {
		t.Errorf("%q", got)
	}
	r.rules(t, "OVER: OVER 0/1", descriptor("a", "caf\x1a"))
}

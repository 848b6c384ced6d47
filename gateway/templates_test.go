package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/limiter/contract"
)

// A bubble's clock starts at this Unix time, on 2000-01-01.
const epoch, february = 946684800, 949363200

var creditPolicy = `
tiers:
  free:
    windows: [{limit: 8, per: 1m}, {limit: 10, per: calendar_day}]
    meters: {credits: [{limit: 3, per: calendar_month}], exports: none, lockout: [{limit: 1, per: 5m}]}
    concurrent: none
  pro: {windows: [{limit: 2, per: 1s, burst: 4}], meters: {credits: unlimited, exports: unlimited, lockout: unlimited}, concurrent: 1}
  per-port: {any_key: true, windows: [{limit: 1, per: 1d}]}
  quota: {any_key: true, windows: [{limit: 5, per: 1h}]}
default_tier: free
require_known_keys: true
organizations: {acme: {tier: free, renews_on: 17}}
keys:
` + listing(free, "tier: free") + listing(pro, "tier: pro") + listing(member, "organization: acme") +
	listing(revoked, "tier: free, status: revoked") + listing(suspended, "tier: free, status: suspended")

const creditRoutes = `
routes:
  - {pattern: /paid, meters: {credits: 1}}
  - {pattern: /five, cost: 5}
  - {pattern: /nine, cost: 9}
  - {pattern: /export, meters: {exports: 1}}
  - {pattern: /run, run: true}
  - {pattern: /pro, tiers: [pro]}
  - {pattern: /port, also: [{tier: per-port, by: [{query: p}]}, {tier: quota, by: [customer]}]}
  - {pattern: /public, public: true}
  - {pattern: /model, api: openai, meters: {credits: 1}}
`

// creditRig returns a rig with creditPolicy, creditRoutes, and these further lines of the gateway's file.
func creditRig(t *testing.T, lines string) *rig {
	t.Helper()
	return newRig(t, files(t, creditPolicy, creditRoutes+lines))
}

// wantText requires the status and the body of a GET.
func (r *rig) wantText(t *testing.T, path, key string, status int, body string, headers ...header) result {
	t.Helper()
	res := r.wantStatus(t, status, path, key, headers...)
	if string(res.body) != body {
		t.Errorf("%s: the body is %s, want %s", path, res.body, body)
	}
	return res
}

// wantValues requires headers, which are given as a name, its value, the next name and so on. "" stands for no header.
func (r result) wantValues(t *testing.T, pairs ...string) {
	t.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got := r.header.Values(pair[0]); strings.Join(got, "|") != pair[1] || pair[1] == "" && got != nil {
			t.Errorf("status %d: %s is %q, want %q", r.status, pair[0], got, pair[1])
		}
	}
}

func TestTemplateForAUsedUpMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, `
responses:
  - headers: {Credits-Left: "${credits.calendar_month.remaining}", Minute-Used: "${requests.60s.used}", Link: "<https://example.com/>"}
  - when: {meter: credits}
    status: 402
    body: '{"error": "All ${limit} credits are used", "reset": ${reset}, "plan": ${tier}, "day": ${renews_on}}'
`)
		log := r.logAccess(t)
		for i := range 3 {
			res := r.wantStatus(t, 200, "/paid", free)
			res.wantValues(t, "Credits-Left", fmt.Sprint(2-i), "Minute-Used", fmt.Sprint(1+i))
			res.wantUncounted(t)
		}
		res := r.wantText(t, "/paid", free, 402, fmt.Sprintf(`{"error": "All 3 credits are used", "reset": %d, "plan": "free", "day": 1}`, february))
		res.wantValues(t, "Credits-Left", "0", "Minute-Used", "3", "Retry-After", fmt.Sprint(february-epoch),
			"Content-Type", "application/json", "Cache-Control", "no-store", "Link", "<https://example.com/>")
		r.wantStatus(t, 200, "/", free).wantValues(t, "Credits-Left", "", "Minute-Used", "4") // it doesn't count against the meter
		r.wantStatus(t, 200, "/paid", pro).wantValues(t, "Credits-Left", "", "Minute-Used", "")
		for range 3 {
			r.wantStatus(t, 200, "/paid", member)
		}
		r.wantText(t, "/paid", member, 402, fmt.Sprintf(`{"error": "All 3 credits are used", "reset": %d, "plan": "free", "day": 17}`, epoch+16*86400))
		if line := log()[3]; line.Status != 402 || line.Error != string(contract.RateLimitExceeded) {
			t.Errorf("the access log has %s", line.text)
		}
	})
}

func TestThePlanOfEachKindOfCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, creditPolicy+listing(daily, "tier: pro, organization: acme")+listing(enterprise, "tier: pro, renews_on: 5")+
			listing("ip:192.0.2.7", "tier: pro"), creditRoutes+`
trusted_proxies: [127.0.0.1]
responses: [{headers: {Plan: "${tier} ${renews_on}"}}]`))
		for key, want := range map[string]string{
			free: "free 1", member: "free 17", daily: "pro 17", enterprise: "pro 5", suspended: "free 1", "": "free 1", revoked: "", unlisted: "",
		} {
			r.request(t, "GET", "/public", key, nil).wantValues(t, "Plan", want)
		}
		r.wantStatus(t, 200, "/public", "", header{"X-Forwarded-For", "192.0.2.7"}).wantValues(t, "Plan", "pro 1")
	})
}

func TestEachCauseHasItsTemplate(t *testing.T) {
	responses := "responses:\n  - {body: 'other ${limit}'}\n"
	for _, when := range []string{
		"reason: key_missing", "reason: key_unknown", "reason: key_revoked", "reason: key_suspended", "reason: not_in_plan",
		"reason: not_in_plan, meter: exports", "window: 1m", "window: calendar_day", "window: 1s", "reason: cost_exceeds_limit, window: 60s",
		"also: per-port", "error: [upstream_error, internal_error], tier: pro",
	} {
		responses += fmt.Sprintf("  - {when: {%s}, body: '%[1]s ${limit}'}\n", when)
	}
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, responses)
		log := r.logAccess(t)
		r.wantText(t, "/", "", 401, "reason: key_missing ")
		r.wantText(t, "/", "", 401, "reason: key_missing ", header{"Authorization", "Basic YTpi"})
		r.wantText(t, "/", "a b", 401, "reason: key_unknown ")
		r.wantText(t, "/", unlisted, 401, "reason: key_unknown ")
		r.wantText(t, "/", "", 401, "reason: key_unknown ", header{"Authorization", "Bearer " + free}, header{"X-Api-Key", pro})
		r.wantText(t, "/", revoked, 401, "reason: key_revoked ")
		r.wantText(t, "/", suspended, 403, "reason: key_suspended ")
		r.wantText(t, "/pro", member, 403, "reason: not_in_plan 8")
		r.wantText(t, "/run", member, 403, "reason: not_in_plan ")
		r.wantText(t, "/export", member, 403, "reason: not_in_plan, meter: exports ")
		r.wantText(t, "/nine", member, 422, "reason: cost_exceeds_limit, window: 60s 8")
		r.wantStatus(t, 200, "/port?p=1", member)
		r.wantText(t, "/port?p=1", member, 429, "also: per-port 1")

		r.wantStatus(t, 200, "/five", free)
		r.wantText(t, "/five", free, 429, "window: 1m 8")
		r.wantStatus(t, 200, "/", free)
		r.wantText(t, "/five", free, 429, "window: calendar_day 10") // the minute has fewer left, but the day has the longer wait

		r.wantText(t, "/?status=500", pro, 500, "error: [upstream_error, internal_error], tier: pro 4")
		r.wantText(t, "/?status=503", pro, 503, "other 4")
		r.wantText(t, "/?status=404", pro, 404, "") // the API's own
		r.wantStatus(t, 200, "/", pro)
		r.wantText(t, "/", pro, 429, "window: 1s 4")

		lines := log()
		for i, want := range map[int]string{0: "key_missing", 2: "key_unknown", 7: "not_in_plan", 8: "not_in_plan"} {
			if !strings.Contains(lines[i].text, `"denied_by":{"reason":"`+want) {
				t.Errorf("no reason %s in %s", want, lines[i].text)
			}
		}
	})
}

func TestTooManyWrongKeysDoNotLookLikeAUsedUpQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, `
responses:
  - {when: {error: rate_limit_exceeded}, body: "slow down${limit}"}
  - {when: {reason: rate_limited}, status: 402}
  - {when: {meter: requests}, status: 402}
  - {when: {window: 1m}, status: 402}`)
		for range 8 {
			r.wantStatus(t, 401, "/", unlisted)
		}
		r.wantText(t, "/", unlisted, 429, "slow down")
		r.wantText(t, "/", "", 429, "slow down")
		r.wantStatus(t, 200, "/five", free)
		r.wantText(t, "/five", free, 402, "slow down8")
	})
}

func TestALockoutIsADenialByItsMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, `
on_denial: {lockout: 1}
responses: [{headers: {Left: "${remaining}"}, body: "wait until ${reset}"}, {when: {meter: lockout}, status: 403, body: "locked until ${reset}"}]`)
		r.wantStatus(t, 200, "/five", free).wantValues(t, "Left", "3") // not that of the lockout's meter
		r.wantText(t, "/five", free, 429, fmt.Sprint("wait until ", epoch+300))
		r.wantText(t, "/", free, 403, fmt.Sprint("locked until ", epoch+300))
	})
}

func TestOnlyA401HasAChallenge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, "responses: [{when: {error: invalid_api_key}, status: 200}, {when: {reason: not_in_plan}, status: 401}]")
		r.wantStatus(t, 200, "/", "").wantValues(t, "WWW-Authenticate", "", "Cache-Control", "no-store")
		r.wantStatus(t, 401, "/pro", free).wantValues(t, "WWW-Authenticate", contract.Challenge)
	})
}

func TestChargeJudgesTheStatusThatATemplateReplaces(t *testing.T) {
	const lines = `
charge: {meters: [credits], statuses: [2xx]}
responses: [{headers: {Left: "${credits.remaining}"}, status: 202}]`
	for name, change := range map[string]func(*setup){
		"replaced":  func(*setup) {},
		"unreached": func(s *setup) { s.at = nowhere },
		"broken":    func(s *setup) { s.upstream = func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) } },
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := files(t, creditPolicy, creditRoutes+lines)
			change(&s)
			r := newRig(t, s)
			r.wantStatus(t, 202, "/paid?status=500", free).wantValues(t, "Left", "3")
			r.wantStatus(t, 202, "/run?status=500", pro)
			synctest.Wait()
			r.wantUsed(t, free, "credits", 0)
			if n := r.inUse(t, pro); n != 0 {
				t.Errorf("%d slots stay for a worker", n)
			}
		})
	}
}

func TestCountsHaveNoValueInAnOutage(t *testing.T) {
	const responses = `
responses:
  - headers: {Left: "${remaining}", Minute: "${requests.1m.remaining}", Plan: "${tier}"}
    body: '{"left": ${remaining}, "text": "${remaining}"}'
  - {when: {meter: credits, window: calendar_month}, status: 402}
`
	for fail, status := range map[string]int{"open": 200, "closed": 503} {
		runInBubble(t, fail, func(t *testing.T) {
			r, cut := withOutage(t, plainRig, files(t, creditPolicy, "fail: "+fail+creditRoutes+responses))
			for _, want := range []int{200, 200, 200, 402} {
				r.wantStatus(t, want, "/paid", free)
			}
			cut()
			time.Sleep(5 * time.Second)
			res := r.wantStatus(t, status, "/", free)
			if res.wantValues(t, "Left", "", "Minute", "", "Plan", "free"); status == 503 && string(res.body) != `{"left": null, "text": ""}` {
				t.Errorf("the body is %s", res.body)
			}
			// The quota is known to be used up, but nothing is known about the minute.
			r.wantStatus(t, 402, "/paid", free).wantValues(t, "Left", "0", "Minute", "")
		})
	}
}

func TestPagesCanReadTemplatedHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const origin = "https://app.example"
		s := files(t, creditPolicy, creditRoutes+"cors: {origins: ['"+origin+"']}\nresponses: [{headers: {api-left: '${remaining}', Api-Version: 2}}]")
		s.upstream = func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Access-Control-Allow-Origin", origin)
			w.Header().Set("Access-Control-Expose-Headers", "Own")
			if r.URL.Path == "/public" {
				w.Header().Set("Cache-Control", "public")
			}
		}
		r, page := newRig(t, s), header{"Origin", origin}
		for path, want := range map[string]int{"/": 200, "/pro": 403} {
			exposed := r.wantStatus(t, want, path, free, page).header.Get("Access-Control-Expose-Headers")
			if !strings.HasSuffix(exposed, "api-left, Api-Version") || strings.HasPrefix(exposed, "Own") != (want == 200) {
				t.Errorf("%s exposes %s", path, exposed)
			}
		}
		r.request(t, "OPTIONS", "/", "", nil, page, header{"Access-Control-Request-Method", "GET"}).wantValues(t, "Api-Left", "", "Api-Version", "")
		r.wantStatus(t, 200, "/public", "").wantValues(t, "Api-Left", "", "Api-Version", "2", "Cache-Control", "public")

		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\nX-Api-Key: %s\r\n\r\n", pro)
		if raw, _ := io.ReadAll(conn); !strings.Contains(string(raw), "\r\napi-left: 3\r\n") {
			t.Errorf("the header isn't spelled as in the file:\n%s", raw)
		}
	})
}

const headersAndMessage = `
responses:
  - {headers: {Left: "${remaining}"}, status: 402, body: ignored}
  - {when: {reason: rate_limited}, message: "Only ${limit} in ${tier}."}
`

func TestGRPCCallsGetOnlyHeadersAndMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGRPCRig(t, files(t, creditPolicy, creditRoutes+headersAndMessage), false)
		for left := 3; left >= 0; left-- {
			var h metadata.MD
			if _, err := r.unary(t.Context(), pro, "a", grpc.Header(&h)); err != nil || !slices.Equal(h["left"], []string{fmt.Sprint(left)}) {
				t.Errorf("header %v, error %v", h, err)
			}
		}
		var trailer metadata.MD
		_, err := r.unary(t.Context(), pro, "a", grpc.Trailer(&trailer))
		if s := status.Convert(err); s.Code() != codes.ResourceExhausted || s.Message() != "Only 4 in pro." || !slices.Equal(trailer["left"], []string{"0"}) {
			t.Errorf("trailer %v, error %v", trailer, err)
		}
		if _, err := r.unary(t.Context(), revoked, "a"); status.Code(err) != codes.Unauthenticated || strings.Contains(err.Error(), "ignored") {
			t.Errorf("error %v", err)
		}
	})
}

func TestAIRoutesGetOnlyHeadersAndMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, headersAndMessage)
		for left := 2; left >= 0; left-- {
			r.wantStatus(t, 200, "/model", free).wantValues(t, "Left", fmt.Sprint(left), "X-Ratelimit-Limit-Requests", "8",
				contract.HeaderLimit, "", "X-Ratelimit-Limit-Credits", "")
		}
		if res := r.wantStatus(t, 429, "/model", free); !strings.Contains(string(res.body), `{"error":{"code":"rate_limit_exceeded","message":"Only 3 in free."`) {
			t.Errorf("the body is %s", res.body)
		}
		if res := r.wantStatus(t, 401, "/model", revoked); !strings.Contains(string(res.body), `"invalid_api_key"`) {
			t.Errorf("the body is %s", res.body)
		}
	})
}

func TestRefusalsAreLiteralAndComeFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := creditRig(t, `
responses: [{when: {reason: key_revoked}, body: revoked}]
refusals: {invalid_api_key: {body: "{${limit}"}}`)
		r.wantText(t, "/", "", 401, "{${limit}").wantValues(t, "Content-Type", "text/plain; charset=utf-8")
		r.wantText(t, "/", revoked, 401, "revoked")
		r.wantStatus(t, 200, "/", free).wantValues(t, contract.HeaderLimit, "8")
	})
}

// A spyLimiter notes the calls that a node has decided.
type spyLimiter struct {
	gateway.Limiter
	mu               sync.Mutex
	calls, explained int
}

func (l *spyLimiter) note(explain bool, d client.Decision) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !d.Cached {
		l.calls++
	}
	if explain {
		l.explained++
	}
}

func (l *spyLimiter) Check(ctx context.Context, req client.CheckRequest) (client.Decision, error) {
	d, err := l.Limiter.Check(ctx, req)
	l.note(req.Explain, d)
	return d, err
}

func (l *spyLimiter) CheckAll(ctx context.Context, reqs ...client.CheckRequest) (client.AllDecision, error) {
	all, err := l.Limiter.CheckAll(ctx, reqs...)
	l.note(reqs[0].Explain, all.Tightest())
	return all, err
}

func (l *spyLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	g, err := l.Limiter.Acquire(ctx, req)
	l.note(req.Explain, g.Decision)
	return g, err
}

func spiedRig(t *testing.T, lines string) (*rig, *spyLimiter) {
	t.Helper()
	s, spy := files(t, creditPolicy, creditRoutes+lines), new(spyLimiter)
	s.limiter = func(c *client.Client) gateway.Limiter {
		spy.Limiter = c
		return spy
	}
	return newRig(t, s), spy
}

func TestWindowsAreListedOnlyIfATemplateNeedsThem(t *testing.T) {
	for responses, want := range map[string]int{
		"[]": 0, "[{headers: {A: '${limit} ${credits.remaining} ${reset}'}}, {when: {meter: credits}, status: 402}]": 0,
		"[{headers: {A: '${used}'}}]": 1, "[{body: '${requests.1m.limit}'}]": 1, "[{when: {window: 1m}, status: 402}]": 1,
	} {
		runInBubble(t, responses, func(t *testing.T) {
			r, spy := spiedRig(t, "responses: "+responses)
			if r.wantStatus(t, 200, "/paid", free); spy.calls != 1 || spy.explained != want {
				t.Errorf("%d calls, %d with explain", spy.calls, spy.explained)
			}
		})
	}
}

func TestAFloodWithTemplatesCostsACallASecond(t *testing.T) {
	const responses = "responses: [{when: {reason: rate_limited}, status: 402, body: '${used} of ${limit} until ${reset}, ${requests.calendar_day.used}'}]\n"
	for name, test := range map[string]struct{ lines, path, body string }{
		"plain":       {"", "/", fmt.Sprintf("8 of 8 until %d, 8", epoch+60)},
		"meter":       {"", "/paid", fmt.Sprintf("3 of 3 until %d, 3", february)},
		"also":        {"", "/port?p=1", fmt.Sprintf("1 of 1 until %d, 1", epoch+86400)},
		"reservation": {"charge: {meters: [credits], statuses: [2xx]}", "/paid", fmt.Sprintf("3 of 3 until %d, 3", february)},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r, spy := spiedRig(t, test.lines+"\n"+responses)
			for r.request(t, "GET", test.path, free, nil).status == 200 {
				synctest.Wait()
			}
			before := spy.calls
			for range 250 {
				time.Sleep(20 * time.Millisecond)
				r.wantText(t, test.path, free, 402, test.body)
			}
			if calls := spy.calls - before; calls < 4 || calls > 6 {
				t.Errorf("%d calls in 5 s", calls)
			}
		})
	}
}

// These denials leave room for cheaper requests, so they come from a node until the flood is detected.
func TestAFloodOfCostlyRequestsCostsACallASecond(t *testing.T) {
	const responses = "responses: [{status: 402, body: '${used} of ${limit} until ${reset}, ${requests.calendar_day.used}'}]\n"
	byMeter, byWindow := fmt.Sprintf("2 of 3 until %d, 1", february), fmt.Sprintf("5 of 8 until %d, 5", epoch+60)
	for fields, body := range map[string]string{
		"meters: {credits: {response_header: Cost, reserve: 2}}": byMeter,
		"meters: {credits: {query: p, count: items, times: 2}}":  byMeter,
		"cost: 5": byWindow,
		"cost: {query: p, count: items, times: 5}, meters: {credits: {response_header: Cost}}": byWindow,
	} {
		runInBubble(t, fields, func(t *testing.T) {
			r, spy := spiedRig(t, "  - {pattern: /z, "+fields+"}\n"+responses)
			r.wantStatus(t, 200, "/z?p=a", free)
			synctest.Wait()
			flood := func(requests int) (calls int) {
				before := spy.calls
				for range requests {
					time.Sleep(20 * time.Millisecond)
					r.wantText(t, "/z?p=a", free, 402, body)
				}
				return spy.calls - before
			}
			if first, next := flood(50), flood(250); first != 13 || next != 5 {
				t.Errorf("%d calls in the first second and %d in the next five, want 13 and 5", first, next)
			}
		})
	}
}

// The second gateway lets cheaper requests pass, which makes the first one's wait longer.
func TestARepeatedCostlyRequestGetsTheExactWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, "tiers: {t: {windows: [{limit: 1, per: 1s, burst: 8}]}}", "routes: [{pattern: /five, cost: 5}]")
		first := newRig(t, s)
		c, err := first.newClient()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		s.limiter = func(*client.Client) gateway.Limiter { return c }
		second := newRig(t, s)
		first.wantStatus(t, 200, "/five", free)
		first.wantWait(t, "/five", 2)
		for range 3 {
			second.wantStatus(t, 200, "/", free)
		}
		first.wantWait(t, "/five", 5)
		time.Sleep(5 * time.Second)
		first.wantStatus(t, 200, "/five", free)
	})
}

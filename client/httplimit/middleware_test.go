package httplimit_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
	"github.com/overten/sluice/client/httplimit"
	"github.com/overten/sluice/limiter/contract"
)

func TestTenRequestsAndTheEleventh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limiter := clienttest.New(t)
		limiter.Limit(apiKey, 10)
		h := limited(t, limiter.Client(), config(), nil)
		for i := range 10 {
			w := serve(h, request("GET"))
			if w.Code != http.StatusNoContent || w.Header().Get("Retry-After") != "" {
				t.Fatalf("request %d: %d, Retry-After %q", i+1, w.Code, w.Header().Get("Retry-After"))
			}
			wantLimit(t, w.Header(), "10", strconv.Itoa(9-i))
		}
		limiter.Deny(apiKey, 42500*time.Millisecond)
		w := serve(h, request("GET"))
		wantError(t, w, 429, contract.RateLimitExceeded)
		wantLimit(t, w.Header(), "10", "0")
		// Rounded up; the bubble's clock stands on a whole second.
		if got := w.Header().Get("Retry-After"); got != "43" {
			t.Errorf("Retry-After %s, want 43", got)
		}
		if got, want := w.Header().Get(contract.HeaderReset), fmt.Sprint(time.Now().Unix()+43); got != want {
			t.Errorf("reset %s, want %s: as far away as Retry-After says", got, want)
		}
	})
}

func TestDenialsByTheContract(t *testing.T) {
	deny := func(l *clienttest.Limiter) { l.Deny(apiKey, 6300*time.Millisecond) }
	refuse := func(reason client.Reason) func(*clienttest.Limiter) {
		return func(l *clienttest.Limiter) { l.Refuse(apiKey, reason) }
	}
	for name, tt := range map[string]struct {
		deny    func(*clienttest.Limiter)
		status  int
		code    contract.Code
		message string // part of it
		wait    [2]int // Retry-After in seconds, from and to; 0: none
	}{
		"rate limited":       {deny, 429, contract.RateLimitExceeded, "", [2]int{7, 7}},
		"cost exceeds limit": {refuse(client.CostExceedsLimit), 422, contract.ValidationError, "/cost", [2]int{}},
		"key revoked":        {refuse(client.KeyRevoked), 401, contract.InvalidAPIKey, "", [2]int{}},
		"key suspended":      {refuse(client.KeySuspended), 403, contract.Forbidden, "suspended", [2]int{}},
		"table full":         {refuse(client.TableFull), 503, contract.ServiceUnavailable, "", [2]int{30, 60}},
		"of a newer node":    {refuse(client.Reason(99)), 503, contract.ServiceUnavailable, "", [2]int{30, 60}},
	} {
		for _, method := range []string{"GET", "POST"} {
			t.Run(method+" "+name, func(t *testing.T) {
				limiter := clienttest.New(t)
				tt.deny(limiter)
				h := limited(t, limiter.Client(), config(), func(http.ResponseWriter, *http.Request) { t.Error("a denied request was served") })
				w := serve(h, request(method))
				if m := wantError(t, w, tt.status, tt.code); !strings.Contains(m, tt.message) {
					t.Errorf("message %q does not say %q", m, tt.message)
				}
				if strings.HasPrefix(name, "key ") || name == "table full" {
					wantNoLimit(t, w.Header())
				} else {
					wantLimit(t, w.Header(), "60", "0")
				}
				got, _ := strconv.Atoi(w.Header().Get("Retry-After"))
				if got < tt.wait[0] || got > tt.wait[1] {
					t.Errorf("Retry-After %d, want %v", got, tt.wait)
				}
			})
		}
	}
}

func TestUndecidedFollowsThePolicy(t *testing.T) {
	for _, method := range []string{"GET", "POST"} {
		limiter := clienttest.New(t)
		limiter.SetDown(true)
		w := serve(limited(t, limiter.Client(), config(), nil), request(method))
		wantError(t, w, 503, contract.ServiceUnavailable)
		wantNoLimit(t, w.Header())
		if wait, _ := strconv.Atoi(w.Header().Get("Retry-After")); wait < 30 || wait > 60 {
			t.Errorf("%s, fail closed: Retry-After %d", method, wait)
		}
		w = serve(limited(t, limiter.Client(client.WithPolicy(client.FailOpen)), config(), nil), request(method))
		if w.Code != http.StatusNoContent {
			t.Errorf("%s, fail open: %d %s", method, w.Code, w.Body)
		}
		wantNoLimit(t, w.Header())
	}
}

func TestAnOutageRepeatsNoEarlierNumbers(t *testing.T) {
	limiter, cfg := clienttest.New(t), config()
	cfg.Limits = map[string]uint32{"pro": 7} //nolint:staticcheck // programs still set it
	h := limited(t, limiter.Client(), cfg, nil)
	wantLimit(t, serve(h, request("GET")).Header(), "60", "59")
	limiter.SetDown(true)
	wantNoLimit(t, serve(h, request("GET")).Header())
}

func TestUnknownKeyGetsNoNumbers(t *testing.T) {
	limiter := clienttest.New(t)
	limiter.Refuse(apiKey, client.KeyUnknown)
	w := serve(limited(t, limiter.Client(), config(), nil), request("GET"))
	wantError(t, w, 401, contract.InvalidAPIKey)
	wantNoLimit(t, w.Header())
}

func TestRefusedKeysAreNotAsked(t *testing.T) {
	for name, tt := range map[string]struct {
		key  string
		err  error
		want contract.Error
	}{
		"missing":    {"", errors.New("there is no Authorization: sk_live_x"), contract.Error{Code: contract.InvalidAPIKey}},
		"empty":      {"", nil, contract.Error{Code: contract.InvalidAPIKey}},
		"too long":   {strings.Repeat("k", 257), nil, contract.Error{Code: contract.InvalidAPIKey}},
		"not UTF-8":  {"sk_live_\xff", nil, contract.Error{Code: contract.InvalidAPIKey}},
		"own answer": {"", fmt.Errorf("lookup: %w", contract.Error{Code: contract.Forbidden, Message: "Not here."}), contract.Error{Code: contract.Forbidden, Message: "Not here."}},
	} {
		t.Run(name, func(t *testing.T) {
			limiter := clienttest.New(t)
			cfg := config()
			cfg.Key = func(*http.Request) (string, string, error) { return tt.key, "", tt.err }
			w := serve(limited(t, limiter.Client(), cfg, nil), request("GET"))
			message := wantError(t, w, tt.want.Status(), tt.want.Code)
			if message != tt.want.Body().Message {
				t.Errorf("message %q", message)
			}
			wantNoLimit(t, w.Header())
			if len(limiter.Requests()) != 0 {
				t.Error("the limiter was asked")
			}
		})
	}
}

// The limiter takes keys of up to 256 bytes.
func TestLongestKeyIsAsked(t *testing.T) {
	limiter := clienttest.New(t)
	r := request("GET")
	r.Header.Set("Authorization", strings.Repeat("k", 256))
	if w := serve(limited(t, limiter.Client(), config(), nil), r); w.Code != 204 || len(limiter.Requests()) != 1 {
		t.Errorf("%d, asked %d times", w.Code, len(limiter.Requests()))
	}
}

// If this program calls the limiter wrongly, the log says why, and the client only learns that there is an internal
// error.
func TestRefusedCallIsInternal(t *testing.T) {
	var log bytes.Buffer
	cfg := config()
	cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	cfg.Key = func(*http.Request) (string, string, error) { return apiKey, strings.Repeat("t", 65), nil }
	w := serve(limited(t, clienttest.New(t).Client(), cfg, nil), request("GET"))
	if m := wantError(t, w, 500, contract.InternalError); strings.Contains(m, "tier") {
		t.Errorf("the client gets %q", m)
	}
	if s := log.String(); !strings.Contains(s, "/tier: ") || !strings.Contains(s, w.Header().Get("X-Request-Id")) || strings.Contains(s, apiKey) {
		t.Errorf("log: %s", s)
	}
}

func TestCost(t *testing.T) {
	limiter := clienttest.New(t)
	for _, tt := range []struct{ cost, want uint32 }{{0, 0}, {7, 7}, {4_000_000_000, 1_000_000_000}} {
		cfg := config()
		cfg.Cost = func(*http.Request) uint32 { return tt.cost }
		serve(limited(t, limiter.Client(), cfg, nil), request("GET"))
		if asked := limiter.Requests(); asked[len(asked)-1].Cost != tt.want {
			t.Errorf("cost %d was asked as %d", tt.cost, asked[len(asked)-1].Cost)
		}
	}
}

func TestCostAboveEveryLimitIsRefusedInAnOutage(t *testing.T) {
	limiter := clienttest.New(t)
	limiter.SetDown(true)
	for policy, usual := range map[client.Policy]int{client.FailOpen: 204, client.FailClosed: 503} {
		for cost, want := range map[uint32]int{1_000_000_000: usual, 1_000_000_001: 422} {
			cfg := config()
			cfg.Cost = func(*http.Request) uint32 { return cost }
			for _, method := range []string{"GET", "POST"} {
				if w := serve(limited(t, limiter.Client(client.WithPolicy(policy)), cfg, nil), request(method)); w.Code != want {
					t.Errorf("%v, %s with a cost of %d: %d %s, want %d", policy, method, cost, w.Code, w.Body, want)
				}
			}
		}
	}
}

func TestConfigIsValidated(t *testing.T) {
	key := config().Key
	for field, cfg := range map[string]httplimit.Config{
		"Key":    {},
		"RunTTL": {Key: key, RunTTL: time.Millisecond},
	} {
		if _, err := httplimit.New(clienttest.New(t).Client(), cfg); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: %v, want an error that names the field", field, err)
		}
	}
}

// A client that can choose the deadline of its request must not get past the limiter by a very short one.
func TestRequestThatIsOverDoesNotPassUndecided(t *testing.T) {
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		synctest.Test(t, func(t *testing.T) {
			limiter := clienttest.New(t)
			limiter.SetDelay(time.Hour)
			c := limiter.Client(client.WithPolicy(client.FailOpen))
			served := false
			h := limited(t, c, config(), func(http.ResponseWriter, *http.Request) { served = true })
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			wantError(t, serve(h, request(method).WithContext(ctx)), 503, "service_unavailable")
			if served {
				t.Errorf("%s was served", method)
			}
			if w := serve(h, request(method)); w.Code != 200 || !served {
				t.Errorf("%s without a deadline: %d, served %v; want that fail open lets it pass", method, w.Code, served)
			}
		})
	}
}

// New must fail, and not the first request.
func TestNilLimiter(t *testing.T) {
	c, _ := client.New("no address") // fails, and who does not look has a nil *Client
	for name, limiter := range map[string]httplimit.Limiter{"nil": nil, "nil client": c} {
		if _, err := httplimit.New(limiter, config()); err == nil || !strings.Contains(err.Error(), "limiter is nil") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// http.ListenAndServe does the same.
func TestNilHandlerIsTheDefaultServeMux(t *testing.T) {
	before := http.DefaultServeMux
	http.DefaultServeMux = http.NewServeMux()
	t.Cleanup(func() { http.DefaultServeMux = before })
	http.HandleFunc("/registered", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) })
	wrap, err := httplimit.New(clienttest.New(t).Client(), config())
	if err != nil {
		t.Fatal(err)
	}
	r := request("GET")
	r.URL.Path = "/registered"
	if w := serve(wrap(nil), r); w.Code != http.StatusTeapot {
		t.Errorf("answered %d", w.Code)
	}
}

// If Config.Key looks keys up in a database that is down, each client gets 401, and only the log says why.
func TestFailingKeyIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		cfg := config()
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		var err error
		cfg.Key = func(*http.Request) (string, string, error) { return apiKey, "", err }
		h := limited(t, clienttest.New(t).Client(), cfg, nil)

		err = contract.Error{Code: contract.InvalidAPIKey} // an answer, and no failure
		serve(h, request("GET"))
		if log.Len() > 0 {
			t.Errorf("logged %s", &log)
		}
		err = fmt.Errorf("no key %s: %w", apiKey, &net.OpError{Op: "dial", Err: errors.New(apiKey)})
		for range 100 {
			wantError(t, serve(h, request("GET")), 401, contract.InvalidAPIKey)
			time.Sleep(time.Second)
		}
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 10 || !strings.Contains(lines[0], "times=1 ") || !strings.Contains(lines[9], "times=10 ") ||
			!strings.Contains(lines[0], "*net.OpError") || !strings.Contains(lines[0], "request_id=") || strings.Contains(log.String(), apiKey) {
			t.Errorf("logged %d lines: %s", len(lines), &log)
		}
	})
}

// Who returns a pointer to a contract.Error means that error.
func TestErrorOfKeyIsTheAnswer(t *testing.T) {
	for name, test := range map[string]struct {
		err    error
		status int
		code   contract.Code
		logged string
	}{
		"value":           {contract.Error{Code: contract.InsufficientCredits}, 402, contract.InsufficientCredits, ""},
		"pointer":         {&contract.Error{Code: contract.InsufficientCredits}, 402, contract.InsufficientCredits, ""},
		"wrapped pointer": {fmt.Errorf("bill: %w", error(&contract.Error{Code: contract.Forbidden})), 403, contract.Forbidden, ""},
		"nil pointer":     {(*contract.Error)(nil), 401, contract.InvalidAPIKey, "error_type=*contract.Error"},
		"unknown code":    {contract.Error{Code: "no_plan"}, 500, contract.InternalError, "code=no_plan"},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			cfg := config()
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
			cfg.Key = func(*http.Request) (string, string, error) { return "", "", test.err }
			wantError(t, serve(limited(t, clienttest.New(t).Client(), cfg, nil), request("GET")), test.status, test.code)
			if !strings.Contains(log.String(), test.logged) || (log.Len() > 0) != (test.logged != "") {
				t.Errorf("logged %q, want %q", &log, test.logged)
			}
		})
	}
}

// A refused token or a missing tier fails each request, but must not fill the log.
func TestRefusedCallsAreSummedUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		cfg := config()
		cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		cfg.Key = func(*http.Request) (string, string, error) { return apiKey, "gold", nil }
		cfg.Also = func(*http.Request) []client.CheckRequest { return []client.CheckRequest{{Key: "org_17", Tier: apiKey}} }
		limiter := &refusingLimiter{why: &client.Error{GRPC: codes.InvalidArgument, Message: "/checks/0/tier: no such tier"}}
		h := limited(t, limiter, cfg, nil)
		for range 30 {
			wantError(t, serve(h, request("GET")), 500, contract.InternalError)
			time.Sleep(time.Second)
		}
		limiter.why = &client.Error{GRPC: codes.Unauthenticated, Message: "the caller is not known"}
		serve(h, request("GET")) // another failure is logged at once
		lines := strings.Split(strings.TrimSpace(log.String()), "\n")
		if len(lines) != 4 || !strings.Contains(lines[0], "times=1 ") || !strings.Contains(lines[1], "times=10 ") ||
			!strings.Contains(lines[0], "tier=gold,?") || !strings.Contains(lines[3], "not known") || strings.Contains(log.String(), apiKey) {
			t.Errorf("logged %d lines: %s", len(lines), &log)
		}
	})
}

// A refusingLimiter fails each call for the same reason.
type refusingLimiter struct {
	*client.Client
	why error
}

func (l *refusingLimiter) CheckAll(context.Context, ...client.CheckRequest) (client.AllDecision, error) {
	return client.AllDecision{}, l.why
}

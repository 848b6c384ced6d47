package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

type accessLine struct {
	text string

	Customer, Organization, Address, Method, Route, Error, Model, Charge string

	KeySHA256         string `json:"key_sha256"`
	Status            int
	Aborted           bool
	Estimated         bool
	Tokens            map[string]uint32
	Units             map[string]uint32
	OrganizationUnits map[string]uint32 `json:"organization_units"`
}

// logAccess turns on the access log before the first request. The result closes it, and returns its lines.
func (r *rig) logAccess(t *testing.T) func() []accessLine {
	t.Helper()
	var out bytes.Buffer
	closeLog, err := r.gateway.OpenAccessLog("-", &out)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(closeLog)
	return func() (all []accessLine) {
		t.Helper()
		synctest.Wait()
		closeLog()
		for text := range strings.Lines(out.String()) {
			line := accessLine{text: text}
			if err := json.Unmarshal([]byte(text), &line); err != nil {
				t.Fatal(err, text)
			}
			all = append(all, line)
		}
		return all
	}
}

func TestALineOfTheAccessLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := pricedRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
			time.Sleep(1500 * time.Millisecond)
			replying(200, cachedUsage)(w, r)
		}})
		lines := r.logAccess(t)
		r.post(t, chatPath+"?secret=1", pro, chatWith("large"), header{"X-Request-Id", "r1"})
		want := `{"time":"2000-01-01T00:00:00.000Z","request_id":"r1","customer":"Pro \"Ltd\"","key_sha256":"` + policy.HashKey(pro) +
			`","method":"POST","route":"POST /v1/chat/completions","status":200,"duration_ms":1500,"model":"large",` +
			`"tokens":{"input":10,"cached_input":20,"cache_write":0,"output":5},"weighted_tokens":320,"estimated":false,` +
			`"admitted":"2000-01-01T00:00:00.000Z","units":{"credits":320,"requests":1,"tokens":35},"charge":"confirmed"}` + "\n"
		if got := lines(); len(got) != 1 || got[0].text != want {
			t.Errorf("got  %+v\nwant %s", got, want)
		}
	})
}

func TestTheAccessLogAddsUpToTheNodesCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := []http.HandlerFunc{
			replying(200, cachedUsage), replying(200, `{}`), replying(500, `{"error":{}}`), replying(200, textEvent+doneEvent),
			stalling(""), stalling(textEvent), func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("X-Cost", "2") },
		}
		r := pricedRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) { answers[len(r.URL.RawQuery)](w, r) }})
		lines := r.logAccess(t)
		keys := []string{free, pro, member, revoked}
		paths := []string{chatPath, chatPath, chatPath, "/v1/messages", "/capped", "/search", "/costly", "/health", "/other", usagePath}
		models := []string{"large", "large", "small-1", "a-mini", "gift", "unknown"}
		const clients, each = 8, 50
		var group sync.WaitGroup
		for seed := range uint64(clients) {
			group.Go(func() {
				random := rand.New(rand.NewPCG(seed, 0))
				pick := func(all []string) string { return all[random.IntN(len(all))] }
				for range each {
					path, method := pick(paths), "POST"
					if path == usagePath {
						method = "GET"
					}
					url := r.url + path + "?" + strings.Repeat("x", random.IntN(len(answers)))
					req, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(chatWith(pick(models))))
					req.Header.Set("Authorization", "Bearer "+pick(keys))
					if res, err := (&http.Client{Transport: r.transport, Timeout: time.Second}).Do(req); err == nil {
						io.Copy(io.Discard, res.Body)
						res.Body.Close()
					}
				}
			})
		}
		group.Wait()

		all := lines()
		sums, seen := map[[2]string]uint32{}, map[string]bool{}
		for _, line := range all {
			for meter, n := range line.Units {
				sums[[2]string{line.KeySHA256, meter}] += n
			}
			for meter, n := range line.OrganizationUnits {
				sums[[2]string{line.Organization, meter}] += n
			}
			seen[fmt.Sprint(line.Status)] = true
			seen[fmt.Sprint("aborted ", line.Aborted)] = true
			seen[fmt.Sprint("reservation ", line.Estimated && line.Tokens == nil)] = true
			if line.Charge != "confirmed" {
				t.Error(line.text)
			}
		}
		for _, kind := range []string{"0", "200", "401", "403", "404", "429", "500", "aborted true", "reservation true"} {
			if !seen[kind] {
				t.Errorf("no line has %s", kind)
			}
		}
		if len(all) != clients*each {
			t.Errorf("%d lines for %d requests", len(all), clients*each)
		}
		// Nodes don't count a meter that is unlimited in a plan, but the log has its units.
		compare := func(who, meter string, logged, counted uint32, unlimited bool) {
			if unlimited && (logged == 0 || counted > 0) || !unlimited && logged != counted {
				t.Errorf("%s: the log has %d %s, the node %d", who, logged, meter, counted)
			}
		}
		for _, meter := range []string{"requests", "credits", "tokens", "search"} {
			for _, key := range keys {
				compare(key, meter, sums[[2]string{policy.HashKey(key), meter}], r.used(t, key, "", meter), meter == "search" && key != revoked)
			}
			compare("the organization", meter, sums[[2]string{"acme", meter}], r.used(t, "acme", policy.OrganizationTier, meter), meter == "tokens")
		}
	})
}

func TestUnusualRequestsGetOneLineWithoutSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := modelRig(t, setup{
			config: func(c *config.Config) { c.KeyPrefixes, c.CORS.Origins = nil, []string{"*"} },
			upstream: func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("Upgrade") != "" {
					conn, _ := upgrade(t, w, "")
					conn.Close()
				}
			},
		})
		lines := r.logAccess(t)
		key := strings.Repeat("SECRET", 20)
		for _, request := range []string{
			"GET /100% HTTP/1.1\r\n",
			"OPTIONS / HTTP/1.1\r\nOrigin: https://a.example\r\nAccess-Control-Request-Method: GET\r\n",
			"GET /own HTTP/1.1\r\nX-Api-Key: " + key + "\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n",
			key + " /" + key + "?" + key + " HTTP/1.1\r\nX-Api-Key: " + key + "\r\nX-Request-Id: " + key + "\r\n",
		} {
			conn := r.dial(t)
			fmt.Fprint(conn, request+"Host: x\r\nConnection: close\r\n\r\n")
			io.Copy(io.Discard, conn)
			conn.Close()
			synctest.Wait()
		}
		r.post(t, chatPath, key, chatWith("my "+key))
		var got []string
		for _, l := range lines() {
			got = append(got, fmt.Sprint(l.Method, " ", l.Status, " ", l.Address, l.Model, " ", l.Units["requests"]))
			if strings.Contains(l.text, "SECRET") || strings.Contains(l.text, "0123456789012") {
				t.Error(l.text)
			}
		}
		want := "OTHER 400 ip:127.0.0.1 0, OPTIONS 200 ip:127.0.0.1 0, GET 101  1, OTHER 200  1, POST 200 my … 1"
		if strings.Join(got, ", ") != want {
			t.Errorf("got %q, want %s", got, want)
		}
	})
}

func TestTheAccessLogNamesLookedUpCustomers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{}, "ttl: 30s", "")
		lines := r.logAccess(t)
		r.app.Set(customer, `{"tier": "pro", "name": "Acme", "organization": {"id": "org_17", "tier": "team"}}`)
		r.request(t, "GET", "/search", customer, nil)
		if l := lines()[0]; l.Customer != "Acme" || l.Organization != "org_17" || fmt.Sprint(l.Units, l.OrganizationUnits) != "map[requests:1 search:1] map[requests:1 search:1]" {
			t.Error(l.text)
		}
	})
}

func TestTheAccessLogSaysWhenUnitsAreUncertain(t *testing.T) {
	runInBubble(t, "failing open", func(t *testing.T) {
		r, cut := outageRig(t, nil)
		lines := r.logAccess(t)
		cut()
		r.post(t, chatPath, free, chat)
		wantCharges(t, lines(), "undecided 0 0")
	})
	runInBubble(t, "a slow settlement", func(t *testing.T) {
		r := modelRig(t, setup{upstream: replying(200, cachedUsage), release: func() { time.Sleep(5 * time.Second) }})
		lines := r.logAccess(t)
		r.post(t, chatPath, free, chat)
		time.Sleep(5 * time.Second)
		wantCharges(t, lines(), "unconfirmed 1 35")
		r.wantTokens(t, free, "", 35)
	})
	runInBubble(t, "a worker may settle", func(t *testing.T) {
		r := pricedRig(t, setup{upstream: replying(202, "")})
		lines := r.logAccess(t)
		r.post(t, "/costly", pro, "")
		wantCharges(t, lines(), "unconfirmed 5 0")
	})
	runInBubble(t, "limiting off", func(t *testing.T) {
		r := pricedRig(t, setup{config: func(c *config.Config) { c.LimitingOff = true }})
		lines := r.logAccess(t)
		r.post(t, "/other", pro, "")
		wantCharges(t, lines(), "limiting_off 0 0")
	})
	runInBubble(t, "a bug", func(t *testing.T) {
		r := newRig(t, setup{limiter: func(c *client.Client) gateway.Limiter { return &failingLimiter{Limiter: c, bug: true} }})
		lines := r.logAccess(t)
		r.post(t, "/", free, "")
		if l := lines(); len(l) != 1 || l[0].Error != "internal_error" {
			t.Errorf("%+v", l)
		}
	})
}

func TestDroppedLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		reader, broken := io.Pipe()
		reader.Close()
		closeLog, _ := r.gateway.OpenAccessLog("-", broken)
		for range 3 {
			r.request(t, "GET", "/", free, nil).wantHeaders(t)
		}
		synctest.Wait()
		closeLog()
		page := httptest.NewRecorder()
		r.gateway.Metrics().Handler("").ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
		if !strings.Contains(page.Body.String(), "\nsluice_gateway_access_log_dropped_total 3\n") {
			t.Error("the metric is not 3")
		}
		r.logs.want(t, "dropping access log lines", 1)
		r.logs.want(t, "the access log is incomplete", 1)
	})
}

// wantCharges checks the charge, the requests and the tokens of each line.
func wantCharges(t *testing.T, lines []accessLine, want string) {
	t.Helper()
	var got []string
	for _, l := range lines {
		got = append(got, fmt.Sprint(l.Charge, " ", l.Units["requests"], " ", l.Units["tokens"]))
	}
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

// A shadow tier doesn't count requests over its limit. The log must show that even if only the nodes
// know that the tier is a shadow tier.
func TestChargesOfAShadowTier(t *testing.T) {
	const (
		shadow    = "tiers: {anonymous: {windows: [{limit: 2}], concurrent: 5, shadow: true}}"
		enforced  = "tiers: {anonymous: {windows: [{limit: 2}], concurrent: 5}}"
		uncounted = "confirmed 1 0, confirmed 1 0, confirmed 0 0"
	)
	for _, test := range []struct{ name, node, gateway, want string }{
		{"in both policies", shadow, shadow, uncounted},
		{"only in the node's policy", shadow, enforced, uncounted},
		{"only in the gateway's policy", enforced, shadow, "confirmed 1 0, confirmed 1 0, confirmed 0 0"},
	} {
		for _, path := range []string{"/check", "/run"} {
			runInBubble(t, test.name+path, func(t *testing.T) {
				r := newRig(t, setup{node: mustParse(t, test.node), config: func(c *config.Config) {
					c.Policy, c.Routes = mustParse(t, test.gateway), []route.Rule{{Pattern: "POST /run", Run: true}}
				}})
				lines := r.logAccess(t)
				for range 3 {
					r.post(t, path, unlisted, "")
				}
				all := lines()
				wantCharges(t, all, test.want)
				for i, line := range all {
					marked := strings.Contains(line.text, `"would_deny":"rate_limited","would_deny_subject":"key"`)
					if marked != (i == 2 && test.node == shadow) {
						t.Errorf("line %d is %s", i, line.text)
					}
				}
			})
		}
	}
}

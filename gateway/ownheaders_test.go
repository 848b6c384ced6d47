package gateway_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/overten/sluice/limiter/contract"
)

// echoHeaders is an upstream that responds with the status and the headers that the query names.
func echoHeaders(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	for name := range query {
		w.Header().Set(name, query.Get(name))
	}
	if status, err := strconv.Atoi(query.Get("status")); err == nil {
		w.WriteHeader(status)
	}
}

func TestWhoseLimitHeadersTheClientGets(t *testing.T) {
	policy := `
tiers:
  free: {windows: [{limit: 9}], meters: {calls: [{limit: 5}]}}
  trial: {shadow: true, windows: [{limit: 7}], meters: {calls: [{limit: 5}]}}
  stricter: {shadow: true, any_key: true, windows: [{limit: 1}], meters: {calls: [{limit: 1}]}}
default_tier: free
keys:
` + listing(free, "tier: free") + listing(pro, "tier: trial")
	const (
		routes    = "routes: [{pattern: /, meters: {calls: 1}}, {pattern: /also, also: [{tier: stricter, by: [customer]}]}, {pattern: /free, unlimited: true}]\n"
		theirs    = "?X-RateLimit-Remaining=api&X-RateLimit-Remaining-Calls=api&Left=api"
		renamed   = "responses: [{headers: {X-RateLimit-Limit: '${limit}', X-RateLimit-Remaining: '${calls.used}'}}]"
		templated = "responses: [{headers: {Left: '${remaining}'}}]"
	)
	for name, test := range map[string]struct {
		lines, key, path, want string // want has Limit, Remaining, Remaining-Calls and Left
	}{
		"usually":                 {"", free, "/" + theirs, "9 8 4 api"},
		"the API's 429":           {"", free, "/" + theirs + "&status=429", " api api api"},
		"its 429 without headers": {"", free, "/?status=429", "  4 "},
		"its replaced 429":        {"errors: replace", free, "/" + theirs + "&status=429", " api api api"},
		"the 429 of a provider":   {"upstream_key_file: upstream.key", free, "/" + theirs + "&status=429", "  4 api"},
		"a dry run":               {"", pro, "/" + theirs, " api api api"},
		"a dry run, not counted":  {"", pro, "/free" + theirs, " api api api"},
		"a dry run on its own":    {"", pro, "/", "7 6 4 "},
		"a dry run of also":       {"", free, "/also" + theirs, "9 8 4 api"},

		"templates":                     {templated, free, "/" + theirs, " api api 4"},
		"empty headers":                 {"responses: [{headers: {}}]", free, "/", "   "},
		"headers with a condition":      {"responses: [{when: {tier: free}, headers: {Left: x}}]", free, "/" + theirs, "9 8 4 x"},
		"templates without a value":     {templated, free, "/free" + theirs, " api api "},
		"templates and the API's 429":   {templated, free, "/" + theirs + "&status=429", " api api api"},
		"templates and a bare 429":      {templated, free, "/?status=429", "   4"},
		"templates in a dry run":        {templated, pro, "/" + theirs, " api api api"},
		"templates and a shadow also":   {templated, free, "/also", "   4"},
		"Sluice's names in a dry run":   {renamed, pro, "/" + theirs, " api api api"},
		"Sluice's names and a bare 429": {renamed, free, "/?status=429", "   "},
		"templates with Sluice's names": {renamed, free, "/" + theirs, "5 1 api api"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := files(t, policy, routes+test.lines)
			s.upstream = echoHeaders
			res := newRig(t, s).request(t, "GET", test.path, test.key, nil)
			var got []string
			for _, name := range []string{contract.HeaderLimit, contract.HeaderRemaining, contract.HeaderRemaining + "-Calls", "Left"} {
				got = append(got, strings.Join(res.header.Values(name), "|"))
			}
			if got := strings.Join(got, " "); got != test.want {
				t.Errorf("the headers are %q, want %q", got, test.want)
			}
		})
	}
}

func TestHeadersIncludeAReportedCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, "tiers: {free: {windows: [{limit: 100, per: 1m}, {limit: 150, per: calendar_month}]}}", "routes: [{pattern: /, cost: 10, cost_header: Cost}]")
		s.upstream = echoHeaders
		r := newRig(t, s)
		for _, step := range []struct{ cost, limit, remaining, reset int }{
			{0, 100, 100, epoch}, {40, 100, 60, epoch + 180}, {105, 100, 0, epoch + 300},
		} {
			r.wantStatus(t, 200, fmt.Sprint("/?Cost=", step.cost), free).wantValues(t, "Cost", fmt.Sprint(step.cost),
				contract.HeaderLimit, fmt.Sprint(step.limit), contract.HeaderRemaining, fmt.Sprint(step.remaining), contract.HeaderReset, fmt.Sprint(step.reset))
			time.Sleep(2 * time.Minute)
		}
		// This cost uses up both windows, and the month resets last.
		r.wantStatus(t, 200, "/?Cost=200", pro).wantValues(t, contract.HeaderLimit, "150", contract.HeaderRemaining, "0", contract.HeaderReset, fmt.Sprint(february))
	})
}

// The nodes' counts after the settlement are the oracle for those that a response has predicted.
func TestCountsInAResponseAreThoseAfterItsSettlement(t *testing.T) {
	const counts = `"${requests.1m.used} ${requests.1m.remaining} ${requests.calendar_day.used} ${requests.remaining} ${calls.used} ${calls.remaining} ` +
		`${also:item.requests.used} ${also:item.calls.remaining}"`
	synctest.Test(t, func(t *testing.T) {
		s := files(t, `
tiers:
  free: {windows: [{limit: 40, per: 1m}, {limit: 50, per: calendar_day}], meters: {calls: [{limit: 9, per: 1h}]}}
  item: {any_key: true, windows: [{limit: 45, per: 1h}], meters: {calls: [{limit: 12, per: 1h}]}}
default_tier: free`, `
charge: {meters: [calls], statuses: [2xx]}
responses: [{headers: {Counts: `+counts+`}}]
routes:
  - {pattern: /, cost: 5, cost_header: Cost, meters: {calls: 2}, also: [{tier: item, by: [customer]}]}
  - {pattern: /usage, respond: {}}`)
		s.upstream = echoHeaders
		r := newRig(t, s)
		steps := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) string {
			return fmt.Sprintf("/?status=%d&Cost=%s", rapid.SampledFrom([]int{200, 404, 500}).Draw(t, "status"),
				rapid.SampledFrom([]string{"", "0", "1", "2.5", "5", "17", "60"}).Draw(t, "cost"))
		}), 1, 9)
		for seed := range 60 {
			key := fmt.Sprint("key-", seed)
			for _, path := range steps.Example(seed) {
				predicted := r.request(t, "GET", path, key, nil).header.Get("Counts")
				synctest.Wait()
				if actual := r.wantStatus(t, 200, "/usage", key).header.Get("Counts"); predicted != actual || actual == "" {
					t.Fatalf("seed %d, %s: the response says %q, and the nodes have %q", seed, path, predicted, actual)
				}
			}
		}
	})
}

package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter/contract"
)

var (
	asJSON = header{"Content-Type", "application/json"}
	asForm = header{"Content-Type", "application/x-www-form-urlencoded"}
)

// reportedIn returns the measure of an amount that the upstream reports in a header.
func reportedIn(name string) route.Measure { return route.Measure{Header: name} }

// tidesPolicy accepts only listed keys. The key member has limits of its own within an organization.
var tidesPolicy = `
tiers:
  pro: {windows: [{limit: 1000}], meters: {credits: [{limit: 1000}], tokens: [{limit: 1000}]}}
  small: {windows: [{limit: 1000}], max_body: 1KiB, meters: {credits: none, tokens: none}}
  item: {windows: [{limit: 2}], meters: {credits: [{limit: 30}]}, any_key: true}
require_known_keys: true
organizations: {acme: {tier: pro}}
keys:
` + listing(pro, "tier: pro") + listing(free, "tier: small") + listing(member, "tier: pro, organization: acme") +
	listing(revoked, "tier: pro, status: revoked")

// echoRig returns a rig with tidesPolicy. Its upstream responds with the request's body, and copies the
// parameters of the query that begin with X- into headers.
func echoRig(t *testing.T, gatewayText string) *rig {
	t.Helper()
	s := files(t, tidesPolicy, gatewayText)
	withStatus := s.upstream
	s.upstream = func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		for name, values := range r.URL.Query() {
			if strings.HasPrefix(name, "X-") {
				w.Header()[name] = values
			}
		}
		withStatus(w, r)
		w.Write(body)
	}
	return newRig(t, s)
}

// chunked hides the length of a body.
func chunked(body string) io.Reader { return struct{ io.Reader }{strings.NewReader(body)} }

const tidesRoutes = `routes:
  - {pattern: /tides, cost: {query: port, count: items, times: 5}}
  - {pattern: /bulk, cost: {body: ports, count: items, times: 5}}
  - {pattern: /huge, cost: {query: port, count: items, times: 1_000_000_000}}
  - {pattern: /search, meters: {credits: {query: q, count: items, times: 2}}}
  - {pattern: /lists/, cost: 7}
  - {pattern: PUT /lists/all, cost: {body: ports, count: items, times: 5}}
  - {pattern: /files, cost: {query: port, count: items, times: 5}}
  - {pattern: PUT /files, cost: {query: port, count: items, times: 20}}
`

func TestNoSpellingLowersTheCostOfItems(t *testing.T) {
	padding := "&x=" + strings.Repeat("a", 20<<10)
	for name, c := range map[string]struct {
		request, body string
		headers       []header
		cost          uint32
	}{
		"no items":              {"GET /tides", "", nil, 5},
		"an empty body":         {"POST /bulk", "", nil, 5},
		"an empty array":        {"POST /bulk", `{"ports":[]}`, nil, 5},
		"repeated":              {"GET /tides?port=a&PORT=b,c", "", nil, 15},
		"escapes and suffixes":  {"GET /tides?port[]=a%2Cb&p%6Frt[0]=c+d", "", nil, 15},
		"semicolons and a hash": {"GET /tides?x=1;port=a;b,c%23,d", "", nil, 15},
		"moved to a form":       {"POST /tides?port=a", "port=b,c", []header{asForm}, 15},
		"moved to a GET's body": {"GET /tides?port=a", `{"port":["b","c"]}`, []header{asJSON}, 15},
		"moved to the query":    {"POST /bulk?ports=a,b", `{"ports":"c"}`, []header{asJSON}, 15},
		"duplicate fields":      {"POST /bulk", `{"ports":[1],"\u0070orts":[2],"PORTſ":{"a":3}}`, []header{asJSON}, 15},
		"another type":          {"POST /bulk", ` {"ports":[1,2,3]}`, []header{{"Content-Type", "text/plain"}}, 15},
		"JSON and a form":       {"POST /bulk", `{"ports":[1],"x":"&ports=a,b"}`, []header{asForm}, 15},
		"expecting 100":         {"POST /bulk", `{"ports":[1,2,3]}`, []header{{"Expect", "100-continue"}}, 15},
		"a respelled path":      {"GET /x/../Tides.json?port=a,b,c", "", nil, 15},
		"the other is larger":   {"PUT /lists/ALL", `{"ports":[1]}`, nil, 7},
		"this one is larger":    {"PUT /lists/ALL", `{"ports":[1,2]}`, nil, 10},
		"an early _method":      {"POST /lists/all", "_method=PUT&ports=a,b,c" + padding, []header{asForm}, 15},
		"a late _method":        {"POST /files", "port=a,b" + padding + "&_method=PUT", []header{asForm}, 40},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := echoRig(t, tidesRoutes)
			method, path, _ := strings.Cut(c.request, " ")
			for i, body := range []io.Reader{strings.NewReader(c.body), chunked(c.body)} {
				if res := r.request(t, method, path, pro, body, c.headers...); res.status != http.StatusOK || string(res.body) != c.body {
					t.Fatalf("status %d, and the upstream got %.100q", res.status, res.body)
				}
				r.wantUsed(t, pro, "requests", uint32(i+1)*c.cost)
			}
			r.wantPromptMemory(t, 0)
		})
	}
}

func TestRequestsWhoseItemsCannotBeCounted(t *testing.T) {
	large := `{"ports":"` + strings.Repeat("a", mebibyte-12) + `"}`
	for name, c := range map[string]struct {
		path, key, body string
		headers         []header
		code            contract.Code
	}{
		"exactly the cap": {"/bulk", pro, large, nil, ""},
		"above the cap":   {"/bulk", pro, large + " ", nil, contract.PayloadTooLarge},
		"above max_body":  {"/bulk", free, `{"ports":"` + strings.Repeat("a", 1024) + `"}`, nil, contract.PayloadTooLarge},
		"a nested field":  {"/bulk?ports=a", pro, `{"x":{"ports":[1,2]}}`, nil, contract.InvalidRequest},
		"malformed":       {"/tides", pro, `{"port":[1,2,]}`, nil, contract.InvalidRequest},
		"compressed":      {"/tides", pro, "{}", []header{{"Content-Encoding", "gzip"}}, contract.InvalidRequest},
		"a BOM":           {"/tides", pro, "\ufeff" + `{"port":[1,2]}`, []header{asForm}, contract.InvalidRequest},
		"UTF-16":          {"/tides", pro, "{}", []header{{"Content-Type", "application/json; charset=utf-16"}}, contract.InvalidRequest},
		"multipart":       {"/tides", pro, "--x--", []header{{"Content-Type", "multipart/form-data; boundary=x"}}, contract.InvalidRequest},
		"an overflow":     {"/huge", pro, `{"port":[1,2,3,4,5]}`, nil, contract.ValidationError},
		"a late _method":  {"/lists/all", pro, "x=" + strings.Repeat("a", 20<<10) + "&_method=PUT&ports=a,b", []header{asForm}, contract.InvalidRequest},
	} {
		runInBubble(t, name, func(t *testing.T) {
			r := echoRig(t, tidesRoutes)
			for _, body := range []io.Reader{strings.NewReader(c.body), chunked(c.body)} {
				if res := r.request(t, "POST", c.path, c.key, body, c.headers...); c.code != "" {
					res.wantError(t, c.code)
				} else if res.status != http.StatusOK {
					t.Errorf("status %d", res.status)
				}
			}
			r.wantPromptMemory(t, 0)
		})
	}
}

func TestUpstreamGetsTheTypeByWhichItemsWereCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, tidesPolicy, tidesRoutes)
		got := recording(&s)
		newRig(t, s).post(t, "/bulk", pro, `{"ports":1,"x":"&ports=a,b"}`, asJSON, header{"Connection", "content-type"})
		if got.Header.Get("Content-Type") != asJSON.value {
			t.Errorf("the upstream gets %v", got.Header)
		}
	})
}

func TestItemsOfAMeter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := echoRig(t, tidesRoutes)
		r.wantStatus(t, http.StatusOK, "/search?q=a,b,c", pro)
		r.wantStatus(t, http.StatusOK, "/search", pro)
		r.wantUsed(t, pro, "credits", 8)
		r.wantUsed(t, pro, "requests", 2)
	})
}

// beginBody sends the head of a POST that waits for 100 Continue, and returns the first response.
func (r *rig) beginBody(t *testing.T, path, key string) (io.Writer, *bufio.Reader, *http.Response) {
	t.Helper()
	conn := r.dial(t)
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: x\r\nX-Api-Key: %s\r\nContent-Length: 1000\r\nExpect: 100-continue\r\n\r\n", path, key)
	in := bufio.NewReader(conn)
	res, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	return conn, in, res
}

func TestOnlyAnAcceptedRequestIsBuffered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := echoRig(t, tidesRoutes)
		for key, want := range map[string]int{pro: 100, "": 401, unlisted: 401, revoked: 401, free: 403} {
			if _, _, res := r.beginBody(t, "/search", key); res.StatusCode != want {
				t.Errorf("%q gets %d, want %d", key, res.StatusCode, want)
			}
		}
	})
	runInBubble(t, "without a policy", func(t *testing.T) {
		r := withoutPolicy(t, tidesPolicy, setup{}, route.Rule{Pattern: "/", CostFrom: route.Measure{Counts: []route.Count{{Name: "q", Times: 1}}}})
		for key, want := range map[string]int{pro: 100, unlisted: 401, revoked: 401} {
			if _, _, res := r.beginBody(t, "/", key); res.StatusCode != want {
				t.Errorf("%q gets %d, want %d", key, res.StatusCode, want)
			}
		}
	})
	runInBubble(t, "limiting off", func(t *testing.T) {
		if res := echoRig(t, "limiting: off\n"+tidesRoutes).post(t, "/bulk", pro, "anything"); string(res.body) != "anything" {
			t.Errorf("status %d: %s", res.status, res.body)
		}
	})
}

func TestBufferedBodyEndsAtTheCeiling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, start := echoRig(t, tidesRoutes), time.Now()
		conn, in, _ := r.beginBody(t, "/bulk", pro)
		io.WriteString(conn, "{")
		readResponse(t, in, http.StatusBadRequest)
		wantElapsed(t, start, syncCeiling)
		r.wantPromptMemory(t, 0)
	})
}

func TestBufferedBodiesStayWithinTheMemoryForPrompts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 4 * mebibyte
		r := echoRig(t, fmt.Sprintf("memory: {prompts: %d}\n", limit)+"routes: [{pattern: /, cost: {query: q, count: items}}]")
		first := r.beginPrompt(t, pro, mebibyte, mebibyte-1)
		for range limit / mebibyte {
			r.beginPrompt(t, pro, mebibyte, mebibyte-1)
		}
		wantStatus(t, first, http.StatusServiceUnavailable)
		if held, _ := r.heldMemory(); held > limit || held < limit/2 {
			t.Errorf("%d bytes are held", held)
		}
	})
}

func TestGRPCCallHasNoItemsToCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		res := echoRig(t, tidesRoutes).post(t, "/tides", pro, "\x00\x00\x00\x00\x00", header{"Content-Type", "application/grpc-web"})
		if got := res.header.Get("Grpc-Status"); got != "3" {
			t.Errorf("gRPC status %q, want INVALID_ARGUMENT", got)
		}
	})
}

func TestItemsOnARouteToAModel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const body = `{"model":"m","input":["a","b","c"]}`
		r := echoRig(t, "routes: [{pattern: /, api: openai, usage: tokens, cost: {body: input, count: items}}]")
		if res := r.post(t, "/v1/embeddings", pro, body); string(res.body) != body {
			t.Errorf("status %d: %s", res.status, res.body)
		}
		r.wantUsed(t, pro, "requests", 3)
		r.wantPromptMemory(t, 0)
	})
}

func TestCountForEachValueOfAField(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := echoRig(t, "routes: [{pattern: /, also: [{tier: item, by: [{body: email, normalize: true}]}]}]")
		for _, c := range []struct {
			path, body string
			kind       header
			status     int
		}{
			{"/", `{"email":"ann"}`, asJSON, 200}, {"/", "EMAIL[]=%41nn", asForm, 200}, {"/", `{"email":"bob"}`, asJSON, 200},
			{"/", `{"Email":"\u0061nn"}`, asJSON, 429}, {"/?email=ann", "{}", asJSON, 429}, {"/", "email=ann;1", asForm, 429},
			{"/", `{"email":"x","email":"ann"}`, asJSON, 400}, {"/?email=ann", "email=x", asForm, 400}, {"/", `{"email":["ann"]}`, asJSON, 400},
		} {
			if res := r.post(t, c.path, pro, c.body, c.kind); res.status != c.status {
				t.Errorf("%s %s: status %d, want %d", c.path, c.body, res.status, c.status)
			}
		}
	})
}

const reportedCredits = `charge: {meters: [credits], statuses: [2xx]}
routes:
  - {pattern: /, cost: 2, meters: {credits: {response_header: X-Credits, reserve: 10}, tokens: 3}}
  - {pattern: /both, cost: {response_header: X-Cost, reserve: 4}}
  - {pattern: /item, cost: 1, also: [{tier: item, by: []}]}
`

func TestReportedAmountSettlesOnlyItself(t *testing.T) {
	for path, want := range map[string]struct{ requests, credits uint32 }{
		"/?X-Credits=25":               {2, 25},
		"/?X-Credits=0.5&X-Cost=9":     {2, 1},
		"/?X-Credits=many":             {2, 10},
		"/?status=202":                 {2, 10},
		"/?status=202&X-Credits=6":     {2, 6},
		"/?X-Credits=25&status=404":    {2, 0},
		"/both?X-Credits=25&X-Cost=9":  {9, 25},
		"/both?X-Credits=25&X-Other=9": {4, 25},
	} {
		runInBubble(t, path, func(t *testing.T) {
			r := echoRig(t, reportedCredits)
			res := r.request(t, "GET", path, member, nil)
			if strings.Contains(path, "X-Credits") && res.header.Get("X-Credits") == "" {
				t.Error("the client didn't get X-Credits")
			}
			for meter, units := range map[string]uint32{"requests": want.requests, "credits": want.credits, "tokens": 3} {
				if own, shared := r.used(t, member, "", meter), r.used(t, "acme", "@organization", meter); own != units || shared != units {
					t.Errorf("the key has used %d %s and its organization %d, want %d", own, meter, shared, units)
				}
			}
		})
	}
}

func TestReportedMeterIsSettledForItemsToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := echoRig(t, reportedCredits)
		r.wantStatus(t, http.StatusOK, "/item?X-Credits=25", pro)
		r.wantStatus(t, http.StatusTooManyRequests, "/item", member) // 5 of 30 are left
	})
}

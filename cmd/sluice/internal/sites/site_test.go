package sites

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testwait"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

func TestMain(m *testing.M) { stacktest.Main(m) }

// A site is three nodes and two gateways in front of an API.
type site struct {
	*stacktest.Stack
	worker   stacktest.Caller
	api      string // its URL
	gateways [2]string
	client   stacktest.HTTPClient
	sent     atomic.Int64 // requests take turns between the gateways
}

// The API of a site does what these request headers say.
const (
	statusHeader = "X-Test-Status"
	sleepHeader  = "X-Test-Sleep"
	tokensHeader = "X-Test-Tokens"
	reportHeader = "X-Test-Report" // a header for the response, as in "X-Cost: 5"
)

func siteAPI(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	sleep, _ := time.ParseDuration(r.Header.Get(sleepHeader))
	time.Sleep(sleep)
	status, _ := strconv.Atoi(r.Header.Get(statusHeader))
	if name, value, ok := strings.Cut(r.Header.Get(reportHeader), ": "); ok {
		w.Header().Set(name, value)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(cmp.Or(status, http.StatusOK))
	fmt.Fprintf(w, `{"usage": {"prompt_tokens": %s, "completion_tokens": 0}}`, cmp.Or(r.Header.Get(tokensHeader), "0"))
}

// onSite runs test in a bubble, on a site with these two files. In the policy, APP stands for the URL
// of s.App, and HASH(key) for the hash of a key.
func onSite(t *testing.T, policyText, gatewayText string, test func(*site)) {
	racetest.BubbleOnOneProcessor(t, func(t *testing.T) { test(newSite(t, policyText, gatewayText)) })
}

// newSite must be called in a bubble.
func newSite(t *testing.T, policyText, gatewayText string) *site {
	s := &site{Stack: stacktest.New(t)}
	policyText = strings.ReplaceAll(policyText, "APP", s.Serve(&s.App)+"/keys")
	for strings.Contains(policyText, "HASH(") {
		before, rest, _ := strings.Cut(policyText, "HASH(")
		key, after, _ := strings.Cut(rest, ")")
		policyText = before + policy.HashKey(key) + after
	}
	s.Write("policy.yaml", policyText)
	s.Write("gateway.yaml", gatewayText)
	s.StartCluster(3)
	s.api = s.Serve(http.HandlerFunc(siteAPI))
	s.gateways, s.client = [2]string{s.StartGateway(s.api), s.StartGateway(s.api)}, s.HTTPClient()
	return s
}

// A call is a client's request to a site. headers has names and values in turn.
type call struct {
	target  string // a path, perhaps after a method
	headers []string
	body    string
}

func callOf(target string, headers ...string) call { return call{target: target, headers: headers} }

func bearer(target, key string, headers ...string) call {
	return callOf(target, append(headers, "Authorization", "Bearer "+key)...)
}

func basic(target, user, password string) call {
	return callOf(target, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
}

// prompt has 10 tokens, so it reserves 100. It needs the model's name.
const prompt = `{"model": %q, "max_tokens": 90, "messages": [{"role": "user", "content": "0123456789012345678901234567890123456789"}]}`

// modelCall returns a request to a model, for which the API reports so many tokens.
func modelCall(key, model string, tokens int) call {
	c := bearer("POST /v1/chat/completions", key, tokensHeader, strconv.Itoa(tokens))
	c.body = fmt.Sprintf(prompt, model)
	return c
}

// january returns the start of a day in the month in which a site's clock starts. Day 32 is February 1.
func january(day int) time.Time { return time.Date(2000, time.January, day, 0, 0, 0, 0, time.UTC) }

// A result is the status of a response and its Retry-After in seconds.
type result struct{ status, retryAfter int }

var passed = result{status: http.StatusOK}

func limited(retryAfter int) result { return result{http.StatusTooManyRequests, retryAfter} }

func (s *site) send(c call) result {
	res, _ := s.exchange(c)
	wait, _ := strconv.Atoi(res.Header.Get("Retry-After"))
	return result{res.StatusCode, wait}
}

// exchange sends c, and returns the whole response.
func (s *site) exchange(c call) (stacktest.Head, string) {
	method, path, hasMethod := strings.Cut(c.target, " ")
	if !hasMethod {
		method, path = http.MethodGet, c.target
	}
	h := http.Header{}
	for i := 0; i < len(c.headers); i += 2 {
		h.Set(c.headers[i], c.headers[i+1])
	}
	res, body, err := s.client.Do(context.Background(), method, s.gateways[s.sent.Add(1)%2]+path, h, strings.NewReader(c.body))
	if err != nil {
		s.T.Errorf("%v: %v", c, err)
	}
	return res, string(body)
}

// wantResponse requires the status of the response to c, its body unless that is "", and headers, which
// are given like those of a call. The value "" stands for no header.
func (s *site) wantResponse(c call, status int, body string, headers ...string) {
	s.T.Helper()
	res, got := s.exchange(c)
	if res.StatusCode != status || body != "" && got != body {
		s.T.Fatalf("%v: got %d %s, want %d %s", c, res.StatusCode, got, status, body)
	}
	for pair := range slices.Chunk(headers, 2) {
		if got := strings.Join(res.Header.Values(pair[0]), ", "); got != pair[1] {
			s.T.Errorf("%v: %s is %q, want %q", c, pair[0], got, pair[1])
		}
	}
}

// want sends c so many times, one after the other, and requires this result each time.
func (s *site) want(times int, c call, want result) {
	s.T.Helper()
	for i := range times {
		if got := s.send(c); got != want {
			s.T.Fatalf("request %d of %d, %v: got %+v, want %+v\n%s", i+1, times, c, got, want, strings.Join(s.Log.Lines("WARN"), "\n"))
		}
	}
}

// wantLimit requires that c passes so many times, and then gets 429 with a wait of retryAfter seconds.
func (s *site) wantLimit(times int, c call, retryAfter int) {
	s.T.Helper()
	s.want(times, c, passed)
	s.want(1, c, limited(retryAfter))
}

// wantBusy requires that c gets 429, with any wait. The wait after a concurrency limit is random.
func (s *site) wantBusy(c call) {
	s.T.Helper()
	if got := s.send(c); got.status != http.StatusTooManyRequests {
		s.T.Errorf("%v: got %+v, want 429", c, got)
	}
}

// whileRunning calls test while so many copies of c are in flight, and requires that they all pass.
func (s *site) whileRunning(times int, c call, test func()) {
	c.headers = append(slices.Clone(c.headers), sleepHeader, "10s")
	var running sync.WaitGroup
	for range times {
		running.Go(func() { s.want(1, c, passed) })
	}
	time.Sleep(time.Second)
	test()
	running.Wait()
}

// wantMaxBody requires that a body of this size passes, and that one more byte gets 413.
func (s *site) wantMaxBody(key string, size int) {
	s.T.Helper()
	upload := bearer("POST /uploads", key)
	upload.body = strings.Repeat("x", size+1)
	if got := s.send(upload); got.status != http.StatusRequestEntityTooLarge {
		s.T.Errorf("%d bytes: got %+v, want 413", size+1, got)
	}
	upload.body = upload.body[:size]
	if got := s.send(upload); got != passed {
		s.T.Errorf("%d bytes: got %+v, want 200", size, got)
	}
}

// use takes units from a key's windows in one call, in place of that many requests.
func (s *site) use(key string, units uint32) {
	s.T.Helper()
	s.wantAllowed(client.CheckRequest{Key: key, Cost: new(units)})
}

// useMeter takes units from one of a key's meters only.
func (s *site) useMeter(key, meter string, units uint32) {
	s.T.Helper()
	s.wantAllowed(client.CheckRequest{Key: key, Cost: client.Cost(0), Meters: client.Meter(meter, units)})
}

func (s *site) wantAllowed(req client.CheckRequest) {
	s.T.Helper()
	d, err := s.NewClient().Check(context.Background(), req)
	s.Must(err)
	if !d.Allowed {
		s.T.Fatalf("%+v is denied: %+v", req, d)
	}
}

// used returns what the first window of a key or an organization has counted, or that of its meter.
func (s *site) used(key, tier, meter string) int {
	s.T.Helper()
	time.Sleep(100 * time.Millisecond) // nodes give units back after they have sent a denial
	admin := adminv1.NewAdminServiceClient(s.Dial(s.Nodes[0].AdminAddr()))
	resp, err := admin.Inspect(context.Background(), &adminv1.InspectRequest{Key: key, Tier: tier})
	s.Must(err)
	windows := resp.GetWindows()
	for _, m := range resp.GetMeters() {
		if m.GetName() == meter {
			windows = m.GetWindows()
		}
	}
	return int(windows[0].GetUsed())
}

// keys returns how many keys the nodes have in their tables, including replicas.
func (s *site) keys() (n int) {
	for _, keys := range s.keysByNode() {
		n += keys
	}
	return n
}

func (s *site) keysByNode() (keys []int) {
	synctest.Sleep(100 * time.Millisecond) // for the replicas
	for _, node := range s.Nodes {
		keys = append(keys, node.Cluster().Reporter().Status().Keys)
	}
	return keys
}

// restart stops a node cleanly, and waits until a new one has taken its place.
func (s *site) restart(i int) {
	s.Must(s.Nodes[i].Shutdown(context.Background()))
	s.Nodes[i] = nil
	s.StartNode(i)
	testwait.NoError(s.T, "the cluster settles", s.Settled)
}

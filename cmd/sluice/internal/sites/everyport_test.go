package sites

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestEveryPortEnforcesAGeneratedPolicyLikeTheModel(t *testing.T) {
	random := testrand.New(t)
	for i := range racetest.Few(12) {
		g := generator{testrand.Split(random)}
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			racetest.BubbleOnOneProcessor(t, func(t *testing.T) { compareWithModel(t, g) })
		})
	}
}

// A port sends a request, and ends its run if it has one.
type port struct {
	name string
	send func(key string, o order) visible
}

const (
	portCount   = 8
	leaseHeader = "X-RateLimit-Lease"
)

// visible is what a customer sees of a response. Missing headers are zero.
type visible struct{ status, limit, left int }

func readResponse(status int, h http.Header) visible {
	limit, _ := strconv.Atoi(h.Get("X-RateLimit-Limit"))
	left, _ := strconv.Atoi(h.Get("X-RateLimit-Remaining"))
	return visible{status, limit, left}
}

func compareWithModel(t *testing.T, g generator) {
	// Rounds are never about 10 seconds or a minute apart. Round 13 is the first on the 17th, a billing day.
	const rounds, apart = 20, 7300 * time.Millisecond
	first := january(17).Add(-90 * time.Second)
	time.Sleep(time.Until(first.Add(-15 * time.Second)))
	list := g.priceList()
	s := newSite(t, list.policy(portCount), "policy: policy.yaml\n"+orderRoutes())
	for way := range portCount {
		for i, k := range list.keys {
			if k.lookedUp != nil {
				s.App.Set(keyName(way, i), list.lookupResponse(way, k.lookedUp))
			}
		}
	}
	defer func() {
		for i, k := range list.keys {
			if t.Failed() && k.lookedUp != nil {
				t.Logf("the application has for key %d: %s", i, list.lookupResponse(0, k.lookedUp))
			}
		}
		if t.Failed() {
			t.Log(list.policy(1))
		}
	}()
	ports, m := s.ports(g), newModel(&list)
	for round := range rounds {
		time.Sleep(time.Until(first.Add(time.Duration(round) * apart)))
		for range 5 {
			o := order{key: g.IntN(len(list.keys)), cost: pick(g, 1, 1, 1, 2, 3), meter: pick(g, "", "", "exports", "search"), run: g.oneIn(4)}
			status, shown := m.decide(o, time.Now())
			for way, p := range ports {
				got := p.send(keyName(way, o.key), o)
				if got.status != status || shown != nil && got.limit >= 0 && !slices.Contains(shown, numbers{got.limit, got.left}) {
					t.Fatalf("round %d, %+v through %s: got %+v, want %d with one of %v", round, o, p.name, got, status, shown)
				}
			}
		}
		if round == 11 || round == rounds-1 {
			time.Sleep(time.Until(first.Add(time.Duration(round)*apart + 5*time.Second)))
			s.compareCounts(m, ports)
		}
	}
}

// compareCounts reads the usage of every key of every port.
func (s *site) compareCounts(m *model, ports []port) {
	call := s.JSONCaller(s.Nodes[0])
	for way, p := range ports {
		for i, counts := range m.ofKeys {
			s.compareCount(call, p.name, &sluicev1.CheckRequest{Key: keyName(way, i)}, counts[0])
			if o := slices.Index(m.ofOrganizations, counts[len(counts)-1]); o >= 0 && len(counts[len(counts)-1].hits) > 0 {
				s.compareCount(call, p.name, &sluicev1.CheckRequest{Key: organizationName(way, o), Tier: "@organization"}, m.ofOrganizations[o])
			}
		}
	}
}

func (s *site) compareCount(call stacktest.Caller, port string, req *sluicev1.CheckRequest, c *count) {
	req.Cost, req.Explain, req.Meters = new(uint32), true, map[string]uint32{"exports": 0, "search": 0}
	res := new(sluicev1.CheckResponse)
	s.Must(call(s.T.Context(), "Check", req, res))
	for _, name := range append([]string{requests}, soldMeters...) {
		windows := res.GetDecision().GetWindows()
		if name != requests {
			windows = res.GetDecision().GetMeters()[name].GetWindows()
		}
		var got, want []string
		for _, w := range windows {
			got = append(got, fmt.Sprintf("%d of %d", w.GetUsed(), w.GetLimit()))
		}
		for _, w := range c.allowances[name].windows {
			if w.limit != placeholder {
				want = append(want, fmt.Sprintf("%d of %d", c.used(name, w, time.Now()), w.limit))
			}
		}
		slices.Sort(got)
		if slices.Sort(want); !slices.Equal(got, want) {
			s.T.Fatalf("through %s, %s has used these %s: %q, want %q", port, req.GetKey(), name, got, want)
		}
	}
}

// ports returns portCount ways in. The last one takes any of the others for each request.
func (s *site) ports(g generator) []port {
	s.worker = s.JSONCaller(s.Nodes[2])
	overGRPC := s.throughAPI(s.GRPCCaller(s.Nodes[0]))
	s.Write("gateway.yaml", orderRoutes())
	withoutPolicy := s.StartGateway(s.api)
	all := []port{
		{"gRPC", overGRPC},
		{"JSON", s.throughAPI(s.JSONCaller(s.Nodes[1]))},
		{"/v1/auth", s.throughAuth()},
		{"Envoy's external authorization", s.throughExtAuthz()},
		{"Envoy's rate limit service", s.throughRateLimit(overGRPC)},
		{"the gateway", s.throughGateway(s.gateways[0])},
		{"a gateway without the policy", s.throughGateway(withoutPolicy)},
	}
	return append(all, port{"all ports in turn", func(key string, o order) visible { return pick(g, all...).send(key, o) }})
}

// costText returns what the order takes, as proxies send it.
func (o order) costText() string {
	if o.meter == "" {
		return fmt.Sprint(o.cost)
	}
	return fmt.Sprintf("%d;%s=1", o.cost, o.meter)
}

func (o order) leaseFlag() string { return map[bool]string{false: "0", true: "1"}[o.run] }

func (o order) path() string { return fmt.Sprintf("/%d/meter-%s/%t", o.cost, o.meter, o.run) }

// orderRoutes returns a gateway's routes, with one for each order.
func orderRoutes() string {
	var text strings.Builder
	text.WriteString("routes:\n")
	for _, meter := range append([]string{""}, soldMeters...) {
		for i := range 6 {
			o := order{cost: 1 + i/2, meter: meter, run: i%2 == 0}
			fmt.Fprintf(&text, "  - {pattern: %s, cost: %d, run: %t", o.path(), o.cost, o.run)
			if meter != "" {
				fmt.Fprintf(&text, ", meters: {%s: 1}", meter)
			}
			text.WriteString("}\n")
		}
	}
	return text.String()
}

// release ends a run, if there is one.
func (s *site) release(lease string) {
	if lease != "" {
		s.Must(s.worker(s.T.Context(), "Release", &sluicev1.ReleaseRequest{LeaseId: lease}, new(sluicev1.ReleaseResponse)))
	}
}

// throughAPI returns a limit of -1 where a decision's own numbers aren't those of the headers.
func (s *site) throughAPI(call stacktest.Caller) func(string, order) visible {
	return func(key string, o order) visible {
		var meters map[string]uint32
		if o.meter != "" {
			meters = map[string]uint32{o.meter: 1}
		}
		cost, check, run := new(uint32(o.cost)), new(sluicev1.CheckResponse), new(sluicev1.AcquireResponse)
		if o.run {
			s.Must(call(s.T.Context(), "Acquire", &sluicev1.AcquireRequest{
				Key: key, RunId: fmt.Sprint(s.sent.Add(1)), TtlMs: 60_000, RequestCost: cost, Meters: meters,
			}, run))
			s.release(run.GetLeaseId())
			check.Decision = run.GetDecision()
		} else {
			s.Must(call(s.T.Context(), "Check", &sluicev1.CheckRequest{Key: key, Cost: cost, Meters: meters}, check))
		}
		d := check.GetDecision()
		v := visible{status: http.StatusOK, limit: int(d.GetLimit()), left: int(d.GetRemaining())}
		if !d.GetAllowed() {
			v.status = contract.RunDenial(d.GetReason().String(), time.Duration(d.GetRetryAfterMs())).Status()
		}
		if o.meter != "" && (v.limit == 0 || !d.GetAllowed()) {
			v.limit = -1
		}
		return v
	}
}

func (s *site) throughAuth() func(string, order) visible {
	return func(key string, o order) visible {
		h := http.Header{"X-Api-Key": {key}, "X-Sluice-Cost": {o.costText()}, "X-Sluice-Token": {stacktest.Token}}
		res, _, err := s.client.Do(s.T.Context(), http.MethodGet, "http://"+s.Nodes[2].HTTPAddr()+"/v1/auth?lease="+o.leaseFlag(), h, nil)
		s.Must(err)
		s.release(res.Header.Get(leaseHeader))
		return readResponse(res.StatusCode, res.Header)
	}
}

func (s *site) throughExtAuthz() func(string, order) visible {
	client := authv3.NewAuthorizationClient(s.DialGRPC(s.Nodes[0]))
	return func(key string, o order) visible {
		res, err := client.Check(s.T.Context(), &authv3.CheckRequest{Attributes: &authv3.AttributeContext{
			ContextExtensions: map[string]string{"cost": o.costText(), "lease": o.leaseFlag()},
			Request: &authv3.AttributeContext_Request{
				Http: &authv3.AttributeContext_HttpRequest{Headers: map[string]string{"x-api-key": key}},
			},
		}})
		s.Must(err)
		if d := res.GetDeniedResponse(); d != nil {
			return readResponse(int(d.GetStatus().GetCode()), stacktest.HeaderOf(d.GetHeaders()))
		}
		s.release(stacktest.HeaderOf(res.GetOkResponse().GetHeaders()).Get(leaseHeader))
		return readResponse(http.StatusOK, stacktest.HeaderOf(res.GetOkResponse().GetResponseHeadersToAdd()))
	}
}

// throughRateLimit leaves to another port what this protocol can't say: meters, runs, and that a cost
// above 1 is no report about an earlier request.
func (s *site) throughRateLimit(other func(string, order) visible) func(string, order) visible {
	client := ratelimitv3.NewRateLimitServiceClient(s.DialGRPC(s.Nodes[1]))
	return func(key string, o order) visible {
		if o.meter != "" || o.run || o.cost > 1 {
			return other(key, o)
		}
		res, err := client.ShouldRateLimit(s.T.Context(), &ratelimitv3.RateLimitRequest{
			Domain:      "api",
			Descriptors: []*commonv3.RateLimitDescriptor{{Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "api_key", Value: key}}}},
		})
		s.Must(err)
		status, h := http.StatusOK, http.Header{}
		if res.GetOverallCode() != ratelimitv3.RateLimitResponse_OK {
			status = http.StatusTooManyRequests
		}
		for _, header := range res.GetResponseHeadersToAdd() {
			h.Add(header.GetKey(), header.GetValue())
		}
		return readResponse(status, h)
	}
}

func (s *site) throughGateway(url string) func(string, order) visible {
	return func(key string, o order) visible {
		res, _, err := s.client.Do(s.T.Context(), http.MethodGet, url+o.path(), http.Header{"X-Api-Key": {key}}, nil)
		s.Must(err)
		if o.run { // the gateway ends it after the response
			time.Sleep(20 * time.Millisecond)
			synctest.Wait()
		}
		return readResponse(res.StatusCode, res.Header)
	}
}

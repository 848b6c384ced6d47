//go:build gateways

package gateways_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
)

func TestOverload(t *testing.T) {
	inBothVersions(t, programs, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t, p.failOpen)
		for _, c := range []struct {
			name string
			run  func(*testing.T, *gateway, *mockNodes)
		}{
			{"no retries", retriesNoRejection},
			{"nodes and connections stay in use", keepsOverloadedNodes},
			{"no load moves to other nodes", keepsTheOnlyOverloadedNode},
			{"a flooding key gets only the allowance", limitsRejectedRequests},
			{"runs start and end", startsRunsDuringOverload},
			// This case is last, because it can make a gateway skip a node.
			{"a rejection ends a failover", endsFailoverAtARejection},
		} {
			if p.can(t, c.name) {
				t.Run(c.name, func(t *testing.T) { c.run(t, g, nodes) })
			}
		}
	})
}

func TestOverloadFailsClosed(t *testing.T) {
	inBothVersions(t, programs, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		nodes.set(rejectAll)
		failsClosed(t, g)
	})
}

func TestOverloadOfEnvoysRateLimitService(t *testing.T) {
	inBothVersions(t, []*program{envoy}, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t, rateLimitServiceWithRetries(t)...)
		retriesNoRejection(t, g, nodes)
		keepsOverloadedNodes(t, g, nodes)
		nodes.set(drainFirstNode)
		for range 10 {
			g.sendNewKey(t).wants(t, 200, "X-RateLimit-Remaining", "1")
		}
	})
}

// A 503 or UNAVAILABLE that is not a rejection goes to another node, before any health check has
// failed. The retry is still a call for a run.
func TestFailoverFromADrainingNode(t *testing.T) {
	inBothVersions(t, programs, func(t *testing.T, p *program) {
		g, nodes := p.startWithMockNodes(t)
		nodes.set(drainFirstNode)
		const keyCount = 60
		for range keyCount {
			key := newKey()
			a := g.send(t, "POST", "/api/runs/", key, "")
			a.wants(t, 200, "X-RateLimit-Remaining", "1")
			g.send(t, "POST", "/api/runs/", key, "").wants(t, 429)
		}
		if seen := nodes.seen(); seen.failed == 0 || seen.total-seen.failed != 2*keyCount {
			t.Errorf("got the calls %+v, want some failures and one decision for each request", seen)
		}
	})
}

func retriesNoRejection(t *testing.T, g *gateway, nodes *mockNodes) {
	const requests = 30
	nodes.set(rejectAll)
	for range requests {
		if a := g.sendNewKey(t); counted(a.header) {
			t.Errorf("a rejected request looks counted: %v", a.header)
		}
	}
	if calls := nodes.seen().total; calls != requests {
		t.Errorf("%d requests made %d calls", requests, calls)
	}
}

func keepsOverloadedNodes(t *testing.T, g *gateway, nodes *mockNodes) {
	nodes.set(rejectHalf)
	spreadsCalls(t, g, nodes)
}

// If all nodes reject calls, a gateway that skips them falls back to using them all. So only this
// case shows that it skips none.
func keepsTheOnlyOverloadedNode(t *testing.T, g *gateway, nodes *mockNodes) {
	nodes.set(func(node int, _ callCounts) error { return errorIf(node == 0, rpcerror.Overloaded()) })
	spreadsCalls(t, g, nodes)
}

// spreadsCalls checks that each node gets at least half of its share of the calls, on connections
// that are reused.
func spreadsCalls(t *testing.T, g *gateway, nodes *mockNodes) {
	const requests = 300
	decided := 0
	for range requests {
		if counted(g.sendNewKey(t).header) {
			decided++
		}
	}
	seen := nodes.seen()
	if seen.total != requests || decided != seen.total-seen.failed {
		t.Errorf("%d of %d requests were decided, with the calls %+v", decided, requests, seen)
	}
	if min(seen.byNode[0], seen.byNode[1], seen.byNode[2]) < requests/6 {
		t.Errorf("the nodes got %v calls, want about a third each", seen.byNode)
	}
	if seen.connections > requests/6 {
		t.Errorf("%d calls with %d rejections used %d connections", seen.total, seen.failed, seen.connections)
	}
}

func limitsRejectedRequests(t *testing.T, g *gateway, nodes *mockNodes) {
	nodes.set(rejectAll)
	c, key := newTally(g), newKey()
	for range 5 * keyAllowance.burst {
		c.request(t, "POST", "X-Api-Key", key)
	}
	c.wantsAtLeast(t, keyAllowance.burst)
	c.wantsWithin(t, keyAllowance)
}

// The API releases a lease directly on a node, so the gateway only has to pass on the lease's ID.
func startsRunsDuringOverload(t *testing.T, g *gateway, nodes *mockNodes) {
	nodes.set(rejectHalf)
	for _, address := range nodes.http {
		var run answer
		testwait.Until(t, "a run starts in the key's only slot", func() bool {
			run = g.send(t, "POST", "/api/runs/", large, "")
			return run.fromAPI() && counted(run.header)
		})
		lease := run.received(t).Header.Get("X-RateLimit-Lease")
		a, err := do(t, "DELETE", "http://"+address+"/v1/leases/"+lease, "", "")
		if err != nil {
			t.Fatal(err)
		}
		a.wants(t, http.StatusNoContent)
	}
}

func endsFailoverAtARejection(t *testing.T, g *gateway, nodes *mockNodes) {
	nodes.set(func(_ int, earlier callCounts) error {
		if earlier.total == 0 {
			return rpcerror.Unavailable("draining")
		}
		return rpcerror.Overloaded()
	})
	g.sendNewKey(t)
	if calls := nodes.seen().total; calls != 2 {
		t.Errorf("the request made %d calls, want 2", calls)
	}
}

func (g *gateway) sendNewKey(t *testing.T) answer {
	t.Helper()
	return g.send(t, "GET", "/api/items", "", "", "X-Api-Key", newKey())
}

// A behavior returns the error for a call to a mock node, or nil if the call gets a decision.
type behavior func(node int, earlier callCounts) error

// With these errors, the real node decides the call. The mock node then never responds, or responds
// that it is unavailable.
var (
	errLost           = errors.New("the response is lost")
	errUnknownOutcome = errors.New("the leader's response is lost")
)

func rejectAll(int, callCounts) error { return rpcerror.Overloaded() }

func rejectHalf(node int, earlier callCounts) error {
	return errorIf(earlier.byNode[node]%2 == 0, rpcerror.Overloaded())
}

func drainFirstNode(node int, _ callCounts) error {
	return errorIf(node == 0, rpcerror.Unavailable("draining"))
}

func errorIf(fails bool, err error) error {
	if fails {
		return err
	}
	return nil
}

type callCounts struct {
	total, failed, connections int
	byNode                     [3]int
}

// mockNodes are three nodes that count a gateway's calls, fail some, and relay the others to one
// real node. They always pass their health checks.
type mockNodes struct {
	grpc, http [3]string // addresses

	mu       sync.Mutex // guards the rest
	behavior behavior
	counts   callCounts
	callers  map[string]bool // the remote addresses of the connections
}

// startWithMockNodes returns once the gateway has called all three nodes.
func (p *program) startWithMockNodes(t *testing.T, edits ...edit) (*gateway, *mockNodes) {
	t.Helper()
	node, m := startNode(t), new(mockNodes)
	m.set(func(int, callCounts) error { return nil })
	for i := range m.http {
		m.http[i] = m.serveHTTP(t, i, node.HTTPAddr())
		m.grpc[i] = m.serveGRPC(t, i, node.Addr())
	}
	g := p.startWithoutKeysInLog(t, setup{grpc: m.grpc, http: m.http, api: startAPI(t).at, edits: edits})
	testwait.Until(t, "all nodes get calls", func() bool {
		g.sendNewKey(t)
		calls := m.seen().byNode
		return min(calls[0], calls[1], calls[2]) > 0
	})
	return g, m
}

// set changes what the nodes do, and resets the counts.
func (m *mockNodes) set(b behavior) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.behavior, m.counts, m.callers = b, callCounts{}, map[string]bool{}
}

func (m *mockNodes) seen() callCounts {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.counts
}

func (m *mockNodes) admit(node int, caller string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.behavior(node, m.counts)
	if err != nil {
		m.counts.failed++
	}
	m.counts.total++
	m.counts.byNode[node]++
	m.callers[caller] = true
	m.counts.connections = len(m.callers)
	return err
}

func (m *mockNodes) serveHTTP(t *testing.T, node int, target string) (address string) {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: target})
	mux := http.NewServeMux()
	mux.HandleFunc("/readyz", func(http.ResponseWriter, *http.Request) {})
	mux.Handle("/v1/leases/", proxy)
	mux.HandleFunc("/v1/", func(w http.ResponseWriter, r *http.Request) {
		err := m.admit(node, r.RemoteAddr)
		if err == nil {
			proxy.ServeHTTP(w, r)
			return
		}
		if errors.Is(err, errLost) || errors.Is(err, errUnknownOutcome) {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
		}
		if errors.Is(err, errLost) {
			<-r.Context().Done()
			return
		}
		w.Header().Set("Retry-After", "45")
		if rpcerror.IsOverloaded(err) {
			w.Header().Set("X-Sluice-Overloaded", "1")
		}
		contract.WriteError(w, contract.Error{Code: contract.ServiceUnavailable})
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func (m *mockNodes) serveGRPC(t *testing.T, node int, target string) (address string) {
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		caller, _ := peer.FromContext(stream.Context())
		fault := m.admit(node, caller.Addr.String())
		if fault != nil && !errors.Is(fault, errLost) && !errors.Is(fault, errUnknownOutcome) {
			return fault
		}
		var request, response emptypb.Empty // they keep all fields as unknown ones
		if err := stream.RecvMsg(&request); err != nil {
			return err
		}
		method, _ := grpc.MethodFromServerStream(stream)
		headers, _ := metadata.FromIncomingContext(stream.Context())
		if err := conn.Invoke(metadata.NewOutgoingContext(stream.Context(), headers), method, &request, &response); err != nil {
			return err
		}
		if errors.Is(fault, errLost) {
			<-stream.Context().Done()
		}
		if fault != nil {
			return rpcerror.Unavailable(fault.Error())
		}
		return stream.SendMsg(&response)
	}))
	healthpb.RegisterHealthServer(server, health.NewServer())
	lis := listen(t)
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(server.Stop)
	return lis.Addr().String()
}

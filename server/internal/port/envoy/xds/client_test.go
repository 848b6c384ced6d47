package xds

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/ratelimit/config/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/anypb"
)

// A rig is a client with a server that the test speaks for, in virtual time.
type rig struct {
	discoveryv3.UnimplementedAggregatedDiscoveryServiceServer
	requests  chan *discoveryv3.DiscoveryRequest
	responses chan any
	taken     chan string // versions
	lost      chan string // causes
	server    *grpc.Server
	listeners chan *bufconn.Listener // has the one that is dialed; nil: the server is away
}

func newRig(t *testing.T) *rig {
	r := &rig{
		requests: make(chan *discoveryv3.DiscoveryRequest, 100), responses: make(chan any), taken: make(chan string, 100), lost: make(chan string, 10_000),
		listeners: make(chan *bufconn.Listener, 1),
	}
	r.listeners <- nil
	r.up()
	c := Client{
		Server: "gateway:18001", NodeID: "limits", Options: []grpc.DialOption{grpc.WithContextDialer(r.dial)},
		Connected: func() {}, Lost: func(cause string) { r.lost <- cause },
		Take: func(resp *Response) error {
			if c, err := resp.Rules(nil); c == nil {
				return err
			}
			r.taken <- resp.Version()
			return nil
		},
	}
	go c.Run(t.Context())
	t.Cleanup(r.down)
	return r
}

func (r *rig) dial(ctx context.Context, _ string) (net.Conn, error) {
	lis := <-r.listeners
	r.listeners <- lis
	if lis == nil {
		return nil, errors.New("connection refused")
	}
	return lis.DialContext(ctx)
}

func (r *rig) up() {
	lis, server := bufconn.Listen(1<<20), grpc.NewServer() // which disconnects who pings within 5 minutes
	discoveryv3.RegisterAggregatedDiscoveryServiceServer(server, r)
	go func() { _ = server.Serve(lis) }()
	<-r.listeners
	r.listeners <- lis
	r.server = server
}

func (r *rig) down() {
	<-r.listeners
	r.listeners <- nil
	r.server.Stop()
}

func (r *rig) StreamAggregatedResources(s discoveryv3.AggregatedDiscoveryService_StreamAggregatedResourcesServer) error {
	for {
		req, err := s.Recv()
		if err != nil {
			return err
		}
		r.requests <- req
		select {
		case resp := <-r.responses:
			if err := s.SendMsg(resp); err != nil {
				return err
			}
		case <-s.Context().Done():
			return nil
		}
	}
}

// send sends a response, and returns the client's next request.
func (r *rig) send(resp any) *discoveryv3.DiscoveryRequest {
	r.responses <- resp
	return <-r.requests
}

func response(t testing.TB, version string, all ...*rlsv3.RateLimitConfig) *discoveryv3.DiscoveryResponse {
	resp := &discoveryv3.DiscoveryResponse{TypeUrl: typeURL, VersionInfo: version, Nonce: "n" + version}
	for _, c := range all {
		resource, err := anypb.New(c)
		if err != nil {
			t.Fatal(err)
		}
		resp.Resources = append(resp.Resources, resource)
	}
	return resp
}

func isFirst(req *discoveryv3.DiscoveryRequest) bool {
	return req.GetNode().GetId() == "limits" && req.GetTypeUrl() == typeURL && req.GetVersionInfo() == "" && req.GetResponseNonce() == ""
}

func TestResponsesAreAcknowledged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		if req := <-r.requests; !isFirst(req) {
			t.Fatalf("the first request is %v", req)
		}
		for _, resp := range []*discoveryv3.DiscoveryResponse{
			response(t, "1", &rlsv3.RateLimitConfig{Domain: "a"}),
			response(t, "2", &rlsv3.RateLimitConfig{Domain: "a", Name: strings.Repeat("x", 5<<20)}), // more than gRPC takes by default
			response(t, ""), // after the last Gateway is gone
		} {
			req := r.send(resp)
			if version := resp.GetVersionInfo(); req.GetErrorDetail() != nil || req.GetVersionInfo() != version || req.GetResponseNonce() != resp.GetNonce() || <-r.taken != version {
				t.Errorf("version %q is answered by %v", version, req)
			}
		}
	})
}

func TestWhatIsNoRulesIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		<-r.requests
		r.send(response(t, "1"))
		for want, resp := range map[string]*discoveryv3.DiscoveryResponse{
			`the response has the type "listener"`: {TypeUrl: "listener"},
			`a resource has the type "listener"`:   {TypeUrl: typeURL, Resources: []*anypb.Any{{TypeUrl: "listener"}}},
			"not a valid RateLimitConfig":          {TypeUrl: typeURL, Resources: []*anypb.Any{{TypeUrl: typeURL, Value: []byte{0xff}}}},
			"a resource has no domain":             response(t, "2", new(rlsv3.RateLimitConfig)),
		} {
			if req := r.send(resp); !strings.Contains(req.GetErrorDetail().GetMessage(), want) || req.GetVersionInfo() != "1" || req.GetResponseNonce() != resp.GetNonce() {
				t.Errorf("%v is answered by %v", resp, req)
			}
		}
	})
}

func TestGarbageEndsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		<-r.requests
		garbage := new(discoveryv3.DiscoveryResponse)
		garbage.ProtoReflect().SetUnknown([]byte{0xff, 0xff})
		if req, cause := r.send(garbage), <-r.lost; !isFirst(req) || !strings.Contains(cause, "unmarshal") || len(r.taken) > 0 {
			t.Errorf("after %q comes %v", cause, req)
		}
	})
}

func TestRefusalsComeMoreAndMoreSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		<-r.requests
		wrong := response(t, "1", new(rlsv3.RateLimitConfig))
		var seconds []float64
		for _, resp := range append(slices.Repeat([]any{wrong}, 8), response(t, "2"), wrong) {
			began := time.Now()
			r.send(resp)
			seconds = append(seconds, time.Since(began).Seconds())
		}
		if want := []float64{0, 1, 2, 4, 8, 16, 30, 30, 0, 0}; !slices.Equal(seconds, want) {
			t.Errorf("the pauses are %v, want %v", seconds, want)
		}
	})
}

func TestAPauseEndsWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		<-r.requests
		wrong := response(t, "1", new(rlsv3.RateLimitConfig))
		for range 7 {
			r.send(wrong)
		}
		r.responses <- wrong
		synctest.Wait()
		r.down()
		r.up()
		began := time.Now()
		if req := <-r.requests; !isFirst(req) || time.Since(began) > lastRetry {
			t.Errorf("after %v comes %v", time.Since(began), req)
		}
	})
}

func TestAServerThatIsBackIsAskedAfresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		<-r.requests
		r.send(response(t, "1"))
		r.down()
		time.Sleep(10 * time.Minute)
		if attempts := len(r.lost); attempts < 120 || attempts > 250 {
			t.Errorf("%d attempts in 10 minutes", attempts)
		}
		r.up()
		began := time.Now()
		if req := <-r.requests; !isFirst(req) || time.Since(began) > lastRetry {
			t.Errorf("after %v comes %v", time.Since(began), req)
		}
	})
}

func TestASilentServerIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		time.Sleep(2 * time.Hour)
		if len(r.requests) != 1 || len(r.lost) > 0 {
			t.Errorf("%d requests, and %d streams have ended", len(r.requests), len(r.lost))
		}
	})
}

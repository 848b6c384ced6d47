package server_test

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	reflectionv1 "google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/pkitest"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// reloadTime is more than a node needs to pick up a changed file.
const reloadTime = 5 * time.Second

// startWithTokens starts a node whose gRPC and admin ports accept the old and the new token.
func startWithTokens(t *testing.T) (*member, *secret) {
	tokens := newSecret(t)
	tokens.trustBoth()
	return newNodes(t).start("a", withAdmin, func(c *server.Config) {
		c.Ports.GRPC.TokenFile, c.Ports.Admin.TokenFile = tokens.known, tokens.known
	}), tokens
}

// openStream opens a stream, and returns a channel that receives its error when it ends.
func openStream(t *testing.T, conn *grpc.ClientConn, method string, hasRequest bool) <-chan error {
	t.Helper()
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true, ClientStreams: !hasRequest}, method)
	if err == nil && hasRequest {
		err = stream.SendMsg(new(emptypb.Empty))
	}
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		for {
			if err := stream.RecvMsg(new(emptypb.Empty)); err != nil {
				ended <- err
				return
			}
		}
	}()
	return ended
}

func TestARemovedTokenEndsOnlyItsStreams(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node, tokens := startWithTokens(t)
		const reflection = reflectionv1.ServerReflection_ServerReflectionInfo_FullMethodName
		streams := []struct {
			address, method        string
			hasRequest, needsToken bool
			old, current           <-chan error
		}{
			{address: node.Addr(), method: sluicev1.RateLimiterService_CheckStream_FullMethodName, needsToken: true},
			{address: node.Addr(), method: sluicev1.TopologyService_Watch_FullMethodName, hasRequest: true, needsToken: true},
			{address: node.Addr(), method: reflection, needsToken: true},
			{address: node.AdminAddr(), method: reflection, needsToken: true},
			{address: node.Addr(), method: healthgrpc.Health_Watch_FullMethodName, hasRequest: true},
			{address: node.AdminAddr(), method: healthgrpc.Health_Watch_FullMethodName, hasRequest: true},
		}
		for i, s := range streams {
			streams[i].old = openStream(t, credential{token: oldToken}.dial(t, s.address), s.method, s.hasRequest)
			streams[i].current = openStream(t, credential{token: newToken}.dial(t, s.address), s.method, s.hasRequest)
		}
		time.Sleep(reloadTime)
		for _, s := range streams {
			if len(s.old)+len(s.current) > 0 {
				t.Fatalf("%s at %s ended while both tokens were valid", s.method, s.address)
			}
		}
		tokens.trustNew()
		time.Sleep(reloadTime)
		for _, s := range streams {
			if len(s.current) > 0 {
				t.Errorf("%s at %s with the current token: %v", s.method, s.address, <-s.current)
			}
			if ended := len(s.old) > 0; ended != s.needsToken {
				t.Errorf("%s at %s with the removed token: ended is %v", s.method, s.address, ended)
			} else if ended && status.Code(<-s.old) != codes.Unauthenticated {
				t.Errorf("%s at %s did not end with UNAUTHENTICATED", s.method, s.address)
			}
		}
		if notes := node.Cluster().Reporter().Status().Notes; len(notes) > 0 {
			t.Errorf("a rotation left notes: %q", notes)
		}
	})
}

func TestACallCannotOutwaitItsToken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node, tokens := startWithTokens(t)
		for _, test := range []struct {
			address, method, token string
			request                proto.Message
			want                   codes.Code
		}{
			{node.AdminAddr(), adminv1.AdminService_Members_FullMethodName, oldToken, new(emptypb.Empty), codes.Unauthenticated},
			{node.Addr(), sluicev1.RateLimiterService_Check_FullMethodName, oldToken, &sluicev1.CheckRequest{Key: "k", Tier: "ten"}, codes.Unauthenticated},
			{node.Addr(), sluicev1.RateLimiterService_Acquire_FullMethodName, oldToken, &sluicev1.AcquireRequest{Key: "k", Tier: "ten"}, codes.Unauthenticated},
			{node.Addr(), sluicev1.RateLimiterService_Check_FullMethodName, newToken, &sluicev1.CheckRequest{Key: "k", Tier: "ten"}, codes.OK},
			{node.Addr(), healthgrpc.Health_Check_FullMethodName, "", new(emptypb.Empty), codes.OK},
		} {
			tokens.trustBoth()
			time.Sleep(reloadTime)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			call, err := credential{token: test.token}.dial(t, test.address).NewStream(ctx, new(grpc.StreamDesc), test.method)
			if err != nil {
				t.Fatal(err)
			}
			tokens.trustNew()
			time.Sleep(reloadTime)
			if err := call.SendMsg(test.request); err != nil {
				t.Fatal(err)
			}
			if err := call.RecvMsg(new(emptypb.Empty)); status.Code(err) != test.want {
				t.Errorf("%s: got %v, want %v", test.method, err, test.want)
			}
			cancel()
		}
	})
}

func TestAClientLosesAccessOnlyIfItLacksTheNewToken(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		node, tokens := startWithTokens(t)
		updated := newClient(t, node.Addr(), client.WithToken(tokens.token()))
		forgotten := newClient(t, node.Addr(), client.WithToken(func() string { return oldToken }))
		checks := 0
		traffic := func() (forgottenErr error) {
			for end := time.Now().Add(reloadTime); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
				checks++
				if _, err := updated.Check(t.Context(), client.CheckRequest{Key: key(checks), Tier: "ten"}); err != nil {
					t.Fatalf("the client with the new token: %v", err)
				}
				_, forgottenErr = forgotten.Check(t.Context(), client.CheckRequest{Key: key(checks), Tier: "ten"})
			}
			return forgottenErr
		}
		_ = traffic()
		tokens.renew()
		if err := traffic(); err != nil {
			t.Fatalf("while both tokens are valid: %v", err)
		}
		tokens.trustNew()
		if err := traffic(); err == nil {
			t.Error("the client with the removed token still gets decisions")
		}
	})
}

// A client can keep a connection alive with requests that need no certificate.
func TestARemovedCAEndsHTTPConnections(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, next := pkitest.New(t, "old"), pkitest.New(t, "next")
		own, caller := old.Issue("node.test"), old.Issue("caller.test")
		trusted := filepath.Join(t.TempDir(), "ca.pem")
		pkitest.Copy(t, trusted, old.File)
		port := secure.Port{Cert: own.Cert, Key: own.Key, CA: trusted, Allow: []string{"caller.test"}}
		node := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.HTTP, c.Ports.HTTP, c.Ports.Admin = "127.0.0.1:0", port, port })
		for _, page := range []struct{ address, path string }{{node.HTTPAddr(), "/v1/auth"}, {node.AdminAddr(), "/metrics"}} {
			for _, http2 := range []bool{false, true} {
				transport := newTransport(t, old.Client(&caller))
				transport.ForceAttemptHTTP2 = http2
				pkitest.Copy(t, trusted, old.File)
				time.Sleep(reloadTime)
				if !succeeds(t.Context(), transport, page.address, page.path) {
					t.Fatalf("%s fails while its CA is trusted", page.path)
				}
				pkitest.Copy(t, trusted, next.File)
				for range 6 {
					time.Sleep(10 * time.Second)
					succeeds(t.Context(), transport, page.address, "/livez")
				}
				if succeeds(t.Context(), transport, page.address, page.path) {
					t.Errorf("%s, HTTP/2 %v: works a minute after its CA was removed", page.path, http2)
				}
				transport.CloseIdleConnections()
			}
		}
	})
}

func succeeds(ctx context.Context, transport *http.Transport, address, path string) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+path, nil)
	if err != nil {
		return false
	}
	req.Header.Set("X-Api-Key", "k")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK
}

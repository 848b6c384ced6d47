package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestReady(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter, client.WithPolicy(client.FailOpen))
		limiter.Before("CheckBatch", fakelimiter.Fail(codes.Unavailable))
		time.AfterFunc(5*time.Second, func() { limiter.Before("CheckBatch", nil) })
		if err := c.Ready(t.Context()); err != nil || limiter.Used() != 0 {
			t.Errorf("a node that starts: %v, %d units taken", err, limiter.Used())
		}
		limiter.Before("CheckBatch", fakelimiter.Fail(codes.Unauthenticated))
		start := time.Now()
		if err := c.Ready(t.Context()); err == nil || errors.Is(err, client.ErrUndecided) || time.Since(start) > time.Millisecond {
			t.Errorf("a wrong token: %v after %v", err, time.Since(start))
		}
	})
}

func TestReadyFindsAWrongAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := new(memnet.Network)
		listener := listen(t, network)
		another := grpc.NewServer()
		healthgrpc.RegisterHealthServer(another, health.NewServer())
		go another.Serve(listener)
		defer another.Stop()
		c, err := client.New(listener.Addr().String(), over(network), client.WithPolicy(client.FailOpen))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := c.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "7070") {
			t.Errorf("another service: %v, want an error that names the usual port", err)
		}
		another.Stop()
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if err := c.Ready(ctx); err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("nobody listens: %v, want why", err)
		}
	})
}

// If only one side speaks TLS no further try can help, and Ready returns while its context has time left.
func TestReadyFindsATLSMismatch(t *testing.T) {
	certificate := httptest.NewUnstartedServer(nil)
	certificate.StartTLS()
	defer certificate.Close()
	clientTLS := client.WithTLS(&tls.Config{InsecureSkipVerify: true})
	serverTLS := &tls.Config{Certificates: certificate.TLS.Certificates}
	wantsCertificate := serverTLS.Clone()
	wantsCertificate.ClientAuth = tls.RequireAnyClientCert
	for name, tt := range map[string]struct {
		server *tls.Config // nil: plain text
		opts   []client.Option
		want   string
	}{
		"only the server": {serverTLS, nil, "add client.WithTLS"},
		"only the server, which wants a certificate": {wantsCertificate, nil, "add client.WithTLS"},
		"only the client": {nil, []client.Option{clientTLS}, "leave out the TLS options"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				network := new(memnet.Network)
				listener := listen(t, network)
				var opts []grpc.ServerOption
				if tt.server != nil {
					opts = append(opts, grpc.Creds(credentials.NewTLS(tt.server)))
				}
				srv := grpc.NewServer(opts...)
				go srv.Serve(listener)
				defer srv.Stop()
				c := clusterClient(t, listener.Addr().String(), append(tt.opts, over(network))...)
				ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
				defer cancel()
				if err := c.Ready(ctx); err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), tt.want) {
					t.Errorf("%v (%v), want an error that says %q before the context ends", err, ctx.Err(), tt.want)
				}
			})
		})
	}
}

// serveNothing serves grpc without the limiter's methods on loopback until the test ends, and returns its address.
func serveNothing(t *testing.T, opts ...grpc.ServerOption) string {
	t.Helper()
	listener := listen(t, nil)
	srv := grpc.NewServer(opts...)
	go srv.Serve(listener)
	t.Cleanup(srv.Stop)
	return listener.Addr().String()
}

func TestWrongPortIsPassedOver(t *testing.T) {
	cluster := fakelimiter.StartCluster(t, 1)
	wrong := serveNothing(t) + "," + serveNothing(t) + "," + proxy(t, nil, http.StatusNotFound)
	open, patient := client.WithPolicy(client.FailOpen), client.WithTimeout(testwait.Deadline)
	req := client.CheckRequest{Key: "k"}
	for name, ask := range ways {
		if passes, err := ask(t.Context(), clusterClient(t, wrong+","+cluster.Target(), patient), req); !passes || err != nil {
			t.Errorf("%s beside a node: passes: %v, error: %v", name, passes, err)
		}
		passes, err := ask(t.Context(), clusterClient(t, wrong, open, patient), req)
		if e, ok := errors.AsType[*client.Error](err); passes || !ok || e.GRPC != codes.Unimplemented {
			t.Errorf("%s with only wrong ports: passes: %v, error: %v", name, passes, err)
		}
	}
	cluster.Nodes[0].Stop()
	c := clusterClient(t, wrong+","+cluster.Target(), open)
	for name, ask := range ways {
		if passes, err := ask(t.Context(), c, req); !passes || err != nil {
			t.Errorf("%s beside a node that is down: passes: %v, error: %v", name, passes, err)
		}
	}
}

func TestFailedHandshakeIsAnOutage(t *testing.T) {
	certificate := httptest.NewUnstartedServer(nil)
	certificate.StartTLS()
	defer certificate.Close()
	wantsCertificate := &tls.Config{Certificates: certificate.TLS.Certificates, ClientAuth: tls.RequireAnyClientCert}
	target, clientTLS := serveNothing(t, grpc.Creds(credentials.NewTLS(wantsCertificate))), client.WithTLS(&tls.Config{InsecureSkipVerify: true})
	for _, policy := range policies {
		d, err := clusterClient(t, target, clientTLS, client.WithPolicy(policy)).Check(t.Context(), client.CheckRequest{Key: "k"})
		if d.Allowed != (policy == client.FailOpen) || errors.Is(err, client.ErrUndecided) == d.Allowed {
			t.Errorf("%v: %+v, %v", policy, d, err)
		}
	}
}

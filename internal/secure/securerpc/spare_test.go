package securerpc

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/pkitest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// A client whose certificate was renewed has its next connection before it leaves the old one: no call waits for a
// handshake. This server is slow in the second handshake, and never ends a later one.
func TestTheNextConnectionIsReadyBeforeTheOldOneIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		authority := pkitest.New(t, "ours")
		own, caller := authority.Issue("node.test"), authority.Issue("caller.test")
		pair, err := tls.LoadX509KeyPair(own.Cert, own.Key)
		if err != nil {
			t.Fatal(err)
		}
		var handshakes atomic.Int32
		ended := make(chan struct{})
		config := &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAnyClientCert, NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS13}
		config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			if n := handshakes.Add(1); n == 2 {
				time.Sleep(time.Second)
			} else if n > 2 {
				<-ended
			}
			return nil, nil
		}
		var shown atomic.Pointer[string] // by the latest call: the serial number of its certificate
		srv := grpc.NewServer(grpc.Creds(credentials.NewTLS(config)), grpc.ConnectionTimeout(time.Minute),
			grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
				p, _ := peer.FromContext(ctx)
				serial := p.AuthInfo.(credentials.TLSInfo).State.PeerCertificates[0].SerialNumber.String()
				shown.Store(&serial)
				return next(ctx, req)
			}))
		healthgrpc.RegisterHealthServer(srv, health.NewServer())
		network := new(memnet.Network)
		lis, err := network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = srv.Serve(lis) }()
		defer srv.Stop()
		defer close(ended)

		from, err := secure.Dialer{CA: authority.File, Cert: caller.Cert, Key: caller.Key, Name: "node.test"}.Open(slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		creds := &clientCreds{from: from, name: from.Name, dial: network.Dial}
		conn, err := grpc.NewClient(lis.Addr().String(), grpc.WithTransportCredentials(creds), grpc.WithContextDialer(network.Dial))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		defer cancel()
		ask := func() string {
			t.Helper()
			begun := time.Now()
			if _, err := healthgrpc.NewHealthClient(conn).Check(ctx, new(healthgrpc.HealthCheckRequest)); err != nil || time.Since(begun) != 0 {
				t.Fatalf("a call returned %v after %v, want a response at once", err, time.Since(begun))
			}
			return *shown.Load()
		}
		first := ask()
		authority.IssueTo(caller, time.Hour, "caller.test")
		testwait.Until(t, "calls show the new certificate", func() bool { return ask() != first })
		if n := handshakes.Load(); n != 2 {
			t.Errorf("%d handshakes, want 2", n)
		}
	})
}

// Without a DialFunc, the operating system opens the spare connection.
func TestSpareConnectionOverLoopback(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	conn, err := new(clientCreds).connect(t.Context(), lis.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, want := conn.RemoteAddr().String(), lis.Addr().String(); got != want {
		t.Errorf("connected to %s, want %s", got, want)
	}
}

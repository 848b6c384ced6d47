package address_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/socket/address"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// closedPort returns an address that rejects connections. It is the client's end of a connection that stays open
// until the test ends, so the system does not give the port to a server meanwhile.
func closedPort(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	conn, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn.LocalAddr().String()
}

// The test provokes the errors, because other versions of gRPC may word them differently.
func TestExplainConnect(t *testing.T) {
	t.Parallel()
	plainHTTP := httptest.NewServer(http.NotFoundHandler())
	defer plainHTTP.Close()
	closing, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer closing.Close()
	go func() {
		for {
			conn, err := closing.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	encrypted := httptest.NewUnstartedServer(http.NotFoundHandler())
	encrypted.EnableHTTP2 = true
	encrypted.StartTLS()
	defer encrypted.Close()
	authorities := x509.NewCertPool()
	authorities.AddCert(encrypted.Certificate())
	withTLS := credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13})
	trusting := credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: authorities})
	otherName := credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS13, RootCAs: authorities, ServerName: "sluice.example"})
	for what, c := range map[string]struct {
		addr        string
		credentials credentials.TransportCredentials
		hint        string
	}{
		"a port that is closed":              {closedPort(t), insecure.NewCredentials(), "nothing is listening at this address"},
		"a certificate of another authority": {encrypted.Listener.Addr().String(), withTLS, "add the CA"},
		"a certificate with another name":    {encrypted.Listener.Addr().String(), otherName, "set that name in the TLS options"},
		"HTTP/2 without gRPC":                {encrypted.Listener.Addr().String(), trusting, "not gRPC"},
		"plain text to a port with HTTP/1.1": {plainHTTP.Listener.Addr().String(), insecure.NewCredentials(), "not gRPC"},
		"TLS to a port without it":           {plainHTTP.Listener.Addr().String(), withTLS, "leave out the TLS options"},
		"a server that closes at once":       {closing.Addr().String(), insecure.NewCredentials(), "may require TLS"},
	} {
		conn, err := grpc.NewClient(c.addr, grpc.WithTransportCredentials(c.credentials))
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		_, err = healthv1.NewHealthClient(conn).Check(ctx, &healthv1.HealthCheckRequest{})
		cancel()
		message := status.Convert(err).Message()
		if got := address.ExplainConnect(message); !strings.HasPrefix(got, message) || !strings.Contains(got, c.hint) {
			t.Errorf("%s: %q, want a hint with %q", what, got, c.hint)
		}
		if got := address.ConnectProblem(message); !strings.Contains(got, c.hint) || strings.ContainsAny(got, `"\`) || strings.Contains(got, "desc =") {
			t.Errorf("%s: %q, want only the cause and %q", what, got, c.hint)
		}
		conn.Close()
	}
	// Without a note on HTTP/1.1 grpc says so of servers that answer at some length.
	if got := address.ExplainConnect(`connection error: desc = "error reading server preface: http2: frame too large"`); !strings.Contains(got, "not gRPC") {
		t.Errorf("an answer that is no frame: %q", got)
	}
	const rejected = `connection error: desc = "error reading server preface: remote error: tls: certificate required"`
	if got := address.ExplainConnect(rejected); !strings.Contains(got, "requires a client certificate") {
		t.Errorf("a certificate that is not accepted: %q", got)
	}
	const frozen = `connection error: desc = "error reading server preface: read tcp 127.0.0.1:1->127.0.0.1:2: use of closed network connection"`
	if got := address.ExplainConnect(frozen); !strings.Contains(got, "does not respond") {
		t.Errorf("a server that never answers: %q", got)
	}
	if got := address.ExplainConnect("no such tier"); got != "no such tier" {
		t.Errorf("another message became %q", got)
	}
}

func TestConnectProblem(t *testing.T) {
	for message, want := range map[string]string{
		"no such tier": "",
		"name resolver error: produced zero addresses":                                                "DNS has no address for this name",
		"dns: A record lookup error: lookup sluice on 10.0.0.10:53: i/o timeout":                      "lookup sluice on 10.0.0.10:53: i/o timeout",
		`connection error: desc = "transport: Error while dialing: dial tcp 10.0.0.1:7: i/o timeout"`: "dial tcp 10.0.0.1:7: i/o timeout",
	} {
		for _, message := range []string{message, address.ExplainConnect(message)} {
			if got := address.ConnectProblem(message); got != want {
				t.Errorf("%s: %q, want %q", message, got, want)
			}
		}
	}
}

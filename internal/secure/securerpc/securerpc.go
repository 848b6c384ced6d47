// Package securerpc adds TLS and the authentication of callers to gRPC servers and clients.
package securerpc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/overten/sluice/internal/secure"
)

// healthService answers every caller whose connection was accepted, as it says only whether the node serves.
const healthService = "/grpc.health.v1.Health/"

// A Denial turns an error of [secure.Caller.Check] into the gRPC status that the caller gets.
type Denial func(err error) error

// ServerOptions returns the options by which a grpc server authenticates callers with g. It refuses callers before it
// reads their requests. For an open port there are no options. g must not be nil.
func ServerOptions(g *secure.Guard, deny Denial) []grpc.ServerOption {
	var options []grpc.ServerOption
	if g.Authenticated() {
		options = append(options, grpc.InTapHandle(deny.admit))
	}
	if g.Encrypted() || g.Authenticated() {
		options = append(options, grpc.Creds(&serverCreds{guard: g}))
	}
	return options
}

// ServerOptionsWithTap is ServerOptions for a server that needs a tap handle of its own, because grpc
// allows only one. next gets the calls of accepted callers. If g is nil, the port is open.
func ServerOptionsWithTap(g *secure.Guard, deny Denial, next tap.ServerInHandle) []grpc.ServerOption {
	switch {
	case g == nil:
		return []grpc.ServerOption{grpc.InTapHandle(next)}
	case !g.Authenticated():
		return append(ServerOptions(g, deny), grpc.InTapHandle(next))
	}
	both := func(ctx context.Context, info *tap.Info) (context.Context, error) {
		if _, err := deny.admit(ctx, info); err != nil {
			return nil, err
		}
		return next(ctx, info)
	}
	return []grpc.ServerOption{grpc.InTapHandle(both), grpc.Creds(&serverCreds{guard: g})}
}

// serverCreds implement credentials.TransportCredentials for a port.
type serverCreds struct{ guard *secure.Guard }

// caller is the AuthInfo of a connection.
type caller struct {
	credentials.CommonAuthInfo
	*secure.Caller
	state *tls.ConnectionState // nil: plain text
}

// AuthType implements credentials.AuthInfo.
func (caller) AuthType() string { return "sluice" }

// handshakeTimeout bounds a TLS handshake.
const handshakeTimeout = 5 * time.Second

// A TLSWrapper is a raw connection that also needs to see the decrypted reads. Those of the
// gateways' port do, to take turns between requests.
type TLSWrapper interface {
	WrapTLS(plain net.Conn) net.Conn
}

// ServerHandshake returns the encrypted connection. If the port takes plain text and the caller speaks it, the connection
// is in plain text, and has no state of TLS. ServerHandshake reports failures to the
// guard, and has the connection closed gracefully once the caller's certificate is outdated. It blocks for about handshakeTimeout
// at most, and closes raw itself after an error. On a port without TLS it returns raw at once.
func (s *serverCreds) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := caller{Caller: s.guard.Caller(), SecurityLevel: credentials.NoSecurity}
	if !s.guard.Encrypted() {
		return raw, c, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	wrapper, wraps := raw.(TLSWrapper)
	if s.guard.TakesPlainText() {
		var encrypted bool
		var err error
		if raw, encrypted, err = secure.DetectTLS(ctx, raw); err != nil || !encrypted {
			return raw, c, err
		}
	}
	conn := tls.Server(raw, s.guard.TLS())
	if err := conn.HandshakeContext(ctx); err != nil {
		s.guard.ReportHandshake(raw.RemoteAddr().String(), err.Error())
		if s.guard.Nodes {
			refusePlainText(raw, err)
		}
		_ = raw.Close()
		return nil, nil, err
	}
	state := conn.ConnectionState()
	c.state, c.SecurityLevel = &state, credentials.PrivacyAndIntegrity
	var plain net.Conn = conn
	if wraps {
		plain = wrapper.WrapTLS(conn)
	}
	if len(state.PeerCertificates) == 0 {
		return plain, c, nil
	}
	followed := &serverConn{Conn: plain}
	followed.follower.Start(s.outdated(&c), followed.leave, func() { _ = followed.Close() })
	return followed, c, nil
}

// nodeGrace is how long other nodes have to replace a connection: the files of a Secret reach machines a minute or two
// apart.
const nodeGrace = 5 * time.Minute

// outdated returns a function that reports whether the caller's connection must be replaced. c must have a TLS state. On a port
// for nodes the function returns true only once the certificate has been outdated for nodeGrace, so call it regularly, and never
// twice at a time.
func (s *serverCreds) outdated(c *caller) func() bool {
	if !s.guard.Nodes {
		return func() bool { return c.Outdated(c.state) }
	}
	last := time.Now() // when it was not outdated
	return func() bool {
		if !c.Outdated(c.state) {
			last = time.Now()
		}
		return time.Since(last) >= nodeGrace
	}
}

var (
	errServerOnly = errors.New("these credentials are a server's")
	errClientOnly = errors.New("these credentials are a client's")
)

// ClientHandshake returns an error: these credentials are a server's.
func (s *serverCreds) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errServerOnly
}

// Info implements credentials.TransportCredentials.
func (s *serverCreds) Info() credentials.ProtocolInfo {
	if !s.guard.Encrypted() {
		return credentials.ProtocolInfo{SecurityProtocol: "insecure"}
	}
	return credentials.ProtocolInfo{SecurityProtocol: "tls"}
}

// Clone returns s itself, which is immutable.
func (s *serverCreds) Clone() credentials.TransportCredentials { return s }

// OverrideServerName returns an error: these credentials are a server's.
func (s *serverCreds) OverrideServerName(string) error { return errServerOnly }

// admit is the tap handle that refuses calls of callers that the guard does not accept, and counts and logs them. It returns ctx,
// or nil and a gRPC error. Health checks always pass. The server must have the credentials of ServerOptions: else all other calls
// are refused.
func (deny Denial) admit(ctx context.Context, info *tap.Info) (context.Context, error) {
	if strings.HasPrefix(info.FullMethodName, healthService) {
		return ctx, nil
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil, deny(secure.ErrUnknown)
	}
	c, ok := p.AuthInfo.(caller)
	if !ok {
		return nil, deny(secure.ErrUnknown)
	}
	shown := token(info.Header[authorizationKey])
	if err := c.Check(c.state, shown); err != nil {
		c.ReportRefusal(p.Addr.String(), c.state, shown)
		return nil, deny(err)
	}
	return ctx, nil
}

const authorizationKey = "authorization"

// token returns the token in the values of a call's authorization header, or "".
func token(values []string) string {
	if len(values) == 1 {
		return secure.Bearer(values[0])
	}
	return ""
}

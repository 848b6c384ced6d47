package securerpc

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/overten/sluice/internal/secure"
)

// A DialFunc connects to host:port. nil stands for the operating system's TCP.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// DialOptionsOver returns the options with which a node whose port has the guard g dials other nodes.
// There are none for plain text. They use dial for the spare connection that they open before they
// replace one with outdated certificates.
func DialOptionsOver(g *secure.Guard, dial DialFunc) []grpc.DialOption {
	if !g.DialsTLS() {
		return nil
	}
	return []grpc.DialOption{grpc.WithTransportCredentials(&clientCreds{from: g, dial: dial})}
}

// OptionsOf returns the dial options for opened credentials, none for nil. The client replaces its
// connection, without failing a call, when it has a new certificate or no longer trusts the server's.
func OptionsOf(c *secure.Credentials) []grpc.DialOption { return OptionsOver(c, nil) }

// OptionsOver is OptionsOf for a client that connects with dial: see DialOptionsOver.
func OptionsOver(c *secure.Credentials, dial DialFunc) []grpc.DialOption {
	if c == nil {
		return nil
	}
	return []grpc.DialOption{grpc.WithTransportCredentials(&clientCreds{from: c, name: c.Name, dial: dial})}
}

// A dialer is a secure.Guard or secure.Credentials.
type dialer interface {
	Log() *slog.Logger
	Dial() (config *tls.Config, outdated func(tls.ConnectionState) bool)
}

// clientCreds implement credentials.TransportCredentials with certificates that are reloaded. They establish the next
// connection before they make grpc leave an outdated one, so that no call waits for a handshake.
type clientCreds struct {
	from dialer
	name string   // in the server's certificate; "": the host that is dialed
	dial DialFunc // opens spare connections

	mu    sync.Mutex                   // guards spare
	spare map[server][]*establishedTLS // connections that grpc has not asked for yet
}

// A server is one that a client connects to.
type server struct{ authority, address string }

// An establishedTLS is a connection whose handshake is done.
type establishedTLS struct {
	conn     net.Conn
	info     credentials.AuthInfo
	state    tls.ConnectionState
	outdated func(tls.ConnectionState) bool
}

// ClientHandshake returns an encrypted connection to the server, and blocks until the handshake on raw is done or ctx ends. If
// there is a spare connection to that server, it closes raw and returns that instead. authority is gRPC's name for the server.
// Until the caller closes the result, its certificates are watched in the background, and grpc is made to connect anew when they
// are outdated. After an error the caller closes raw. It locks c.mu itself.
func (c *clientCreds) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	at := raw.RemoteAddr()
	established := c.takeSpare(server{authority, at.String()})
	if established != nil {
		_ = raw.Close()
	} else {
		var err error
		if established, err = c.establish(ctx, authority, raw); err != nil {
			return nil, nil, err
		}
	}
	client := &clientConn{Conn: established.conn}
	complained := false
	client.follower.Start(func() bool {
		if !established.outdated(established.state) {
			return false
		}
		err := c.prepare(authority, at)
		if err != nil && !complained {
			complained = true
			c.from.Log().Warn("a server rejected the new certificates, so the existing connection keeps using the previous ones",
				"address", at.String(), "error", err)
		}
		return err == nil
	}, client.leave, func() { _ = client.Close() })
	return client, established.info, nil
}

// establish does the client's TLS handshake on raw with the newest certificates, and blocks until it is done or ctx ends.
// authority is gRPC's name for the server, as host:port. After an error the caller closes raw.
func (c *clientCreds) establish(ctx context.Context, authority string, raw net.Conn) (*establishedTLS, error) {
	config, outdated := c.from.Dial()
	conn, info, err := credentials.NewTLS(config).ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, err
	}
	established := &establishedTLS{conn: conn, info: info, outdated: outdated}
	if of, ok := info.(credentials.TLSInfo); ok {
		established.state = of.State
	}
	return established, nil
}

const (
	// prepareTimeout bounds connecting with new certificates.
	prepareTimeout = 5 * time.Second
	// spareFor is how long a spare connection is kept. Servers close one that does not begin to speak HTTP/2 after ten seconds.
	spareFor = 8 * time.Second
)

// prepare connects to a server with the newest certificates, and keeps the connection for the next ClientHandshake. It returns an
// error if either side refuses the other. It blocks for up to twice prepareTimeout. The connection is closed if nobody takes it
// within spareFor. authority is gRPC's name for the server, and at its address. It locks c.mu itself.
func (c *clientCreds) prepare(authority string, at net.Addr) error {
	ctx, cancel := context.WithTimeout(context.Background(), prepareTimeout)
	defer cancel()
	raw, err := c.connect(ctx, at)
	if err != nil {
		return err
	}
	spare, err := c.establish(ctx, authority, raw)
	if err != nil {
		_ = raw.Close()
		return err
	}
	if spare.conn, err = awaitServer(spare.conn); err != nil {
		_ = raw.Close()
		return err
	}
	c.keepSpare(server{authority, at.String()}, spare)
	return nil
}

func (c *clientCreds) connect(ctx context.Context, at net.Addr) (net.Conn, error) {
	if c.dial != nil {
		return c.dial(ctx, at.String())
	}
	return new(net.Dialer).DialContext(ctx, at.Network(), at.String())
}

// awaitServer waits for the server's first byte, and returns a connection that reads it again. With TLS 1.3 a client learns only
// after the handshake that the server refused its certificate. It waits for prepareTimeout at most. After an error the caller
// closes conn.
func awaitServer(conn net.Conn) (net.Conn, error) {
	first := make([]byte, 1)
	if err := conn.SetReadDeadline(time.Now().Add(prepareTimeout)); err != nil {
		return nil, err
	}
	if _, err := conn.Read(first); err != nil {
		return nil, err
	}
	return &secure.Prefixed{Conn: conn, First: first}, conn.SetReadDeadline(time.Time{})
}

// keepSpare stores a connection for takeSpare, and closes it if nobody takes it within spareFor. It takes c.mu.
func (c *clientCreds) keepSpare(to server, spare *establishedTLS) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.spare == nil {
		c.spare = map[server][]*establishedTLS{}
	}
	c.spare[to] = append(c.spare[to], spare)
	time.AfterFunc(spareFor, func() { c.dropSpare(to, spare) })
}

// dropSpare removes and closes a connection if it is still among the spare ones of the server, and else does nothing. It locks
// c.mu.
func (c *clientCreds) dropSpare(to server, spare *establishedTLS) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.Index(c.spare[to], spare); i >= 0 {
		c.spare[to] = slices.Delete(c.spare[to], i, i+1)
		_ = spare.conn.Close()
	}
}

// takeSpare removes and returns a spare connection to a server, nil if there is none. The caller must close it. It locks c.mu.
func (c *clientCreds) takeSpare(to server) *establishedTLS {
	c.mu.Lock()
	defer c.mu.Unlock()
	ready := c.spare[to]
	if len(ready) == 0 {
		return nil
	}
	c.spare[to] = ready[1:]
	return ready[0]
}

// ServerHandshake returns an error: these credentials are a client's.
func (c *clientCreds) ServerHandshake(net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errClientOnly
}

// Info implements credentials.TransportCredentials.
func (c *clientCreds) Info() credentials.ProtocolInfo {
	return credentials.NewTLS(&tls.Config{ServerName: c.name, MinVersion: tls.VersionTLS13}).Info()
}

// Clone returns c itself: all connections share its spare ones.
func (c *clientCreds) Clone() credentials.TransportCredentials { return c }

// OverrideServerName returns an error: use the field Name of secure.Dialer.
func (c *clientCreds) OverrideServerName(string) error { return errClientOnly }

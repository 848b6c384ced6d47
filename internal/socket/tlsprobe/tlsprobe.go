// Package tlsprobe finds out whether a gRPC server speaks TLS. A failed call doesn't say so: a server
// that requires TLS closes a plain text connection just as a proxy without a backend does.
package tlsprobe

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// timeout is how long a server may take to respond to the handshake.
const timeout = time.Second

// SpeaksTLS reports whether a server at target responds to a TLS handshake within a second, even if
// only with an alert. It connects with the given options, except for their transport credentials, and
// sends no call.
func SpeaksTLS(ctx context.Context, target string, options ...grpc.DialOption) bool {
	p := &probe{insecure.NewCredentials(), make(chan bool, 1)}
	conn, err := grpc.NewClient(target, append(slices.Clip(options), grpc.WithTransportCredentials(p))...)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.Connect()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case speaks := <-p.speaksTLS:
		return speaks
	case <-ctx.Done():
		return false
	}
}

// A probe replaces the credentials of a connection, so that the caller's dialer and resolver are used.
type probe struct {
	credentials.TransportCredentials
	speaksTLS chan bool // receives the result of the first handshake
}

var errProbed = errors.New("the connection was made only to find out whether the server speaks TLS")

// ClientHandshake always returns an error, after which gRPC closes conn.
func (p *probe) ClientHandshake(ctx context.Context, _ string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}} //nolint:gosec // nothing is sent on this connection
	err := tls.Client(conn, config).HandshakeContext(ctx)
	var alert *net.OpError
	select {
	case p.speaksTLS <- err == nil || errors.As(err, &alert) && alert.Op == "remote error":
	default: // gRPC has connected again
	}
	return nil, nil, errProbed
}

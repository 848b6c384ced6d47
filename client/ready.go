package client

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/internal/address"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	readyFor   = 10 * time.Second       // how long Ready tries if its context has no deadline
	readyPause = 100 * time.Millisecond // between two rounds of Ready, in each of which every node is asked once
)

// Ready blocks until a node answers this client, and then returns nil. Call it when a process starts, to learn of a
// wrong address, token or TLS setting before the first request does: every other call would only say that nothing was
// decided. The first request then finds a connection, which can take longer to make than a request has time. Ready
// takes no units, and does not find out whether the limiter can decide.
//
// Ready returns an error at once if a node refuses the client's token or name, if no address is that of a node, and if
// only one of the two sides speaks TLS. As long as nobody answers or TLS handshakes fail, as they may while certificates
// are replaced, it tries again until ctx ends, or for 10 seconds if ctx has no deadline, and then returns why the last try
// failed. The client's timeout and [Policy] do not count here. After an error the client still works: a program that is to
// start during an outage too logs the error and goes on.
func (c *Client) Ready(ctx context.Context) error {
	end, ok := ctx.Deadline()
	if !ok {
		end = time.Now().Add(readyFor)
	}
	var last *Error // of the round before
	for {
		e := c.askAnyNode(ctx, time.Until(end))
		switch {
		case e == nil, e.overloaded:
			return nil
		case last != nil && e.GRPC == codes.DeadlineExceeded:
			return last // which says more than that the time is over
		case !undecided(e.GRPC), errors.Is(e, ErrClosed), c.isTLSMismatch(ctx, e):
			return e
		case time.Until(end) <= readyPause, !sleep(ctx, readyPause):
			return e
		}
		last = e
	}
}

// askAnyNode sends an empty batch of checks to one node after the other, until one answers. It returns nil if that node
// accepts the client, and otherwise the node's error. If no node answers, each is asked once, and the error is that of
// the last. It blocks for timeout at most.
func (c *Client) askAnyNode(ctx context.Context, timeout time.Duration) *Error {
	r := c.routeTo(ctx, anywhere, timeout)
	r.once = true
	_, e := invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.CheckBatch, new(sluicev1.CheckBatchRequest))
	return e
}

// isTLSMismatch reports whether the call that failed with e failed because only one side speaks TLS. The message of e
// then says what to change: isTLSMismatch sets it if need be. To find out, it may connect to the target's addresses,
// and blocks for a second for each at most.
func (c *Client) isTLSMismatch(ctx context.Context, e *Error) bool {
	if errors.Is(e, address.ErrPlainText) {
		return true
	}
	if !errors.Is(e, address.ErrClosedAtOnce) {
		return false
	}
	for _, n := range c.seeds {
		if n.names.plainText.Load() && speaksTLS(ctx, n.address, c.dial) {
			e.Message = n.address + " speaks TLS and this client does not: add client.WithTLS, or use a port without TLS"
			e.diagnosis = address.ErrNeedsTLS
			return true
		}
	}
	return false
}

// probeTimeout is how long a server may take to answer a TLS handshake.
const probeTimeout = time.Second

// A tlsProbe finds out whether a server speaks TLS. No code says so: grpc has UNAVAILABLE for that as for a node that is
// starting. Without the probe a program that lacks WithTLS would wait ten seconds in Ready, and get a guess.
//
// It stands in for the credentials of a connection, so that the caller's own dialer and resolver are used, and fails each
// handshake once the server has answered: no call is ever sent.
type tlsProbe struct {
	credentials.TransportCredentials
	speaksTLS chan bool // has room for the result of the first handshake
}

var errProbed = errors.New("client: the connection was made only to find out whether the server speaks TLS")

// speaksTLS connects to target and reports whether a server there answers a TLS handshake. A refusal by a TLS alert
// counts as an answer. The connection uses the given dial options, but for their transport credentials. speaksTLS
// blocks for probeTimeout at most, and returns false if there is no answer by then.
func speaksTLS(ctx context.Context, target string, dial []grpc.DialOption) bool {
	probe := &tlsProbe{insecure.NewCredentials(), make(chan bool, 1)}
	conn, err := grpc.NewClient(target, append(slices.Clip(dial), grpc.WithResolvers(newNames()), grpc.WithTransportCredentials(probe))...)
	if err != nil {
		return false
	}
	defer conn.Close()
	conn.Connect()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	select {
	case speaks := <-probe.speaksTLS:
		return speaks
	case <-ctx.Done():
		return false
	}
}

// ClientHandshake sends the result of the first handshake to p.speaksTLS. A server that refuses the handshake by an
// alert speaks TLS too. ClientHandshake always returns an error, after which grpc closes conn.
func (p *tlsProbe) ClientHandshake(ctx context.Context, _ string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}} //nolint:gosec // nothing is sent by this connection
	err := tls.Client(conn, config).HandshakeContext(ctx)
	var alert *net.OpError
	select {
	case p.speaksTLS <- err == nil || errors.As(err, &alert) && alert.Op == "remote error":
	default: // grpc has connected again
	}
	return nil, nil, errProbed
}

// Package xds fetches the rate limit rules for Envoy from an xDS server, such as Envoy Gateway. It
// uses the state-of-the-world variant of the aggregated discovery service.
//
// # States and failures
//
// A [Client] is in one of four states. Its rules stay in all of them, until it takes others.
//
//	state      event                                                  what it does              next state
//	away       the stream is open                                     asks without a version    waiting
//	           no connection, or TLS fails                            pauses, up to 5 s         away
//	waiting    nothing comes: the server has no rules for this id     waits for ever            waiting
//	any other  a response that Take takes, also with wrong rules      ACK                       current
//	           another type, garbage in a resource, or Take fails     NACK                      refusing
//	           the stream ends, or has garbage or over 64 MiB         pauses, up to 5 s         away
//	           the server's machine is silent for half a minute       the same                  away
//	refusing   one more response to refuse                            NACK after 1 s to 30 s    refusing
//
// Each attempt has a new connection, so it resolves the server's name again and has the newest certificates.
package xds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	sotw "github.com/envoyproxy/go-control-plane/pkg/client/sotw/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

const (
	maxSize = 64 << 20 // of a response, in bytes
	// The pauses between attempts to connect. With connectTimeout a server that is back is found within 10 s.
	firstRetry, lastRetry = 250 * time.Millisecond, 5 * time.Second
	connectTimeout        = 5 * time.Second
	// The pauses before further NACKs. The server answers each at once with the same response.
	firstPause, lastPause = time.Second, 30 * time.Second
	// Servers disconnect a client that pings within 5 minutes, so TCP finds a machine that has vanished: it probes an idle
	// connection, and gRPC has it give up on what is not acknowledged within silence.
	pingEvery  = 10 * time.Minute
	probeEvery = 10 * time.Second
	silence    = 30 * time.Second
)

// A Client follows an xDS server. Run calls its functions one after the other; all are required.
type Client struct {
	Server  string            // host:port
	NodeID  string            // for which the server has the rules
	Options []grpc.DialOption // for TLS; nil: plain text

	Connected func()                // a stream is open
	Take      func(*Response) error // an error refuses the response, and the server gets its text
	Lost      func(cause string)    // an attempt has failed, or its stream has ended
}

// Run blocks until ctx ends. It passes each response of the server to Take. After a failure it calls Lost, pauses for up to 5 s,
// and connects again.
func (c *Client) Run(ctx context.Context) {
	for retry := firstRetry; ; retry = min(2*retry, lastRetry) {
		answered, err := c.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, io.EOF) {
			err = errors.New("the server closed the stream")
		}
		c.Lost(status.Convert(err).Message())
		if answered {
			retry = firstRetry
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(retry/2 + rand.N(retry/2)):
		}
	}
}

// attempt connects, and blocks while it passes the responses of one stream to Take. The error says why the stream has ended or
// did not open, and is never nil. answered reports whether Take has accepted a response.
func (c *Client) attempt(ctx context.Context) (answered bool, _ error) {
	var last Response
	conn, err := c.dial(&last)
	if err != nil {
		return false, err
	}
	defer func() { _ = conn.Close() }()
	// A new client has no version. A server that has started again may have given the old one to other rules.
	ads := sotw.NewADSClient(ctx, &corev3.Node{Id: c.NodeID}, typeURL)
	if err = ads.InitConnect(conn, grpc.MaxCallRecvMsgSize(maxSize)); err == nil {
		c.Connected()
	}
	for pause := time.Duration(0); err == nil || errors.Is(err, io.EOF); { // after io.EOF from sending, Fetch has the cause
		if _, err := ads.Fetch(); err != nil {
			return answered, err
		}
		refusal := c.Take(&Response{last.message})
		if refusal == nil {
			answered, pause, err = true, 0, ads.Ack()
			continue
		}
		sleepWhileConnected(ctx, conn, pause)
		pause, err = min(max(2*pause, firstPause), lastPause), ads.Nack(refusal.Error())
	}
	return answered, err
}

// dial returns a client of c.Server, which connects at its first use. Its streams store each response in last. The caller closes
// it.
func (c *Client) dial(last *Response) (*grpc.ClientConn, error) {
	dialer := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: probeEvery, Interval: probeEvery, Count: int(silence/probeEvery) - 1}}
	conn, err := grpc.NewClient("passthrough:///"+c.Server, append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, at string) (net.Conn, error) { return dialer.DialContext(ctx, "tcp", at) }),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: connectTimeout}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingEvery, Timeout: silence}),
		grpc.WithStreamInterceptor(last.record),
	}, c.Options...)...)
	if err != nil {
		return nil, fmt.Errorf("invalid address: %w", err)
	}
	return conn, nil
}

// sleepWhileConnected returns after d, or as soon as ctx ends or the connection is lost.
func sleepWhileConnected(ctx context.Context, conn *grpc.ClientConn, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	conn.WaitForStateChange(ctx, connectivity.Connecting) // gRPC uses a new connection before it reports it as ready
	conn.WaitForStateChange(ctx, connectivity.Ready)
}

package client_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// slowClient returns a connected client that reads everything from the limiter d after it was sent.
func slowClient(t *testing.T, limiter *fakelimiter.Limiter, d time.Duration, opts ...client.Option) *client.Client {
	t.Helper()
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return limiter.Dial(ctx) }
	c := newClient(t, limiter, append(opts, readingLate(t, d, dial))...)
	pass(3 * d)
	return c
}

func readingLate(t *testing.T, d time.Duration, dial func(context.Context, string) (net.Conn, error)) client.Option {
	t.Cleanup(func() { pass(2 * d) }) // after the client is closed, for what is still on its way
	return client.WithDialOptions(grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		r, w := io.Pipe()
		go delayBytes(w, conn, d)
		return lateConn{conn, r}, nil
	}))
}

type lateConn struct {
	net.Conn
	late *io.PipeReader
}

func (c lateConn) Read(b []byte) (int, error) { return c.late.Read(b) }

func (c lateConn) Close() error {
	c.late.Close()
	return c.Conn.Close()
}

func delayBytes(w io.WriteCloser, r io.Reader, d time.Duration) {
	previous := make(chan struct{})
	close(previous)
	for buffer := make([]byte, 1<<16); ; {
		n, err := r.Read(buffer)
		data, after, done := string(buffer[:n]), previous, make(chan struct{})
		time.AfterFunc(d, func() {
			defer close(done)
			<-after
			if _, _ = io.WriteString(w, data); err != nil {
				w.Close()
			}
		})
		if previous = done; err != nil {
			return
		}
	}
}

package server_test

import (
	"bytes"
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
)

// A deafConn drops all that it receives once it has been the first connection to send trigger.
type deafConn struct {
	net.Conn
	trigger string
	first   *atomic.Pointer[deafConn]
}

func (c *deafConn) Write(b []byte) (int, error) {
	if bytes.Contains(b, []byte(c.trigger)) {
		c.first.CompareAndSwap(nil, c)
	}
	return c.Conn.Write(b)
}

func (c *deafConn) Read(b []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(b); err != nil || c.first.Load() != c {
			return n, err
		}
	}
}

// newDeafClient returns a client that gets no responses from the first node that it asks about key.
func newDeafClient(t *testing.T, target, key string) *client.Client {
	first, dial := new(atomic.Pointer[deafConn]), dialer(t)
	c, err := client.New(target, client.WithDialOptions(grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := dial(ctx, address)
		return &deafConn{conn, key, first}, err
	})))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	time.Sleep(time.Second) // the client learns the members
	return c
}

// The lost try takes the last unit, and the client remembers another caller's denial before it retries.
func TestClientRetriesPastARememberedDenial(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		app := new(lookuptest.App)
		node, other := startForClient(t, app, "deny")
		for name, call := range clientCalls {
			key := "sk_" + name
			app.Set(key, `{"tier": "ten"}`)
			if d, err := other.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(9)}); err != nil || !d.Allowed {
				t.Fatalf("%s: got %+v, %v", name, d, err)
			}
			c := newDeafClient(t, node.Addr(), key)
			wantDenial := func() {
				if d, err := call(t.Context(), c, key); err != nil || d.Reason != client.RateLimited {
					t.Errorf("%s: another request got %+v, %v; want a denial", name, d, err)
				}
			}
			time.AfterFunc(100*time.Millisecond, wantDenial)
			if d, err := call(client.WithCallTimeout(t.Context(), time.Second), c, key); err != nil || !d.Allowed || d.Remaining != 0 {
				t.Errorf("%s: the retry got %+v, %v; want it allowed with nothing left", name, d, err)
			}
			wantDenial()
		}
	})
}

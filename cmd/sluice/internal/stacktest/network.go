package stacktest

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/server"
)

const (
	anyPort = "127.0.0.1:0"
	// Latency delays what a node sends to another. Without it no two calls would overlap in virtual time.
	Latency = time.Millisecond
)

// A network is in memory. Nodes connect with Dial, and everyone else with DialContext, which has
// no latency.
type network struct{ gossiptest.Network }

func (n *network) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return slowConn{conn}, nil
}

type slowConn struct{ net.Conn }

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(Latency)
	return c.Conn.Write(b)
}

func (s *Stack) listen() net.Listener {
	l, err := s.network.Listen(anyPort)
	s.Must(err)
	s.T.Cleanup(func() { _ = l.Close() })
	return l
}

// Serve serves h until the test ends, and returns its URL.
func (s *Stack) Serve(h http.Handler) string {
	l, web := s.listen(), &http.Server{Handler: h}
	go func() { _ = web.Serve(l) }()
	s.T.Cleanup(func() { _ = web.Close() })
	return "http://" + l.Addr().String()
}

func (s *Stack) dialOption() grpc.DialOption { return grpc.WithContextDialer(s.network.Network.Dial) }

// DialGRPC connects to a node's gRPC port.
func (s *Stack) DialGRPC(node *server.Node) *grpc.ClientConn { return s.Dial(node.Addr()) }

// Dial connects to a gRPC server.
func (s *Stack) Dial(address string) *grpc.ClientConn {
	conn, err := grpc.NewClient("passthrough:///"+address, s.dialOption(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	s.Must(err)
	s.T.Cleanup(func() { _ = conn.Close() })
	return conn
}

// An HTTPClient sends requests on a Stack's network.
type HTTPClient struct{ *http.Transport }

// HTTPClient returns a client with its own connections.
func (s *Stack) HTTPClient() HTTPClient {
	transport := &http.Transport{DialContext: s.network.DialContext, MaxIdleConnsPerHost: 1000}
	s.T.Cleanup(transport.CloseIdleConnections)
	return HTTPClient{transport}
}

// A Head is a response without its body.
type Head struct {
	Status     string
	StatusCode int
	Header     http.Header
}

// Do returns a response's head and its whole body.
func (c HTTPClient) Do(ctx context.Context, method, url string, h http.Header, body io.Reader) (Head, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return Head{}, nil, err
	}
	req.Header = h
	req.Header.Set("Content-Type", cmp.Or(h.Get("Content-Type"), "application/json"))
	res, err := c.RoundTrip(req)
	if err != nil {
		return Head{}, nil, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return Head{res.Status, res.StatusCode, res.Header}, text, err
}

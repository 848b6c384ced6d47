package client_test

import (
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testwait"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A nameServer is a DNS server on loopback that has the same address for every name.
type nameServer struct {
	conn net.PacketConn

	mu      sync.Mutex // guards what follows
	address netip.Addr // the zero Addr: there is none
	asked   int        // for IPv4 addresses
	unknown bool       // the names do not exist
}

func startNameServer(t *testing.T) *nameServer {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &nameServer{conn: conn}
	var serving sync.WaitGroup
	serving.Go(s.serve)
	t.Cleanup(func() {
		conn.Close()
		serving.Wait()
	})
	return s
}

// move changes the address of all names; "": the server fails.
func (s *nameServer) move(address string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = netip.Addr{}
	if address != "" {
		s.address = netip.MustParseAddr(address)
	}
}

func (s *nameServer) lookups() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked
}

func (s *nameServer) serve() {
	b := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(b[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		s.answer(&m)
		if answer, err := m.Pack(); err == nil {
			_, _ = s.conn.WriteTo(answer, from)
		}
	}
}

// answer turns the question m into its answer.
func (s *nameServer) answer(m *dnsmessage.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	if s.unknown {
		m.RCode = dnsmessage.RCodeNameError
		return
	}
	if !s.address.IsValid() {
		m.RCode = dnsmessage.RCodeServerFailure
		return
	}
	if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
		s.asked++
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 1}, Body: &dnsmessage.AResource{A: s.address.As4()},
		}}
	}
}

// serveAt serves a limiter that allows everything until stop is called.
func serveAt(t *testing.T, address string) (port string, stop func()) {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	srv := grpc.NewServer()
	sluicev1.RegisterRateLimiterServiceServer(srv, yes{})
	var serving sync.WaitGroup
	serving.Go(func() { _ = srv.Serve(listener) })
	stop = sync.OnceFunc(func() {
		srv.Stop()
		serving.Wait()
	})
	t.Cleanup(stop)
	_, port, _ = net.SplitHostPort(listener.Addr().String())
	return port, stop
}

// After all nodes behind a name have moved, the client finds them as soon as the name has the new address.
// TestPausesBetweenLookups covers how often it looks.
func TestNameIsLookedUpAgainWhenConnectionsFail(t *testing.T) {
	shorttest.Skip(t)
	t.Parallel()
	names := startNameServer(t)
	names.move("127.0.0.2")
	port, stop := serveAt(t, "127.0.0.2:0")
	c, err := client.New("dns://"+names.conn.LocalAddr().String()+"/sluice.test.:"+port,
		client.WithTimeout(20*time.Millisecond), client.WithLogger(slog.New(slog.DiscardHandler)),
		client.WithDialOptions(grpc.WithUserAgent("a gateway")))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	answers := func() bool {
		d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		return err == nil && d.Decided()
	}
	testwait.Until(t, "the first address answers", answers)

	serveAt(t, "127.0.0.3:"+port)
	stop()
	before := names.lookups()
	testwait.Until(t, "the name is looked up though it still has the old address", func() bool { answers(); return names.lookups() > before })
	names.move("127.0.0.3")
	testwait.Until(t, "the new address answers", answers)
}

// The DNS server does not work yet when the client starts.
func TestNameIsLookedUpAgainWhenThatFailed(t *testing.T) {
	t.Parallel()
	names := startNameServer(t)
	port, _ := serveAt(t, "127.0.0.2:0")
	c, err := client.New("dns://"+names.conn.LocalAddr().String()+"/sluice.test.:"+port,
		client.WithTimeout(20*time.Millisecond), client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err == nil {
		t.Error("a name without an address has a node")
	}
	names.move("127.0.0.2")
	testwait.Until(t, "the node answers", func() bool {
		_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		return err == nil
	})
}

func TestNameThatDoesNotExist(t *testing.T) {
	names := startNameServer(t)
	names.mu.Lock()
	names.unknown = true
	names.mu.Unlock()
	c, err := client.New("dns://"+names.conn.LocalAddr().String()+"/no-sluice.test.:7070",
		client.WithTimeout(20*time.Millisecond), client.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	testwait.Until(t, "the error names what has no address", func() bool {
		_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		return err != nil && strings.Contains(err.Error(), "DNS has no address for") && strings.Contains(err.Error(), "no-sluice.test.:7070")
	})
}

package peer

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/overten/sluice/cluster/internal/proof"
	"github.com/overten/sluice/cluster/internal/upgrade"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

func withKey(key proof.Key) option { return func(c *Config) { c.Key = key } }

// dialAs returns a connection to addr on which nothing has been proved.
func dialAs(t *testing.T, m *member, addr string) *grpc.ClientConn {
	t.Helper()
	raw, err := m.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := m.clientConn(raw, addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(); raw.Close() })
	return conn
}

func askStatus(t *testing.T, conn *grpc.ClientConn) codes.Code {
	_, err := peerv1.NewPeerServiceClient(conn).Status(t.Context(), new(peerv1.StatusRequest))
	return status.Code(err)
}

func oldHello(to *member) *peerv1.Hello {
	return &peerv1.Hello{Protocol: Protocol, Name: "old", Boot: 1, Cluster: to.Cluster, To: to.name, Release: upgrade.OldRelease}
}

func TestEveryMethodNeedsTheProof(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a := nw.start(t, "a", 1, func(c *Config) {
			c.AcceptOwnCounts = func() []limiter.PartitionID { return nil }
			c.Usage, c.Probes = struct{ UsageHandler }{}, struct{ ProbeHandler }{}
		})
		conn, calls := dialAs(t, a, a.addr), 0
		for service, info := range a.server.GetServiceInfo() {
			for _, method := range info.Methods {
				name := "/" + service + "/" + method.Name
				if name == peerv1.PeerProofService_Prove_FullMethodName {
					continue
				}
				calls++
				if err := conn.Invoke(t.Context(), name, new(emptypb.Empty), new(emptypb.Empty)); status.Code(err) != codes.Unauthenticated {
					t.Errorf("%s: %v", name, err)
				}
			}
		}
		if got := a.Refusals()["no_proof"]; calls < 14 || got != uint64(calls) {
			t.Errorf("%d of %d calls were counted", got, calls)
		}
	})
}

func TestAProofCountsOnlyForItsConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1), nw.start(t, "b", 1)
		proved, other := dialAs(t, b, a.addr), dialAs(t, b, a.addr)
		if err := b.exchangeProofs(t.Context(), proved, a.addr); err != nil {
			t.Fatal(err)
		}
		if got, gotOther := askStatus(t, proved), askStatus(t, other); got != codes.OK || gotOther != codes.Unauthenticated {
			t.Errorf("got %v on the connection, and %v on another", got, gotOther)
		}
	})
}

// Both nodes announce the same fingerprint, as a stranger can.
func TestNodesWithDifferentKeysDoNotConnect(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, x := nw.start(t, "a", 1), nw.start(t, "x", 1, withKey(proof.Key{1}))
		a.SetPeers([]Address{{Name: "x", Addr: x.addr}})
		x.SetPeers([]Address{{Name: "a", Addr: a.addr}})
		for _, m := range []*member{a, x} {
			testwait.Until(t, m.name+" names the cause", func() bool {
				all := m.UnreachableMembers()
				return len(all) == 1 && strings.Contains(all[0].Reason, "--key-file") && m.Refusals()["key_file"] > 0
			})
		}
		if a.connected("x") || x.connected("a") {
			t.Error("they are connected")
		}
	})
}

// impostor is a server without the key. It accepts every proof, and sends the caller's own MAC back.
type impostor struct {
	peerv1.UnimplementedPeerProofServiceServer
	nonce []byte
	got   chan *peerv1.ProveRequest
}

func (i *impostor) Prove(stream peerv1.PeerProofService_ProveServer) error {
	_ = stream.Send(&peerv1.ProveResponse{Nonce: i.nonce})
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	i.got <- req
	return stream.Send(&peerv1.ProveResponse{Mac: req.GetMac()})
}

func serve(t *testing.T, nw *network, register func(*grpc.Server)) (addr string) {
	lis, server := nw.listen(t, "127.0.0.1:0"), grpc.NewServer()
	register(server)
	go func() { _ = server.Serve(lis) }()
	t.Cleanup(server.Stop)
	return lis.Addr().String()
}

// The impostor has taken over the address of a node that b still dials. It passes a's challenge on to b.
func TestAnImpostorCanNeitherProveNorPassAProofOn(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		a, b := nw.start(t, "a", 1, func(c *Config) { c.Address = c.Listener.Addr().String() }), nw.start(t, "b", 1)
		for _, address := range []string{"", a.addr} { // it keeps or changes the address
			conn := dialAs(t, a, a.addr)
			stream, err := peerv1.NewPeerProofServiceClient(conn).Prove(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			challenge, _ := stream.Recv()
			i := &impostor{nonce: challenge.GetNonce(), got: make(chan *peerv1.ProveRequest, 1)}
			at := serve(t, nw, func(s *grpc.Server) { peerv1.RegisterPeerProofServiceServer(s, i) })
			if err := b.exchangeProofs(t.Context(), dialAs(t, b, at), at); err == nil {
				t.Error("b accepts its own MAC")
			}
			stolen := <-i.got
			if address != "" {
				stolen.Address = address
			}
			_ = stream.Send(stolen)
			if _, err := stream.Recv(); status.Code(err) != codes.FailedPrecondition || askStatus(t, conn) != codes.Unauthenticated {
				t.Errorf("a accepts b's proof with the address %q: %v", stolen.Address, err)
			}
		}
	})
}

// tappedConn copies what passes through a connection.
type tappedConn struct {
	net.Conn
	mu   *sync.Mutex
	copy io.Writer
}

func (c tappedConn) tap(b []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, _ = c.copy.Write(b)
}

func (c tappedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.tap(b[:n])
	return n, err
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.tap(b)
	return c.Conn.Write(b)
}

func TestARecordedProofIsUseless(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		var mu sync.Mutex
		var traffic bytes.Buffer
		key := proof.Key([]byte("thirty-two bytes that are secret"))
		a := nw.start(t, "a", 1, withKey(key))
		b := nw.start(t, "b", 1, withKey(key), func(c *Config) {
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				conn, err := nw.dial(ctx, addr)
				return tappedConn{conn, &mu, &traffic}, err
			}
		})
		begin := func() (peerv1.PeerProofService_ProveClient, []byte) {
			stream, err := peerv1.NewPeerProofServiceClient(dialAs(t, b, a.addr)).Prove(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			challenge, _ := stream.Recv()
			return stream, challenge.GetNonce()
		}
		first, nonce := begin()
		second, _ := begin()
		req := &peerv1.ProveRequest{Nonce: []byte("mine"), Address: a.addr}
		req.Mac = b.proofOf(dialerProof, nonce, req)
		for want, stream := range map[codes.Code]peerv1.PeerProofService_ProveClient{codes.OK: first, codes.FailedPrecondition: second} {
			_ = stream.Send(req)
			if _, err := stream.Recv(); status.Code(err) != want {
				t.Errorf("got %v, want %v", err, want)
			}
		}
		mu.Lock()
		defer mu.Unlock()
		if !bytes.Contains(traffic.Bytes(), req.Mac) || bytes.Contains(traffic.Bytes(), key[:8]) {
			t.Error("the traffic lacks the MAC, or has the key")
		}
	})
}

func TestAnOldNodeIsServedOnlyWhileTheGateIsOpen(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		gate := upgrade.NewGate(true, nil)
		a := nw.start(t, "a", 1, func(c *Config) { c.Gate = gate })
		conn := dialAs(t, a, a.addr)
		greet := func(h *peerv1.Hello) (peerv1.PeerService_FramesClient, error) {
			stream, err := peerv1.NewPeerServiceClient(conn).Frames(t.Context(), &peerv1.FramesRequest{Hello: h})
			if err == nil {
				_, err = stream.Recv()
			}
			return stream, err
		}
		if _, err := greet(oldHello(a)); status.Code(err) != codes.Unauthenticated {
			t.Fatalf("before the gate opens: %v", err)
		}

		gate.Invite()
		wrong := oldHello(a)
		wrong.Cluster++
		if _, err := greet(wrong); status.Code(err) != codes.FailedPrecondition || askStatus(t, conn) != codes.Unauthenticated {
			t.Fatalf("a caller without a valid hello is served: %v", err)
		}
		stream, err := greet(oldHello(a))
		if err != nil || askStatus(t, conn) != codes.OK {
			t.Fatalf("an old node is not served: %v", err)
		}

		state, _ := gate.State()
		gate.Close(state)
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.Unavailable {
			t.Errorf("its stream ends with %v", err)
		}
	})
}

// oldServer has no PeerProofService. It greets callers, and reports when their streams begin and end.
type oldServer struct {
	peerv1.UnimplementedPeerServiceServer
	hello *peerv1.Hello
	open  chan bool
}

func (o *oldServer) Frames(_ *peerv1.FramesRequest, stream peerv1.PeerService_FramesServer) error {
	o.open <- true
	_ = stream.Send(&peerv1.FramesResponse{Hello: o.hello})
	<-stream.Context().Done()
	o.open <- false
	return nil
}

func TestAnOldNodeIsCalledOnlyWhileTheGateIsOpen(t *testing.T) {
	inBubble(t, func(t *testing.T, nw *network) {
		gate := upgrade.NewGate(true, nil)
		a := nw.start(t, "a", 1, func(c *Config) { c.Gate = gate })
		old := &oldServer{hello: oldHello(a), open: make(chan bool, 100)}
		a.SetPeers([]Address{{Name: "old", Addr: serve(t, nw, func(s *grpc.Server) { peerv1.RegisterPeerServiceServer(s, old) })}})
		testwait.Until(t, "the log says what to do", func() bool { return len(a.log.Lines("WARN", "sluice admit 0.6.0")) > 0 })
		if len(old.open) > 0 {
			t.Fatal("it was called before the gate opened")
		}

		gate.Invite()
		testwait.Receive(t, "it is called", old.open)
		state, _ := gate.State()
		gate.Close(state)
		closed := nw.now()
		if testwait.Receive(t, "the stream ends", old.open) || nw.now() != closed {
			t.Errorf("the stream has lasted %v longer than the gate was open", nw.now().Sub(closed))
		}
	})
}

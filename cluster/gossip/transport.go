package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"log"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/internal/proof"
)

// How often to try when the kernel picks the port: it may be free for TCP and taken for UDP.
const bindTries = 10

var (
	// Of a node that was dialled. Those who read them have given its address by --join.
	errNoGossip = errors.New("that address is not a gossip port: --join needs the other node's --gossip port (7946 by default)")
	errNoAnswer = errors.New("the other node closed the connection without responding: check that both nodes have the same --label, " +
		"and that --join points to the other node's --gossip port")
)

// firstOfAnswers are the first bytes that an answer of memberlist's can have: an ack, members, either of them compressed or encrypted, or
// an error.
const firstOfAnswers = "\x02\x06\x09\x0a\x0d"

// A transport is memberlist's own over TCP and UDP, but lets memberlist read only what comes from nodes with the
// cluster secret: see packet.go and handshake.go. The connections that it dials end with a context, so a silent
// peer doesn't delay a shutdown.
type transport struct {
	memberlist.NodeAwareTransport
	port    int // of both sockets
	ctx     context.Context
	joining sync.Map // the *joinAttempt of each call of join, by the name that it has made up

	id     string // memberlist's name for this process
	gossip *Gossip
	config *settled
	tls    *tls.Config

	accepted   chan net.Conn           // what StreamCh returns
	packets    chan *memberlist.Packet // what PacketCh returns
	down       context.Context
	setDown    context.CancelFunc // ends down
	forwarding sync.WaitGroup     // the goroutines that end with down
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// newTransport opens the TCP and UDP sockets of g, and returns their transport, which the caller must shut down. With
// port 0 the system picks one. The end of ctx closes the connections that the transport dials, but not the sockets. id
// is memberlist's name for this process.
func newTransport(ctx context.Context, g *Gossip, id string, logger *log.Logger) (*transport, error) {
	s := g.config
	secured, err := s.Key.TLSConfig()
	if err != nil {
		return nil, err
	}
	sockets, port, err := openSockets(s, logger)
	if err != nil {
		return nil, err
	}
	t := &transport{
		NodeAwareTransport: sockets, port: port, ctx: ctx,
		id: id, gossip: g, config: &g.config, tls: secured,
		accepted: make(chan net.Conn), packets: make(chan *memberlist.Packet),
	}
	t.down, t.setDown = context.WithCancel(context.Background())
	t.forwarding.Go(t.acceptConnections)
	t.forwarding.Go(t.forwardPackets)
	return t, nil
}

func openSockets(s settled, logger *log.Logger) (sockets memberlist.NodeAwareTransport, port int, err error) {
	if s.Network != nil {
		return s.Network.ListenGossip(s.bind)
	}
	tries := 1
	if s.bind.Port() == 0 {
		tries = bindTries
	}
	for range tries {
		var t *memberlist.NetTransport
		t, err = memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{s.bind.Addr().String()},
			BindPort:  int(s.bind.Port()),
			Logger:    logger,
		})
		if err == nil {
			return t, t.GetAutoBindPort(), nil
		}
	}
	return nil, 0, err
}

// StreamCh returns the channel from which memberlist takes accepted connections.
func (t *transport) StreamCh() <-chan net.Conn { return t.accepted }

// acceptConnections starts a handshake on each accepted connection, until Shutdown has closed the sockets.
func (t *transport) acceptConnections() {
	for {
		select {
		case conn := <-t.NodeAwareTransport.StreamCh():
			t.forwarding.Go(func() { t.forwardConnection(conn) })
		case <-t.down.Done():
			return
		}
	}
}

// forwardConnection passes conn on to memberlist if admit accepts it, and otherwise closes it.
func (t *transport) forwardConnection(conn net.Conn) {
	defer context.AfterFunc(t.down, func() { _ = conn.Close() })()
	_ = conn.SetDeadline(time.Now().Add(t.config.Timing.Connect)) // memberlist sets its own afterwards
	admitted, err := t.admit(conn)
	if err != nil {
		t.config.Log.Debug("gossip: closing a connection", "from", conn.RemoteAddr().String(), "error", err.Error())
		_ = conn.Close()
		return
	}
	select {
	case t.accepted <- admitted:
	case <-t.down.Done():
		_ = conn.Close()
	}
}

// Shutdown closes the sockets and ends all goroutines. It may be called several times.
func (t *transport) Shutdown() error {
	err := t.NodeAwareTransport.Shutdown() // may wait until a connection is taken, so acceptConnections ends later
	t.setDown()
	t.forwarding.Wait()
	return err
}

// DialAddressTimeout returns a connection for memberlist on which the other node has proved the secret. If that node
// runs the old release and is admitted, it dials again and skips the proof. timeout limits each step.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	attempt := new(joinAttempt)
	if ofJoin, ok := t.joining.Load(a.Name); ok {
		attempt = ofJoin.(*joinAttempt)
	}
	conn, err := t.connect(a.Addr, timeout)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(timeout)) // memberlist sets its own afterwards
	secured, err := t.proveTo(conn)
	if err != nil {
		_ = conn.Close()
		if !errors.Is(err, errOldRelease) || !t.config.Gate.IsOpen() && !attempt.allowsOldRelease {
			attempt.handshake = err
			return nil, err
		}
		if secured, err = t.connect(a.Addr, timeout); err != nil {
			return nil, err
		}
	}
	return &observedConn{secured, attempt}, nil
}

// connect dials addr, and passes the result to paths.dialled. The end of t.ctx closes the connection.
func (t *transport) connect(addr string, timeout time.Duration) (net.Conn, error) {
	conn, err := t.dial(addr, timeout)
	t.gossip.paths.dialled(addr, err)
	if err != nil {
		return nil, err
	}
	return &endingConn{conn, context.AfterFunc(t.ctx, func() { _ = conn.Close() })}, nil
}

func (t *transport) dial(addr string, timeout time.Duration) (net.Conn, error) {
	if t.config.Network != nil {
		return t.config.Network.Dial(t.ctx, addr)
	}
	dialer := net.Dialer{Timeout: timeout}
	return dialer.DialContext(t.ctx, "tcp", addr)
}

// A joinAttempt connects a call of join with the connection that memberlist dials for it.
type joinAttempt struct {
	allowsOldRelease bool // even if the gate isn't open yet

	handshake error // memberlist would pass on only its text
	received  bool  // gossip was read
	broken    bool  // a Read has failed
}

// join has list, which uses t, exchange its members with the node at addr, and blocks until that has ended. answered
// reports whether gossip has responded there, and the connection held. Only a running node with this one's label does
// that, also if the exchange fails. err is nil if the exchange succeeded.
func (t *transport) join(list *memberlist.Memberlist, addr netip.AddrPort, allowOldRelease bool) (answered bool, err error) {
	name, attempt := rand.Text(), &joinAttempt{allowsOldRelease: allowOldRelease}
	t.joining.Store(name, attempt)
	defer t.joining.Delete(name)
	_, err = list.Join([]string{name + "/" + addr.String()}) // memberlist passes the name to DialAddressTimeout
	if errors.Is(attempt.handshake, errOldRelease) || errors.Is(attempt.handshake, proof.ErrOtherSecret) {
		return true, attempt.handshake
	}
	return attempt.received && !attempt.broken, cmp.Or(errors.Unwrap(err), err) // a list of errors, here of one
}

// An observedConn notes in a joinAttempt how its reads have ended.
type observedConn struct {
	net.Conn
	attempt *joinAttempt
}

func (c *observedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.attempt.received = c.attempt.received || n > 0
	c.attempt.broken = c.attempt.broken || err != nil && n == 0 // TLS returns io.EOF with the last bytes
	return n, err
}

// An endingConn is a connection that this node has dialled. It is closed when the context of its transport ends.
type endingConn struct {
	net.Conn
	forget func() bool
}

func (c *endingConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

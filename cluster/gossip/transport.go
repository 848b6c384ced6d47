package gossip

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// How often to try when the kernel picks the port: it may be free for TCP and taken for UDP.
const bindTries = 10

var (
	errCut         = errors.New("cut off by a test")
	errNothingSent = errors.New("the other side closed the connection without sending anything")

	// Of a node that was dialled. Those who read them have given its address by --join.
	errNoGossip = errors.New("that address is not a gossip port: --join needs the other node's --gossip port (7946 by default)")
	errNoAnswer = errors.New("the other node closed the connection without responding: check that both nodes have the same --label, " +
		"and that --join points to the other node's --gossip port")
)

// firstOfAnswers are the first bytes that an answer of memberlist's can have: an ack, members, either of them compressed or encrypted, or
// an error.
const firstOfAnswers = "\x02\x06\x09\x0a\x0d"

// A transport is memberlist's own over TCP and UDP, with two differences. The connections that it dials end with a
// context: so a silent peer does not delay a shutdown. Those that it accepts are of the type acceptedConn.
type transport struct {
	memberlist.NodeAwareTransport
	port    int     // of both sockets
	network Network // nil: the operating system's
	ctx     context.Context
	cut     func(network, addr string) bool // nil: never
	dialled func(addr string, err error)    // is called after each attempt to connect
	joining sync.Map                        // the *endingConn of each call of join, by the name that it has made up

	accepted   chan net.Conn // what StreamCh returns
	down       context.Context
	setDown    context.CancelFunc // ends down, and so forwardAccepted
	forwarding sync.WaitGroup     // forwardAccepted
}

var _ memberlist.NodeAwareTransport = (*transport)(nil)

// newTransport opens the TCP and UDP sockets at s.bind, and returns their transport, which the caller must shut down. With port 0
// the system picks one. The end of ctx closes the connections that the transport dials, but not the sockets. dialled is called
// after each attempt to connect, with a nil error on success, and must not be nil.
func newTransport(ctx context.Context, s settled, logger *log.Logger, dialled func(addr string, err error)) (*transport, error) {
	sockets, port, err := openSockets(s, logger)
	if err != nil {
		return nil, err
	}
	t := &transport{
		NodeAwareTransport: sockets, port: port, network: s.Network,
		ctx: ctx, cut: s.Cut, dialled: dialled, accepted: make(chan net.Conn),
	}
	t.down, t.setDown = context.WithCancel(context.Background())
	t.forwarding.Go(t.forwardAccepted)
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

// forwardAccepted passes accepted connections on to memberlist until Shutdown has closed the sockets. It blocks: newTransport
// runs it in one goroutine.
func (t *transport) forwardAccepted() {
	for {
		select {
		case conn := <-t.NodeAwareTransport.StreamCh():
			select {
			case t.accepted <- &acceptedConn{Conn: conn}:
			case <-t.down.Done():
				_ = conn.Close()
			}
		case <-t.down.Done():
			return
		}
	}
}

// Shutdown closes the sockets and ends all goroutines. It may be called several times.
func (t *transport) Shutdown() error {
	err := t.NodeAwareTransport.Shutdown() // may wait until a connection is taken, so forwardAccepted ends later
	t.setDown()
	t.forwarding.Wait()
	return err
}

func (t *transport) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if t.cut != nil && t.cut("udp", a.Addr) {
		return time.Now(), nil // lost, as a packet is
	}
	return t.NodeAwareTransport.WriteToAddress(b, a)
}

// DialAddressTimeout connects to a.Addr by TCP, for memberlist, and passes the result to t.dialled. timeout bounds only the
// dialling. The caller must close the connection; the end of t.ctx closes it too. If a.Name is that of a running join, that join
// sees what is read from it.
func (t *transport) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if t.cut != nil && t.cut("tcp", a.Addr) {
		t.dialled(a.Addr, errCut)
		return nil, errCut
	}
	conn, err := t.dial(a.Addr, timeout)
	t.dialled(a.Addr, err)
	if err != nil {
		return nil, err
	}
	c := new(endingConn)
	if ofJoin, ok := t.joining.Load(a.Name); ok {
		c = ofJoin.(*endingConn)
	}
	c.Conn, c.forget = conn, context.AfterFunc(t.ctx, func() { _ = conn.Close() })
	return c, nil
}

func (t *transport) dial(addr string, timeout time.Duration) (net.Conn, error) {
	if t.network != nil {
		return t.network.Dial(t.ctx, addr)
	}
	dialer := net.Dialer{Timeout: timeout}
	return dialer.DialContext(t.ctx, "tcp", addr)
}

// join has list, which uses t, exchange its members with the node at addr, and blocks until that has ended. answered reports
// whether gossip has answered there, and the connection held. Only a running node with this one's label does that, also if the
// exchange fails. err is nil if the exchange succeeded.
func (t *transport) join(list *memberlist.Memberlist, addr netip.AddrPort) (answered bool, err error) {
	name, conn := rand.Text(), new(endingConn)
	t.joining.Store(name, conn)
	defer t.joining.Delete(name)
	_, err = list.Join([]string{name + "/" + addr.String()})              // memberlist passes the name to DialAddressTimeout
	return conn.received && !conn.broken, cmp.Or(errors.Unwrap(err), err) // a list of errors, here of one
}

// An endingConn is a connection that this node has dialled. It is closed when the context of its transport ends. If another program, or
// another port of a node, answers there, Read returns errNoGossip: memberlist would take that for a message of another kind, or for a
// node that does not encrypt.
type endingConn struct {
	net.Conn
	forget   func() bool
	received bool // gossip was read
	broken   bool // a Read has failed
}

// Read reads from the connection, and sets c.received and c.broken. Until gossip has been read, it returns errNoGossip if the
// first byte is not that of an answer of memberlist's, and errNoAnswer in place of io.EOF.
func (c *endingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	switch {
	case c.received:
	case n > 0 && strings.IndexByte(firstOfAnswers, b[0]) < 0:
		return 0, errNoGossip
	case n == 0 && errors.Is(err, io.EOF):
		return 0, errNoAnswer
	}
	c.received, c.broken = c.received || n > 0, c.broken || err != nil
	return n, err
}

func (c *endingConn) Close() error {
	c.forget()
	return c.Conn.Close()
}

// An acceptedConn is a connection that another node or program has dialled. If that closes it without sending anything,
// as a port scan does, Read returns errNothingSent: memberlist would take io.EOF for a stream without a label, and so
// for a node of another cluster.
type acceptedConn struct {
	net.Conn
	received bool // something was read
}

// Read reads from the connection. It returns errNothingSent in place of io.EOF if no byte has ever come.
func (c *acceptedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received = c.received || n > 0
	if !c.received && errors.Is(err, io.EOF) {
		err = errNothingSent
	}
	return n, err
}

package turns

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/process/chanlock"
)

const (
	slot         = 2 * time.Millisecond // of CPU time, for each turn in a busyNode
	requestBytes = 64
)

// A busyNode simulates one processor in virtual time. Goroutines wait for it in order, and then
// keep it for one slot.
type busyNode struct {
	*Scheduler
	cpu     chanlock.Mutex
	stopped atomic.Bool
	conns   sync.WaitGroup
}

func newBusyNode() *busyNode {
	n := &busyNode{Scheduler: NewScheduler()}
	n.yield = func() {
		n.cpu.Lock()
		defer n.cpu.Unlock()
		time.Sleep(slot)
	}
	return n
}

// runFor lets the node run for d, and then stops it.
func (n *busyNode) runFor(d time.Duration) {
	time.Sleep(d)
	n.stopped.Store(true)
	n.conns.Wait()
}

// A port returns a reader of a socket, and how many bytes its server reads from that at a time.
type port func(*Scheduler, net.Conn) (io.Reader, int)

var ports = map[string]port{
	"gRPC": func(s *Scheduler, socket net.Conn) (io.Reader, int) {
		return s.NewReader(socket), requestBytes / request
	},
	"gRPC with TLS": func(s *Scheduler, socket net.Conn) (io.Reader, int) {
		r := s.NewReader(socket)
		return r.Decrypted(&records{from: r}), requestBytes / request
	},
	"HTTP": func(s *Scheduler, socket net.Conn) (io.Reader, int) {
		c, _ := s.Listen(oneConn{conn: socket}).Accept()
		return c, 4096
	},
}

// records reads ahead by up to 16 KiB, as TLS does.
type records struct {
	from   io.Reader
	buf    [16 << 10]byte
	unread []byte
}

func (r *records) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		n, err := r.from.Read(r.buf[:])
		if err != nil {
			return 0, err
		}
		r.unread = r.buf[:n]
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

// A client is the socket of a client that sends requests on a schedule.
type client struct {
	net.Conn
	node *busyNode
	due  func(request int) time.Duration // since began

	began   time.Time
	sent    int           // bytes that were read from the socket
	served  atomic.Int64  // requests that reached the server
	longest time.Duration // that one of them took to get there
}

func flood(int) time.Duration { return 0 }

func steady(request int) time.Duration { return time.Duration(request) * time.Second / 1500 }

func (c *client) Read(p []byte) (n int, err error) {
	if wait := c.due(c.sent/requestBytes) - time.Since(c.began); wait > 0 {
		time.Sleep(wait)
		c.node.yield() // a goroutine that wakes up waits for the processor too
	}
	for now := time.Since(c.began); n < len(p) && c.due((c.sent+n)/requestBytes) <= now; {
		n = min(n+requestBytes, len(p))
	}
	c.sent += n
	return n, nil
}

// connect serves a new client until the node stops.
func (n *busyNode) connect(to port, due func(int) time.Duration) *client {
	c := &client{node: n, due: due, began: time.Now()}
	r, size := to(n.Scheduler, c)
	n.conns.Go(func() {
		for p, total := make([]byte, size), 0; !n.stopped.Load(); {
			got, _ := r.Read(p)
			c.longest = max(c.longest, time.Since(c.began)-due(total/requestBytes))
			total += got
			c.served.Store(int64(total / requestBytes))
		}
	})
	return c
}

func (n *busyNode) connectFloods(to port, count int) (floods []*client) {
	for range count {
		floods = append(floods, n.connect(to, flood))
	}
	return floods
}

func served(clients []*client) (requests []int64) {
	for _, c := range clients {
		requests = append(requests, c.served.Load())
	}
	return requests
}

func onAllPorts(t *testing.T, test func(*testing.T, port)) {
	for name, p := range ports {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, p) }) })
	}
}

func TestFloodsTogetherDelayAGatewayAsOneDoes(t *testing.T) {
	onAllPorts(t, func(t *testing.T, p port) {
		n := newBusyNode()
		gateway := n.connect(p, steady)
		time.Sleep(time.Second)
		n.connectFloods(p, 50)
		n.runFor(time.Second)
		if gateway.longest > 4*slot {
			t.Errorf("a request of the gateway waited for %v; a turn takes %v", gateway.longest, slot)
		}
	})
}

func TestAGatewayWorksOffItsBacklogDuringAFlood(t *testing.T) {
	onAllPorts(t, func(t *testing.T, p port) {
		const pause, resume = time.Second, 2 * time.Second
		n := newBusyNode()
		n.connectFloods(p, 50)
		gateway := n.connect(p, func(request int) time.Duration {
			if due := steady(request); due < pause || due > resume {
				return due
			}
			return resume
		})
		n.runFor(resume + time.Second)
		if gateway.longest > 100*slot {
			t.Errorf("1,500 requests that came at once took %v; a turn takes %v", gateway.longest, slot)
		}
	})
}

func TestFloodsGetEqualSharesOfAllThatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, rounds = 10, 20
		n := newBusyNode()
		floods := n.connectFloods(ports["gRPC"], count)
		time.Sleep(count*rounds*slot + slot/2)
		got := served(floods)
		n.runFor(0)
		want := int64((1 + rounds) * minTurn / request) // the first turn is free
		if slices.Min(got) != want || slices.Max(got) != want {
			t.Errorf("requests served: %v, want %d each", got, want)
		}
	})
}

func TestAGatewayThatFloodsLosesItsPriority(t *testing.T) {
	onAllPorts(t, func(t *testing.T, p port) {
		n := newBusyNode()
		clients := n.connectFloods(p, 10)
		clients = append(clients, n.connect(p, func(request int) time.Duration { return min(steady(request), 3*time.Second) }))
		time.Sleep(4 * time.Second)
		before := served(clients)
		time.Sleep(time.Second)
		after := served(clients)
		n.runFor(0)
		if gateway, other := after[10]-before[10], after[0]-before[0]; gateway > other*11/10 || gateway < other*9/10 {
			t.Errorf("the gateway had %d requests served, and another flood %d", gateway, other)
		}
	})
}

func TestOnlyAGatewayIsBesideFloods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var readers []*Reader
		p := func(s *Scheduler, socket net.Conn) (io.Reader, int) {
			readers = append(readers, s.NewReader(socket))
			return readers[len(readers)-1], requestBytes / request
		}
		n := newBusyNode()
		n.connect(p, steady)
		time.Sleep(time.Second)
		alone := readers[0].BesideFloods()
		n.connectFloods(p, 10)
		time.Sleep(time.Second)
		if gateway, flood := readers[0].BesideFloods(), readers[1].BesideFloods(); alone || !gateway || flood {
			t.Errorf("the gateway alone: %v, next to floods: %v; a flood: %v", alone, gateway, flood)
		}
		n.runFor(0)
	})
}

func TestAReaderReturnsTheBytesOfItsSocket(t *testing.T) {
	content := make([]byte, 5*maxBuffer+1)
	for i := range content {
		content[i] = byte(i % 251)
	}
	whole := func(r io.Reader) io.Reader { return r }
	for _, socket := range []func(io.Reader) io.Reader{whole, iotest.HalfReader, iotest.DataErrReader} {
		open := func() io.Reader { return NewScheduler().NewReader(socket(bytes.NewReader(content))) }
		if err := iotest.TestReader(open(), content); err != nil {
			t.Error(err)
		}
		if got, err := io.ReadAll(open()); err != nil || !bytes.Equal(got, content) {
			t.Errorf("long reads returned %d bytes of %d, or other ones: %v", len(got), len(content), err)
		}
	}
}

func TestABurstOfConnectionsIsAcceptedInTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const turns = 10
		n := newBusyNode()
		n.connectFloods(ports["gRPC"], 50)
		lis, began := n.PaceAccepts(oneConn{}), time.Now()
		for range turns*WithHandshakes + 1 {
			_, _ = lis.Accept()
		}
		took := time.Since(began)
		n.runFor(0)
		// The listener alternates with the floods, and doesn't wait in their queue.
		if took < turns*slot || took > 3*turns*slot {
			t.Errorf("%d turns took %v; a turn takes %v", turns, took, slot)
		}
	})
}

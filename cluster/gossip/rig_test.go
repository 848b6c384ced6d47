package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func TestMain(m *testing.M) { gossiptest.VerifyTestMain(m) }

// defaults are the intervals of production, which nodes in a bubble use.
var defaults = Timing{}.withDefaults()

// realSockets stands for the network of the operating system.
var realSockets Network

// inBubble runs a test with a virtual clock, on a network in memory.
func inBubble(t *testing.T, test func(t *testing.T, nw Network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist leaves running probes to their timeouts
		test(t, new(gossiptest.Network))
	})
}

// listen opens a TCP port that is closed when the test ends.
func listen(t *testing.T, nw Network) net.Listener {
	t.Helper()
	open := func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	if nw != realSockets {
		open = nw.Listen
	}
	l, err := open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// configOf returns a node of that name on a port of its own.
func configOf(name string, seeds ...string) Config {
	return Config{
		Meta:  Meta{Name: name, Boot: 1, Peer: "127.0.0.1:7071", Protocol: 1, Ring: 0xabc, Keys: 0xdef},
		Bind:  "127.0.0.1:0",
		Seeds: seeds,
	}
}

// start starts a node that is shut down when the test ends.
func start(t *testing.T, nw Network, c Config) *Gossip {
	t.Helper()
	c.Network = cmp.Or(c.Network, nw)
	if nw == realSockets { // a busy machine must not look like a dead node
		c.Timing.Probe, c.Timing.ProbeTimeout, c.Timing.Connect = time.Hour, testwait.Deadline, testwait.Deadline
	}
	g, err := Start(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := g.Shutdown(); err != nil {
			t.Error(err)
		}
	})
	return g
}

// startAll starts nodes a, b, c, … that join by the first, and waits until all know all.
func startAll(t *testing.T, nw Network, n int, change func(i int, c *Config)) []*Gossip {
	t.Helper()
	var nodes []*Gossip
	for i := range n {
		c := configOf(string(rune('a' + i)))
		if i > 0 {
			c.Seeds = []string{nodes[0].Addr()}
		}
		if change != nil {
			change(i, &c)
		}
		nodes = append(nodes, start(t, nw, c))
	}
	for _, g := range nodes {
		testwait.Until(t, fmt.Sprintf("%s knows all", g.Addr()), func() bool { return len(g.Members()) == n })
	}
	return nodes
}

// during lets d pass in a bubble, and checks at each interval of gossip that ok is still true.
func during(t *testing.T, d time.Duration, what string, ok func() bool) {
	t.Helper()
	for passed := time.Duration(0); ; passed += defaults.Gossip {
		if synctest.Wait(); !ok() {
			t.Fatalf("no longer true after %v: %s", passed, what)
		}
		if passed >= d {
			return
		}
		time.Sleep(defaults.Gossip)
	}
}

func names(g *Gossip) string {
	var list []string
	for _, m := range g.Members() {
		list = append(list, m.Name)
	}
	return strings.Join(list, " ")
}

// memberNamed returns what g knows of a member; the zero Meta if it is none.
func memberNamed(g *Gossip, name string) Meta {
	members := g.Members()
	if i := slices.IndexFunc(members, func(m Meta) bool { return m.Name == name }); i >= 0 {
		return members[i]
	}
	return Meta{}
}

// A cutNetwork is one node's side of a Network. Nothing is sent by "tcp" or "udp" to an IP:port for
// which cut returns true.
type cutNetwork struct {
	Network
	cut func(network, addr string) bool
}

func (n cutNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	if n.cut("tcp", addr) {
		return nil, errors.New("cut off by a test")
	}
	return n.Network.Dial(ctx, addr)
}

func (n cutNetwork) ListenGossip(bind netip.AddrPort) (memberlist.NodeAwareTransport, int, error) {
	sockets, port, err := n.Network.ListenGossip(bind)
	return cutSockets{sockets, n.cut}, port, err
}

type cutSockets struct {
	memberlist.NodeAwareTransport
	cut func(network, addr string) bool
}

func (s cutSockets) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	if s.cut("udp", a.Addr) {
		return time.Now(), nil // lost, as a packet is
	}
	return s.NodeAwareTransport.WriteToAddress(b, a)
}

// A switchboard puts nodes on sides: those on different ones do not hear each other.
type switchboard struct {
	mu    sync.Mutex
	names map[string]string // by address
	sides map[string]int    // by name; 0 for those that are not named
}

func newSwitchboard() *switchboard {
	return &switchboard{names: make(map[string]string), sides: make(map[string]int)}
}

// cut is cutNetwork.cut for the node of that name.
func (s *switchboard) cut(name string) func(string, string) bool {
	return func(_, addr string) bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		other, known := s.names[addr]
		return known && s.sides[name] != s.sides[other]
	}
}

// know makes known which nodes are where.
func (s *switchboard) know(nodes ...*Gossip) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range nodes {
		s.names[g.Addr()] = g.roster.name
	}
}

func (s *switchboard) move(side int, names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range names {
		s.sides[name] = side
	}
}

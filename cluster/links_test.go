package cluster

import (
	"bytes"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// links is the network between the peer ports of nodes. Gossip does not use it.
type links struct {
	mu    sync.Mutex // guards what follows
	names []string
	cut   []string // two names: nothing passes between them
	shut  string   // nothing passes on connections that others opened to this node
	conns []*linkConn
}

// listen returns the Config.Listen of a node, whose connections then pass l.
func (l *links) listen(nw gossip.Network, name string) func(address string) (net.Listener, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.names = append(l.names, name)
	return func(address string) (net.Listener, error) {
		lis, err := nw.Listen(address)
		return &linkListener{lis, l, name}, err
	}
}

// sever cuts the link between two nodes. Neither gets an error: what they send is lost.
func (l *links) sever(a, b string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = []string{a, b}
}

// shutPort cuts a node's port. Its own connections to others remain, so it hears them, and none hears it.
func (l *links) shutPort(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shut = name
}

// heal mends the link, and closes the connections on which something was lost.
func (l *links) heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut, l.shut = nil, ""
	for _, c := range l.conns {
		if c.lost {
			c.Close()
		}
	}
}

type linkListener struct {
	net.Listener
	links *links
	name  string
}

func (l *linkListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &linkConn{Conn: raw, links: l.links, to: l.name}
	l.links.mu.Lock()
	defer l.links.mu.Unlock()
	l.links.conns = append(l.links.conns, c)
	return c, nil
}

// linkConn is a connection to a node. Its first message has the name of the node that opened it.
type linkConn struct {
	net.Conn
	links *links
	to    string
	from  string // guarded by links.mu, as is
	lost  bool   // something was lost, so all that follows is lost too
}

// passes reports whether b arrives.
func (c *linkConn) passes(b []byte) bool {
	l := c.links
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range l.names {
		if c.from == "" && name != c.to && bytes.Contains(b, []byte(name)) {
			c.from = name
		}
	}
	c.lost = c.lost || c.to == l.shut || slices.Contains(l.cut, c.from) && slices.Contains(l.cut, c.to)
	return !c.lost
}

func (c *linkConn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if err != nil || c.passes(b[:n]) {
			return n, err
		}
	}
}

func (c *linkConn) Write(b []byte) (int, error) {
	if !c.passes(nil) {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// linked is a cluster of three nodes. The link between the first two can be cut.
type linked struct {
	t     *testing.T
	net   links
	tier  *limiter.Tier
	nodes []*Node
}

// startLinked starts the cluster, and waits until it is at rest. With a nil network it uses real
// sockets, and its links cannot be cut.
func startLinked(t *testing.T, nw gossip.Network, minMembers int) *linked {
	t.Helper()
	windows := []limiter.Window{{Limit: 10, Per: 10 * time.Minute}}
	tier, err := limiter.NewTier(limiter.TierSpec{
		Name: "t", Concurrent: 1, Windows: windows, Meters: []limiter.MeterSpec{{Name: "tokens", Windows: windows}},
	})
	if err != nil {
		t.Fatal(err)
	}
	l := &linked{t: t, tier: tier}
	clock := newClock()
	var join []string
	for _, name := range []string{"alpha", "bravo", "charlie"} {
		c := configOf(nw, name, join...)
		c.Rules = Rules{Policy: "p", Tier: func(string) *limiter.Tier { return tier }, Horizon: 10 * time.Minute, LargestLimit: 10}
		c.Clock, c.MinMembers = clock, minMembers
		if nw != nil {
			c.Listen = l.net.listen(nw, name)
		}
		n := startNode(t, c)
		join = append(join, n.GossipAddr())
		l.nodes = append(l.nodes, n)
	}
	l.settle()
	return l
}

// eventually waits until done returns true, and fails the test if it never does.
func (l *linked) eventually(what string, done func() bool) {
	l.t.Helper()
	testwait.Until(l.t, what, done)
}

// settle waits until each partition is with its owner, and copied.
func (l *linked) settle() {
	l.t.Helper()
	l.eventually("the cluster settles", func() bool {
		held := 0
		for _, n := range l.nodes {
			s := n.Reporter().Status()
			held += s.Held
			if s.Members != len(l.nodes) || s.Held != s.Owned || s.Waiting+s.Uncopied+s.Unsent > 0 {
				return false
			}
		}
		return held == l.nodes[0].Partitions
	})
}

// ask returns a node's answer to a call for the key of a partition.
func (l *linked) ask(n *Node, p int, c peer.Call) peer.Answer {
	c.Key, c.Tier, c.Deadline = limiter.Key{Partition: limiter.PartitionID(p)}, "t", n.Clock().Add(500*time.Millisecond)
	c.Ref.Key = c.Key
	return n.Ask(l.t.Context(), []*peer.Call{&c})[0]
}

// decided asks a node until it returns a decision. unknown is how many further calls may have been counted.
func (l *linked) decided(n *Node, p int, c peer.Call) (a peer.Answer, unknown int) {
	l.t.Helper()
	l.eventually(n.Name+" answers", func() bool {
		a = l.ask(n, p, c)
		if a.Unknown {
			unknown++
		}
		return !a.Unknown && !a.Undecided
	})
	if a.Err != nil {
		l.t.Fatalf("%s, partition %d: %v", n.Name, p, a.Err)
	}
	return a, unknown
}

// Nodes form a cluster over real sockets, and each of them gets a decision for every partition.
func TestAClusterOnRealSockets(t *testing.T) {
	l := startLinked(t, nil, 1)
	for _, n := range l.nodes {
		for p := range n.Partitions {
			if a, _ := l.decided(n, p, peer.Call{Kind: peer.Check}); !a.Decision.Allowed {
				t.Errorf("partition %d, asked %s: %+v", p, n.Name, a.Decision)
			}
		}
	}
}

// Two nodes that only reach each other by way of a third decide for all keys, and count them together.
func TestCallsGoAroundACutLink(t *testing.T) {
	for name, minMembers := range map[string]int{"one member is enough": 1, "two members": 2} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				l := startLinked(t, nw, minMembers)
				l.net.sever("alpha", "bravo")
				allowed, unknown := make([]int, 31), make([]int, 31)
				check := func(n *Node, p int) bool {
					a, lost := l.decided(n, p, peer.Call{Kind: peer.Check, Cost: 1})
					unknown[p] += lost
					if a.Decision.Allowed {
						allowed[p]++
					}
					return a.Decision.Allowed
				}
				exhaust := func(when string) {
					t.Helper()
					for p := range allowed {
						for i := 0; check(l.nodes[i%3], p); i++ {
						}
						if allowed[p] > 10 || allowed[p]+unknown[p] < 10 {
							t.Errorf("%s: of 10 requests of partition %d's key %d were allowed, and %d have no answer", when, p, allowed[p], unknown[p])
						}
					}
				}
				for p := range allowed {
					for _, n := range l.nodes {
						check(n, p)
					}
					l.run(p)
				}
				exhaust("while the link is cut")
				l.net.heal()
				l.settle()
				exhaust("after it was mended")
			})
		})
	}
}

// A node whose port is cut does not learn that others have taken over what it holds. It passes calls on to them.
func TestANodeWhosePortIsCutPassesCallsOn(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		l.net.shutPort("bravo")
		for p := range 31 {
			for i := range 3 {
				a, unknown := l.decided(l.nodes[i], p, peer.Call{Kind: peer.Check, Cost: 1})
				if left := int(a.Decision.Remaining); !a.Decision.Allowed || left > 9-i || left < 9-i-unknown {
					t.Errorf("partition %d, asked %s: %+v after %d requests", p, l.nodes[i].Name, a.Decision, i)
				}
			}
		}
		l.net.heal()
		l.settle()
	})
}

// run acquires a lease at one of the two nodes whose link is cut, and renews and releases it at the other, and the other way round. The
// key may have one run at a time.
func (l *linked) run(p int) {
	l.t.Helper()
	for i, n := range l.nodes[:2] {
		a, _ := l.decided(n, p, peer.Call{Kind: peer.Acquire, RunID: "run", Nonce: uint64(7 + i), TTL: time.Minute})
		if !a.Grant.Granted || a.Grant.InUse != 1 {
			l.t.Fatalf("partition %d: %+v", p, a.Grant)
		}
		ref, other := limiter.LeaseRef{Tier: 1, Nonce: a.Grant.Nonce}, l.nodes[1-i]
		if a, _ := l.decided(other, p, peer.Call{Kind: peer.Renew, Ref: ref, TTL: time.Minute}); a.Left <= 0 {
			l.t.Errorf("partition %d: the renewed lease has %v", p, a.Left)
		}
		if a, lost := l.decided(other, p, peer.Call{Kind: peer.Release, Ref: ref}); !a.Released && lost == 0 {
			l.t.Errorf("partition %d: the lease was not released", p)
		}
	}
}

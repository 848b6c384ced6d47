package client

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	// A member that was never reached is tried for dialFor at a time. The pause in between grows, in
	// the end so far that the nodes' alert about rejected callers can end.
	dialFor         = 3 * time.Second
	minDialPause    = time.Second
	dialPauseFactor = 4
	maxDialPause    = 30 * time.Minute

	// staleAfter is how long after the end of its subscription the client's view is still taken as current.
	staleAfter = 2 * time.Second

	// closeDelay is how long the connection of a former member stays open for its calls in flight.
	closeDelay = 5 * time.Second
)

// A membership connects to the members of the cluster, and publishes the client's topology.
//
// The addresses in the target (the seeds) are trusted. An address that a member advertises may lead
// to another cluster from here, so each connection to it must first show a topology of this cluster.
type membership struct {
	client     *Client
	targetOnly bool

	mu      sync.Mutex // guards what follows
	last    *sluicev1.WatchResponse
	source  *subscription      // of last
	k0, k1  uint64             // the halves of its routing key
	members map[string]*member // those that aren't seeds, by address
	open    map[*node]bool     // all nodes that must be closed in the end
	unsure  context.CancelFunc // non-nil while members are called whose view no seed has confirmed
}

// A subscription is a stream of topologies.
type subscription struct {
	node    *node
	end     context.CancelFunc
	usesTLS bool
	endedAt atomic.Pointer[time.Time]
}

type member struct {
	leave    context.CancelFunc
	verified *node // nil unless the present connection leads to this cluster
}

func newMembership(c *Client, targetOnly bool) *membership {
	return &membership{client: c, targetOnly: targetOnly, members: map[string]*member{}, open: map[*node]bool{}}
}

// dial returns a new node, which begins to connect in the background.
func (m *membership) dial(address string) (*node, error) {
	n, err := newNode(address, m.client.dial)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open[n] = true
	return n, nil
}

func (m *membership) hangUp(n *node) {
	m.mu.Lock()
	delete(m.open, n)
	m.mu.Unlock()
	_ = n.close()
}

// close closes all connections, and returns the first error. The client's goroutines must have ended.
func (m *membership) close() (first error) {
	for n := range m.open {
		if err := n.close(); first == nil {
			first = err
		}
	}
	return first
}

// apply makes res the client's topology, unless it is invalid. If the client no longer calls the
// node that sent it, apply ends the subscription instead.
func (m *membership) apply(res *sluicev1.WatchResponse, source *subscription) error {
	k0, k1, err := readTopology(res)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !slices.Contains(m.client.topology.Load().nodes, source.node) {
		source.end()
		return nil
	}
	m.last, m.source, m.k0, m.k1 = res, source, k0, k1
	m.removeAllButLocked(res.GetNodes())
	behindTLSProxy := res.GetRequiresTls() != source.usesTLS
	dials := !m.targetOnly && !behindTLSProxy && len(res.GetNodes()) > 1
	for _, each := range res.GetNodes() {
		address := each.GetAddress()
		if dials && m.members[address] == nil && m.nodeLocked(address) == nil {
			m.addLocked(address)
		}
	}
	m.publishLocked()
	return nil
}

func (m *membership) removeAllButLocked(stay []*sluicev1.Node) {
	for address, former := range m.members {
		if !slices.ContainsFunc(stay, func(n *sluicev1.Node) bool { return n.GetAddress() == address }) {
			former.leave()
			delete(m.members, address)
		}
	}
}

func (m *membership) addLocked(address string) {
	ctx, leave := context.WithCancel(m.client.background)
	added := &member{leave: leave}
	m.members[address] = added
	m.client.spawn(func() { m.follow(ctx, address, added) })
}

// nodeLocked returns the node that may be called at an address, or nil.
func (m *membership) nodeLocked(address string) *node {
	if i := slices.IndexFunc(m.client.seeds, func(n *node) bool { return n.address == address }); i >= 0 {
		return m.client.seeds[i]
	}
	if other := m.members[address]; other != nil {
		return other.verified
	}
	return nil
}

func (m *membership) publishLocked() {
	t := &topology{k0: m.k0, k1: m.k1, routes: m.client.topology.Load().routes}
	byNumber := make([]*node, 1+len(m.last.GetNodes()))
	for i, each := range m.last.GetNodes() {
		n := m.nodeLocked(each.GetAddress())
		if n == nil {
			continue
		}
		n.draining.Store(each.GetDraining())
		n.setAside.Store(each.GetSetAside())
		if each.GetName() == m.last.GetAnsweredBy() { // the subscription may reach it through a load balancer
			n.endWatch.Store(&m.source.end)
		}
		byNumber[i+1] = n
		if !slices.Contains(t.nodes, n) {
			t.nodes = append(t.nodes, n)
		}
	}
	t.members = len(t.nodes)
	for _, seed := range m.client.seeds {
		if !slices.Contains(t.nodes, seed) {
			seed.draining.Store(false)
			seed.setAside.Store(false)
			t.nodes = append(t.nodes, seed)
		}
	}
	if t.members == 0 {
		t.members = len(t.nodes)
	}
	t.holders = make([]*node, len(m.last.GetHolders()))
	for i, number := range m.last.GetHolders() {
		t.holders[i] = byNumber[number]
	}
	m.client.topology.Store(t)
}

// follow keeps who.verified up to date until ctx ends.
func (m *membership) follow(ctx context.Context, address string, who *member) {
	n := m.reach(ctx, address)
	if n == nil {
		return
	}
	for verified := true; verified; verified = m.verify(ctx, n, m.isBack) {
		m.setVerified(who, n)
		if !n.conn.WaitForStateChange(ctx, connectivity.Ready) {
			break
		}
		m.setVerified(who, nil)
	}
	if sleep(m.client.background, closeDelay) { // a closing client still needs n, to free its slots
		m.hangUp(n)
	}
}

func (m *membership) setVerified(who *member, n *node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	who.verified = n
	m.publishLocked()
}

// reach blocks until an address leads to this cluster. It returns nil if ctx ends first.
func (m *membership) reach(ctx context.Context, address string) *node {
	for pause := minDialPause; ; pause = min(dialPauseFactor*pause, maxDialPause) {
		n, err := m.dial(address)
		if err != nil {
			m.client.log.Warn("cannot connect to a node", "node", address, "error", err)
			return nil
		}
		try, cancel := context.WithTimeout(ctx, dialFor)
		verified := m.verify(try, n, m.hasOurView)
		cancel()
		if verified {
			return n
		}
		if m.hangUp(n); !sleep(ctx, pause) {
			return nil
		}
	}
}

// verify reads the topology of n until it is one that isOurs accepts. It returns false if ctx ends first.
func (m *membership) verify(ctx context.Context, n *node, isOurs func(*sluicev1.WatchResponse) bool) bool {
	for pause := minWatchPause; ; pause = min(2*pause, maxWatchPause) {
		if res, err := firstTopology(ctx, n); err == nil && isOurs(res) {
			return true
		}
		if !sleep(ctx, pause) {
			return false
		}
	}
}

// hasOurView tells even two clusters with the same key and the same node names apart.
func (m *membership) hasOurView(res *sluicev1.WatchResponse) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return res.GetViewId() == m.last.GetViewId() && bytes.Equal(res.GetRoutingKey(), m.last.GetRoutingKey())
}

// isBack is for an address that has led to this cluster before. If no node has a view to compare
// with, as after a restart of all nodes, the key is enough until a seed is back.
func (m *membership) isBack(res *sluicev1.WatchResponse) bool {
	if m.hasOurView(res) {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	endedAt := m.source.endedAt.Load()
	if endedAt == nil || time.Since(*endedAt) < staleAfter || !bytes.Equal(res.GetRoutingKey(), m.last.GetRoutingKey()) {
		return false
	}
	if m.unsure == nil {
		var ctx context.Context
		ctx, m.unsure = context.WithCancel(m.client.background)
		for _, seed := range m.client.seeds {
			m.client.spawn(func() { m.verify(ctx, seed, m.confirm) })
		}
	}
	return true
}

// confirm takes the topology of a seed that is back. If the members disagree with it, the client
// starts again from its seeds.
func (m *membership) confirm(res *sluicev1.WatchResponse) bool {
	agrees := m.hasOurView(res)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.unsure == nil {
		return true
	}
	m.unsure()
	m.unsure = nil
	if !agrees {
		m.removeAllButLocked(nil)
		m.publishLocked()
		m.source.end()
	}
	return true
}

// firstTopology waits until n is connected, and returns its present topology.
func firstTopology(ctx context.Context, n *node) (*sluicev1.WatchResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	updates, err := sluicev1.NewTopologyServiceClient(n.conn).Watch(ctx, &sluicev1.WatchRequest{}, grpc.WaitForReady(true))
	if err != nil {
		return nil, err
	}
	return updates.Recv()
}

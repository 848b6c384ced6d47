package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How the client subscribes to the topology.
const (
	minWatchPause      = 50 * time.Millisecond // between two subscriptions; it doubles while they bring nothing
	maxWatchPause      = time.Second
	unusableWatchPause = 30 * time.Second // the longest pause if a node has no such service, or its topology is invalid
	watchTimeout       = time.Second      // a node must send its topology within this time

	// closeDelay is how long the connection of a node that has left the cluster stays open, for calls under way.
	closeDelay = 5 * time.Second
)

var errTopology = errors.New("client: the topology is invalid")

// watchTopology keeps c.topology up to date, and blocks until the client is closed. It subscribes to one node at a
// time, and to another when that subscription ends. New starts it, in the only goroutine that may run it.
func (c *Client) watchTopology() {
	var pause time.Duration
	for last := (*node)(nil); c.background.Err() == nil; {
		last = c.topology.Load().pickToWatch(last)
		received, err := c.subscribe(last)
		longest := maxWatchPause
		switch {
		case received:
			pause = 0
		case status.Code(err) == codes.Unimplemented || errors.Is(err, errTopology):
			longest = unusableWatchPause
		}
		pause = min(max(2*pause, minWatchPause), longest)
		sleep(c.background, time.Duration(float64(pause)*(0.5+0.5*rand.Float64())))
	}
}

// pickToWatch returns the node to subscribe to, never nil. If possible it is a node other than last that is healthy.
// Failing that it is any other node, and last only if there is no other. last is the node of the
// subscription before, or nil.
func (t *topology) pickToWatch(last *node) *node {
	best := last
	start := rand.IntN(t.members)
	for i := range t.nodes {
		n := t.nodes[i]
		if i < t.members {
			n = t.nodes[(start+i)%t.members]
		}
		if n == last {
			continue
		}
		if n.isHealthy() {
			return n
		}
		if best == last {
			best = n
		}
	}
	return best
}

// subscribe applies each topology that n sends. It blocks until the subscription ends, as it does when the node that
// sends is avoided or set aside. received says whether n has sent a topology, and err, never nil, why the subscription has ended. An
// invalid topology ends the subscription: received is then false, and err is errTopology. Only the goroutine of
// watchTopology may call subscribe.
func (c *Client) subscribe(n *node) (received bool, err error) {
	ctx, cancel := context.WithCancel(c.background)
	defer cancel()
	// The address of n may lead to any member. The one that sends the topology must keep answering.
	sender := n
	sender.endWatch.Store(&cancel)
	defer func() { sender.endWatch.Store(nil) }()
	timeout := time.AfterFunc(watchTimeout, cancel)
	defer timeout.Stop()
	updates, err := sluicev1.NewTopologyServiceClient(n.conn).Watch(ctx, &sluicev1.WatchRequest{})
	if err != nil {
		return false, err
	}
	for leaving := false; ; {
		res, err := updates.Recv()
		if err != nil {
			return received, err
		}
		timeout.Stop()
		member, err := c.applyTopology(res)
		if err != nil {
			c.log.Warn("ignoring an invalid cluster topology from a node", "node", n.address, "error", err)
			return false, errTopology
		}
		if member != nil && member != sender {
			sender.endWatch.Store(nil)
			sender = member
			sender.endWatch.Store(&cancel)
		}
		if sender.setAside.Load() && !leaving { // it would be slow to report further changes
			leaving = c.spawn(func() {
				c.awaitHealthyMember(ctx)
				cancel()
			})
		}
		received = true
	}
}

// awaitHealthyMember blocks until a member is healthy, or ctx ends.
func (c *Client) awaitHealthyMember(ctx context.Context) {
	for ctx.Err() == nil && !c.topology.Load().hasHealthyMember() {
		sleep(ctx, minWatchPause)
	}
}

// applyTopology makes res the client's topology. It connects to new members, without waiting. Nodes that have left are
// closed in the background, closeDelay later. applyTopology returns the member that sent res, or nil if res does not
// say which. If res is invalid it returns an error and changes nothing. Only the goroutine of watchTopology may call
// it.
func (c *Client) applyTopology(res *sluicev1.WatchResponse) (sender *node, err error) {
	k0, k1, err := readTopology(res)
	if err != nil {
		return nil, err
	}
	t := &topology{k0: k0, k1: k1, routes: c.topology.Load().routes}
	members := make([]*node, len(res.GetNodes())) // nil: there can be no connection
	for i, member := range res.GetNodes() {
		n := c.member(member.GetAddress())
		if n == nil {
			continue
		}
		n.draining.Store(member.GetDraining())
		n.setAside.Store(member.GetSetAside())
		members[i] = n
		if member.GetName() == res.GetAnsweredBy() {
			sender = n
		}
		if !slices.Contains(t.nodes, n) {
			t.nodes = append(t.nodes, n)
		}
	}
	t.members = len(t.nodes)
	for _, seed := range c.seeds {
		if !slices.Contains(t.nodes, seed) {
			seed.draining.Store(false)
			seed.setAside.Store(false)
			t.nodes = append(t.nodes, seed)
		}
	}
	if t.members == 0 {
		t.members = len(t.nodes)
	}
	t.holders = make([]*node, len(res.GetHolders()))
	for i, place := range res.GetHolders() {
		if place > 0 {
			t.holders[i] = members[place-1]
		}
	}
	c.topology.Store(t)
	c.closeNodesExcept(t.nodes)
	return sender, nil
}

// member returns the node with this address. If it is new, member adds it to c.known and begins to connect to it. It
// returns nil, and logs why, if grpc cannot take the address. Only the goroutine of watchTopology may call it.
func (c *Client) member(address string) *node {
	if n := c.known[address]; n != nil {
		return n
	}
	n, err := newNode(address, c.dial)
	if err != nil {
		c.log.Warn("cannot connect to a node", "node", address, "error", err)
		return nil
	}
	c.known[address] = n
	return n
}

// closeNodesExcept removes from c.known all nodes that are not in stay. It closes the connections of the removed nodes in the
// background, after closeDelay, so that calls under way can finish; at once if the client is closed meanwhile. Only the goroutine
// of watchTopology may call it.
func (c *Client) closeNodesExcept(stay []*node) {
	for address, n := range c.known {
		if slices.Contains(stay, n) {
			continue
		}
		delete(c.known, address)
		ok := c.spawn(func() {
			sleep(c.background, closeDelay)
			_ = n.close()
		})
		if !ok {
			_ = n.close()
		}
	}
}

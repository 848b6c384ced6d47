package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// How the client subscribes to the topology.
const (
	minWatchPause      = 50 * time.Millisecond // between two subscriptions; it doubles while they bring nothing
	maxWatchPause      = time.Second
	unusableWatchPause = 30 * time.Second // the longest pause if a node has no such service, or its topology is invalid
	watchTimeout       = time.Second      // a node must send its topology within this time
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
	n.endWatch.Store(&cancel)
	timeout := time.AfterFunc(watchTimeout, cancel)
	defer timeout.Stop()
	updates, err := sluicev1.NewTopologyServiceClient(n.conn).Watch(ctx, &sluicev1.WatchRequest{})
	if err != nil {
		return false, err
	}
	source := &subscription{node: n, end: cancel, usesTLS: usesTLS(updates)}
	defer func() { source.endedAt.Store(new(time.Now())) }()
	for leaving := false; ; {
		res, err := updates.Recv()
		if err != nil {
			return received, err
		}
		timeout.Stop()
		if err := c.membership.apply(res, source); err != nil {
			c.log.Warn("ignoring an invalid cluster topology from a node", "node", n.address, "error", err)
			return false, errTopology
		}
		if isSenderSetAside(res) && !leaving { // it would be slow to report further changes
			leaving = c.spawn(func() {
				c.awaitHealthyMember(ctx)
				cancel()
			})
		}
		received = true
	}
}

func isSenderSetAside(res *sluicev1.WatchResponse) bool {
	return slices.ContainsFunc(res.GetNodes(), func(n *sluicev1.Node) bool { return n.GetSetAside() && n.GetName() == res.GetAnsweredBy() })
}

// awaitHealthyMember blocks until a member is healthy, or ctx ends.
func (c *Client) awaitHealthyMember(ctx context.Context) {
	for ctx.Err() == nil && !c.topology.Load().hasHealthyMember() {
		sleep(ctx, minWatchPause)
	}
}

// usesTLS reports whether the connection of a stream is encrypted.
func usesTLS(stream grpc.ClientStream) bool {
	p, ok := peer.FromContext(stream.Context())
	return ok && p.AuthInfo != nil && p.AuthInfo.AuthType() != insecure.NewCredentials().Info().SecurityProtocol
}

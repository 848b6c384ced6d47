package client

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	pingedNodes  = 3                     // in one round
	pingInterval = 10 * time.Millisecond // the least time between two rounds
	pingTimeout  = time.Second

	// pingBackoff spares a node that has said no. It may be overloaded, and have many clients.
	pingBackoff = 250 * time.Millisecond
)

// liveness finds out whether slow calls are worth waiting for. All calls share its pings.
//
// Ordinary responses aren't enough, because an idle client has none. A ping doesn't show that a
// node's calls succeed, so it doesn't end the node's avoidance.
type liveness struct {
	client    *Client
	pinged    lastTime // a round began
	confirmed lastTime // any node said yes
	rejected  lastTime // an overloaded node rejected a call
}

// ping starts a round of pings, unless one has just begun. It doesn't block.
func (l *liveness) ping(now time.Time) {
	if !l.pinged.setIfOlder(now, pingInterval) {
		return
	}
	started := 0
	for _, n := range l.client.topology.Load().byRank() {
		if started < pingedNodes && n.pinging.CompareAndSwap(false, true) {
			started++
			l.client.spawn(func() { l.pingNode(n) })
		}
	}
}

func (l *liveness) pingNode(n *node) {
	defer n.pinging.Store(false)
	ctx, cancel := context.WithTimeout(l.client.background, pingTimeout)
	defer cancel()
	res, err := sluicev1.NewLivenessServiceClient(n.conn).Ping(ctx, &sluicev1.PingRequest{})
	switch {
	case res.GetWorthWaiting():
		now := time.Now()
		n.confirmed.set(now)
		l.confirmed.set(now)
	case err == nil || status.Code(err) == codes.Unimplemented:
		sleep(ctx, pingBackoff)
	}
}

// byRank returns all nodes, the best first. Among equal ones, members come first, in random order.
func (t *topology) byRank() []*node {
	nodes := slices.Clone(t.nodes)
	rand.Shuffle(t.members, func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(a.rank(), b.rank()) })
	return nodes
}

// pickConfirmed returns the best usable node for p that has said yes to a ping since p began, or nil.
func (t *topology) pickConfirmed(p *pendingCall) *node {
	fits := func(n *node) bool { return n.isUsable() && n.confirmed.isSince(p.limit.begun) && !p.excludes(n) }
	if h := t.holder(p.partition); h != nil && fits(h) {
		return h
	}
	nodes := t.byRank()
	if i := slices.IndexFunc(nodes, fits); i >= 0 {
		return nodes[i]
	}
	return nil
}

// A lastTime is when something last happened. It is safe for concurrent use. The zero value means never.
type lastTime struct{ at atomic.Pointer[time.Time] }

func (l *lastTime) set(now time.Time) { l.at.Store(&now) }

func (l *lastTime) isSince(t time.Time) bool {
	at := l.at.Load()
	return at != nil && at.After(t)
}

// setIfOlder sets l and returns true, unless it was set less than age ago.
func (l *lastTime) setIfOlder(now time.Time, age time.Duration) bool {
	at := l.at.Load()
	return (at == nil || now.Sub(*at) >= age) && l.at.CompareAndSwap(at, new(now))
}

package client

import (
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
	// maxStreams is how many streams the checks for the only node share, so that two of its cores can serve them. With
	// more streams fewer checks would share a message. Each of several nodes has one stream.
	maxStreams = 2

	// A node that did not answer maxMisses tries in a row is avoided for avoidFor. Then one call in each such period
	// asks it, until it answers.
	maxMisses = 3
	avoidFor  = time.Second
)

// A node is one address of the limiter, with its connection: a member of the cluster, or what the target names, which
// may stand for several members.
type node struct {
	address string
	names   *names // nil in some tests
	conn    *grpc.ClientConn
	rpc     sluicev1.RateLimiterServiceClient
	born    time.Time // what counts from born is in nanoseconds

	state    atomic.Int32 // of the connection, a connectivity.State
	draining atomic.Bool  // it is about to leave the cluster
	setAside atomic.Bool  // the cluster has found it much slower than the others
	noStream atomic.Bool  // it does not serve CheckStream

	answeredAt   atomic.Int64 // when it last answered any call, from born on
	misses       atomic.Int32 // tries without an answer since the last answer
	avoidedUntil atomic.Int64 // from born on; 0: it is not avoided

	pinging   atomic.Bool // a ping is in flight, or has just got a no
	confirmed lastTime    // it said yes to a ping

	endWatch atomic.Pointer[context.CancelFunc] // ends the last subscription to its topology; nil: there was none

	lookupCalls chan struct{} // has an element for each call that waits for a key lookup

	nextStream atomic.Uint32 // counts up, so that streams take turns
	streams    [maxStreams]atomic.Pointer[stream]
	// callStream carries all other calls. They often wait for other nodes, and would hold up the
	// messages of checks.
	callStream atomic.Pointer[stream]

	mu     sync.Mutex // guards closed, and that no stream begins once it is set
	closed bool
	ctx    context.Context // ends when the node is closed
	stop   context.CancelFunc
	tasks  sync.WaitGroup
}

// newNode returns a node for a target that grpc knows, with these dial options. It does not wait for the connection.
// The caller must close it.
func newNode(address string, dial []grpc.DialOption) (*node, error) {
	names := newNames()
	// Of several resolvers for a scheme grpc takes the first: one among the caller's options.
	conn, err := grpc.NewClient(address, append(slices.Clip(dial), grpc.WithResolvers(names))...)
	if err != nil {
		return nil, err
	}
	n := &node{address: address, names: names, conn: conn, rpc: sluicev1.NewRateLimiterServiceClient(conn), born: time.Now()}
	n.lookupCalls = make(chan struct{}, maxLookupCalls)
	n.state.Store(int32(connectivity.Connecting))
	n.ctx, n.stop = context.WithCancel(context.Background())
	conn.Connect() // so that the first call finds a connection
	n.tasks.Go(n.followState)
	return n, nil
}

// close ends the connection at once. Calls under way fail with an error. close waits for the node's goroutines, so none
// of them may call it. It locks n.mu. Call it once. The error is that of closing the connection; the node is closed all the same.
func (n *node) close() error {
	n.mu.Lock()
	n.closed = true
	n.mu.Unlock()
	n.stop()
	err := n.conn.Close()
	n.tasks.Wait()
	return err
}

// followState updates n.state, and connects again whenever the connection is idle. With a new connection the node is no
// longer avoided, and checks need new streams: followState retires the old ones. It blocks until the node is closed.
// newNode starts it, in the only goroutine that may run it.
func (n *node) followState() {
	for before := connectivity.Connecting; ; {
		state := n.conn.GetState()
		n.state.Store(int32(state))
		switch state {
		case connectivity.Shutdown:
			return
		case connectivity.Idle:
			n.conn.Connect()
		case connectivity.Ready: // it may be a new process
			n.endAvoidance()
			n.noStream.Store(false)
		}
		if before == connectivity.Ready {
			// That connection has ended, even if there is another already. The server may only have announced that, and
			// still answer what it has; further checks need streams of the next connection.
			n.retireStreams()
		}
		if !n.conn.WaitForStateChange(n.ctx, state) {
			return
		}
		before = state
	}
}

// is reports whether the connection was in this state when followState last looked.
func (n *node) is(state connectivity.State) bool { return n.state.Load() == int32(state) }

// isUsable reports whether the node is connected, and neither draining nor set aside. It may be avoided all the same.
func (n *node) isUsable() bool {
	return n.is(connectivity.Ready) && !n.draining.Load() && !n.setAside.Load()
}

// isHealthy reports whether the node is usable and not avoided.
func (n *node) isHealthy() bool { return n.isUsable() && n.avoidedUntil.Load() == 0 }

// admit reports whether a call may ask the node now: it is not avoided, or this call is the one that finds out whether
// it answers again. So call it only if the node is then asked. It needs no lock, and does not look at the connection.
func (n *node) admit(now time.Time) bool {
	until := n.avoidedUntil.Load()
	if until == 0 {
		return true
	}
	at := now.Sub(n.born)
	return int64(at) >= until && n.avoidedUntil.CompareAndSwap(until, int64(at+avoidFor))
}

// isPromising reports whether the node may answer a second try while another node is silent: its connection has not
// failed, and it is neither avoided nor set aside. It may still be connecting, or be draining.
func (n *node) isPromising() bool {
	return !n.is(connectivity.TransientFailure) && n.avoidedUntil.Load() == 0 && !n.setAside.Load()
}

// rank returns how good a choice the node is as a last resort. The best is 1. Draining does not count.
func (n *node) rank() int {
	switch {
	case n.is(connectivity.TransientFailure):
		return 5
	case !n.is(connectivity.Ready):
		return 4
	case n.avoidedUntil.Load() != 0:
		return 3
	case n.setAside.Load():
		return 2
	}
	return 1
}

// countMiss counts a try without an answer. After maxMisses in a row the node is avoided, until it answers or has a new
// connection. Its name is then looked up again in the background. If the client has its topology from this node, it
// subscribes to another. countMiss needs no lock, and does not block.
func (n *node) countMiss(now time.Time) {
	if n.misses.Add(1) < maxMisses {
		return
	}
	n.names.lookUpAgain() // it may have moved without closing its connections
	if !n.avoidedUntil.CompareAndSwap(0, int64(now.Sub(n.born)+avoidFor)) {
		return
	}
	if end := n.endWatch.Load(); end != nil {
		(*end)()
	}
}

// endAvoidance forgets all misses: the node is no longer avoided. When the node has answered, call noteAnswer instead.
func (n *node) endAvoidance() {
	if n.misses.Load() != 0 || n.avoidedUntil.Load() != 0 { // either may be set alone, if a miss and an answer coincide
		n.misses.Store(0)
		n.avoidedUntil.Store(0)
	}
}

// noteAnswer must be called for each answer of the node, with the present time. The node is not avoided any more, and
// answeredSince knows of the answer.
func (n *node) noteAnswer(now time.Time) {
	n.endAvoidance()
	n.answeredAt.Store(int64(now.Sub(n.born)))
}

// answeredSince reports whether the node has answered any call after t.
func (n *node) answeredSince(t time.Time) bool { return n.answeredAt.Load() > int64(t.Sub(n.born)) }

// enqueue sends t by one of the node's streams, and does not wait. It starts a stream if need be, so the caller must not hold
// n.mu. The fields call, node, begun, limit and wakeAt of t must be set. streams says how
// many streams take turns, from 1 to maxStreams.
//
// The answer arrives as a report in t.call.reports, and so does an error, as when the node is closed. A report is dropped if
// that channel is full. If there is no answer by t.wakeAt, or the call's context ends, a report without an answer only wakes
// the caller. With t.awake there is no such report: the caller needs a timer of its own.
func (n *node) enqueue(t *try, streams uint32) {
	place := &n.streams[0]
	if t.call.shared != nil {
		place = &n.callStream
	} else if streams > 1 {
		place = &n.streams[n.nextStream.Add(1)%streams]
	}
	for s := place.Load(); ; {
		if s != nil && s.add(t) {
			return
		}
		if s = n.replaceStream(place, s); s == nil {
			t.send(report{node: n, err: errUnavailable("the connection is closed"), broken: true})
			return
		}
	}
}

// replaceStream starts a new stream at place if old is still there: nil, or a stream that takes no further tries. It returns
// the stream that is there then, which another goroutine may have started, or nil if the node is closed. It locks n.mu, and
// does not wait for the stream to open.
func (n *node) replaceStream(place *atomic.Pointer[stream], old *stream) *stream {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.closed {
		return nil
	}
	if s := place.Load(); s != old {
		return s
	}
	s := newStream(n)
	place.Store(s)
	n.tasks.Go(s.run)
	return s
}

// retireStreams has the next requests use new streams. The old ones end when all that they carry is answered;
// retireStreams does not wait for that. It locks the mu of each stream, and does not need n.mu.
func (n *node) retireStreams() {
	for i := range n.streams {
		if s := n.streams[i].Load(); s != nil {
			s.retire()
		}
	}
	if s := n.callStream.Load(); s != nil {
		s.retire()
	}
}

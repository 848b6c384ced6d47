package peer

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/cluster/internal/wakeup"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// forgetDelay is how long the connections to a former member are kept. If the network was split, the two sides
// find each other again through them.
const forgetDelay = time.Minute

// A node is another node of the cluster, as the Transport sees it.
//
// There are up to six streams between this node and n: each of the two dials one for frames, one for replication and one for
// calls. dialers keep those open that this node dials, and acceptedStreams has those that n has dialled.
type node struct {
	transport *Transport
	name      string
	forwarder *forwarder
	probes    *probeSender
	dialers   [streamKinds]*dialer
	lastHeard atomic.Int64 // limiter.Instant at which n last sent a frame or began a stream

	mu                sync.Mutex // guards what follows
	addr              string     // that is dialled; "": none
	listed            bool       // n is a member
	listedSince       time.Time
	listedBoot        uint64      // number of its process as SetPeers was told; 0: not known
	forgetTimer       *time.Timer // runs once n is no longer listed; else nil
	stopDialing       context.CancelFunc
	acceptedStreams   [streamKinds]*acceptedStream
	callConn          *grpc.ClientConn // of the stream for calls, if it is open; else nil
	streamChanges     uint64           // counts streams that began or ended
	unreachableReason string           // why this node cannot connect to n; "": it can, or has not tried yet
	warned            bool             // the log has such a reason, and not yet that it can again

	// The latest process of n that was seen, by its hello:
	boot        uint64
	release     string
	abilities   []string
	reachedAddr string // where this node has reached it; "": nowhere yet
	openStreams int    // to and from it
	ended       bool   // the Handler knows that it has ended
}

// newNode returns a node without connections. Only findOrAddNodeLocked calls it, and adds the node to t.nodes. Nobody
// dials the node before setListed.
func newNode(t *Transport, name string) *node {
	n := &node{transport: t, name: name}
	n.probes = &probeSender{node: n, wake: wakeup.New()}
	n.forwarder = newForwarder(t.Clock)
	for kind := range n.dialers {
		done := make(chan struct{})
		close(done)
		n.dialers[kind] = &dialer{node: n, kind: streamKind(kind), retry: wakeup.New(), done: done}
	}
	return n
}

// dialLocked ends the streams that this node has dialled to n. Then it keeps streams to addr open, until its next
// call or Transport.Close, which waits for their end. With addr "", or after Transport.Close, it dials nobody. All of
// that happens in the background: when dialLocked returns, the former streams may still be open. The caller must hold n.mu.
func (n *node) dialLocked(addr string) {
	if n.stopDialing != nil {
		n.stopDialing()
		n.stopDialing = nil
	}
	if n.addr = addr; addr == "" || n.transport.ctx.Err() != nil {
		return
	}
	ctx, stop := context.WithCancel(n.transport.ctx)
	n.stopDialing = stop
	for _, d := range n.dialers {
		previous, done := d.done, make(chan struct{})
		d.done = done
		n.transport.goroutines.Go(func() {
			defer close(done)
			<-previous // one goroutine at a time handles what n sends
			d.keepOpen(ctx, addr)
		})
	}
}

// setListed notes that n is a member which listens at addr. Unless addr is dialled already, setListed closes the streams that
// this node has dialled to n, and dials addr in the background. boot is the number of the process there, or 0 if that is not
// known. A change of boot alone closes no stream.
func (n *node) setListed(addr string, boot uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.listed {
		n.listedSince = time.Now()
	}
	n.listed, n.listedBoot = true, boot
	if n.forgetTimer != nil {
		n.forgetTimer.Stop()
		n.forgetTimer = nil
	}
	if addr != n.addr {
		n.dialLocked(addr)
	}
}

// connectGrace is longer than two healthy members take to connect. Gossip takes longer than that to drop a
// member that it cannot reach either.
const connectGrace = 1500 * time.Millisecond

// shouldBeConnected reports whether it is a fault that there has been no stream to n since disconnectedSince. The caller must
// know that there was none: shouldBeConnected does not look for streams. It is a fault if n has been a member, and without a
// stream, for more than connectGrace, unless the latest known process of n has ended, which gossip may notice a moment later. It
// locks n.mu.
func (n *node) shouldBeConnected(disconnectedSince, now time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	ended := n.ended && n.listedBoot <= n.boot
	return n.listed && !ended && now.Sub(disconnectedSince) > connectGrace && now.Sub(n.listedSince) > connectGrace
}

// setUnlisted notes that n is no longer a member. If n was no member before, nothing changes. The streams that this node has
// dialled to n stay open for forgetDelay; disconnectIfUnlisted then closes them, unless n has become a member again. Streams that
// n has dialled stay open. It locks n.mu.
func (n *node) setUnlisted() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listed && n.addr != "" {
		n.forgetTimer = time.AfterFunc(forgetDelay, n.disconnectIfUnlisted)
	}
	n.listed = false
}

// disconnectIfUnlisted does nothing if n is a member. Otherwise it dials n no more, and closes the streams that this
// node has dialled to n, in the background. It removes n from t.nodes if n has no stream left at that moment, and
// else leaves that to removeStream. Neither t.mu nor n.mu may be held.
func (n *node) disconnectIfUnlisted() {
	n.mu.Lock()
	if !n.listed {
		if n.forgetTimer != nil {
			n.forgetTimer.Stop()
			n.forgetTimer = nil
		}
		n.dialLocked("")
	}
	n.mu.Unlock()
	n.transport.forgetIfUnused(n)
}

// unusedLocked reports whether n is no member, is not dialled and has no stream.
func (n *node) unusedLocked() bool {
	return !n.listed && n.addr == "" && n.openStreams == 0 && n.acceptedStreams == [streamKinds]*acceptedStream{}
}

// restartStreams closes all streams between this node and n, and does not wait. Whichever node has dialled a
// stream then dials it again, in the background. n.mu must not be held.
func (n *node) restartStreams() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.acceptedStreams {
		if s != nil {
			s.end(errRestarted)
		}
	}
	if n.addr != "" {
		n.dialLocked(n.addr)
	}
}

// closeDialedStreams closes the streams that this node has dialled to n, and does not wait for their end. The dialers
// then open new ones. Streams that n has dialled stay open.
func (n *node) closeDialedStreams() {
	for _, d := range n.dialers {
		d.closeStream()
	}
}

// retryDialing makes those dialers of n that wait for their next attempt dial at once. It does not wait for the
// result. A dialer whose last stream ended soon after it had begun still waits; it skips a later wait instead.
func (n *node) retryDialing() {
	for _, d := range n.dialers {
		d.retryNow()
	}
}

// addStream counts a stream that begins with h, the hello of n, which acceptHello must have accepted. addr is where
// this node has dialled n, or "" if n has dialled this node. If h comes from an earlier process than the latest
// known, addStream returns false and counts nothing. Otherwise the caller must call removeStream when the stream has
// ended. The first stream of a later process replaces what was known of the one before. n.mu must not be held.
func (n *node) addStream(h *peerv1.Hello, addr string) bool {
	boot := h.GetBoot()
	n.mu.Lock()
	defer n.mu.Unlock()
	if boot < n.boot {
		return false
	}
	if boot > n.boot {
		n.boot, n.openStreams, n.reachedAddr = boot, 0, ""
		n.release, n.abilities = h.GetRelease(), h.GetAbilities()
	}
	if addr != "" {
		n.reachedAddr, n.unreachableReason = addr, ""
	}
	n.openStreams++
	n.streamChanges++
	n.ended = false
	n.lastHeard.Store(int64(n.transport.Clock()))
	return true
}

// removeStream counts the end of a stream. It must be called once for each stream that addStream has counted, with the
// boot number in the hello of n on that stream. The caller must first have handled all frames and replication batches
// that arrived on the stream, as Handler.ProcessEnded may follow. After the last stream removeStream makes the dialers
// dial at once: if that is refused, the process of n has ended. removeStream also removes n from t.nodes if n is unused
// then, as forgetIfUnused says. Neither t.mu nor n.mu may be held.
func (n *node) removeStream(boot uint64) {
	n.mu.Lock()
	last := false
	if boot == n.boot {
		n.openStreams--
		n.streamChanges++
		last = n.openStreams == 0
	}
	n.mu.Unlock()
	if last {
		n.retryDialing() // if that is refused now, the process has ended
	}
	n.transport.forgetIfUnused(n)
}

// streamChangeCount returns a number that differs from an earlier result if a stream between this node and n has begun
// or ended since. It says nothing about how many streams there are.
func (n *node) streamChangeCount() uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.streamChanges
}

// handleDialError handles err, with which dialling addr failed. changesBefore is what streamChangeCount returned
// before the dialling. handleDialError does nothing unless the connection was refused and there has been no stream
// between this node and n since then. Otherwise:
//   - If this node has reached the latest process of n at addr before, that process has ended. handleDialError tells
//     the Handler so, once. A living process with a wrong --advertise address was never reached at addr, and so does
//     not count as ended.
//   - If n is no member, handleDialError ends the dialling of n, even if this node has never reached n at addr.
//
// The caller must hold neither t.mu nor n.mu.
func (n *node) handleDialError(addr string, changesBefore uint64, err error) {
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return
	}
	n.mu.Lock()
	boot := n.boot
	noStreams := n.openStreams == 0 && n.streamChanges == changesBefore
	processEnded := noStreams && boot != 0 && !n.ended && n.reachedAddr == addr
	if processEnded {
		n.ended = true
	}
	unused := noStreams && !n.listed
	n.mu.Unlock()
	if processEnded {
		n.transport.Handler.ProcessEnded(n.name, boot)
	}
	if unused {
		n.disconnectIfUnlisted()
	}
}

package peer

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/internal/socket/rawconn"
	"github.com/overten/sluice/internal/socket/retransmit"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// Times of connections.
const (
	dialTimeout   = 500 * time.Millisecond
	minRetryDelay = 20 * time.Millisecond // before the second retry; the first follows at once
	maxRetryDelay = 500 * time.Millisecond
	stableAfter   = time.Second     // after a stream that lasted so long, delays begin anew
	helloTimeout  = 3 * time.Second // until the other node has said hello
)

// A streamKind says what a stream carries.
type streamKind int

const (
	frameStream streamKind = iota
	replicationStream
	callStream
	streamKinds
)

// String returns what the stream carries, as the log names it.
func (k streamKind) String() string { return [...]string{"frames", "copies", "calls"}[k] }

// A dialer keeps one stream to a node open, on a connection of its own. When the stream ends it dials again.
type dialer struct {
	node  *node
	kind  streamKind
	retry wakeup.Signal // raised if the next attempt is to be made at once
	done  chan struct{} // closed when the latest keepOpen has returned; guarded by node.mu

	helloAccepted atomic.Bool                        // on the latest stream
	silence       atomic.Pointer[silenceTimer]       // of the latest stream
	cancelStream  atomic.Pointer[context.CancelFunc] // closes the latest stream
}

// retryNow makes a dialer that waits for its next attempt dial at once. If the dialer is not waiting, it skips its
// next wait. retryNow never blocks. When the other node has taken a connection and the stream ended soon, the delay
// protects that node: retryNow then shortens a later delay, but not this one.
func (d *dialer) retryNow() { d.retry.Raise() }

// closeStream closes the stream, or breaks off the attempt to open one, and does not wait. The dialer then dials again. It does
// nothing before the first attempt.
func (d *dialer) closeStream() {
	if cancel := d.cancelStream.Load(); cancel != nil {
		(*cancel)()
	}
}

// keepOpen dials addr, and again whenever the stream has ended or could not be opened. It blocks until ctx ends and
// the Handler has handled what had arrived. Only one keepOpen of a dialer may run at a time. The first retry follows
// at once, others after a delay that grows from minRetryDelay to maxRetryDelay. After a stream that lasted for more
// than about stableAfter the delays begin anew.
func (d *dialer) keepOpen(ctx context.Context, addr string) {
	delay := time.Duration(0)
	retry := d.retry
	disconnectedSince := time.Now()
	wait := time.NewTimer(0)
	defer wait.Stop()
	for {
		select {
		case <-wait.C:
		case <-retry:
		case <-ctx.Done():
			return
		}
		began := time.Now()
		reached, err := d.connectOnce(ctx, addr)
		if ctx.Err() != nil {
			return
		}
		if d.helloAccepted.Swap(false) {
			disconnectedSince = time.Now()
		}
		d.node.transport.logDisconnect(d, addr, err, disconnectedSince)
		stable := time.Since(began) > stableAfter+dialTimeout
		if stable {
			delay = 0
		}
		// A node that accepts connections and soon ends the stream is dialled again after the delay only. retryNow must not
		// shorten that, as it may be called because of these very attempts. A node that is starting dials nobody until it is ready.
		retry = d.retry
		if reached && !stable && !errors.Is(err, errStarting) {
			retry = nil
		}
		wait.Reset(delay)
		delay = min(max(2*delay, minRetryDelay), maxRetryDelay)
	}
}

// connectOnce opens a stream to addr, and serves it until it ends, ctx ends or closeStream is called. It returns why
// the stream has ended or could not be opened; err is never nil. reached reports whether there was a TCP connection.
// If there was none, connectOnce has called handleDialError, which may tell the Handler that the process of the node
// has ended. Only one connectOnce of a dialer may run at a time. No lock may be held.
func (d *dialer) connectOnce(ctx context.Context, addr string) (reached bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d.cancelStream.Store(&cancel)

	changesBefore := d.node.streamChangeCount()
	dialed, err := d.node.transport.Dial(ctx, addr)
	if err != nil {
		d.node.handleDialError(addr, changesBefore, err)
		return false, err
	}
	raw := &dialedConn{Conn: dialed}
	conn, err := d.node.transport.clientConn(raw, addr)
	if err != nil {
		raw.Close()
		return true, err
	}
	defer raw.Close() // conn does so only if it has used it
	defer conn.Close()
	helloTimer := time.AfterFunc(helloTimeout, cancel)
	defer helloTimer.Stop()
	if err := d.node.transport.prove(ctx, conn, addr, cancel); err != nil {
		return true, cmp.Or(raw.mismatch(), err)
	}
	onHello := func(h *peerv1.Hello) (boot uint64, silence *silenceTimer, err error) {
		if !helloTimer.Stop() {
			return 0, nil, context.DeadlineExceeded
		}
		boot, err = d.acceptServer(h, addr)
		d.helloAccepted.Store(err == nil)
		if err == nil {
			silence = &silenceTimer{timeout: silenceTimeout[d.kind], onSilence: d.handleSilence}
			d.silence.Store(silence)
			d.startProbes(ctx, conn, h)
		}
		return boot, silence, err
	}
	if d.kind != callStream { // forwardCalls does this by itself, as it first waits for answers
		d.node.transport.goroutines.Go(func() { cancelAfterGoAway(ctx, conn, cancel) })
	}
	client := peerv1.NewPeerServiceClient(conn)
	switch d.kind {
	case frameStream:
		err = d.receiveFrames(ctx, client, onHello)
	case replicationStream:
		err = d.receiveReplication(ctx, client, onHello)
	default:
		err = d.forwardCalls(ctx, conn, client, onHello)
	}
	return true, cmp.Or(raw.mismatch(), err)
}

// startProbes starts the probes that detect a slow peer. Only the frame stream carries them.
func (d *dialer) startProbes(ctx context.Context, conn *grpc.ClientConn, h *peerv1.Hello) {
	if t := d.node.transport; d.kind == frameStream && t.Probes != nil {
		t.goroutines.Go(func() { d.node.probes.run(ctx, conn, h.GetBoot()) })
	}
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	tcp := net.Dialer{Timeout: dialTimeout, KeepAlive: -1, Control: retransmit.Control}
	conn, err := tcp.DialContext(ctx, "tcp", addr)
	return rawconn.Wrap(conn), err
}

// waitForGoAway blocks until conn, once connected, takes no further streams, and returns true. That happens when the
// connection is lost, and when the server asks for a new one, as after its certificates were replaced; open streams
// may then go on, and the caller must end them. If ctx ends before, waitForGoAway returns false.
func waitForGoAway(ctx context.Context, conn *grpc.ClientConn) bool {
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			return false
		}
	}
	return conn.WaitForStateChange(ctx, connectivity.Ready)
}

// cancelAfterGoAway ends a stream whose server has asked for a new connection. A server that is closing
// asks for that too, before its last messages, so it first gets the time to end the stream itself.
func cancelAfterGoAway(ctx context.Context, conn *grpc.ClientConn, cancel context.CancelFunc) {
	if waitForGoAway(ctx, conn) {
		select {
		case <-time.After(flushTimeout):
			cancel()
		case <-ctx.Done():
		}
	}
}

var errConnectionUsed = errors.New("the connection has ended")

// clientConn returns a gRPC client that uses the connection raw and never dials another: when raw ends, the client is
// of no use. clientConn does not block: the TLS handshake comes with the first call. The caller must close both the
// client and raw, and raw also after an error. addr is the address of the server, for error messages and for the
// transport credentials among the dial options.
func (t *Transport) clientConn(raw net.Conn, addr string) (*grpc.ClientConn, error) {
	first := make(chan net.Conn, 1)
	first <- raw
	options := []grpc.DialOption{
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			select {
			case c := <-first:
				return c, nil
			default:
				return nil, errConnectionUsed
			}
		}),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithInitialWindowSize(streamWindow),
		grpc.WithInitialConnWindowSize(streamWindow),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(newCodec()), grpc.MaxCallRecvMsgSize(maxMessage), grpc.MaxCallSendMsgSize(maxMessage)),
	}
	if len(t.DialOptions) == 0 {
		options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	}
	return grpc.NewClient("passthrough:///"+addr, append(options, t.DialOptions...)...)
}

// A helloHandler checks the hello of the server, which is nil if the server sent none. If err is nil, the caller must
// do two things when the stream has ended: stop the stream's timer, and, once the Handler has handled all that came
// on the stream, pass boot, the number in the hello, to node.removeStream.
type helloHandler func(*peerv1.Hello) (boot uint64, w *silenceTimer, err error)

// acceptServer checks h, the hello of the server that was reached at addr, counts the stream, and returns the boot
// number in h. The caller must pass that number to node.removeStream when the stream has ended and the Handler has
// handled all that came on it. An error means that h is nil or not valid, that another node or an earlier process
// answers at addr, or that the two nodes must not talk to each other; the stream is then not counted. No lock may be
// held.
func (d *dialer) acceptServer(h *peerv1.Hello, addr string) (boot uint64, err error) {
	n := d.node
	if h != nil && h.GetName() != n.name {
		return 0, errors.New("a different node is at this address: " + truncate(h.GetName()))
	}
	if err := n.transport.acceptHello(h); err != nil {
		return 0, errors.New(status.Convert(err).Message())
	}
	n.transport.hasReachedNode.Store(true)
	if !n.addStream(h, addr) {
		return 0, errOutdatedServer
	}
	n.logReached(addr)
	return h.GetBoot(), nil
}

var errOutdatedServer = errors.New("an earlier process of the node is still responding at this address")

// handleSilence is called by the stream's timer when nothing has come for silenceTimeout. It closes the stream. If that is the
// one for frames it closes all streams that this node has dialled to the node, as the node seems to be unreachable. The dialers
// then open new ones. The timer's mu is held meanwhile.
func (d *dialer) handleSilence() {
	if d.kind == frameStream {
		d.node.closeDialedStreams()
		return
	}
	d.closeStream()
}

package peer

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"

	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// forwardCalls opens a stream for calls through client, whose connection is conn, and lets the node's forwarder use
// the stream. Only one forwardCalls may run for a node at a time. It blocks until the stream has ended, as it does
// when ctx ends, and returns the reason. By then every call has been answered, if only with Undecided or Unknown. If
// the server asks for a new connection, forwardCalls ends the stream once the calls under way are answered. onHello
// checks the server's hello. The caller closes conn.
func (d *dialer) forwardCalls(ctx context.Context, conn *grpc.ClientConn, client peerv1.PeerServiceClient, onHello helloHandler) error {
	n := d.node
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.Forward(ctx)
	if err != nil {
		return err
	}
	hello := &peerv1.ForwardRequest{Hello: n.transport.newHello(n.name), Stamp: int64(n.transport.Clock())}
	if err := stream.SendMsg(hello); err != nil && !errors.Is(err, io.EOF) { // after io.EOF receiveHello returns the reason
		return err
	}
	boot, silence, err := receiveHello(stream, onHello)
	if err != nil {
		return err
	}
	defer n.removeStream(boot)
	defer silence.stop()
	n.setCallConn(conn)
	defer n.setCallConn(nil)
	f := n.forwarder
	f.setConnected(true)
	var background sync.WaitGroup
	background.Go(func() { f.sendCalls(ctx, stream) })
	background.Go(func() {
		if waitForGoAway(ctx, conn) {
			f.drain(ctx)
			cancel()
		}
	})
	err = f.receiveAnswers(stream, silence)
	cancel()
	background.Wait()
	f.failAll()
	return err
}

// setCallConn sets the connection that operatorClient uses for questions to n; nil if there is none.
func (n *node) setCallConn(conn *grpc.ClientConn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.callConn = conn
}

// How drain looks for a moment at which no call waits for its answer.
const (
	drainTime  = 25 * time.Millisecond  // for so long it refuses new calls,
	drainPause = 500 * time.Millisecond // and then it lets them pass for so long
)

// drain blocks until no call waits for its answer, so that the connection can be replaced without losing any. To get there, drain
// refuses new calls as Undecided for drainTime; if answers take longer, it lets new calls pass for drainPause and tries again.
// After success calls are still refused, until the next forwardCalls has a stream. If ctx ends, drain returns early, and calls
// may then be unanswered and new ones accepted. drain does not end the stream: its caller does. f.mu must not be held.
func (f *forwarder) drain(ctx context.Context) {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		f.setConnected(false)
		for began := time.Now(); time.Since(began) < drainTime; {
			if f.hasNoCalls() || ctx.Err() != nil {
				return
			}
			<-tick.C
		}
		f.setConnected(true)
		select {
		case <-time.After(drainPause):
		case <-ctx.Done():
			return
		}
	}
}

// hasNoCalls reports whether no call waits to be sent or to be answered. Call setConnected(false) before, or new
// calls may come at once. The callbacks of the last answers may still be running.
func (f *forwarder) hasNoCalls() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.queue) == 0 && len(f.sent) == 0
}

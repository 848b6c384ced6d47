package peer

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/wakeup"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// An acceptedStream is an open stream that another node has dialled to this one.
type acceptedStream struct {
	outbox    *outbox       // what is to be sent on it; nil for calls
	keepalive wakeup.Signal // is raised when a keepalive is due
	insecure  bool          // it is in plain text, though this node's port takes TLS too

	// end asks the goroutine that serves the stream to end it with a reason, which must be a gRPC
	// status. It does not wait, and the caller may hold a node's mu. The first reason is the cause of ended.
	end   context.CancelCauseFunc
	ended context.Context
}

var (
	errRestarted      = status.Error(codes.Aborted, "the node restarts its streams")
	errReplaced       = status.Error(codes.Aborted, "the node has opened another such stream")
	errOutdatedClient = status.Error(codes.FailedPrecondition, "there is a later process of the same name")
	errStarting       = status.Error(codes.Unavailable, "the node is starting")
)

// acceptedStream returns the open stream of that kind that n has dialled to this node, nil if there is none. The
// stream may end at any moment; what is still in its outbox is then lost.
func (n *node) acceptedStream(kind streamKind) *acceptedStream {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.acceptedStreams[kind]
}

// acceptStream begins a stream of that kind, which another node has dialled with the hello h; h is nil if it sent
// none. ctx is the stream's context. acceptStream passes this node's own hello to send, which must send it to the
// other node. If that node has such a stream open already, acceptStream asks the earlier one to end, and does not
// wait for it.
//
// The results are the other node and the stream: the caller must pass both to closeAccepted when the stream ends. An
// error means that send failed or that the stream is refused, as all are before SetBoot and after Close. The caller
// then returns the error to gRPC and does not call closeAccepted. No lock may be held.
func (t *Transport) acceptStream(ctx context.Context, kind streamKind, h *peerv1.Hello, send func(*peerv1.Hello) error) (*node, *acceptedStream, error) {
	t.mu.Lock()
	starting := t.boot == 0 || t.closeCalled
	t.mu.Unlock()
	if starting {
		return nil, nil, errStarting
	}
	if err := t.acceptHello(h); err != nil {
		t.logRefusal(h, err)
		return nil, nil, err
	}
	t.callers.of(ctx).greeted.Store(true)
	ours := t.newHello(h.GetName())
	if err := send(ours); err != nil { // also to an outdated process, which learns of the later one by it
		return nil, nil, err
	}
	s := &acceptedStream{keepalive: wakeup.New(), insecure: insecureHere(ctx)}
	s.ended, s.end = context.WithCancelCause(context.Background())
	if kind != callStream {
		s.outbox = newOutbox()
	}
	t.mu.Lock()
	if t.boot != ours.GetBoot() { // SetBoot was called meanwhile: by the hello that was sent, this would be an earlier process
		t.mu.Unlock()
		return nil, nil, errRestarted
	}
	n := t.findOrAddNodeLocked(h.GetName())
	added := n.addStream(h, "")
	if added {
		n.mu.Lock()
		if old := n.acceptedStreams[kind]; old != nil {
			old.end(errReplaced)
		}
		n.acceptedStreams[kind] = s
		n.mu.Unlock()
	}
	t.mu.Unlock()
	if !added {
		t.forgetIfUnused(n)
		return nil, nil, errOutdatedClient
	}
	n.retryDialing() // it can probably be reached
	return n, s, nil
}

// closeAccepted notes the end of a stream that acceptStream began, so that Send does not use it any more. It must be
// called once for each such stream. It does not end the stream: the function that serves the stream does, when it
// returns to gRPC. n and s are the results of acceptStream, and boot is the number in the other node's hello. No lock
// may be held.
func (t *Transport) closeAccepted(n *node, kind streamKind, s *acceptedStream, boot uint64) {
	n.mu.Lock()
	if n.acceptedStreams[kind] == s {
		n.acceptedStreams[kind] = nil
	}
	n.mu.Unlock()
	n.removeStream(boot)
}

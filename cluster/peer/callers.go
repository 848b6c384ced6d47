package peer

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// callers is the peer port's listener. It knows what the caller on each open connection has proved.
type callers struct {
	net.Listener
	open sync.Map // *caller by endpoints
}

// endpoints identify an open connection.
type endpoints struct{ local, remote string }

// A caller is an accepted connection.
type caller struct {
	net.Conn
	host  string
	ctx   context.Context // ends when the connection is closed
	close func()

	proved  atomic.Bool // it has proved the secret
	greeted atomic.Bool // it has sent a valid hello, which is all that a node of the old release can do
	evicted sync.Once   // arranges for the end of a connection without a proof
}

func (l *callers) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	key := endpoints{conn.LocalAddr().String(), conn.RemoteAddr().String()}
	ctx, cancel := context.WithCancel(context.Background())
	c := &caller{Conn: conn, ctx: ctx}
	c.host, _, _ = net.SplitHostPort(key.remote)
	c.close = func() {
		l.open.CompareAndDelete(key, c)
		cancel()
	}
	l.open.Store(key, c)
	return c, nil
}

// of returns the connection of a call. If that is closed already, the result has proved nothing.
func (l *callers) of(ctx context.Context) *caller {
	if p, ok := grpcpeer.FromContext(ctx); ok && p.LocalAddr != nil {
		if c, ok := l.open.Load(endpoints{p.LocalAddr.String(), p.Addr.String()}); ok {
			return c.(*caller)
		}
	}
	return new(caller)
}

func (c *caller) Close() error {
	c.close()
	return c.Conn.Close()
}

// CloseWrite lets the TLS handshake send an alert to a node that speaks plain text.
func (c *caller) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

func (t *Transport) guardUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	if err := t.authorize(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func (t *Transport) guardStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if err := t.authorize(stream.Context(), info.FullMethod); err != nil {
		return err
	}
	return handler(server, stream)
}

var noProof = status.New(codes.Unauthenticated, "the peer port serves only nodes that prove that they have the cluster secret")

// authorize returns an error unless the caller may call the method. It runs once for each stream, and
// not for the messages on it.
func (t *Transport) authorize(ctx context.Context, method string) error {
	c := t.callers.of(ctx)
	switch {
	case c.proved.Load() || method == peerv1.PeerProofService_Prove_FullMethodName:
		return nil
	case c.Conn == nil:
		return errRestarted
	case (c.greeted.Load() || beginsWithHello(method)) && t.admitOldNode(c):
		return nil
	case beginsWithHello(method) && t.Gate.MayOpen(): // gossip may be about to open the gate
		return noProof.Err()
	}
	return t.rejectCaller(c, "no_proof", noProof)
}

// beginsWithHello reports whether the method is one of the streams that acceptStream checks.
func beginsWithHello(method string) bool {
	return method == peerv1.PeerService_Frames_FullMethodName || method == peerv1.PeerService_Copies_FullMethodName ||
		method == peerv1.PeerService_Forward_FullMethodName
}

// admitOldNode reports whether the gate is open. If so, c is closed when the gate is.
func (t *Transport) admitOldNode(c *caller) bool {
	admission := t.Gate.Admission()
	if admission == nil {
		return false
	}
	c.evicted.Do(func() {
		stop := context.AfterFunc(admission, func() { _ = c.Close() })
		context.AfterFunc(c.ctx, func() { stop() })
	})
	return true
}

// rejectCaller logs and counts a rejection, and returns its error.
func (t *Transport) rejectCaller(c *caller, cause string, reason *status.Status) error {
	t.incidents.Refuse(diagnosis.RefusedPeer, cause, c.host+" "+cause, "host", c.host, "reason", reason.Message())
	return reason.Err()
}

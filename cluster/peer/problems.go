package peer

import (
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/diagnosis"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// report reports an incident with a node, and returns whether the log has got a line: see [diagnosis.Log.Report].
func (t *Transport) report(i diagnosis.Incident, node, reason string, attrs ...any) (logged bool) {
	return t.incidents.Report(i, node+" "+reason, append([]any{"node", node, "reason", reason}, attrs...)...)
}

// logRefusal logs and counts that this node refuses a stream that another one has dialled. It does not refuse the stream: the
// caller does, by returning err to gRPC. h is the hello of the other node, or nil, and err what acceptHello has returned.
func (t *Transport) logRefusal(h *peerv1.Hello, err error) {
	cause := "hello"
	if u, ok := errors.AsType[*helloError](err); ok {
		cause = u.reason
	}
	node, reason := truncate(h.GetName()), status.Convert(err).Message()
	t.incidents.Refuse(diagnosis.RefusedPeer, cause, node+" "+reason, "node", node, "reason", reason)
}

// Refusals returns how many streams of other nodes this node has refused since it started, by reason: "protocol",
// "key_file", "no_proof", "name_taken", "other_node" or, for an invalid hello, "hello". A refused node tries again and again, and
// each attempt counts. The map belongs to the caller.
func (t *Transport) Refusals() map[string]uint64 { return t.incidents.Refusals() }

// Notes returns a note for the status if this node has recently refused another.
func (t *Transport) Notes() []diagnosis.Message { return t.incidents.Notes() }

// logDisconnect logs err, the reason why a dialer's stream to addr has ended or could not be opened; nil and io.EOF are
// not logged. There has been no stream since disconnectedSince. Nodes come and go, so most errors are logged at debug
// level. A warning means that somebody has to act: the two nodes do not fit together, or a member cannot be reached
// though it takes part in gossip. logDisconnect also keeps the reasons of warnings for UnreachableMembers. Neither t.mu
// nor a node's mu may be held.
func (t *Transport) logDisconnect(d *dialer, addr string, err error, disconnectedSince time.Time) {
	s, isStatus := status.FromError(err)
	switch {
	case err == nil, errors.Is(err, io.EOF):
	case errors.Is(err, errOnlyTLS), errors.Is(err, errNoTLS):
		d.node.warnUnreachable(err.Error(), diagnosis.Unreachable, err.Error(), "addr", addr)
	case isStatus && s.Code() == codes.FailedPrecondition:
		d.node.warnUnreachable(s.Message(), diagnosis.RefusedByPeer, s.Message(), "addr", addr)
	case (isStatus || isNetworkError(err)) && d.kind == frameStream && d.node.shouldBeConnected(disconnectedSince, time.Now()):
		d.node.warnUnreachable(connectionErrorText(err), diagnosis.Unreachable,
			"cannot connect to the node's peer port: check that node's --peer and --advertise, the certificates of both nodes, and the network",
			"addr", addr, "error", connectionErrorText(err))
	case isStatus, isNetworkError(err):
		t.Log.Debug("peer: a connection ended", "node", d.node.name, "addr", addr, "carries", d.kind.String(), "error", err)
	default:
		d.node.warnUnreachable(err.Error(), diagnosis.UnfitPeer, err.Error(), "addr", addr)
	}
}

// connectionErrorText returns the text of err, which comes from a connection, without the words that gRPC puts
// before the cause. err must not be nil.
func connectionErrorText(err error) string {
	text := status.Convert(err).Message()
	for _, prefix := range []string{"authentication handshake failed: ", "error reading server preface: "} {
		if _, rest, ok := strings.Cut(text, prefix); ok {
			return strings.TrimSuffix(rest, `"`)
		}
	}
	return text
}

// An UnreachableMember is a member that this node cannot connect to, although its process should run.
type UnreachableMember struct{ Name, Addr, Reason string }

// UnreachableMembers returns the members that this node cannot connect to, sorted by name, each with the reason; nil if there are
// none. A member that refuses this node is listed at once, a member that does not answer only after a second or two
// (connectGrace). So nil does not mean that this node is connected to all members. It locks t.mu and each node's mu.
func (t *Transport) UnreachableMembers() (all []UnreachableMember) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(t.nodes)) {
		n := t.nodes[name]
		n.mu.Lock()
		if n.listed && n.unreachableReason != "" {
			all = append(all, UnreachableMember{name, n.addr, n.unreachableReason})
		}
		n.mu.Unlock()
	}
	return all
}

// warnUnreachable keeps cause, why this node cannot connect to n, for UnreachableMembers, and reports the incident i to the log,
// with reason as its text and args as further keys and values. The next stream that this node opens to n clears the cause. n.mu
// must not be held.
func (n *node) warnUnreachable(cause string, i diagnosis.Incident, reason string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.unreachableReason = cause
	n.warned = n.transport.report(i, n.name, reason, args...) || n.warned
}

// logReached logs that this node has opened a stream to n at addr, if the last that the log says of n is that it could not. n.mu must
// not be held.
func (n *node) logReached(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.warned {
		n.warned = false
		n.transport.incidents.Note(diagnosis.ReachedAgain, "node", n.name, "addr", addr)
	}
}

// isNetworkError reports whether err is an error of the network, such as a refused connection, or a timeout. It returns
// false for a gRPC status.
func isNetworkError(err error) bool {
	var network interface{ Timeout() bool }
	return errors.As(err, &network)
}

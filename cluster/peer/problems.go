package peer

import (
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/internal/throttle"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// A problemLog logs what keeps two nodes apart: the same problem of the same node once a minute. It also counts refused nodes.
type problemLog struct {
	log   *slog.Logger
	lines throttle.Set // by node and reason

	mu       sync.Mutex        // guards refusals
	refusals map[string]uint64 // by reason
}

const logInterval = time.Minute

// warn logs a warning with msg, the name of a node, the reason and further attributes, as slog takes them. Nothing is
// logged if there was a line with the same node and reason within the last minute, even if msg or args differ. If there
// are more than throttle.MaxNames at a time, all others share one line a minute. warn reports whether it logged.
func (l *problemLog) warn(msg, node, reason string, args ...any) (logged bool) {
	due := l.lines.Count(node+" "+reason, "", time.Now(), logInterval) > 0
	if due {
		l.log.Warn("peer: "+msg, append([]any{"node", node, "reason", reason}, args...)...)
	}
	return due
}

// logRefusal logs and counts that this node refuses a stream that another one has dialled. It does not refuse the
// stream: the caller does, by returning err to gRPC. h is the hello of the other node, and err what acceptHello has
// returned.
func (t *Transport) logRefusal(h *peerv1.Hello, err error) {
	reason := "hello"
	if u := (*helloError)(nil); errors.As(err, &u) {
		reason = u.reason
	}
	t.problems.mu.Lock()
	if t.problems.refusals == nil {
		t.problems.refusals = make(map[string]uint64)
	}
	t.problems.refusals[reason]++
	t.problems.mu.Unlock()
	t.problems.warn("a node is refused", truncate(h.GetName()), status.Convert(err).Message(), "cause", reason)
}

// Refusals returns how many streams of other nodes this node has refused since it started, by reason: "protocol",
// "key_file", "name_taken", "other_node" or, for an invalid hello, "hello". A refused node tries again and again, and
// each attempt counts. The map belongs to the caller; it is nil if there were none.
func (t *Transport) Refusals() map[string]uint64 {
	t.problems.mu.Lock()
	defer t.problems.mu.Unlock()
	return maps.Clone(t.problems.refusals)
}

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
		d.node.warnUnreachable(err.Error(), "a member cannot be reached", err.Error(), "addr", addr)
	case isStatus && s.Code() == codes.FailedPrecondition:
		d.node.warnUnreachable(s.Message(), "a node refuses this one", s.Message(), "addr", addr)
	case (isStatus || isNetworkError(err)) && d.kind == frameStream && d.node.shouldBeConnected(disconnectedSince, time.Now()):
		d.node.warnUnreachable(connectionErrorText(err), "a member cannot be reached",
			"no connection to its port for other nodes: look at its --peer and --advertise, the certificates of both, and the network",
			"addr", addr, "error", connectionErrorText(err))
	case isStatus, isNetworkError(err):
		t.Log.Debug("peer: a connection ended", "node", d.node.name, "addr", addr, "carries", d.kind.String(), "error", err)
	default:
		d.node.warnUnreachable(err.Error(), "a node is not fit to talk to", err.Error(), "addr", addr)
	}
}

// connectionErrorText returns the text of err, which comes from a connection, without the words that gRPC puts
// before the cause.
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

// UnreachableMembers returns the members that this node cannot connect to, sorted by name, each with the reason; nil
// if there are none. A member that refuses this node is listed at once, a member that does not answer only after a
// second or two (connectGrace). So nil does not mean that this node is connected to all members.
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

// warnUnreachable keeps cause, why this node cannot connect to n, for UnreachableMembers, and logs it as problemLog.warn does. The next
// stream that this node opens to n clears the cause. n.mu must not be held.
func (n *node) warnUnreachable(cause, msg, reason string, args ...any) {
	n.mu.Lock()
	n.unreachableReason = cause
	n.mu.Unlock()
	if n.transport.problems.warn(msg, n.name, reason, args...) {
		n.mu.Lock()
		n.warned = true
		n.mu.Unlock()
	}
}

// logReached logs that this node has opened a stream to n at addr, if the last that the log says of n is that it could not. n.mu must
// not be held.
func (n *node) logReached(addr string) {
	n.mu.Lock()
	warned := n.warned
	n.warned = false
	n.mu.Unlock()
	if warned {
		n.transport.Log.Info("peer: a member is reached again", "node", n.name, "addr", addr)
	}
}

// isNetworkError reports whether err is an error of the network, such as a refused connection, or a timeout. It returns
// false for a gRPC status.
func isNetworkError(err error) bool {
	var network interface{ Timeout() bool }
	return errors.As(err, &network)
}

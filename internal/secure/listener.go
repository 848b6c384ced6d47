package secure

import (
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/internal/logging/throttle"
)

// Limit returns a listener that has at most maxOpen connections at a time; 0: any number. It closes further ones at once, so that their
// clients can use another node. It logs that every 10 seconds at most, and in the same way connections that cannot be accepted, as when
// the process has no file descriptor left.
func Limit(lis net.Listener, maxOpen int, log *slog.Logger) *Limited {
	return &Limited{Listener: lis, maxOpen: int64(maxOpen), log: log}
}

// Listen returns such a listener for the guard's port, which also counts the connections that it refuses. If the port speaks plain text,
// it counts and logs clients that begin with a TLS handshake too.
func (g *Guard) Listen(lis net.Listener, maxOpen int) *Limited {
	l := Limit(lis, maxOpen, g.Log())
	l.guard = g
	return l
}

// A Limited is a listener that counts its open connections.
type Limited struct {
	net.Listener
	maxOpen      int64 // 0: any number
	log          *slog.Logger
	guard        *Guard // nil: nothing is counted
	open         atomic.Int64
	full, failed throttle.Throttle // of Accept's warnings
}

// Open returns how many connections are open.
func (l *Limited) Open() int64 { return l.open.Load() }

// warnEvery is the least time between two equal warnings of a listener.
const warnEvery = 10 * time.Second

// Accept blocks until a connection comes that fits under the limit, and returns it. Those above the limit it closes, counts and
// logs. A connection keeps its place until the caller closes it.
func (l *Limited) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			l.reportAcceptError(err)
			return nil, err
		}
		if n := l.open.Add(1); l.maxOpen == 0 || n <= l.maxOpen {
			return l.newConn(c), nil
		}
		l.open.Add(-1)
		l.count(Full)
		if l.guard != nil && !l.guard.Public {
			l.guard.rejected.add(hostOf(c.RemoteAddr().String()), Full, time.Now())
		}
		if times := l.full.Count(time.Now(), warnEvery); times > 0 {
			l.log.Warn("a port has reached its connection limit and is closing new connections: look for a client that opens too many, "+
				"or raise --max-connections",
				"address", l.Addr().String(), "cause", string(Full), "connections", l.maxOpen, "closed", times)
		}
		_ = c.Close()
	}
}

// count counts a connection that is not taken.
func (l *Limited) count(cause Cause) {
	if l.guard != nil {
		l.guard.refusals.count(cause)
	}
}

// LastAcceptError returns when the port last failed to accept a connection. It is in 1970 if it never has.
func (g *Guard) LastAcceptError() time.Time { return time.Unix(0, g.acceptFailed.Load()) }

// reportAcceptError counts err, an error of the listener's Accept, and logs it once in warnEvery at most. It ignores
// net.ErrClosed.
func (l *Limited) reportAcceptError(err error) {
	if errors.Is(err, net.ErrClosed) {
		return
	}
	l.count(NotAccepted)
	if l.guard != nil {
		l.guard.acceptFailed.Store(time.Now().UnixNano())
	}
	if times := l.failed.Count(time.Now(), warnEvery); times > 0 {
		l.log.Warn(`cannot accept connections, so new callers have to wait. If the error is "too many open files", `+
			"raise the open file limit or lower --max-connections",
			"address", l.Addr().String(), "cause", string(NotAccepted), "open", l.Open(), "attempts", times, "error", err.Error())
	}
}

package rpc

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// connections has the open connections of a server.
type connections struct {
	unread atomic.Int64 // bytes, of all of them

	mu   sync.Mutex // guards open
	open map[*fairConn]progress
}

// progress says when a client last kept up with its answers.
type progress struct {
	written int64         // bytes, at that time
	stalled time.Duration // since then
}

// A client is stalled while answers wait for it, until it has read minProgress bytes.
const (
	minProgress       = 16 << 10
	stallTimeout      = 20 * time.Second
	drainStallTimeout = 6 * time.Second // while the server shuts down
	stallCheckEvery   = 2 * time.Second
)

// add registers an open connection, so that stalled watches it until remove. It takes s.mu itself.
func (s *connections) add(c *fairConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = map[*fairConn]progress{}
	}
	s.open[c] = progress{}
}

func (s *connections) remove(c *fairConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c)
}

// closeStalled blocks until ctx ends, and meanwhile closes the connections of clients that have not read their answers for
// stallTimeout. Once draining is closed, as the server shuts down, drainStallTimeout counts instead and log gets a warning. It
// takes s.mu itself.
//
// TCP_USER_TIMEOUT ends a client that leaves its socket unread, but not one that keeps the window of HTTP/2 closed. Four of
// those would hold all of maxAllUnread for good, and one would hold up a shutdown until its deadline.
func (s *connections) closeStalled(ctx context.Context, draining <-chan struct{}, log *slog.Logger) {
	tick := time.NewTicker(stallCheckEvery)
	defer tick.Stop()
	for shutdown := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-draining:
			shutdown, draining = true, nil
		case <-tick.C:
			stalled := s.stalled(shutdown)
			if shutdown && len(stalled) > 0 {
				log.Warn("disconnected clients that were not reading their responses", "connections", len(stalled))
			}
			for _, c := range stalled {
				_ = c.Close()
			}
		}
	}
}

// stalled notes the progress of all clients, and returns those that are stalled for too long. Call it every stallCheckEvery.
// shutdown says that the server shuts down, which shortens the time allowed. It takes s.mu itself, and the caller closes the
// connections.
//
// A single write may take long for a client that is only slow, and the system alone sees that client's progress. So a
// connection that is in a write is left to TCP_USER_TIMEOUT, except in a shutdown.
func (s *connections) stalled(shutdown bool) (stalled []*fairConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, p := range s.open {
		writing, written := c.writes.Load()%2 == 1, c.written.Load()
		waiting := writing || c.unread.bytes.Load() > 0
		if !waiting || written-p.written >= minProgress {
			s.open[c] = progress{written: written}
			continue
		}
		if shutdown && p.stalled >= drainStallTimeout || !writing && p.stalled >= stallTimeout {
			stalled = append(stalled, c)
		}
		p.stalled += stallCheckEvery
		s.open[c] = p
	}
	return stalled
}

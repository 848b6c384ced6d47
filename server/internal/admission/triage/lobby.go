package triage

import (
	"net/netip"
	"slices"
	"time"
)

const (
	maxLobby = 1024 // connections; further ones wait in the kernel
	// A connection that has waited this long is no longer overtaken by newer ones of its host.
	maxOvertaken = 2 * time.Second
)

// A need says how soon a connection should be served.
type need uint8

const (
	ordinary  need = iota // it has a check or an acquisition, or it is too early to tell
	urgent                // it has another request
	abandoned             // its client has given up, and has sent nothing that is still useful
)

// A connection is what a lobby holds.
type connection interface {
	examine() need
	close()
}

// A lobby has the connections that were accepted and are not served yet. The zero value is empty.
type lobby[C connection] struct {
	size        int
	urgent      []C
	turns       []*hostConns[C] // the next host comes first
	byHost      map[netip.Addr]*hostConns[C]
	abandonedAt time.Time // when it last closed an abandoned connection
}

type hostConns[C any] struct {
	host  netip.Addr
	conns []waiting[C] // oldest first
}

type waiting[C any] struct {
	conn  C
	since time.Time
}

func (l *lobby[C]) isFull() bool { return l.size >= maxLobby }

// add adds a new connection. It also examines the host's oldest ones again, whose clients may have
// given up or sent their request since.
func (l *lobby[C]) add(conn C, host netip.Addr, now time.Time) {
	l.size++
	if l.dispose(conn, now) {
		return
	}
	h := l.connsOf(host)
	for len(h.conns) > 0 && l.dispose(h.conns[0].conn, now) {
		h.conns = h.conns[1:]
	}
	h.conns = append(h.conns, waiting[C]{conn, now})
}

// dispose closes an abandoned connection, or queues an urgent one. It returns false for any other.
func (l *lobby[C]) dispose(conn C, now time.Time) bool {
	switch conn.examine() {
	case abandoned:
		conn.close()
		l.size--
		l.abandonedAt = now
	case urgent:
		l.urgent = append(l.urgent, conn)
	case ordinary:
		return false
	}
	return true
}

func (l *lobby[C]) connsOf(host netip.Addr) *hostConns[C] {
	h := l.byHost[host]
	if h == nil {
		if l.byHost == nil {
			l.byHost = make(map[netip.Addr]*hostConns[C])
		}
		h = &hostConns[C]{host: host}
		l.byHost[host], l.turns = h, append(l.turns, h)
	}
	return h
}

// next removes and returns the connection to serve next.
func (l *lobby[C]) next(now time.Time) (conn C, found bool) {
	for len(l.urgent) == 0 && len(l.turns) > 0 {
		if conn = l.takeTurn(now); !l.dispose(conn, now) {
			l.size--
			return conn, true
		}
	}
	if len(l.urgent) == 0 {
		return conn, false
	}
	conn, l.urgent = l.urgent[0], l.urgent[1:]
	l.size--
	return conn, true
}

// takeTurn takes a connection from the next host's list.
func (l *lobby[C]) takeTurn(now time.Time) C {
	h := l.turns[0]
	i := len(h.conns) - 1
	if now.Sub(h.conns[0].since) >= maxOvertaken {
		i = 0
	}
	conn := h.conns[i].conn
	h.conns = slices.Delete(h.conns, i, i+1)
	if l.turns = l.turns[1:]; len(h.conns) > 0 {
		l.turns = append(l.turns, h)
	} else {
		delete(l.byHost, h.host)
	}
	return conn
}

// close closes all connections.
func (l *lobby[C]) close() {
	for _, conn := range l.urgent {
		conn.close()
	}
	for _, h := range l.turns {
		for _, w := range h.conns {
			w.conn.close()
		}
	}
	*l = lobby[C]{}
}

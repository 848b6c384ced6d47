package secure

import (
	"context"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// handshakeRecord is the first byte of a TLS connection. One in plain text begins with a letter, as HTTP does.
const handshakeRecord = 0x16

// DetectTLS waits for the first byte of a caller of a port that takes TLS and plain text, and reports whether it begins a TLS
// handshake. The connection that it returns reads that byte again. If nothing comes before ctx ends, or the client closes the
// connection, DetectTLS closes raw and returns an error.
func DetectTLS(ctx context.Context, raw net.Conn) (conn net.Conn, encrypted bool, err error) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	first := make([]byte, 1)
	_, err = io.ReadFull(raw, first)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = raw.Close()
		return nil, false, err
	}
	return &Prefixed{Conn: raw, First: first}, first[0] == handshakeRecord, nil
}

// Prefixed is a connection that first returns bytes that were read ahead. Without it the next reader would miss them, and every
// connection to a port that takes both TLS and plain text would fail.
type Prefixed struct {
	net.Conn
	First []byte
}

func (c *Prefixed) Read(p []byte) (int, error) {
	if len(c.First) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.First)
	c.First = c.First[n:]
	return n, nil
}

// CloseWrite closes the sending side: see [CloseWrite].
func (c *Prefixed) CloseWrite() error { return CloseWrite(c.Conn) }

// PlainCallers returns the hosts, sorted, that speak plain text to a port for gateways that takes TLS too, or did within the last ten
// minutes: those without open connections may come back. Beyond twenty hosts the rest are "others".
func (g *Guard) PlainCallers() []string {
	g.plain.mu.Lock()
	defer g.plain.mu.Unlock()
	g.plain.forgetLocked()
	return slices.Sorted(maps.Keys(g.plain.hosts))
}

const (
	plainFor      = 10 * time.Minute
	maxPlainHosts = 20
)

// plainCallers are the hosts that speak plain text to a port.
type plainCallers struct {
	mu    sync.Mutex // guards the rest
	hosts map[string]*plainHost
}

type plainHost struct {
	open int       // connections
	last time.Time // when one was opened or closed
}

// enter counts an open connection from the host of an address, until the caller calls leave, exactly once. Beyond maxPlainHosts
// hosts it counts for "others". Both enter and leave lock p.mu.
func (p *plainCallers) enter(from net.Addr) (leave func()) {
	host := hostOf(from.String())
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forgetLocked()
	if p.hosts[host] == nil && len(p.hosts) >= maxPlainHosts {
		host = "others"
	}
	of := p.hosts[host]
	if of == nil {
		if p.hosts == nil {
			p.hosts = make(map[string]*plainHost)
		}
		of = new(plainHost)
		p.hosts[host] = of
	}
	of.open, of.last = of.open+1, time.Now()
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		of.open, of.last = of.open-1, time.Now()
	}
}

// forgetLocked removes the hosts that had no connection for plainFor.
func (p *plainCallers) forgetLocked() {
	maps.DeleteFunc(p.hosts, func(_ string, of *plainHost) bool { return of.open == 0 && time.Since(of.last) > plainFor })
}

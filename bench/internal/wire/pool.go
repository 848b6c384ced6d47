package wire

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"
)

// maxDials limits concurrent dials. They don't wait for the server's process, so there are only more
// if this process is short of CPU time, and then all of them would time out.
const maxDials = 16

// A Pool is a Client with keep-alive HTTP/1.1 connections. Like nginx, it reuses the connection
// that was used last, connects if none is idle, and closes a connection when its call times out.
//
// A call that has no connection after half of its time counts as timed out, and is not sent. Otherwise
// a pool that has once fallen behind would lose a connection with every call, however fast the server is.
type Pool struct {
	dialer  net.Dialer
	address string
	slots   chan struct{} // has an element for each connection in use
	dials   chan struct{} // and for each that is being opened

	mu   sync.Mutex // guards idle
	idle []*httpConn
}

// NewPool returns an empty pool of at most size connections. Further calls wait for a connection.
func NewPool(dialer net.Dialer, address string, size int) *Pool {
	dialer.KeepAlive = -1 // saves system calls on each new connection
	return &Pool{dialer: dialer, address: address, slots: make(chan struct{}, size), dials: make(chan struct{}, maxDials)}
}

// Fill opens all connections of a new pool. It sends call over each of them, because a node soon
// closes a connection that has never had a request. It ignores call.Done.
func (p *Pool) Fill(ctx context.Context, call Call) error {
	for range cap(p.slots) {
		conn, err := p.dial(ctx, call.Deadline)
		if err != nil {
			return err
		}
		if _, err := p.use(conn, &call); err != nil {
			return err
		}
	}
	return nil
}

// Send implements Client.
func (p *Pool) Send(call Call) {
	sendBy := call.Deadline.Add(-time.Until(call.Deadline) / 2)
	go func() { call.finish(p.roundTrip(&call, sendBy)) }()
}

// Close implements Client.
func (p *Pool) Close() {
	for conn := p.takeIdle(); conn != nil; conn = p.takeIdle() {
		_ = conn.socket.Close()
	}
}

func (p *Pool) roundTrip(call *Call, sendBy time.Time) (_ Outcome, err error) {
	if !acquire(p.slots, sendBy) {
		return TimedOut, nil
	}
	defer func() { <-p.slots }()
	conn := p.takeIdle()
	if conn == nil {
		if !acquire(p.dials, sendBy) {
			return TimedOut, nil
		}
		if conn = p.takeIdle(); conn == nil {
			conn, err = p.dial(context.Background(), call.Deadline)
		}
		if <-p.dials; err != nil {
			return Failed, err
		}
	}
	if time.Until(sendBy) <= 0 {
		p.putIdle(conn)
		return TimedOut, nil
	}
	return p.use(conn, call)
}

func acquire(semaphore chan<- struct{}, by time.Time) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-time.After(time.Until(by)):
		return false
	}
}

// use makes the call, and then closes the connection or adds it to the idle ones.
func (p *Pool) use(conn *httpConn, call *Call) (Outcome, error) {
	response, err := conn.exchange(call)
	if err != nil || response.last {
		_ = conn.socket.Close()
	} else {
		p.putIdle(conn)
	}
	if err != nil {
		return Failed, err
	}
	return response.outcome(call)
}

func (p *Pool) putIdle(conn *httpConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, conn)
}

// takeIdle returns nil if no connection is idle.
func (p *Pool) takeIdle() (conn *httpConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		conn, p.idle = p.idle[last], p.idle[:last]
	}
	return conn
}

func (p *Pool) dial(ctx context.Context, deadline time.Time) (*httpConn, error) {
	dialer := p.dialer
	dialer.Deadline = deadline
	socket, err := dialer.DialContext(ctx, "tcp", p.address)
	if err != nil {
		return nil, err
	}
	return &httpConn{socket: socket, in: bufio.NewReaderSize(socket, 1024)}, nil
}

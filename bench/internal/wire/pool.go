package wire

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"
)

// A Pool is a Client with keep-alive HTTP/1.1 connections. Like nginx, it reuses the connection
// that was used last, connects if none is idle, and closes a connection when its call times out.
type Pool struct {
	dialer  net.Dialer
	address string
	slots   chan struct{} // has an element for each connection in use

	mu   sync.Mutex // guards idle
	idle []*httpConn
}

// NewPool returns an empty pool of at most size connections. Further calls wait for a connection.
func NewPool(dialer net.Dialer, address string, size int) *Pool {
	dialer.KeepAlive = -1 // saves system calls on each new connection
	return &Pool{dialer: dialer, address: address, slots: make(chan struct{}, size)}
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
	go func() { call.finish(p.roundTrip(&call)) }()
}

// Close implements Client.
func (p *Pool) Close() {
	for conn := p.takeIdle(); conn != nil; conn = p.takeIdle() {
		_ = conn.socket.Close()
	}
}

func (p *Pool) roundTrip(call *Call) (_ Outcome, err error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-time.After(time.Until(call.Deadline)):
		return TimedOut, nil
	}
	if time.Until(call.Deadline) <= 0 { // sending it would only cost a connection
		return TimedOut, nil
	}
	conn := p.takeIdle()
	if conn == nil {
		if conn, err = p.dial(context.Background(), call.Deadline); err != nil {
			return Failed, err
		}
	}
	return p.use(conn, call)
}

// use makes the call, and then closes the connection or adds it to the idle ones.
func (p *Pool) use(conn *httpConn, call *Call) (Outcome, error) {
	response, err := conn.exchange(call)
	if err != nil || response.last {
		_ = conn.socket.Close()
	} else {
		p.mu.Lock()
		p.idle = append(p.idle, conn)
		p.mu.Unlock()
	}
	if err != nil {
		return Failed, err
	}
	return response.outcome(call)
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

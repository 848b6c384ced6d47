package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/overten/sluice/bench/internal/gateway"
	"github.com/overten/sluice/bench/internal/process"
)

// What misuses the node's port, and for how long.
const (
	hostileFor      = time.Minute
	idleConnections = 10_000                // that say hello and then nothing
	deafClients     = 50                    // that ask and never read
	deafCalls       = 20_000                // of each: more than a connection may have at a time
	garbageEvery    = time.Millisecond      // a connection with random bytes
	headersEvery    = 20 * time.Millisecond // one with oversized headers
)

// hostile lets clients misuse the gateways' port of a node, from a process of their own.
func hostile(ctx context.Context, s *stage) error {
	n := s.victim()
	clients, err := process.Start(ctx, hostileCommand, n.Address())
	if err != nil {
		return err
	}
	waited := gateway.Wait(ctx, hostileFor)
	did, stopped := clients.Result()
	memory, err := process.ReadMemory(n.PID())
	s.say("%s; %s had %d MiB at most", did, n.Name, memory.Peak>>20)
	return errors.Join(waited, stopped, err)
}

// enemies are the clients that misuse a node. Their connections end with their process.
type enemies struct {
	address                 string
	closed, deaf            atomic.Int64
	garbage, headers, unmet atomic.Int64
}

// beHostile misuses the node at address until the parent stops this process, and then prints what it did.
func beHostile(address string) error {
	e := &enemies{address: address}
	// Linux gives odd ports to sockets that bind, and even ones to those that only connect. If the idle connections took most of
	// the even ones, the search for a free port would take half of the machine's CPU time, and starve the node.
	bound := &net.TCPAddr{}
	for i := range idleConnections {
		c, err := e.greet(bound)
		if err != nil {
			return fmt.Errorf("after %d idle connections (see ulimit -n): %w", i, err)
		}
		_ = c.(*net.TCPConn).SetLinger(0) // a port in TIME_WAIT couldn't be bound in the next run
		go func() {
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
			e.closed.Add(1)
		}()
	}
	checks := encodeChecks(deafCalls)
	for range deafClients {
		go e.askAndNeverRead(checks)
	}
	go every(garbageEvery, e.talkGarbage)
	go every(headersEvery, e.sendHeaders)
	process.Hold("ready")
	fmt.Printf("%d idle connections, of which the node closed %d; %d that never read, %d with garbage, %d with oversized headers; %d could not connect\n",
		idleConnections, e.closed.Load(), e.deaf.Load(), e.garbage.Load(), e.headers.Load(), e.unmet.Load())
	return nil
}

// dial connects to the node. It binds the socket to local first, unless that is nil.
func (e *enemies) dial(local net.Addr) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: local, Timeout: 5 * time.Second}
	c, err := dialer.Dial("tcp", e.address)
	if err != nil {
		e.unmet.Add(1)
	}
	return c, err
}

// greet connects as a client of gRPC does.
func (e *enemies) greet(local net.Addr) (net.Conn, error) {
	c, err := e.dial(local)
	if err != nil {
		return nil, err
	}
	if _, err := io.WriteString(c, http2.ClientPreface); err != nil {
		return nil, err
	}
	return c, http2.NewFramer(c, nil).WriteSettings()
}

// askAndNeverRead sends checks and reads no answers, until the node reads no more. It keeps the connection, and opens another
// one when the node has closed it.
func (e *enemies) askAndNeverRead(checks []byte) {
	for {
		c, err := e.greet(nil)
		if err != nil {
			return
		}
		_ = c.(*net.TCPConn).SetReadBuffer(4096)
		e.deaf.Add(1)
		_ = c.SetWriteDeadline(time.Now().Add(hostileFor))
		_, err = c.Write(checks)
		for err == nil { // only a write shows whether the node has closed the connection
			time.Sleep(time.Second)
			_ = c.SetWriteDeadline(time.Now().Add(hostileFor))
			err = http2.NewFramer(c, nil).WriteSettingsAck()
		}
		_ = c.Close()
	}
}

// encodeChecks returns the frames of n checks. Writing them one at a time would take more CPU time than the node has left.
func encodeChecks(n uint32) []byte {
	var b bytes.Buffer // which never fails
	framer := http2.NewFramer(&b, nil)
	for id := uint32(1); id < 2*n; id += 2 {
		_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: checkHeader, EndHeaders: true})
		_ = framer.WriteData(id, true, []byte{0, 0, 0, 0, 6, 0x0a, 4, 's', 'l', 'o', 'w'})
	}
	return b.Bytes()
}

// talkGarbage sends random bytes.
func (e *enemies) talkGarbage() {
	c, err := e.dial(nil)
	if err != nil {
		return
	}
	defer c.Close()
	e.garbage.Add(1)
	b := make([]byte, 512)
	_, _ = rand.Read(b)
	_, _ = c.Write(b)
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, _ = io.Copy(io.Discard, c)
}

// sendHeaders sends a header as large as a frame, in frame after frame that continue it.
func (e *enemies) sendHeaders() {
	c, err := e.greet(nil)
	if err != nil {
		return
	}
	defer c.Close()
	e.headers.Add(1)
	framer := http2.NewFramer(c, nil)
	block := slices.Concat(checkHeader, filler)
	_ = c.SetDeadline(time.Now().Add(time.Second))
	err = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block})
	for n := 0; n < 100 && err == nil; n++ {
		err = framer.WriteContinuation(1, n == 99, filler)
	}
	_, _ = io.Copy(io.Discard, c)
}

// every starts do in a goroutine once in each interval, and never returns. If the machine was too slow, it catches up.
func every(interval time.Duration, do func()) {
	for due := time.Now(); ; due = due.Add(interval) {
		time.Sleep(time.Until(due))
		go do()
	}
}

// checkHeader is the header block of a check, and filler a field of 12 KiB.
var (
	checkHeader = encode(":method", "POST", ":scheme", "http", ":path", "/sluice.v1.RateLimiterService/Check", ":authority", "node",
		"content-type", "application/grpc", "te", "trailers")
	filler = encode("x-filler", string(make([]byte, 12<<10)))
)

// encode returns a header block of fields, which are names and values in turns.
func encode(fields ...string) []byte {
	var b bytes.Buffer
	enc := hpack.NewEncoder(&b)
	for f := range slices.Chunk(fields, 2) {
		_ = enc.WriteField(hpack.HeaderField{Name: f[0], Value: f[1], Sensitive: true}) // a buffer never fails
	}
	return b.Bytes()
}

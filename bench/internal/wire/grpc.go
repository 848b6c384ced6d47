package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
)

const (
	defaultWindow = 1<<16 - 1 // HTTP/2's initial flow control window, in bytes
	prefixLength  = 5         // of a gRPC message: the compression flag and the length
)

// GRPC is a Client for unary calls over one HTTP/2 connection. Calls wait in order for a free
// stream and for flow control, and are canceled at their deadline.
//
// Each message must fit in one frame and in a stream's initial window. The client doesn't
// reconnect, so all calls fail after the connection has ended.
type GRPC struct {
	socket net.Conn

	mu         sync.Mutex // guards the fields below, and the streams
	writable   sync.Cond  // signaled when there may be something to write
	err        error      // why the connection ended
	queue      []*stream  // not sent yet
	inFlight   map[uint32]*stream
	nextID     uint32
	maxStreams uint32 // 0 until the server's settings have arrived
	sendWindow int
	pending    bytes.Buffer  // frames for the next write to the socket
	frames     *http2.Framer // writes to pending
	headers    bytes.Buffer
	compressor *hpack.Encoder // writes to headers
}

// A stream is the state of one call.
type stream struct {
	Call
	id                uint32 // 0 while it is in the queue
	request, response []byte // with gRPC's prefix
	timer             *time.Timer
	ended             bool
}

// DialGRPC connects to a gRPC server without TLS.
func DialGRPC(ctx context.Context, dialer net.Dialer, address string) (*GRPC, error) {
	socket, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	g := &GRPC{socket: socket, inFlight: map[uint32]*stream{}, nextID: 1, sendWindow: defaultWindow}
	g.writable.L = &g.mu
	g.frames = http2.NewFramer(&g.pending, nil)
	g.compressor = hpack.NewEncoder(&g.headers)
	g.pending.WriteString(http2.ClientPreface)
	_ = g.frames.WriteSettings() // writing to a buffer can't fail
	_ = g.frames.WriteWindowUpdate(0, receiveWindow-defaultWindow)
	go func() { g.abort(g.readFrames()) }()
	go func() { g.abort(g.writeFrames()) }()
	return g, nil
}

// Send implements Client.
func (g *GRPC) Send(call Call) {
	request, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, prefixLength, 64), call.Request)
	if err != nil {
		call.finish(Failed, err)
		return
	}
	binary.BigEndian.PutUint32(request[1:], uint32(len(request)-prefixLength))
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil {
		call.finish(Failed, g.err)
		return
	}
	s := &stream{Call: call, request: request}
	s.timer = time.AfterFunc(time.Until(call.Deadline), func() { g.cancel(s) })
	g.queue = append(g.queue, s)
	g.writable.Signal()
}

// Close implements Client.
func (g *GRPC) Close() { g.abort(net.ErrClosed) }

// abort closes the connection, and fails all of its calls.
func (g *GRPC) abort(err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err != nil {
		return
	}
	g.err = err
	_ = g.socket.Close()
	for _, s := range g.queue {
		g.endLocked(s, Failed, err)
	}
	for _, s := range g.inFlight {
		g.endLocked(s, Failed, err)
	}
	g.writable.Signal()
}

func (g *GRPC) cancel(s *stream) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inFlight[s.id] != nil {
		_ = g.frames.WriteRSTStream(s.id, http2.ErrCodeCancel)
		g.writable.Signal()
	}
	g.endLocked(s, TimedOut, nil)
}

func (g *GRPC) endLocked(s *stream, outcome Outcome, err error) {
	if s.ended {
		return
	}
	s.ended = true
	s.timer.Stop()
	delete(g.inFlight, s.id)
	s.finish(outcome, err)
}

// writeFrames writes to the socket until the connection ends.
func (g *GRPC) writeFrames() (err error) {
	var batch []byte
	for err == nil {
		if batch, err = g.awaitFrames(batch[:0]); err == nil {
			_, err = g.socket.Write(batch)
		}
	}
	return err
}

// awaitFrames waits until there are frames to write, and appends them to batch.
func (g *GRPC) awaitFrames(batch []byte) ([]byte, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.err == nil {
		g.drainQueueLocked(time.Now())
		if g.pending.Len() > 0 {
			return append(batch, g.pending.Next(g.pending.Len())...), nil
		}
		g.writable.Wait()
	}
	return nil, g.err
}

// drainQueueLocked opens as many streams as the server's limits allow.
func (g *GRPC) drainQueueLocked(now time.Time) {
	for len(g.queue) > 0 {
		s := g.queue[0]
		if left := s.Deadline.Sub(now); left > 0 {
			if uint32(len(g.inFlight)) >= g.maxStreams || len(s.request) > g.sendWindow {
				return
			}
			g.openLocked(s, left)
		}
		g.queue = g.queue[1:]
	}
}

func (g *GRPC) openLocked(s *stream, timeout time.Duration) {
	s.id = g.nextID
	g.nextID += 2
	g.inFlight[s.id] = s
	g.sendWindow -= len(s.request)

	g.headers.Reset()
	header := func(name, value string) { _ = g.compressor.WriteField(hpack.HeaderField{Name: name, Value: value}) }
	header(":method", "POST")
	header(":scheme", "http")
	header(":authority", "limiter")
	header(":path", s.Method)
	header("te", "trailers")
	header("content-type", "application/grpc")
	header("grpc-timeout", strconv.Itoa(millisRoundedUp(timeout))+"m")
	_ = g.frames.WriteHeaders(http2.HeadersFrameParam{StreamID: s.id, EndHeaders: true, BlockFragment: g.headers.Bytes()})
	_ = g.frames.WriteData(s.id, true, s.request)
}

func millisRoundedUp(d time.Duration) int { return int((d + time.Millisecond - 1) / time.Millisecond) }

package wire

import (
	"bufio"
	"fmt"
	"math"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/proto"
)

// receiveWindow is the connection's flow control window for responses, in bytes.
const receiveWindow = 4 << 20

// overloadedMessage is the message of rpcerror.Overloaded. It is repeated here because
// bench -before compiles this package against versions of Sluice that lack that function.
const overloadedMessage = "the node is overloaded: nothing was decided"

// readFrames handles the server's frames until the connection ends.
func (g *GRPC) readFrames() error {
	const headerTableSize = 4096 // HTTP/2's default
	in := http2.NewFramer(nil, bufio.NewReaderSize(g.socket, 32<<10))
	in.ReadMetaHeaders = hpack.NewDecoder(headerTableSize, nil)
	in.SetReuseFrames()
	var consumed uint32 // of receiveWindow
	for {
		frame, err := in.ReadFrame()
		if err != nil {
			return fmt.Errorf("reading from %s: %w", g.socket.RemoteAddr(), err)
		}
		switch f := frame.(type) {
		case *http2.GoAwayFrame:
			return fmt.Errorf("%s sent GOAWAY: %v %s", g.socket.RemoteAddr(), f.ErrCode, f.DebugData())
		case *http2.DataFrame:
			consumed += f.Length
		}
		g.mu.Lock()
		if consumed >= receiveWindow/4 {
			_ = g.frames.WriteWindowUpdate(0, consumed)
			consumed = 0
		}
		g.handleLocked(frame)
		g.mu.Unlock()
	}
}

func (g *GRPC) handleLocked(frame http2.Frame) {
	if id := frame.Header().StreamID; id == 0 {
		g.handleConnectionLocked(frame)
	} else if s := g.inFlight[id]; s != nil {
		g.handleStreamLocked(s, frame)
	}
	if len(g.queue) > 0 || g.pending.Len() > 0 {
		g.writable.Signal()
	}
}

func (g *GRPC) handleConnectionLocked(frame http2.Frame) {
	switch f := frame.(type) {
	case *http2.WindowUpdateFrame:
		g.sendWindow += int(f.Increment)
	case *http2.PingFrame:
		if !f.IsAck() {
			_ = g.frames.WritePing(true, f.Data)
		}
	case *http2.SettingsFrame:
		if f.IsAck() {
			return
		}
		if limit, ok := f.Value(http2.SettingMaxConcurrentStreams); ok {
			g.maxStreams = limit
		} else if g.maxStreams == 0 {
			g.maxStreams = math.MaxUint32
		}
		_ = g.frames.WriteSettingsAck()
	}
}

func (g *GRPC) handleStreamLocked(s *stream, frame http2.Frame) {
	switch f := frame.(type) {
	case *http2.DataFrame:
		if s.Response != nil {
			s.response = append(s.response, f.Data()...)
		}
	case *http2.MetaHeadersFrame:
		if f.StreamEnded() {
			outcome, err := s.outcome(f.Fields)
			g.endLocked(s, outcome, err)
		}
	case *http2.RSTStreamFrame:
		g.endLocked(s, Failed, http2.StreamError{StreamID: s.id, Code: f.ErrCode})
	}
}

func (s *stream) outcome(trailers []hpack.HeaderField) (Outcome, error) {
	const ok, deadlineExceeded, unavailable = "0", "4", "14"
	var code, message string
	for _, field := range trailers {
		switch field.Name {
		case "grpc-status":
			code = field.Value
		case "grpc-message":
			message = field.Value
		}
	}
	switch {
	case code == ok:
		return s.decode(s.response[min(prefixLength, len(s.response)):], proto.Unmarshal)
	case code == unavailable && message == overloadedMessage:
		return Rejected, nil
	case code == deadlineExceeded:
		return TimedOut, nil
	}
	return Failed, fmt.Errorf("gRPC status %s: %s", code, message)
}

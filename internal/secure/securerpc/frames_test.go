package securerpc

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

// memory is a connection to a buffer.
type memory struct {
	net.Conn
	bytes.Buffer
}

func (m *memory) Read(p []byte) (int, error)  { return m.Buffer.Read(p) }
func (m *memory) Write(p []byte) (int, error) { return m.Buffer.Write(p) }
func (m *memory) Close() error                { return nil }

// SetReadDeadline wakes nobody, as nobody waits.
func (m *memory) SetReadDeadline(time.Time) error { return nil }

// conversation makes what a server might send: SETTINGS, then a frame for each byte of plan.
func conversation(t testing.TB, plan []byte) []byte {
	var b bytes.Buffer
	f := http2.NewFramer(&b, nil)
	err := f.WriteSettings()
	for _, of := range plan {
		payload := bytes.Repeat([]byte{of}, int(of)*37%500)
		stream := uint32(of)*2 + 1
		switch of % 5 {
		case 0:
			err = errors.Join(err, f.WriteData(stream, of&64 != 0, payload))
		case 1:
			err = errors.Join(err, f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: payload, EndHeaders: true}))
		case 2:
			err = errors.Join(err, f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: payload}),
				f.WriteContinuation(stream, false, payload), f.WriteContinuation(stream, true, nil))
		case 3:
			err = errors.Join(err, f.WritePing(true, [8]byte{of}))
		case 4:
			err = errors.Join(err, f.WriteWindowUpdate(0, uint32(of)+1))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// framesOf reads frames as a strict client does. It returns the bytes of all but GOAWAY, and how many of
// that kind there were.
func framesOf(t testing.TB, b []byte) (others []byte, goAways int) {
	t.Helper()
	f := http2.NewFramer(io.Discard, bytes.NewReader(b))
	left := b
	for {
		frame, err := f.ReadFrame()
		if errors.Is(err, io.EOF) {
			return others, goAways
		}
		if err != nil {
			t.Fatalf("a client cannot read it: %v", err)
		}
		size := 9 + int(frame.Header().Length)
		if g, ok := frame.(*http2.GoAwayFrame); ok {
			if g.ErrCode != http2.ErrCodeNo || g.LastStreamID != 1<<31-1 || string(g.DebugData()) != reason {
				t.Fatalf("%v", g)
			}
			goAways++
		} else {
			others = append(others, left[:size]...)
		}
		left = left[size:]
	}
}

// FuzzGoAway has either end of a connection leave at some moment, however frames are cut into pieces: all
// frames arrive as they were, with one GOAWAY between two of them.
func FuzzGoAway(f *testing.F) {
	f.Add([]byte{0, 1, 2, 3, 4}, []byte{1}, uint8(0))
	f.Add([]byte{2, 2, 7}, []byte{9, 1, 200}, uint8(3))
	f.Add([]byte{12, 255}, []byte{255}, uint8(1))
	f.Add([]byte{}, []byte{8}, uint8(1))
	f.Fuzz(func(t *testing.T, plan, pieces []byte, leaveAt uint8) {
		if len(plan) > 50 || len(pieces) == 0 || slices.Max(pieces) == 0 {
			return
		}
		sent := conversation(t, plan)
		closing := conversation(t, nil) // a last frame, between two others in any case
		size := func(i int) int { return int(pieces[i%len(pieces)]) }

		var wire memory
		server := &serverConn{Conn: &wire}
		all := append(slices.Clone(sent), closing...)
		for i, left := 0, all; len(left) > 0; i++ {
			if i == int(leaveAt) {
				server.leave()
			}
			n := min(size(i), len(left))
			if written, err := server.Write(left[:n]); err != nil || written != n {
				t.Fatalf("%d of %d bytes, %v", written, n, err)
			}
			left = left[n:]
		}
		server.leave()
		server.leave()
		if got, n := framesOf(t, wire.Bytes()); !bytes.Equal(got, all) || n != 1 {
			t.Fatalf("of a server: %d times GOAWAY, the rest as it was: %v", n, bytes.Equal(got, all))
		}

		client := &clientConn{Conn: &memory{Buffer: *bytes.NewBuffer(slices.Clone(all))}}
		var read []byte
		for i := 0; ; i++ {
			if i == int(leaveAt) {
				client.leave()
			}
			p := make([]byte, size(i))
			n, err := client.Read(p)
			read = append(read, p[:n]...)
			if errors.Is(err, io.EOF) {
				break
			}
		}
		if got, n := framesOf(t, read); !bytes.Equal(got, all) || n > 1 {
			t.Fatalf("of a client: %d times GOAWAY, the rest as it was: %v", n, bytes.Equal(got, all))
		}
	})
}

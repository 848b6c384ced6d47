package gateway_test

import (
	"bytes"
	"crypto/tls"
	"io"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// beginUpload sends the headers of a POST as stream 1 of a new HTTP/2 connection.
func beginUpload(t *testing.T, s setup, key string) *http2.Framer {
	t.Helper()
	r := overTLS(t, s)
	config := r.trust.Clone()
	config.NextProtos = []string{"h2"}
	conn := tls.Client(r.dial(t), config)
	_, _ = io.WriteString(conn, http2.ClientPreface)
	frames := http2.NewFramer(conn, conn)
	_ = frames.WriteSettings()
	var head bytes.Buffer
	headers := hpack.NewEncoder(&head)
	for _, field := range [][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":authority", "x"}, {":path", "/files"}, {"authorization", "Bearer " + key},
	} {
		_ = headers.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	if err := frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: head.Bytes(), EndHeaders: true}); err != nil {
		t.Fatal(err)
	}
	return frames
}

// Some clients of HTTP/2 read the response only after they have sent everything, and would wait forever if their
// stream ended earlier. The gateway lets them send.
func TestRefusedUploadOverHTTP2(t *testing.T) {
	frames := beginUpload(t, setup{network: loopback{}}, suspended)
	left, window := 5_000_000, map[uint32]int{0: 65535}
	for ended := false; !ended || left > 0; {
		f, err := frames.ReadFrame()
		if err != nil {
			t.Fatalf("with %d bytes to send: %v", left, err)
		}
		switch f := f.(type) {
		case *http2.SettingsFrame:
			if size, ok := f.Value(http2.SettingInitialWindowSize); ok {
				window[1] += int(size)
			}
		case *http2.WindowUpdateFrame:
			window[f.StreamID] += int(f.Increment)
		case *http2.RSTStreamFrame:
			t.Fatalf("the stream was reset with %d bytes to send: %v", left, f.ErrCode)
		case *http2.DataFrame:
			ended = f.StreamEnded()
		}
		for n := 1; n > 0 && left > 0; {
			n = min(left, window[0], window[1], 16384)
			if n > 0 {
				left, window[0], window[1] = left-n, window[0]-n, window[1]-n
				if err := frames.WriteData(1, left == 0, make([]byte, n)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// The same clients overlook the reset of a stream whose upload the API has rejected, but not a GOAWAY.
func TestUploadThatTheAPIRejectsEndsTheHTTP2Connection(t *testing.T) {
	network := loopback{}
	api := startRawUpstream(t, network, "HTTP/1.1 413 Too Large\r\nContent-Length: 0\r\n\r\n")
	frames := beginUpload(t, setup{network: network, at: api}, enterprise)
	if err := frames.WriteData(1, false, make([]byte, 16384)); err != nil {
		t.Fatal(err)
	}
	for {
		f, err := frames.ReadFrame()
		if err != nil {
			t.Fatal(err)
		}
		switch f.(type) {
		case *http2.GoAwayFrame:
			return
		case *http2.RSTStreamFrame:
			_ = frames.WritePing(false, [8]byte{}) // a GOAWAY would come before the response to this
		case *http2.PingFrame:
			t.Fatal("only the stream was reset")
		}
	}
}

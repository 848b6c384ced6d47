package secure

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// comes is the server's end of a connection from an address.
type comes struct {
	net.Conn
	from string
}

func (c comes) RemoteAddr() net.Addr { return named(c.from) }

type named string

func (named) Network() string  { return "tcp" }
func (n named) String() string { return string(n) }

// connect has a caller at an address send text to a port, and returns what DetectTLS does.
func connect(t *testing.T, port *Limited, from, text string) (net.Conn, bool) {
	t.Helper()
	theirs, ours := net.Pipe()
	t.Cleanup(func() { _ = theirs.Close() })
	go func() { _, _ = io.WriteString(theirs, text) }()
	conn, encrypted, err := DetectTLS(t.Context(), port.newConn(comes{ours, from}))
	if err != nil {
		t.Fatal(err)
	}
	got := make([]byte, len(text))
	if _, err := io.ReadFull(conn, got); err != nil || string(got) != text {
		t.Errorf("after detection %q is read, want %q: %v", got, text, err)
	}
	return conn, encrypted
}

// Operators must know who still speaks plain text before they refuse it: hosts count while they are connected, and for ten
// minutes afterwards.
func TestPlainCallersAreRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &Guard{Cert: "c", Mode: AcceptTLS}
		port := g.Listen(nil, 0)
		want := func(hosts ...string) {
			t.Helper()
			if got := g.PlainCallers(); !slices.Equal(got, hosts) {
				t.Errorf("%q, want %q", got, hosts)
			}
		}
		if conn, encrypted := connect(t, port, "10.0.0.9:1", "\x16\x03\x01"); !encrypted {
			t.Error("a handshake is taken for plain text")
		} else {
			defer conn.Close()
		}
		want()
		if refused, _ := connect(t, port, "10.0.0.8:1", "\x16\x03\x01"); refused.Close() != nil {
			t.Error("a connection cannot be closed")
		}
		want()
		stays, _ := connect(t, port, "10.0.0.2:1", "PRI * HTTP/2.0")
		for i := range 2 {
			goes, encrypted := connect(t, port, fmt.Sprintf("10.0.0.1:%d", i), "GET / HTTP/1.1")
			if encrypted {
				t.Error("HTTP is taken for TLS")
			}
			_ = goes.Close()
			_ = goes.Close()
		}
		want("10.0.0.1", "10.0.0.2")
		time.Sleep(9 * time.Minute)
		want("10.0.0.1", "10.0.0.2")
		time.Sleep(2 * time.Minute)
		want("10.0.0.2")
		_ = stays.Close()
		want("10.0.0.2")
		time.Sleep(11 * time.Minute)
		want()
		for i := range 30 {
			conn, _ := connect(t, port, fmt.Sprintf("10.0.1.%d:1", i), "G")
			defer conn.Close()
		}
		if got := g.PlainCallers(); len(got) != 21 || got[20] != "others" {
			t.Errorf("of thirty hosts there are %q", got)
		}
	})
}

// A caller that says nothing is dropped in time.
func TestDetectionEnds(t *testing.T) {
	theirs, ours := net.Pipe()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := DetectTLS(ctx, ours); err == nil {
		t.Error("TLS or plain text was detected in nothing")
	}
	if _, err := theirs.Write([]byte("late")); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("the connection is still open: %v", err)
	}
}

package secure_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/testlog"
	"github.com/overten/sluice/internal/testkit/testwait"
)

// Behind the limit a connection once had no end for what is written: a refusal of what was too large was
// lost when the connection was closed while more came.
func TestARefusalArrivesBehindTheLimit(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{
		Handler: http.NotFoundHandler(), MaxHeaderBytes: 1 << 10, ReadHeaderTimeout: testwait.Deadline,
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug),
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(secure.Limit(inner, 10, quiet)) }()
	defer func() {
		if err := server.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		<-served
	}()
	c, err := net.Dial("tcp", inner.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testwait.Deadline))
	large := append([]byte("GET / HTTP/1.1\r\nHost: a\r\nX-Large: "), bytes.Repeat([]byte("x"), 64<<10)...)
	if _, err := c.Write(large); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(c)
	if err != nil || !bytes.HasPrefix(answer, []byte("HTTP/1.1 431 ")) {
		t.Errorf("%q, %v; want a 431 and an end", answer, err)
	}
}

// What has no such end says so.
func TestCloseWriteOfAPipe(t *testing.T) {
	pipe, end := net.Pipe()
	defer end.Close()
	c, err := secure.Limit(only{pipe}, 1, quiet).Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.(interface{ CloseWrite() error }).CloseWrite(); err == nil {
		t.Error("the end of a pipe's writing was said")
	}
}

// full is a listener of a process that has no file descriptor left.
type full struct{ net.Listener }

func (full) Accept() (net.Conn, error) { return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE} }
func (full) Addr() net.Addr            { return new(net.TCPAddr) }

// Callers who cannot be accepted wait without an answer: only the node can say why.
func TestNoFileDescriptorIsReported(t *testing.T) {
	log := new(testlog.Log)
	g, err := secure.Open(secure.Port{Name: "http"}, log.Logger(slog.LevelInfo))
	if err != nil {
		t.Fatal(err)
	}
	lis := g.Listen(full{}, 0)
	for range 3 {
		if _, err := lis.Accept(); err == nil {
			t.Fatal("a connection without a file descriptor")
		}
	}
	if text := log.String(); strings.Count(text, "level=WARN") != 1 || !strings.Contains(text, "cause=not_accepted") || !strings.Contains(text, "too many open files") {
		t.Errorf("want one warning with the cause: %s", text)
	}
	if n := g.Refusals()[secure.NotAccepted]; n != 3 {
		t.Errorf("%d attempts are counted, want 3", n)
	}
}

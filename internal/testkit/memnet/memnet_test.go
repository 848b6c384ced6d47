package memnet_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testrand"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func connect(t *testing.T) (client, server net.Conn) {
	var n memnet.Network
	l := must(n.Listen("127.0.0.1:0"))
	return must(n.Dial(t.Context(), l.Addr().String())), must(l.Accept())
}

func TestBytesArriveInOrderBeforeEOF(t *testing.T) {
	client, server := connect(t)
	sent, random := make([]byte, 3*memnet.BufferSize+1), testrand.New(t)
	for i := range sent {
		sent[i] = byte(random.Uint32())
	}
	go func() {
		client.Write(sent)
		client.Close()
	}()
	if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("read %d of %d bytes, or other ones: %v", len(got), len(sent), err)
	}
	if _, err := server.Write([]byte("x")); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("writing to a closed peer: %v", err)
	}
}

func TestDeadlinesFollowTheClockOfABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := connect(t)
		began := time.Now()
		client.SetReadDeadline(began.Add(time.Hour))
		client.SetWriteDeadline(began.Add(2 * time.Hour))
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != time.Hour {
			t.Errorf("read: %v after %v", err, time.Since(began))
		}
		n, err := client.Write(make([]byte, 2*memnet.BufferSize))
		if n != memnet.BufferSize || !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != 2*time.Hour {
			t.Errorf("write: %d bytes and %v after %v", n, err, time.Since(began))
		}
	})
}

func TestPortsFailAsRealOnesDo(t *testing.T) {
	var n memnet.Network
	l := must(n.Listen("127.0.0.1:0"))
	address := l.Addr().String()
	if _, err := n.Listen(address); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("listening twice: %v", err)
	}
	waiting := must(n.Dial(t.Context(), address))
	l.Close()
	if _, err := waiting.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("a connection that was never accepted: %v", err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accepting at a closed port: %v", err)
	}
	if _, err := n.Dial(t.Context(), address); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("dialing a closed port: %v", err)
	}
	if _, err := n.Listen(address); err != nil {
		t.Errorf("listening again: %v", err)
	}
}

func TestPacketsNameTheirSender(t *testing.T) {
	var n memnet.Network
	a, b := must(n.ListenPacket("127.0.0.1:1")), must(n.ListenPacket("127.0.0.1:2"))
	if err := errors.Join(a.Send([]byte("lost"), "127.0.0.1:3"), a.Send([]byte("ping"), "127.0.0.1:2")); err != nil {
		t.Fatal(err)
	}
	if p := <-b.Packets(); string(p.Data) != "ping" || p.From.String() != "127.0.0.1:1" {
		t.Errorf("got %q from %v", p.Data, p.From)
	}
}

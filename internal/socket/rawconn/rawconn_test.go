package rawconn

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// pair returns the ends of a TCP connection.
func pair(t *testing.T) (near, far *net.TCPConn) {
	t.Helper()
	lis, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	if near, err = net.DialTCP("tcp", nil, lis.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { near.Close() })
	if far, err = lis.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { far.Close() })
	return near, far
}

func TestAWriteThatOverflowsTheSocketArrivesWhole(t *testing.T) {
	near, far := pair(t)
	sent := make([]byte, 16<<20)
	rand.Read(sent)
	written := make(chan error, 1)
	go func() {
		n, err := Wrap(near).Write(sent)
		if n != len(sent) {
			err = errors.Join(err, io.ErrShortWrite)
		}
		written <- errors.Join(err, near.Close())
	}()
	got, err := io.ReadAll(Wrap(far))
	if err = errors.Join(err, <-written); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes arrived, or other ones: %v", len(got), len(sent), err)
	}
}

// The oracle is a connection of package net.
func TestResultsAreThoseOfPackageNet(t *testing.T) {
	read := func(c net.Conn) (int, error) { return c.Read(make([]byte, 8)) }
	write := func(c net.Conn) (int, error) { return c.Write(make([]byte, 8)) }
	expire := func(near, _ *net.TCPConn) { near.SetDeadline(time.Now().Add(time.Millisecond)) }
	closeNear := func(near, _ *net.TCPConn) { near.Close() }
	reset := func(_, far *net.TCPConn) {
		far.SetLinger(0)
		far.Close()
	}
	for name, test := range map[string]struct {
		prepare func(near, far *net.TCPConn)
		call    func(net.Conn) (int, error)
	}{
		"a short read":         {func(_, far *net.TCPConn) { far.Write([]byte("abc")) }, read},
		"the end":              {func(_, far *net.TCPConn) { far.Close() }, read},
		"a read that expires":  {expire, read},
		"a read after Close":   {closeNear, read},
		"a write after Close":  {closeNear, write},
		"a read after a reset": {reset, read},
		"a broken pipe":        {func(near, _ *net.TCPConn) { near.CloseWrite() }, write},
		"an empty read":        {expire, func(c net.Conn) (int, error) { return c.Read(nil) }},
		"a write that expires": {expire, func(c net.Conn) (int, error) {
			_, err := c.Write(make([]byte, 64<<20))
			return 0, err
		}},
	} {
		result := func(wrap func(net.Conn) net.Conn) string {
			near, far := pair(t)
			test.prepare(near, far)
			n, err := test.call(wrap(near))
			text := fmt.Sprintf("%d, %T %v, caused by %T", n, err, err, errors.Unwrap(err))
			return strings.NewReplacer(fmt.Sprintf("%v->%v", near.LocalAddr(), near.RemoteAddr()), "addresses").Replace(text)
		}
		if got, want := result(Wrap), result(func(c net.Conn) net.Conn { return c }); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

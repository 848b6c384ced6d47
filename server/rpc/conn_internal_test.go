package rpc

import (
	"bytes"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/racetest"
	"github.com/overten/sluice/server/decide"
)

// flood is a connection on which there is always more to read. Writes go on as long as stuck is not
// closed.
type flood struct {
	net.Conn
	stuck  chan struct{}
	asked  []int // how much each read asked for
	closed atomic.Bool
}

func (f *flood) Read(p []byte) (int, error) {
	f.asked = append(f.asked, len(p))
	for i := range p {
		p[i] = 'k'
	}
	return len(p), nil
}

func (f *flood) Write(p []byte) (int, error) {
	<-f.stuck
	return len(p), nil
}

func (f *flood) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (f *flood) Close() error {
	f.closed.Store(true)
	return nil
}

type one struct {
	net.Listener
	conn net.Conn
}

func (l one) Accept() (net.Conn, error) { return l.conn, nil }

func accept(t *testing.T, conn net.Conn) *fairConn {
	t.Helper()
	c, err := fairListener{one{conn: conn}, new(connections)}.Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c.(*fairConn)
}

func TestConnectionsTakeTurns(t *testing.T) {
	for _, c := range []struct {
		share int
		late  time.Duration
		want  int
	}{
		{minChunk, 0, 2 * minChunk},
		{readBuffer, 0, readBuffer},
		{readBuffer, longTurn, readBuffer},
		{readBuffer, longTurn + 1, readBuffer / 2},
		{minChunk, time.Second, minChunk},
	} {
		if got := nextChunk(c.share, c.late); got != c.want {
			t.Errorf("%d after %v: %d, want %d", c.share, c.late, got, c.want)
		}
	}
	f := new(flood)
	conn := accept(t, f)
	p := make([]byte, 9)
	for range 100_000 {
		if n, err := conn.Read(p); n == 0 || err != nil || !bytes.Equal(p[:n], bytes.Repeat([]byte{'k'}, n)) {
			t.Fatalf("%q, %v", p[:n], err)
		}
	}
	if f.asked[0] != minChunk {
		t.Errorf("a new connection is read %d bytes at once", f.asked[0])
	}
	for i, n := range f.asked[1:] {
		if n > 2*f.asked[i] || n > readBuffer {
			t.Errorf("read %d takes %d bytes after %d", i+1, n, f.asked[i])
		}
	}
}

func TestABlockedWritePausesReads(t *testing.T) {
	racetest.Bubble(t, func(t *testing.T) {
		f := &flood{stuck: make(chan struct{})}
		c := accept(t, f)
		go c.Write([]byte("answer"))
		synctest.Wait()
		read := func(times int) time.Duration {
			began := time.Now()
			for range times {
				if _, err := c.Read(make([]byte, readBuffer)); err != nil {
					t.Fatal(err)
				}
			}
			return time.Since(began).Truncate(time.Second)
		}
		if took := read(8); took != 0 {
			t.Errorf("the first reads waited for %v", took)
		}
		if took := read(3); took != 30*time.Second {
			t.Errorf("three further reads took %v, want 10 s each", took)
		}
		time.AfterFunc(time.Second, func() { close(f.stuck) })
		if took := read(100); took != time.Second {
			t.Errorf("reads waited for %v, want the second until the write ended", took)
		}
	})
}

// A payload that has begun starts no further calls: it takes no turns, and as much as there is.
func TestLongMessagesAreReadAtOnce(t *testing.T) {
	f := new(flood)
	c := accept(t, f)
	header, payload := make([]byte, 9), make([]byte, 16<<10)
	for range 100 {
		for _, p := range [][]byte{header, payload} {
			for len(p) > 0 {
				c.chunk = minChunk // as it is where there is much to do
				n, err := c.Read(p)
				if err != nil {
					t.Fatal(err)
				}
				p = p[n:]
			}
		}
	}
	if small := len(slices.DeleteFunc(f.asked, func(n int) bool { return n > minChunk })); small > 100 {
		t.Errorf("of 100 messages of 16 KiB %d pieces were small", small)
	}
}

func TestUnreadAnswersAreCounted(t *testing.T) {
	c := accept(t, new(flood))
	all := func() int64 { return c.all.unread.Load() }
	short := newBatchAnswer(1, nil, 10, c)
	short.buffer().Free()
	if all() != 0 {
		t.Errorf("a short answer counts %d bytes", all())
	}
	answer := newBatchAnswer(1, nil, 10_000, c)
	if all() < 10_000*resultBytes {
		t.Errorf("%d bytes are counted", all())
	}
	answer.drop()
	taken := newBatchAnswer(1, nil, 10_000, c).buffer()
	taken.Free()
	if all() != 0 {
		t.Errorf("%d bytes are counted of what was read", all())
	}
	some := newRefusals()
	refused := some[0].answer(1, decide.MaxBatch, c).buffer()
	if all() < int64(refused.Len()) {
		t.Errorf("%d bytes are counted of the answer to a refused batch, which has %d", all(), refused.Len())
	}
	refused.Free()
	var held int
	for ; !c.tooMuchUnread() && held < 1000; held++ {
		newBatchAnswer(1, nil, 100_000, c).buffer()
	}
	if held == 0 || held == 1000 || all() > maxUnread+16<<20 {
		t.Errorf("%d answers may be unread, of %d bytes", held, all())
	}
	last := newBatchAnswer(1, nil, 10_000, c)
	_ = c.Close()
	last.drop()
	if all() != 0 {
		t.Errorf("%d bytes are counted of a connection that is closed", all())
	}
}

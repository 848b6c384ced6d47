package rpc

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/secure/securerpc"
	"github.com/overten/sluice/server/internal/decide"
)

var _ securerpc.TLSWrapper = (*fairConn)(nil)

// flood is a connection on which there is always more to read. Writes go on as long as stuck is not
// closed.
type flood struct {
	net.Conn
	stuck  chan struct{}
	closed atomic.Bool
}

func (f *flood) Read(p []byte) (int, error) {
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
	c, err := Listen(one{conn: conn}).Accept()
	if err != nil {
		t.Fatal(err)
	}
	return c.(*fairConn)
}

func TestABlockedWritePausesReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &flood{stuck: make(chan struct{})}
		c := accept(t, f)
		go c.Write([]byte("answer"))
		synctest.Wait()
		read := func(times int) time.Duration {
			began := time.Now()
			for range times {
				if _, err := c.Read(make([]byte, 32<<10)); err != nil {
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

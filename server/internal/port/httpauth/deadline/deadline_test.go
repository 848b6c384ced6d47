package deadline

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
)

// play has a connection read or write while its deadline moves and its peer acts at random. It returns
// when and how each operation ended.
func play(seed uint64, writes bool, wrap func(net.Conn) net.Conn) (log []string) {
	near, far := net.Pipe()
	c, random, began := wrap(near), rand.New(rand.NewPCG(seed, 0)), time.Now()
	set, operate, respond := c.SetReadDeadline, c.Read, far.Write
	if writes {
		set, operate, respond = c.SetWriteDeadline, c.Write, far.Read
	}
	idle := make(chan struct{}, 1)
	idle <- struct{}{}
	for range 200 {
		switch random.IntN(4) {
		case 0:
			soon := time.Now().Add(time.Duration(random.IntN(10)-2)*time.Second + time.Millisecond)
			_ = set([]time.Time{{}, time.Unix(1, 0), soon, soon, soon}[random.IntN(5)])
		case 1:
			if len(idle) == 0 {
				_, _ = respond(make([]byte, 1))
			}
		case 2:
			time.Sleep(time.Duration(random.IntN(4)) * time.Second)
		case 3:
			if len(idle) > 0 {
				<-idle
				go func() {
					n, err := operate(make([]byte, 3))
					log = append(log, fmt.Sprint(time.Since(began), n, isTimeout(err)))
					idle <- struct{}{}
				}()
			}
		}
		synctest.Wait()
	}
	near.Close()
	<-idle
	return log
}

func TestOperationsEndAsOnAPlainConnection(t *testing.T) {
	random := testrand.New(t)
	synctest.Test(t, func(t *testing.T) {
		for i := range 400 {
			seed, writes := random.Uint64(), i%2 == 0
			want := play(seed, writes, func(c net.Conn) net.Conn { return c })
			got := play(seed, writes, func(c net.Conn) net.Conn { return wrap(c) })
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Fatalf("writes: %v\ngot  %q\nwant %q", writes, got, want)
			}
		}
	})
}

type countingConn struct {
	net.Conn
	applied int
}

func (c *countingConn) Read(p []byte) (int, error) { return len(p), nil }

func (c *countingConn) SetReadDeadline(time.Time) error {
	c.applied++
	return nil
}

func TestABusyConnectionKeepsItsTimer(t *testing.T) {
	inner := new(countingConn)
	c := wrap(inner)
	for range 100 {
		_ = c.SetReadDeadline(time.Now().Add(time.Minute))
		if n, err := c.Read(make([]byte, 1)); n != 1 || err != nil {
			t.Fatal(n, err)
		}
		_ = c.SetReadDeadline(time.Unix(1, 0))
		if _, err := c.Read(make([]byte, 1)); !isTimeout(err) {
			t.Fatalf("a canceled read returned %v", err)
		}
	}
	if inner.applied != 1 {
		t.Errorf("the deadline was applied %d times", inner.applied)
	}
}

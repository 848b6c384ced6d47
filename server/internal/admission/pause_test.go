package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// newPausedSocket returns the socket of a process that was stopped for 200 ms. It has 90 bytes from the
// beginning of the pause, and 10 from its end. The heartbeat hasn't run since.
func newPausedSocket(t *testing.T) (*Controller, *socket, *sender) {
	c, client := New(NewPoller()), new(sender)
	t.Cleanup(c.Close)
	socket := c.newSocket(client, func() {})
	socket.system, c.lag.stalled = client, func() {}
	c.lag.steady.Store(true)
	c.lag.beatDue.Store(int64(beatInterval))
	client.send(1, 0, 0)
	_, _ = socket.Read(make([]byte, 2))
	client.send(90, ms, 0)
	client.send(10, 199*ms, 0)
	time.Sleep(200 * ms)
	return c, socket, client
}

func TestAStreamKnowsWhichMessagesWaitedInAPause(t *testing.T) {
	for _, beatsFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, socket, client := newPausedSocket(t)
			stream, buf := Stream{node: c, socket: socket}, make([]byte, 1000)
			stream.BeforeMessage()
			if beatsFirst {
				c.lag.beat()
			}
			for range 2 { // the connection's reader is ahead of the stream
				client.send(1, ms, 0)
				_, _ = socket.Read(buf)
			}
			submit := func(timeout time.Duration) Outcome {
				r := &Request{Context: t.Context(), Flow: new(Flow), Arrived: time.Now(), Timeout: timeout, Bytes: 6} // the rest is framing
				stream.Submit(r)
				stream.BeforeMessage()
				return r.Outcome()
			}
			for i := range 5 {
				if short, long := submit(100*ms), submit(time.Second); short != Paused || long != Admitted {
					t.Errorf("beat first: %v: pair %d: %v with a short timeout, %v with a long one", beatsFirst, i, short, long)
				}
			}
			client.send(10, ms, 0)
			_, _ = socket.Read(buf)
			if got := submit(10 * ms); got != Admitted {
				t.Errorf("beat first: %v: a message from after the pause: %v", beatsFirst, got)
			}
		})
	}
}

func TestTheSystemIsAskedForArrivalsAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, _ := newPausedSocket(t)
		c.lag.beat()
		if _, known := c.lag.read(time.Now()); known {
			t.Error("the first beat has hidden the pause")
		}
		time.Sleep(2 * calmAfter)
		if _, known := c.lag.read(time.Now()); !known {
			t.Error("the pause is never forgotten")
		}
	})
}

func TestALongPauseExplainsCallsThatGetNoDecision(t *testing.T) {
	for _, test := range []struct {
		length, ago time.Duration
		want        Outcome
	}{{300 * ms, 500 * ms, Paused}, {100 * ms, 0, Admitted}, {300 * ms, calmAfter, Admitted}} {
		synctest.Test(t, func(t *testing.T) {
			c, end := New(slowPoller{}), time.Now().Add(-test.ago)
			c.lag.paused.Store(&pause{end.Add(-test.length), end})
			if got := c.WhyLate(); got != test.want {
				t.Errorf("%+v: got %v", test, got)
			}
		})
	}
}

func TestACallThatMayHaveExpiredWaitsForItsCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, socket, client := newPausedSocket(t)
		c.lag.beat()
		buf, started := make([]byte, 50), make(chan Outcome, 3)
		submit := func(ctx context.Context, timeout time.Duration) {
			r := &Request{Context: ctx, Flow: new(Flow), Arrived: time.Now(), Timeout: timeout}
			r.socketRead = socket.expectCancellation(timeout, time.Now())
			go func() { started <- c.AwaitTurn(r) }()
		}
		want := func(calls int, when string) {
			t.Helper()
			if synctest.Wait(); len(started) != calls {
				t.Errorf("%s, %d calls have stopped waiting, want %d", when, len(started), calls)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		_, _ = socket.Read(buf)
		submit(t.Context(), time.Second)
		submit(ctx, 100*ms)
		submit(t.Context(), 100*ms)
		_, _ = socket.Read(buf)
		want(1, "before the last bytes are parsed")
		cancel()
		want(2, "after a cancellation")
		client.send(1, 0, 0)
		_, _ = socket.Read(buf)
		want(3, "at the end")
	})
}

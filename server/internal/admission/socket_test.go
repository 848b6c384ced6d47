package admission

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A sender is a socket in virtual time, in which a byte arrives at each of the given times.
type sender struct {
	net.Conn
	arrivals []time.Time
	read     int
}

func (s *sender) send(bytes int, after, every time.Duration) {
	for i := range bytes {
		s.arrivals = append(s.arrivals, time.Now().Add(after+time.Duration(i)*every))
	}
}

func (s *sender) unread() (n int) {
	for s.read+n < len(s.arrivals) && !s.arrivals[s.read+n].After(time.Now()) {
		n++
	}
	return n
}

func (s *sender) sinceLastArrival() time.Duration { return time.Since(s.arrivals[s.read+s.unread()-1]) }

func (s *sender) Read(p []byte) (int, error) {
	time.Sleep(time.Until(s.arrivals[s.read]))
	n := min(s.unread(), len(p))
	s.read += n
	return n, nil
}

func TestASocketKnowsWhenItsBytesArrived(t *testing.T) {
	for name, c := range map[string]struct{ after, every, perRead time.Duration }{
		"the node keeps up":     {every: ms},
		"the node falls behind": {every: ms, perRead: 150 * ms},
		"a burst after silence": {after: time.Minute, perRead: 20 * ms},
		"a slow client":         {every: time.Second, perRead: 300 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				controller, client := New(NewPoller()), new(sender)
				defer controller.Close()
				client.send(1000, c.after, c.every)
				socket := controller.newSocket(client, func() {})
				socket.system = client
				for buf := make([]byte, 50); client.read < len(client.arrivals); time.Sleep(c.perRead) {
					n, _ := socket.Read(buf)
					for buffered := range n {
						i := client.read - 1 - buffered
						if off := socket.arrival(buffered).Sub(client.arrivals[i]); off.Abs() > 2*ms {
							t.Fatalf("the estimate for byte %d is off by %v", i, off)
						}
					}
				}
			})
		})
	}
}

func TestAStoppedProcessHasLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m lagMeter
		m.init(func() { t.Error("a punctual heartbeat reported a stall") })
		want := func(when string, after, lag time.Duration, known bool) {
			t.Helper()
			if got, gotKnown := m.read(time.Now().Add(after)); got != lag || gotKnown != known {
				t.Errorf("%s: lag %v, known %v", when, got, gotKnown)
			}
		}
		want("at first", 0, 0, false)
		time.Sleep(2*beatInterval - ms)
		want("while it runs", 0, 0, true)
		want("after a stop", 301*ms, 300*ms, true)
		m.startPolling(time.Now())
		time.Sleep(50 * ms)
		want("during a long round", 0, 50*ms, true)
		m.stopPolling()
		time.Sleep(time.Minute)
		want("after an idle minute", 0, 0, false)
	})
}

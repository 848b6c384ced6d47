package triage

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testrand"
)

type fakeConn struct {
	name           string
	need           need
	closed, served int
}

func (c *fakeConn) examine() need { return c.need }
func (c *fakeConn) close()        { c.closed++ }

var (
	start        = time.Unix(1e9, 0)
	flood, quiet = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
)

func wantOrder(t *testing.T, l *lobby[*fakeConn], now time.Time, want ...string) {
	t.Helper()
	var got []string
	for conn, found := l.next(now); found; conn, found = l.next(now) {
		got = append(got, conn.name)
	}
	if !slices.Equal(got, want) {
		t.Errorf("served %q, want %q", got, want)
	}
}

func TestUrgentConnectionsGoFirstAndHostsTakeTurns(t *testing.T) {
	var l lobby[*fakeConn]
	l.add(&fakeConn{name: "old"}, flood, start)
	l.add(&fakeConn{name: "quiet"}, quiet, start)
	l.add(&fakeConn{name: "probe", need: urgent}, flood, start)
	l.add(&fakeConn{name: "dead", need: abandoned}, flood, start)
	l.add(&fakeConn{name: "newer"}, flood, start)
	l.add(&fakeConn{name: "newest"}, flood, start)
	wantOrder(t, &l, start, "probe", "newest", "quiet", "newer", "old")
}

func TestAProbeIsFoundIfItsRequestArrivesLate(t *testing.T) {
	var l lobby[*fakeConn]
	dead, probe := &fakeConn{name: "dead"}, &fakeConn{name: "probe"}
	l.add(dead, flood, start)
	l.add(probe, flood, start)
	dead.need, probe.need = abandoned, urgent
	l.add(&fakeConn{name: "new"}, flood, start)
	wantOrder(t, &l, start, "probe", "new")
}

func TestAPatientClientIsNotOvertakenForever(t *testing.T) {
	var l lobby[*fakeConn]
	later := start.Add(maxOvertaken)
	l.add(&fakeConn{name: "patient"}, flood, start)
	l.add(&fakeConn{name: "newer"}, flood, later)
	l.add(&fakeConn{name: "newest"}, flood, later)
	wantOrder(t, &l, later, "patient", "newest", "newer")
}

func TestEveryConnectionIsServedOrClosedOnce(t *testing.T) {
	random, now := testrand.New(t), start
	var l lobby[*fakeConn]
	var all []*fakeConn
	for range 3000 {
		now = now.Add(time.Duration(random.IntN(50)) * time.Millisecond)
		conn := &fakeConn{need: need(random.IntN(9) / 4)}
		all = append(all, conn)
		l.add(conn, netip.AddrFrom4([4]byte{192, 0, 2, byte(random.IntN(5))}), now)
		if other := all[random.IntN(len(all))]; other.need == ordinary {
			other.need = need(random.IntN(3))
		}
		if random.IntN(3) > 0 {
			if conn, found := l.next(now); found {
				conn.served++
			}
		}
		waiting := 0
		for _, c := range all {
			if waiting += 1 - c.served - c.closed; c.closed > 0 && c.need != abandoned {
				t.Fatalf("a waiting client was cut off: %+v", c)
			}
		}
		if l.size != waiting {
			t.Fatalf("the lobby counts %d connections, and has %d", l.size, waiting)
		}
	}
	l.close()
	for i, c := range all {
		if c.served+c.closed != 1 {
			t.Fatalf("connection %d: %+v", i, c)
		}
	}
}

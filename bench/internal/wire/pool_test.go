package wire

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

type connCounts struct{ opened, closed atomic.Int32 }

func fakeAuth(w http.ResponseWriter, r *http.Request) {
	switch r.Header.Get("Authorization") {
	case "Bearer overloaded":
		w.Header().Set("X-Sluice-Overloaded", "1")
		http.Error(w, "overloaded", http.StatusServiceUnavailable)
	case "Bearer down":
		http.Error(w, "down", http.StatusServiceUnavailable)
	case "Bearer last":
		w.Header().Set("Connection", "close")
	case "Bearer hang":
		<-r.Context().Done()
	}
}

func filledPool(t *testing.T, size int) (*Pool, *connCounts) {
	server, counts := httptest.NewUnstartedServer(http.HandlerFunc(fakeAuth)), new(connCounts)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			counts.opened.Add(1)
		case http.StateClosed:
			counts.closed.Add(1)
		}
	}
	server.Start()
	t.Cleanup(server.Close)
	pool := NewPool(net.Dialer{}, server.Listener.Addr().String(), size)
	t.Cleanup(pool.Close)
	if err := pool.Fill(t.Context(), auth("good", testwait.Deadline)); err != nil {
		t.Fatal(err)
	}
	return pool, counts
}

func auth(key string, timeout time.Duration) Call {
	return Call{Method: "/v1/auth", Key: key, Deadline: time.Now().Add(timeout)}
}

func TestPoolReusesConnections(t *testing.T) {
	pool, counts := filledPool(t, 3)
	for key, want := range map[string]Outcome{"good": Served, "overloaded": Rejected, "down": Failed} {
		sendCopies(t, pool, auth(key, testwait.Deadline), 20)(want)
	}
	if got := counts.opened.Load(); got != 3 {
		t.Errorf("%d connections, want 3", got)
	}
}

func TestPoolReplacesConnections(t *testing.T) {
	pool, counts := filledPool(t, 1)
	testwait.Until(t, "a timeout closes the connection", func() bool {
		sendCopies(t, pool, auth("hang", 10*time.Millisecond), 1)(TimedOut)
		return counts.closed.Load() > 0
	})
	sendCopies(t, pool, auth("last", testwait.Deadline), 3)(Served)
}

func TestALateCallCostsNoConnection(t *testing.T) {
	pool, _ := filledPool(t, 1)
	for range 10 {
		outcome, err := pool.roundTrip(new(auth("last", testwait.Deadline)), time.Now())
		if outcome != TimedOut || err != nil || len(pool.idle) != 1 {
			t.Fatalf("got %v and %v, with %d idle connections", outcome, err, len(pool.idle))
		}
	}
}

func TestWaitIsTheTimeLeft(t *testing.T) {
	var now time.Time
	for left, want := range map[time.Duration]string{time.Millisecond: "10ms", 72500 * time.Microsecond: "73ms", time.Minute: "1000ms"} {
		request, err := appendRequest(nil, &Call{Method: "/v1/auth", Deadline: now.Add(left)}, now)
		if err != nil || !strings.HasPrefix(string(request), "GET /v1/auth?wait="+want+" ") {
			t.Errorf("%v left: %q, %v", left, request, err)
		}
	}
}

package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter/contract"
)

func TestSyncCeiling(t *testing.T) {
	for name, test := range map[string]func(*testing.T, *rig){
		"not answered": func(t *testing.T, r *rig) {
			r.request(t, "POST", "/run", free, strings.NewReader("x")).wantError(t, contract.SyncTimeoutUpgradeAsync)
			if n := r.inUse(t, free); n != 0 {
				t.Errorf("%d runs in use", n)
			}
		},
		"answer begun": func(t *testing.T, r *rig) {
			res := r.request(t, "POST", "/run?begin", free, nil)
			if res.err == nil || string(res.body) != "half" {
				t.Errorf("body %q, %v; want one that breaks off", res.body, res.err)
			}
		},
		"upload stalls": func(t *testing.T, r *rig) {
			conn := r.dial(t)
			fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 100\r\n\r\nhalf", free)
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			b, _ := io.ReadAll(res.Body)
			result{status: res.StatusCode, header: res.Header, body: b}.wantError(t, contract.SyncTimeoutUpgradeAsync)
		},
	} {
		runInBubble(t, name, func(t *testing.T) {
			canceled := make(chan struct{})
			r := newRig(t, setup{upstream: func(w http.ResponseWriter, r *http.Request) {
				if r.URL.RawQuery == "begin" {
					io.WriteString(w, "half")
					http.NewResponseController(w).Flush()
				}
				io.Copy(io.Discard, r.Body) // else its end is not seen
				<-r.Context().Done()
				close(canceled)
			}})
			start := time.Now()
			test(t, r)
			wantElapsed(t, start, syncCeiling)
			testwait.Receive(t, "the upstream's request is canceled", canceled)
			r.waitInUse(t, free, 0)
			wantElapsed(t, start, syncCeiling)
		})
	}
}

// flood is an upstream whose response never ends.
func flood(w http.ResponseWriter, _ *http.Request) {
	// ReverseProxy flushes the header in a goroutine of its own. If a blocked write came first, that
	// goroutine would wait for a mutex and stop the bubble's clock.
	http.NewResponseController(w).Flush()
	time.Sleep(time.Second)
	for chunk := make([]byte, 64<<10); ; {
		if _, err := w.Write(chunk); err != nil {
			return
		}
	}
}

// wantSlotFreedAfter requires that key has one run for exactly d from now, and then none.
func (r *rig) wantSlotFreedAfter(t *testing.T, key string, d time.Duration) {
	t.Helper()
	time.Sleep(d - time.Nanosecond)
	r.waitInUse(t, key, 1)
	time.Sleep(time.Nanosecond)
	r.waitInUse(t, key, 0)
}

// The sync ceiling frees the slot of a client that does not read its response.
func TestSyncCeilingOfAClientThatDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{upstream: flood})
		conn := r.dial(t)
		fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 0\r\n\r\n", free)
		r.wantSlotFreedAfter(t, free, syncCeiling+gateway.AnswerPatience)
	})
}

// The ceiling of a request does not affect the next request on the same connection.
func TestCeilingEndsWithItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ceiling = time.Minute // the default is longer than a connection may be idle
		r := newRig(t, setup{config: func(c *config.Config) { c.SyncCeiling = ceiling }})
		conn := r.dial(t)
		in := bufio.NewReader(conn)
		for range 2 {
			fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", free)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}
			io.Copy(io.Discard, res.Body)
			res.Body.Close()
			time.Sleep(ceiling + 2*gateway.AnswerPatience)
		}
	})
}

// The time that the limiter needs at the end of a run does not count for the ceiling. The connection serves the next
// request.
func TestCeilingWhileTheLeaseIsReleased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ceiling = time.Second // the default is longer than the client waits for a node
		const release = ceiling + 2*gateway.AnswerPatience
		r := newRig(t, setup{
			config:  func(c *config.Config) { c.SyncCeiling = ceiling },
			release: func() { time.Sleep(release) },
		})
		conn := r.dial(t)
		in := bufio.NewReader(conn)
		for i := range 2 {
			start := time.Now()
			fmt.Fprintf(conn, "POST /run HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 0\r\n\r\n", free)
			res, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatalf("request %d: %v", i, err)
			}
			if b, err := io.ReadAll(res.Body); string(b) != "fine" || err != nil {
				t.Fatalf("request %d: %q, %v", i, b, err)
			}
			res.Body.Close()
			wantElapsed(t, start, release)
		}
	})
}

// A client gets the refusal even if it never sends the rest of its body.
func TestRefusalOfAStalledUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{})
		conn, start := r.dial(t), time.Now()
		fmt.Fprint(conn, "POST /files HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nhalf")
		res, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		b, _ := io.ReadAll(res.Body)
		result{status: res.StatusCode, header: res.Header, body: b}.wantError(t, contract.InvalidAPIKey)
		wantElapsed(t, start, 10*time.Millisecond) // how long httpbody waits for the rest
	})
}

package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
)

func chargeFiles(t *testing.T, statuses string) setup {
	return files(t, `tiers: {t: {windows: [{limit: 100, per: 1h}], concurrent: 1, meters: {calls: [{limit: 100, per: calendar_month}], search: [{limit: 100, per: 1h}]}}}`,
		"charge: {meters: [calls], "+statuses+"}\nroutes: [{pattern: /, meters: {calls: 1, search: 1}}, {pattern: /run, run: true, meters: {calls: 1}}]")
}

func TestChargedStatuses(t *testing.T) {
	for statuses, charged := range map[string][]bool{
		"statuses: [2xx, 404]":           {true, true, false, false, true, false, false, false},
		"except: [422]":                  {true, true, true, true, true, true, false, true},
		"statuses: [4xx], except: [404]": {false, false, false, true, false, true, true, false},
		"statuses: [418]":                {false, false, false, false, false, true, false, false}, // the client gets 400
	} {
		runInBubble(t, statuses, func(t *testing.T) {
			r := newRig(t, chargeFiles(t, statuses))
			var calls uint32
			for i, status := range []int{200, 202, 304, 400, 404, 418, 422, 500} {
				r.request(t, http.MethodGet, fmt.Sprint("/?status=", status), free, nil)
				if charged[i] {
					calls++
				}
				r.wantUsed(t, free, "calls", calls)
			}
			r.wantUsed(t, free, "requests", 8)
			r.wantUsed(t, free, "search", 8)
		})
	}
}

func TestWebSocketIsChargedAsASuccess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := chargeFiles(t, "statuses: [2xx]")
		s.upstream = func(w http.ResponseWriter, _ *http.Request) {
			conn, rw := upgrade(t, w, "")
			defer conn.Close()
			io.Copy(conn, rw)
		}
		r := newRig(t, s)
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", free)
		if res, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || res.StatusCode != http.StatusSwitchingProtocols {
			t.Fatalf("%v, %v", res, err)
		}
		conn.Close()
		synctest.Wait()
		r.wantUsed(t, free, "calls", 1)
	})
}

func TestChargeWithoutAResponse(t *testing.T) {
	runInBubble(t, "the upstream is too slow", func(t *testing.T) {
		s := chargeFiles(t, "statuses: [2xx]")
		s.upstream = stalling("")
		r := newRig(t, s)
		lines := r.logAccess(t)
		r.wantStatus(t, http.StatusRequestTimeout, "/", free)
		r.wantUsed(t, free, "calls", 0)
		r.wantUsed(t, free, "requests", 1)
		if line := lines()[0]; line.Units["calls"] != 0 || line.Units["search"] != 1 || line.Charge != "confirmed" {
			t.Errorf("the access log has %s", line.text)
		}
	})
	runInBubble(t, "the client leaves", func(t *testing.T) {
		s := chargeFiles(t, "statuses: [2xx]")
		s.upstream = stalling("")
		r := newRig(t, s)
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", free)
		time.Sleep(time.Second)
		conn.Close()
		synctest.Wait()
		r.wantUsed(t, free, "calls", 1)
	})
}

// beginResponse sends a status, and the first bytes of a body.
func beginResponse(w http.ResponseWriter, status int, length string) {
	if length != "" {
		w.Header().Set("Content-Length", length)
	}
	w.WriteHeader(status)
	io.WriteString(w, "the first bytes")
	w.(http.Flusher).Flush()
}

func TestIncompleteResponses(t *testing.T) {
	const paid = "statuses: [2xx, 404]"
	for name, c := range map[string]struct {
		statuses, path string
		status         int
		length         string
		stalls, leaves bool
		calls          uint32
	}{
		"the upstream dies":        {paid, "/", 200, "5000", false, false, 0},
		"it dies in a stream":      {paid, "/", 200, "", false, false, 0},
		"it dies in a run":         {paid, "/run", 200, "5000", false, false, 0},
		"it dies in a paid error":  {paid, "/", 404, "5000", false, false, 0},
		"it stalls":                {paid, "/", 200, "5000", true, false, 0},
		"the client leaves":        {paid, "/", 200, "5000", true, true, 1},
		"failures are paid for":    {"except: [404]", "/", 200, "5000", false, false, 1},
		"only timeouts are free":   {"except: [408]", "/", 200, "5000", true, false, 0},
		"a free status stays free": {"except: [206]", "/run", 206, "5000", false, false, 0},
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := chargeFiles(t, c.statuses)
			s.upstream = func(w http.ResponseWriter, r *http.Request) {
				if beginResponse(w, c.status, c.length); c.stalls {
					<-r.Context().Done()
				}
				panic(http.ErrAbortHandler)
			}
			r := newRig(t, s)
			conn := r.dial(t)
			fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", c.path, free)
			res, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Fatal(err)
			}
			if !c.leaves {
				if _, err := io.ReadAll(res.Body); err == nil && res.StatusCode != http.StatusBadGateway {
					t.Error("the client can't tell that the response is incomplete")
				}
			}
			conn.Close()
			synctest.Wait()
			r.wantUsed(t, free, "calls", c.calls)
			r.wantUsed(t, free, "requests", 1)
		})
	}
}

// The client starts to read just after the ceiling, so the gateway's next read from the upstream fails.
func TestAClientThatReadsTooSlowlyPays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := chargeFiles(t, "statuses: [2xx]")
		s.upstream = flood
		r := newRig(t, s)
		conn := r.dial(t)
		fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\n\r\n", free)
		time.Sleep(config.Default().SyncCeiling + 100*time.Millisecond)
		if n, _ := io.Copy(io.Discard, conn); n == 0 {
			t.Fatal("the client got nothing of the response")
		}
		synctest.Wait()
		r.wantUsed(t, free, "calls", 1)
	})
}

func TestOnlyRunsLeaveTheirLeaseToAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := chargeFiles(t, "statuses: [2xx]")
		got := recording(&s)
		r := newRig(t, s)
		if r.wantStatus(t, 202, "/?status=202", free); got.Header.Get(gateway.LeaseHeader) != "" {
			t.Error("the upstream got the lease of a request that is no run")
		}
		if r.wantStatus(t, 202, "/run?status=202", free); r.inUse(t, free) != 1 {
			t.Error("the run has lost its slot")
		}
		if err := r.release(got.Header.Get(gateway.LeaseHeader)); err != nil {
			t.Error(err)
		}
		r.wantUsed(t, free, "calls", 2)
	})
}

func TestGRPCErrorsAreFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newGRPCRig(t, chargeFiles(t, "statuses: [2xx]"), false)
		if _, err := r.unary(t.Context(), free, "bad"); err == nil {
			t.Fatal("no error")
		}
		stream := r.stream(t.Context(), t, free, "echo", "bad") // the status comes in a trailer
		wantEcho(t, stream, "echo")
		synctest.Wait()
		r.wantUsed(t, free, "calls", 0)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r.unary(ctx, free, "hang")
		r.unary(t.Context(), free, "echo")
		synctest.Wait()
		r.wantUsed(t, free, "calls", 2)
	})
}

func TestAGRPCResponseWithoutAStatusIsFree(t *testing.T) {
	for contentType, calls := range map[string]uint32{"application/grpc": 0, "application/json": 1} {
		runInBubble(t, contentType, func(t *testing.T) {
			s := chargeFiles(t, "statuses: [2xx]")
			s.upstream = func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", contentType)
				beginResponse(w, http.StatusOK, "")
			}
			r := newRig(t, s)
			r.post(t, "/shop.Shop/Buy", free, "", header{"Content-Type", "application/grpc"})
			r.wantUsed(t, free, "calls", calls)
		})
	}
}

func TestTheAccessLogHasTheUnitsOfUnlimitedMeters(t *testing.T) {
	runInBubble(t, "unlimited and a placeholder", func(t *testing.T) {
		r := newRig(t, files(t, `tiers: {t: {meters: {calls: unlimited, search: [{limit: 1000000000, per: 1s}]}}}`,
			"routes: [{pattern: /, meters: {calls: 2, search: 3}}]"))
		lines := r.logAccess(t)
		r.wantStatus(t, http.StatusOK, "/", free)
		if line := lines()[0]; line.Units["requests"] != 1 || line.Units["calls"] != 2 || line.Units["search"] != 3 {
			t.Errorf("the access log has %s", line.text)
		}
	})
}

package server_test

import (
	"io"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// Clients that pipeline requests on the HTTP port take turns with a gateway on the gRPC port. The
// test counts their responses instead of measuring time.
func TestAFloodOverHTTPDoesNotStarveAGateway(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	inParallelBubble(t, func(t *testing.T) {
		const floods, checks = 50, 10
		a := newNodes(t).start("a", func(c *server.Config) { c.HTTP = "127.0.0.1:0" })
		check := func() {
			if _, err := a.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "gateway", Tier: "ten"}); err != nil {
				t.Error(err)
			}
		}
		check()

		var responses atomic.Int64
		var running, served sync.WaitGroup
		defer running.Wait()
		for range floods {
			conn, err := dialer(t)(t.Context(), a.HTTPAddr())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			served.Add(1)
			running.Go(func() { pipeline(conn) })
			running.Go(func() { countResponses(conn, &responses, sync.OnceFunc(served.Done)) })
		}
		served.Wait()

		before := responses.Load()
		for range checks {
			check()
		}
		// A turn has about 70 requests, and a check waits for the processor a few times.
		got := (responses.Load() - before) / checks
		if got > floods*70/2 {
			t.Errorf("the floods had %d responses during each check of the gateway", got)
		}
	})
}

// pipeline sends requests until conn is closed.
func pipeline(conn net.Conn) {
	requests := strings.Repeat("GET /v1/auth HTTP/1.1\r\nHost: a\r\nX-Api-Key: flooding-key\r\n\r\n", 1000)
	for err := error(nil); err == nil; {
		_, err = io.WriteString(conn, requests)
	}
}

// countResponses adds the responses on conn to total until conn is closed, and calls received after
// each read.
func countResponses(conn net.Conn, total *atomic.Int64, received func()) {
	defer received()
	for buf := make([]byte, 64<<10); ; received() {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		total.Add(int64(strings.Count(string(buf[:n]), "HTTP/1.1 ")))
	}
}

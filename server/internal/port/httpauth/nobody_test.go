package httpauth_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/testkit/memnet"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/httpauth"
)

// serveInMemory runs s until the test ends, and returns a function that connects to it.
func serveInMemory(t *testing.T, s *httpauth.Server) (dial func() net.Conn) {
	network := new(memnet.Network)
	lis, err := network.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(lis) }()
	// Wait for net/http, which keeps a connection with an unread body for another half second.
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return func() net.Conn {
		conn, err := network.Dial(t.Context(), lis.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return conn
	}
}

// A request may announce a body and never send it. The answer must come at once, as the request has already been
// counted.
func TestAnswersThoughTheBodyNeverComes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens, err := secure.Open(secure.Port{Name: "http", TokenFile: tokenFile(t)}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		s := newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone })
		s.Tokens = tokens
		dial := serveInMemory(t, s)
		for request, want := range map[string]int{
			"GET /v1/auth":                200,
			"GET /v1/auth?lease=1":        200,
			"DELETE /v1/leases/no-such":   404,
			"GET /v1/openapi.yaml":        200,
			"POST /v1/nothing":            404,
			"PUT /v1/auth":                404,
			"POST /v1/check":              401, // for want of a token
			"GET /v1/auth?deny_status=99": 400,
		} {
			conn := dial()
			begun := time.Now()
			_ = conn.SetDeadline(begun.Add(testwait.Deadline))
			shown := token
			if want == http.StatusUnauthorized {
				shown = ""
			}
			fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: n\r\nX-Api-Key: %s\r\nX-Sluice-Token: %s\r\nContent-Length: 5\r\n\r\n", request, request[:3], shown)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			if err != nil {
				t.Errorf("%s: %v", request, err)
			} else if _ = resp.Body.Close(); resp.StatusCode != want {
				t.Errorf("%s: %s, want %d", request, resp.Status, want)
			}
			if took := time.Since(begun); took != 10*time.Millisecond {
				t.Errorf("%s: the response came after %v, want it after the 10ms that a body may be late", request, took)
			}
			_ = conn.Close()
		}
	})
}

func TestAMethodWhoseBodyNeverComesGetsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone })
		conn := serveInMemory(t, s)()
		defer conn.Close()
		begun := time.Now()
		fmt.Fprint(conn, "POST /v1/check HTTP/1.1\r\nHost: n\r\nContent-Type: application/json\r\nContent-Length: 5\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if took := time.Since(begun); resp.StatusCode != http.StatusBadRequest || took.Round(time.Second) != 10*time.Second {
			t.Errorf("got %s after %v, want 400 after 10s", resp.Status, took)
		}
	})
}

// A gateway that fails open would let a client skip its limit by sending many short headers.
func TestOnlyTheSizeOfHeadersIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := serveInMemory(t, newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone }))
		for lines, want := range map[int]int{2000: http.StatusOK, 5000: http.StatusRequestHeaderFieldsTooLarge} {
			conn := dial()
			fmt.Fprintf(conn, "GET /v1/auth HTTP/1.1\r\nHost: n\r\nX-Api-Key: k\r\n%s\r\n", strings.Repeat("A: b\r\n", lines))
			if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != want {
				t.Errorf("%d lines: got %v, %v, want status %d", lines, resp, err, want)
			}
			_ = conn.Close()
		}
	})
}

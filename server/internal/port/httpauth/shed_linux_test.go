package httpauth_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/server/internal/admission/admissiontest"
	"github.com/overten/sluice/server/internal/decide"
)

func TestARequestWhoseCallerHangsUpInTheQueueIsNotDecided(t *testing.T) {
	s, node := newServer(t, io.Discard, func(alone cluster.Alone) decide.Cluster { return alone }), admissiontest.New()
	s.Decider.Admission = node.Controller
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	go func() { _ = s.Serve(lis) }()
	conn, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	resume := node.Stall()
	queued := node.Queued()
	if _, err := io.WriteString(conn, "GET /v1/auth?wait=1s HTTP/1.1\r\nHost: node\r\nX-Api-Key: k\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the request is queued", func() bool { return node.Queued() > queued })
	// The node can't tell this from Close, and the test can still read the response.
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		t.Fatal(err)
	}
	resume()

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("got %s, want a rejection", resp.Status)
	}
}

package httpauth

import (
	"io"
	"net"
	"testing"

	"github.com/overten/sluice/internal/testwait"
	"github.com/overten/sluice/server/httpbody"
)

func TestOnlyConnectionsWithNothingUsefulAreAbandoned(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	for sent, want := range map[string]bool{
		"": true, "GET /v1/auth?wait=1s HTTP/1.1": true, "HEAD /v1/auth HTTP/1.1": true,
		"GET /readyz HTTP/1.1": false, "DELETE /v1/leases/a HTTP/1.1": false, "POST /v1/release HTTP/1.1": false,
	} {
		client, err := net.Dial("tcp", lis.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		conn, err := lis.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(client, sent); err != nil || isAbandoned(conn) {
			t.Errorf("%q counts as abandoned while its client waits, or was not sent: %v", sent, err)
		}
		client.Close()
		testwait.Until(t, "the client has hung up", func() bool {
			_, hungUp := httpbody.PeekAfterHangUp(conn, nil)
			return hungUp
		})
		got := isAbandoned(conn)
		if unread, _ := io.ReadAll(conn); got != want || string(unread) != sent {
			t.Errorf("%q: abandoned is %v, and %q is left to read", sent, got, unread)
		}
	}
}

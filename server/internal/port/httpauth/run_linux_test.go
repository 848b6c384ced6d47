package httpauth_test

import (
	"fmt"
	"net"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// A node that stood still finds the request and the end of its connection together.
func TestALeaseIsFreedIfTheGatewayHasGoneBeforeTheRequestIsRead(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	gateway, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fprintf(gateway, "GET /v1/auth?lease=1 HTTP/1.1\r\nHost: node\r\nX-Api-Key: %s\r\n\r\n", key); err != nil {
		t.Fatal(err)
	}
	_ = gateway.Close()

	slots := newSlots(func() bool { return true })
	s := slots.server(t)
	go func() { _ = s.Serve(lis) }()
	defer func() { _ = s.Shutdown(t.Context()) }()
	testwait.Receive(t, "the slot is freed", slots.freed)
}

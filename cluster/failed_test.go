package cluster

import (
	"errors"
	"net"
	"testing"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// Other nodes take a refused connection as proof that a process has ended, so a node whose port fails must end.
func TestANodeFailsWithItsPortForOtherNodes(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := configOf(nil, "a")
	c.Listen = func(string) (net.Listener, error) { return lis, nil }
	n := startNode(t, c)
	lis.Close()
	if err := testwait.Receive(t, "the node fails", n.Failed()); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the error is %v", err)
	}
}

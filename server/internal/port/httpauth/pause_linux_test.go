package httpauth

import (
	"net"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/internal/web/httpbody"
	"github.com/overten/sluice/server/internal/admission"
)

func TestARequestExpiresWhenItsCallerHangsUp(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	caller, err := net.Dial("tcp", lis.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer caller.Close()
	conn, err := lis.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	node := admission.New(admission.NewPoller())
	defer node.Close()
	isRejected := func() bool {
		r := &admission.Request{Context: t.Context(), Arrived: time.Now().Add(-time.Second), Timeout: time.Hour}
		rejectIfHungUp(node, r, conn)
		return r.Outcome() != admission.Admitted
	}
	if isRejected() {
		t.Error("a caller that still waits is rejected")
	}
	_ = caller.Close()
	testwait.Until(t, "the connection is closed", func() bool { return httpbody.IsClosedByClient(conn) })
	if rejected := isRejected(); !rejected || node.IsOverloaded() {
		t.Errorf("after a hang-up, rejected is %t and overloaded is %t", rejected, node.IsOverloaded())
	}
}

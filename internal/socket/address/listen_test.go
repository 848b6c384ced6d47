package address_test

import (
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/overten/sluice/internal/socket/address"
)

func TestExplainListen(t *testing.T) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer lis.Close()
	for addr, want := range map[string]string{
		lis.Addr().String(): "another program or another flag already uses this port",
		"192.0.2.1:0":       "this machine does not have this IP address",
	} {
		other, err := net.Listen("tcp", addr)
		if err == nil {
			other.Close()
			t.Fatalf("%s can be opened", addr)
		}
		if got := address.ExplainListen(err); !errors.Is(got, err) || !strings.Contains(got.Error(), want) {
			t.Errorf("%v, want one with %q", got, want)
		}
	}
	if got := address.ExplainListen(&net.OpError{Op: "listen", Err: syscall.EACCES}); !strings.Contains(got.Error(), "Choose a higher port") {
		t.Errorf("a port below 1024: %v", got)
	}
	if other := errors.New("lookup node-1: no such host"); address.ExplainListen(other) != other {
		t.Error("an error without a hint was changed")
	}
}

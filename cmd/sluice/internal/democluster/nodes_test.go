package democluster

import (
	"net"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/cmd/sluice/internal/clitest"
)

func TestPortPickerSkipsTakenPorts(t *testing.T) {
	var picker portPicker
	taken, free := clitest.TakenAddress(t), clitest.UnusedAddress(t)
	if got := picker.pick(taken, free, cli.AnyPort); got != free || picker.err != nil {
		t.Errorf("got %q, %v, want %s", got, picker.err, free)
	}
	if got := picker.pick(free); picker.err == nil {
		t.Errorf("%s was picked twice", got)
	}
	picker.release()
	lis, err := net.Listen("tcp", free)
	if err != nil {
		t.Fatal(err)
	}
	lis.Close()
}

func TestPortPickerSkipsAGossipPortThatIsTakenForUDP(t *testing.T) {
	taken := clitest.UnusedAddress(t)
	conn, err := net.ListenPacket("udp", taken)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var picker portPicker
	defer picker.release()
	if got := picker.pickGossip(taken); got == taken || picker.err != nil {
		t.Errorf("got %q, %v", got, picker.err)
	}
}

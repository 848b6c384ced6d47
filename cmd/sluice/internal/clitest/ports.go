package clitest

import (
	"fmt"
	"net"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/internal/testkit/memnet"
)

// TakenAddress returns an address on which the test listens, and never answers.
func TakenAddress(t *testing.T) string {
	t.Helper()
	lis, err := net.Listen("tcp", cli.AnyPort)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	return lis.Addr().String()
}

// ListenOn opens a port of network until the test ends.
func ListenOn(t *testing.T, network *memnet.Network) net.Listener {
	t.Helper()
	lis, err := network.Listen(cli.AnyPort)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	return lis
}

// UnusedAddress returns an address on loopback that is free for TCP and UDP. Its port is below those that the system hands out, so it stays
// free while nothing listens there. Other calls, also in other processes, return other ports until the test ends.
func UnusedAddress(t *testing.T) string {
	t.Helper()
	for port := 20_000; port < 30_000; port += 2 {
		mark, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+1)) // reserves port until the test ends
		if err != nil {
			continue
		}
		t.Cleanup(func() { mark.Close() })
		at := fmt.Sprint("127.0.0.1:", port)
		if tcp, err := net.Listen("tcp", at); err == nil {
			udp, err := net.ListenPacket("udp", at)
			tcp.Close()
			if err == nil {
				udp.Close()
				return at
			}
		}
	}
	t.Fatal("no port is free")
	return ""
}

package main

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

// A command that cannot open a port names the flag, the cause and the remedy, for each of its ports.
func TestTakenPorts(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for _, c := range []struct {
		command []string
		ports   []string
	}{
		{[]string{"serve", "--name=a", "--max-keys=1000"}, []string{"grpc", "http", "peer", "gossip", "admin"}},
		{[]string{"gateway", "--upstream=http://127.0.0.1:9"}, []string{"listen", "admin"}},
		{[]string{"demo"}, []string{"listen", "grpc", "admin"}},
	} {
		for _, port := range c.ports {
			args := slices.Clone(c.command)
			for _, other := range c.ports {
				addr := "127.0.0.1:0"
				if other == port {
					addr = taken.Addr().String()
				}
				args = append(args, "--"+other, addr)
			}
			code, _, stderr := command(t, "", args...)
			if code != cli.ExitFailed || !strings.Contains(stderr, "sluice: --"+port+": ") || !strings.Contains(stderr, "another program or another flag already uses this port") || strings.Contains(stderr, "level=ERROR") {
				t.Errorf("%s --%s: exit code %d, %s", c.command[0], port, code, stderr)
			}
		}
	}
}

// An error about a flag says where its value comes from if it is not on the command line.
func TestErrorsSayWhereAPortComesFrom(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	t.Run("a default", func(t *testing.T) {
		root := newRoot()
		demo, _, err := root.Find([]string{"demo"})
		if err != nil {
			t.Fatal(err)
		}
		err = cli.ForFlag("grpc", &net.AddrError{Err: "address already in use", Addr: "127.0.0.1:7070"})
		if got := cli.WithOrigin(demo.Flags(), err); !strings.HasSuffix(got, "in use (127.0.0.1:7070 is the default of --grpc)") {
			t.Error(got)
		}
	})
	t.Run("a variable", func(t *testing.T) {
		t.Setenv("SLUICE_GRPC", addr)
		if _, _, stderr := command(t, "", "demo", "--listen=127.0.0.1:0", "--admin="); !strings.Contains(stderr, "(SLUICE_GRPC sets --grpc)\n") {
			t.Error(stderr)
		}
	})
}

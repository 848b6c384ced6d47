package servecmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/overten/sluice/server"
)

// A node that joins no other also starts if default ports are taken, and logs which ones it replaces. It does not
// replace ports that the user has given.
func TestStepsAsideWhereThePortIsTaken(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	var f serveFlags
	var log bytes.Buffer
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	f.add(flags)
	if err := flags.Parse([]string{"--grpc=127.0.0.1:0", "--admin=" + taken.Addr().String(), "--name=a"}); err != nil {
		t.Fatal(err)
	}
	f.peer, f.gossip = taken.Addr().String(), "127.0.0.1:0"
	f.avoidTakenPorts(flags, slog.New(slog.NewTextHandler(&log, nil)))
	if f.peer != "127.0.0.1:0" || !strings.Contains(log.String(), "--peer") {
		t.Errorf("--peer is %s; logged %s", f.peer, &log)
	}
	if f.admin != taken.Addr().String() {
		t.Errorf("--admin was asked for, and is now %s", f.admin)
	}
	f.admin = "127.0.0.1:0"
	config, err := f.config(slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	config.Log = slog.New(slog.DiscardHandler)
	node, err := server.Start(config)
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
}

// The error of a shutdown names the cause. It says that calls were cut off only if the time was up.
func TestShutdownTellsWhatFailed(t *testing.T) {
	of := errors.New("gossip: shutdown: the socket is gone")
	if err := unclean(of); !errors.Is(err, of) || strings.Contains(err.Error(), "cut off") {
		t.Errorf("%v", err)
	}
	late := fmt.Errorf("peer: %w", context.DeadlineExceeded)
	if err := unclean(late); !errors.Is(err, late) || !strings.Contains(err.Error(), "in-flight requests were cut off because the shutdown took longer than 40s: peer: ") {
		t.Errorf("%v", err)
	}
}

// The secret that everybody knows serves only nodes that no other machine reaches.
func TestJoinNeedsAKeyFileBeyondLoopback(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("0123456789abcdef0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}
	const join, known, alone = "--join=127.0.0.1:1 ", "a well-known secret", "no other node can join it"
	for _, c := range []struct{ args, refused, logged string }{
		{join, "", known},
		{join + "--peer=localhost:1 --gossip=[::1]:1 --grpc=127.0.0.2:1 --http= --admin= --advertise=::1", "", known},
		{join + "--peer=0.0.0.0:1", "--peer 0.0.0.0:1", ""},
		{join + "--gossip=[::]:1", "--gossip [::]:1", ""},
		{join + "--grpc=:1", "--grpc :1", ""},
		{join + "--http=192.0.2.1:1", "--http 192.0.2.1:1", ""},
		{join + "--admin=[2001:db8::1]:1", "--admin [2001:db8::1]:1", ""},
		{join + "--advertise=192.0.2.1", "--advertise 192.0.2.1", ""},
		{join + "--peer=0.0.0.0:1 --key-file=" + key, "", ""},
		{"--grpc=0.0.0.0:1 --http=:1", "", ""},
		{"--peer=0.0.0.0:1", "", alone},
	} {
		var f serveFlags
		flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
		f.add(flags)
		if err := flags.Parse(strings.Fields(c.args)); err != nil {
			t.Fatal(err)
		}
		var log bytes.Buffer
		_, err := f.config(slog.New(slog.NewTextHandler(&log, nil)))
		if (err != nil) != (c.refused != "") || err != nil && !strings.Contains(err.Error(), "needs --key-file, because "+c.refused) {
			t.Errorf("%s: %v", c.args, err)
		}
		if (log.Len() > 0) != (c.logged != "") || !strings.Contains(log.String(), c.logged) {
			t.Errorf("%s: logged %s", c.args, &log)
		}
	}
}

package servecmd

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
)

func TestANodeWarnsIfItsReloadSocketIsTaken(t *testing.T) {
	listener, err := net.ListenUnix("unix", ReloadAddress(os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	var log strings.Builder
	listenForReloads(context.WithValue(t.Context(), cli.OwnProcess{}, true), slog.New(slog.NewTextHandler(&log, nil))).close()
	if !strings.Contains(log.String(), "level=WARN") {
		t.Errorf("the log has %q", log.String())
	}
}

// A node that dies during a reload closes the connection without a result.
func TestReloadFailsWithoutAResult(t *testing.T) {
	listener, err := net.ListenUnix("unix", ReloadAddress(os.Getpid()))
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			conn.Close()
		}
	}()
	if err := requestReload(t.Context(), os.Getpid()); !errors.Is(err, io.EOF) {
		t.Errorf("the reload returns %v", err)
	}
}

package servecmd

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/overten/sluice/internal/testkit/testlog"
)

func TestPortsLeftOnLoopbackAreLogged(t *testing.T) {
	for args, want := range map[string]string{
		"":                              `set --grpc 0.0.0.0:7070 or --http 0.0.0.0:7080"`,
		"--grpc=0.0.0.0:7070":           `set --http 0.0.0.0:7080"`,
		"--grpc=127.0.0.1:7070 --http=": "",
	} {
		cmd, log := new(cobra.Command), new(testlog.Log)
		new(serveFlags).addAll(cmd)
		if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		noteLoopback(log.Logger(slog.LevelInfo), cmd.Flags(), "grpc", "http")
		if got := log.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: the log is %q, want %q", args, got, want)
		}
	}
}

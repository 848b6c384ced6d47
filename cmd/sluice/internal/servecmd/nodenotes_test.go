package servecmd

import (
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/internal/logging/logwriter"
)

func TestTheStatusNotesWarningsAboutSettings(t *testing.T) {
	notes := func(maxKeys int) string {
		f := serveFlags{maxKeys: maxKeys}
		f.fitMemory(true, []memoryLimit{{256 << 20, "cgroup", true}}, slog.New(slog.DiscardHandler))
		return strings.Join(diagnosis.Texts(f.notes(NewServe(""))()), "\n")
	}
	if got := notes(1000); got != "" {
		t.Errorf("with good settings: %s", got)
	}
	t.Setenv("SLUICE_DATADIR", "/the/value")
	got := notes(50_000_000)
	if !strings.Contains(got, "--max-keys does not fit") || !strings.Contains(got, "SLUICE_DATADIR") || strings.Contains(got, "/the/value") {
		t.Errorf("with mistakes: %s", got)
	}
}

func TestTheStatusNotesABrokenLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, broken := io.Pipe()
		reader.Close()
		output := logwriter.New(broken, nil)
		defer output.Close()
		cmd := NewServe("")
		cmd.SetErr(output)
		notes := new(serveFlags).notes(cmd)
		_, _ = output.Write([]byte("a line\n"))
		if got := notes(); len(got) != 1 || got[0].Kind() != diagnosis.LogDropped {
			t.Errorf("the notes are %v", got)
		}
		time.Sleep(diagnosis.RecentFor)
		if got := notes(); len(got) > 0 {
			t.Errorf("later, the notes are %v", got)
		}
	})
}

package cluster

import (
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

// A node does not wait for a disk that hangs: here a file that cannot be opened before somebody writes to it.
func TestADiskThatHangsKeepsNoNodeFromStarting(t *testing.T) {
	dir, others := t.TempDir(), goleak.IgnoreCurrent()
	name := filepath.Join(dir, "000000000001.counts")
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	table, err := limiter.NewTable(limiter.Config{Partitions: 3, MaxKeys: 10, Shared: true})
	if err != nil {
		t.Fatal(err)
	}
	n := &Node{
		table: table, started: time.Now(),
		Name: "a", Partitions: 3, DataDir: dir, Log: slog.New(slog.DiscardHandler), Wall: time.Now, Clock: func() limiter.Instant { return 1 << 50 },
	}
	if n.files, err = n.restore(100 * time.Millisecond); n.files != nil || err != nil {
		t.Errorf("restore: %v, %v", n.files, err)
	}
	if s := newReporter(n).Disk(); s.Behind == 0 {
		t.Errorf("the node says that all is well: %+v", s)
	}
	w, err := os.OpenFile(name, os.O_WRONLY, 0) // lets the reader go
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(name); err != nil { // or the reader would hang again in its second pass
		t.Fatal(err)
	}
	w.Close()
	testwait.NoError(t, "the reader has stopped using the directory", func() error { return goleak.Find(others) })
}

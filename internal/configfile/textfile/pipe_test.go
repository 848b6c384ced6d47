//go:build unix

package textfile_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/internal/configfile/textfile"
	"github.com/overten/sluice/internal/testkit/testwait"
)

func fd(f *os.File) string { return strconv.Itoa(int(f.Fd())) }

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A secret may come through a pipe, for instance from the tool of a vault.
func TestReadPipes(t *testing.T) {
	t.Parallel()
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	go func() {
		_, _ = to.WriteString("from the shell")
		_ = to.Close()
	}()
	if got, err := textfile.Read("/dev/fd/"+fd(from), textfile.SmallFile); err != nil || string(got) != "from the shell" {
		t.Errorf("a pipe of the shell: %q, %v", got, err)
	}

	path := namedPipe(t)
	go func() { _ = os.WriteFile(path, []byte("from a vault"), 0o600) }()
	if got, err := textfile.ReadWithin(path, textfile.SmallFile, testwait.Deadline); err != nil || string(got) != "from a vault" {
		t.Errorf("a named pipe: %q, %v", got, err)
	}
}

// Reading a pipe that has no writer never blocks in the kernel, so the bubble's clock advances.
func TestReadPipeWithoutAWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begun := time.Now()
		_, err := textfile.Read(namedPipe(t), textfile.SmallFile)
		if err == nil || !strings.Contains(err.Error(), "is a pipe that was not written and closed within 5s") {
			t.Errorf("got %v, want an error that names the cause and the timeout", err)
		}
		if took, want := time.Since(begun), 5*time.Second+textfile.PipePoll; took != want {
			t.Errorf("Read gave up after %v, want %v", took, want)
		}
	})
}

// Read returns an error if a writer never closes the pipe.
func TestReadEndlessPipe(t *testing.T) {
	t.Parallel()
	path := namedPipe(t)
	writer, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if _, err := writer.WriteString("begun"); err != nil {
		t.Fatal(err)
	}
	if got, err := textfile.ReadWithin(path, textfile.SmallFile, 50*time.Millisecond); err == nil || !strings.Contains(err.Error(), "closed within 50ms") {
		t.Errorf("%q, %v", got, err)
	}
}

//go:build unix

package filewatch

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A pipe can be read only once, so it never counts as changed, nor does it when it is gone.
func TestPipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	w := New(path)
	w.BeginRead()
	if err := os.Chmod(path, 0o640); err != nil { // its state changes, as it does when somebody writes to it
		t.Fatal(err)
	}
	for range 2 {
		if w.Changed() {
			t.Error("a pipe counts as changed")
		}
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	for range missingCalls {
		if w.Changed() {
			t.Error("a pipe that is gone counts as changed")
		}
	}
}

package filewatch

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/testwait"
)

// cp -p and rsync -t keep the modification time, so a changed file may have the same time and size.
func TestFileOfTheSameTimeAndSize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.yaml")
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, time.Unix(1, 0), time.Unix(1, 0)); err != nil {
			t.Fatal(err)
		}
	}
	write("10")
	f := New(path)
	f.BeginRead()
	f.Changed() // the first look
	if f.Changed() {
		t.Fatal("a file that stays as it is counts as changed")
	}
	before := f.read[path].changed
	testwait.Until(t, "the file's change is seen", func() bool { // file systems count in ticks
		write("99")
		f.Changed()
		return !f.last[path].changed.Equal(before)
	})
	if !f.Changed() {
		t.Fatal("the new file does not count as changed")
	}
	f.BeginRead()
	if f.Changed() {
		t.Error("the new file counts as changed after it was read")
	}
}

// A file that stays away counts as changed, so that its reader reports the error. A file that a program removes and
// writes again does not.
func TestRemovedFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "policy.yaml")
	write := func() {
		t.Helper()
		if err := os.WriteFile(path, []byte("10"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	remove := func() {
		t.Helper()
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	write()
	f := New(path)
	f.BeginRead()
	f.Changed()
	for range 2 { // the second time it must be away as long again
		remove()
		for i := 1; i < missingCalls; i++ {
			if f.Changed() {
				t.Fatalf("call %d without the file: it counts as removed already", i)
			}
		}
		write()
		f.Changed()
		f.BeginRead()
	}
	remove()
	for range missingCalls - 1 {
		f.Changed()
	}
	for range 3 {
		if !f.Changed() {
			t.Fatal("the file does not count as removed")
		}
	}
}

func TestFolder(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("a", "1")
	w := New(dir)
	changed := func(want bool, what string) {
		t.Helper()
		w.Changed() // a change counts from the second look on
		if got := w.Changed(); got != want {
			t.Errorf("%s: changed is %v", what, got)
		}
		w.BeginRead()
	}
	changed(true, "before it was read")
	changed(false, "as it was read")
	write(".hidden", "1")
	changed(false, "a hidden file")
	write("b", "1")
	changed(true, "a new file")
	write("b", "22")
	changed(true, "another text")
	if err := os.Remove(filepath.Join(dir, "a")); err != nil {
		t.Fatal(err)
	}
	changed(true, "a file is gone")
	w.ReadFailed()
	changed(true, "a reading failed")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	for i := range missingCalls {
		if got := w.Changed(); got != (i == missingCalls-1) {
			t.Errorf("look %d at a folder that is gone: changed is %v", i, got)
		}
	}
}

package journal

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// copyOver copies the files of a directory over those of another.
func copyOver(t *testing.T, from, to string) {
	t.Helper()
	entries, err := os.ReadDir(from)
	for _, e := range entries {
		b, readErr := os.ReadFile(filepath.Join(from, e.Name()))
		err = errors.Join(err, readErr, os.WriteFile(filepath.Join(to, e.Name()), b, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// compact writes all states into a new segment, and deletes the older ones.
func (r *rig) compact() {
	r.full, r.file = append(r.full, r.file), nil
	r.Replaced(0)
	r.Replaced(1)
	r.write(everything)
	for _, s := range r.segments[:len(r.segments)-1] {
		if err := os.Remove(path(r.Dir, s.number)); err != nil {
			r.t.Fatal(err)
		}
	}
	r.segments = r.segments[len(r.segments)-1:]
}

func TestABackupOverACompactedLog(t *testing.T) {
	for _, marked := range []bool{true, false} {
		r := holding(t)
		backup := copyDir(t, r.Dir)
		if !marked { // as 0.2.0 writes it
			if err := errors.Join(os.Remove(filepath.Join(backup, newestName)), os.Remove(markPath(backup, 1))); err != nil {
				t.Fatal(err)
			}
		}
		r.decide(1, 'y')
		r.take(1)
		r.compact()
		r.compact()
		copyOver(t, backup, r.Dir)
		next := r.restart()
		aside, _ := filepath.Glob(filepath.Join(r.Dir, asideDir, "*", "*"+suffix))
		if restored := next.texts[1] == "x" && len(aside) == 1; restored != marked || restored != (next.Status().Damage == "") {
			t.Errorf("marked: %t, found %q and %+v, moved %v aside", marked, next.texts[1], next.Status(), aside)
		}
	}
}

// rsync without --delete leaves the files of earlier backups, but the newest ones are complete.
func TestRepeatedBackupsIntoOneDirectoryAreNoMixture(t *testing.T) {
	r := holding(t)
	backup := copyDir(t, r.Dir)
	r.compact()
	r.compact()
	copyOver(t, r.Dir, backup)
	next := newRig(t, backup)
	if next.read(); next.Status().Damage != "" {
		t.Errorf("%+v", next.Status())
	}
}

// 0.2.0 adds segments and leaves the marks alone.
func TestARollbackLeavesNoMixture(t *testing.T) {
	r := holding(t)
	r.full, r.file = append(r.full, r.file), nil
	r.decide(1, 'y')
	r.take(1)
	r.write(everything)
	r.markNewest(1)
	if next := r.restart(); next.Status().Damage != "" || next.texts[1] != "xy" {
		t.Errorf("found %q, %+v", next.texts[1], next.Status())
	}
}

func TestASecondAttemptOverwritesNothingAside(t *testing.T) {
	r := holding(t)
	backup := copyDir(t, r.Dir)
	for range 2 {
		copyOver(t, backup, r.Dir)
		r = r.restart(func(c *Config) { c.Node = "b" })
	}
	if aside, _ := os.ReadDir(filepath.Join(r.Dir, asideDir)); len(aside) != 2 {
		t.Errorf("moved aside: %v", aside)
	}
}

func TestAFileOfAnotherUserStopsTheStart(t *testing.T) {
	r := holding(t)
	err := checkAccess(r.Dir, func(string) (*os.File, error) { return nil, fs.ErrPermission })
	if err == nil || !strings.Contains(err.Error(), path(r.Dir, 1)) {
		t.Errorf("got %v", err)
	}
}

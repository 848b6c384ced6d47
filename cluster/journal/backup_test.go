package journal

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// backedUp returns a running node that is alone and holds all partitions, and a backup of it with two
// segments. Partition 1 has "xy" in the backup, and "xyy" by now.
func backedUp(t *testing.T) (r *rig, backup string) {
	t.Helper()
	r = newRig(t, filepath.Join(t.TempDir(), "data"))
	r.read()
	r.SetMembers([]string{"a"})
	for p := range limiter.PartitionID(partitions) {
		r.hold(p, 5)
		r.decide(p, 'x')
		r.take(p)
	}
	r.write(everything)
	r.clock.wall = r.clock.wall.Add(time.Minute)
	r.nextSegment()
	backup = copyDir(t, r.Dir)
	r.nextSegment()
	return r, backup
}

// snapshot returns the contents of the files directly in dir.
func snapshot(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, e := range entries {
		if b, err := os.ReadFile(filepath.Join(dir, e.Name())); err == nil {
			files[e.Name()] = string(b)
		}
	}
	return files
}

func readBackup(t *testing.T, dir string) *Backup {
	t.Helper()
	b, err := ReadBackup(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestARestoreCanBeUndone(t *testing.T) {
	r, dir := backedUp(t)
	before := snapshot(t, dir)
	b := readBackup(t, dir)
	if b.Flaw != "" || b.Node != "a" || b.Keys != r.Keys || !b.AsOf.Equal(r.clock.wall) {
		t.Fatalf("%+v", b)
	}
	if _, err := b.Restore(t.Context(), r.Dir, r.clock.wall); err == nil || !strings.Contains(err.Error(), "a running node") {
		t.Fatalf("while the node runs: %v", err)
	}
	for _, want := range []string{"xy", "xyy"} {
		r.kill()
		former, err := b.Restore(t.Context(), r.Dir, r.clock.wall)
		if err != nil {
			t.Fatal(err)
		}
		if r = r.restart(); r.texts[1] != want || r.Status().Damage != "" || !r.Loaded().Overwritten {
			t.Errorf("found %q, want %q: %+v, %+v", r.texts[1], want, r.Status(), r.Loaded())
		}
		b = readBackup(t, former)
	}
	if !maps.Equal(before, snapshot(t, dir)) {
		t.Error("the backup has changed")
	}
	r.SetMembers([]string{"a"})
	r.write(everything)
	if r.restart().Loaded().Overwritten {
		t.Error("the next start counts as a restore too")
	}
}

func TestFlawsOfABackup(t *testing.T) {
	flip := func(name string) error {
		b, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		b[len(b)/2] ^= 1
		return os.WriteFile(name, b, 0o600)
	}
	for name, test := range map[string]struct {
		spoil func(dir string) error
		flaw  string
	}{
		"no oldest file":       {func(dir string) error { return os.Remove(path(dir, 1)) }, "lacks 7 of the partitions"},
		"no newest file":       {func(dir string) error { return os.Remove(path(dir, 2)) }, "the file is missing"},
		"an empty oldest file": {func(dir string) error { return os.Truncate(path(dir, 1), 0) }, "truncated"},
		"an empty newest file": {func(dir string) error { return os.Truncate(path(dir, 2), 0) }, "truncated"},
		"a flipped bit":        {func(dir string) error { return flip(path(dir, 1)) }, "checksum"},
		"a foreign file":       {func(dir string) error { return os.WriteFile(path(dir, 2), []byte("something else"), 0o600) }, "not a count file"},
		"a failing disk":       {func(dir string) error { return os.WriteFile(filepath.Join(dir, behindName), nil, 0o600) }, "writes to the disk failed"},
		"only the count files": {func(dir string) error {
			return errors.Join(os.Remove(filepath.Join(dir, newestName)), os.Remove(markPath(dir, 2)))
		}, ""},
		"a segment began during the copy": {func(dir string) error { return os.WriteFile(filepath.Join(dir, newestName), []byte("3"), 0o600) }, ""},
	} {
		_, dir := backedUp(t)
		if err := test.spoil(dir); err != nil {
			t.Fatal(err)
		}
		before := snapshot(t, dir)
		if flaw := readBackup(t, dir).Flaw; (flaw == "") != (test.flaw == "") || !strings.Contains(flaw, test.flaw) {
			t.Errorf("%s: %q, want %q", name, flaw, test.flaw)
		}
		if !maps.Equal(before, snapshot(t, dir)) {
			t.Errorf("%s: the check has changed the backup", name)
		}
	}
}

// A file that ends between two blocks looks like an earlier backup. That passes only if it has all partitions.
func TestABackupThatIsCutAnywhere(t *testing.T) {
	_, dir := backedUp(t)
	if err := errors.Join(os.Remove(path(dir, 2)), os.Remove(markPath(dir, 2)), os.Remove(filepath.Join(dir, newestName))); err != nil {
		t.Fatal(err)
	}
	if flaw := readBackup(t, dir).Flaw; flaw != "" {
		t.Fatal(flaw)
	}
	for range len(snapshot(t, dir)[fileName(1, suffix)]) {
		cutBy(t, path(dir, 1), 1, time.Unix(1e9, 0))
		if b, err := ReadBackup(t.Context(), dir); err == nil && b.Flaw == "" {
			t.Fatalf("it passes with %d bytes", len(snapshot(t, dir)[fileName(1, suffix)]))
		}
	}
}

// cp -a can read a file while the node is in the middle of a write.
func TestABackupMayLackOnlyTheWriteThatWasUnderWay(t *testing.T) {
	for later, passes := range map[time.Duration]bool{-time.Second: true, copyLoss: true, time.Second: false} {
		r, dir := backedUp(t)
		cutBy(t, path(dir, 2), 1, r.clock.wall.Add(later))
		if flaw := readBackup(t, dir).Flaw; (flaw == "") != passes {
			t.Errorf("the file changed %v after the cut block: %q", later, flaw)
		}
	}
}

func TestAFailedRestoreChangesNothing(t *testing.T) {
	for name, hinder := range map[string]func(backup, data string) error{
		"the backup shrinks after the check": func(backup, _ string) error { return os.Truncate(path(backup, 2), 30) },
		"the backup vanishes":                func(backup, _ string) error { return os.RemoveAll(backup) },
		"nothing can be moved aside":         func(_, data string) error { return os.WriteFile(filepath.Join(data, asideDir), nil, 0o600) },
	} {
		r, dir := backedUp(t)
		r.kill()
		b := readBackup(t, dir)
		if err := hinder(dir, r.Dir); err != nil {
			t.Fatal(err)
		}
		before := snapshot(t, r.Dir)
		if _, err := b.Restore(t.Context(), r.Dir, r.clock.wall); err == nil || !maps.Equal(before, snapshot(t, r.Dir)) {
			t.Errorf("%s: %v, and the files are %v", name, err, maps.Keys(snapshot(t, r.Dir)))
		}
		if next := r.restart(); next.texts[1] != "xyy" || next.Status().Damage != "" {
			t.Errorf("%s: found %q, %+v", name, next.texts[1], next.Status())
		}
	}
}

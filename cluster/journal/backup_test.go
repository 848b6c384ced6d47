package journal

import (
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
	oldest, newest := fileName(1, suffix), fileName(2, suffix)
	marks := []string{newestName, fileName(2, markSuffix)}
	for name, test := range map[string]struct {
		remove        []string
		file, content string // replaces the file, or creates it
		flaw          string
	}{
		"no oldest file":                  {remove: []string{oldest}, flaw: "lacks 7 of the partitions"},
		"no newest file":                  {remove: []string{newest}, flaw: "the file is missing"},
		"an empty oldest file":            {file: oldest, flaw: "truncated"},
		"an empty newest file":            {file: newest, flaw: "truncated"},
		"a foreign file":                  {file: newest, content: "something else", flaw: "not a count file"},
		"a failing disk":                  {file: behindName, flaw: "writes to the disk failed"},
		"a copy that stopped early":       {remove: append(marks, newest, lockName), flaw: "may have stopped"},
		"a release without marks":         {remove: marks},
		"a segment began during the copy": {file: newestName, content: "3"},
	} {
		r, dir := backedUp(t)
		removeFiles(t, dir, test.remove...)
		if test.file != "" {
			writeFile(t, filepath.Join(dir, test.file), test.content)
		}
		before := snapshot(t, dir)
		b := readBackup(t, dir)
		if (b.Flaw == "") != (test.flaw == "") || !strings.Contains(b.Flaw, test.flaw) {
			t.Errorf("%s: %q, want %q", name, b.Flaw, test.flaw)
		}
		if _, err := b.Restore(t.Context(), t.TempDir(), r.clock.wall); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !maps.Equal(before, snapshot(t, dir)) {
			t.Errorf("%s: the backup has changed", name)
		}
	}
}

func TestABackupWithAnyFlippedBitIsRejected(t *testing.T) {
	_, dir := backedUp(t)
	for _, name := range []string{fileName(1, suffix), fileName(2, suffix)} {
		sound := snapshot(t, dir)[name]
		for i := range len(sound) {
			writeFile(t, filepath.Join(dir, name), sound[:i]+string([]byte{sound[i] ^ 1})+sound[i+1:])
			if b, err := ReadBackup(t.Context(), dir); err == nil && b.Flaw == "" {
				t.Errorf("it passes with byte %d of %s changed", i, name)
			}
		}
		writeFile(t, filepath.Join(dir, name), sound)
	}
}

// The damaged file stays for a minute, with the states of partitions that the node no longer has.
func TestDamageIsReportedOnlyOnce(t *testing.T) {
	r := holding(t)
	r.nextSegment()
	cutBy(t, lastSegment(t, r.Dir), 1, r.clock.wall.Add(time.Hour))
	if r = r.restart(); r.Status().Damage == "" {
		t.Fatal("the damage is not reported")
	}
	r.Restored(0)
	r.hold(0, 6)
	r.write(everything)
	b := readBackup(t, r.Dir)
	if r = r.restart(); r.Status().Damage != "" || r.Lacks(0) || !r.Lacks(1) {
		t.Errorf("%+v, incomplete: %t and %t", r.Status(), r.Lacks(0), r.Lacks(1))
	}
	if !b.Has[0] || b.Has[1] || strings.Contains(b.Flaw, "truncated") {
		t.Errorf("%+v", b)
	}
}

func removeFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A file that ends between two blocks looks like an earlier backup. That passes only if it has all partitions.
func TestABackupThatIsCutAnywhere(t *testing.T) {
	_, dir := backedUp(t)
	removeFiles(t, dir, fileName(2, suffix), fileName(2, markSuffix), newestName)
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
	for name, hinder := range map[string]func(backup, data string){
		"the backup shrinks":         func(backup, _ string) { cutBy(t, path(backup, 2), 30, time.Now()) },
		"a file vanishes":            func(backup, _ string) { removeFiles(t, backup, fileName(1, suffix)) },
		"nothing can be moved aside": func(_, data string) { writeFile(t, filepath.Join(data, asideDir), "") },
	} {
		r, dir := backedUp(t)
		r.kill()
		b := readBackup(t, dir)
		hinder(dir, r.Dir) // after the check
		before := snapshot(t, r.Dir)
		if _, err := b.Restore(t.Context(), r.Dir, r.clock.wall); err == nil || !maps.Equal(before, snapshot(t, r.Dir)) {
			t.Errorf("%s: %v, and the files are %v", name, err, maps.Keys(snapshot(t, r.Dir)))
		}
		if next := r.restart(); next.texts[1] != "xyy" || next.Status().Damage != "" {
			t.Errorf("%s: found %q, %+v", name, next.texts[1], next.Status())
		}
	}
}

func TestARestoreNeverDeletesItsBackup(t *testing.T) {
	for _, place := range []string{stagingDir, stagingDir + "/monday"} {
		r, dir := backedUp(t)
		r.kill()
		t.Chdir(r.Dir) // so the backup has a relative path, and the data directory an absolute one
		if err := os.CopyFS(place, os.DirFS(dir)); err != nil {
			t.Fatal(err)
		}
		if _, err := readBackup(t, place).Restore(t.Context(), r.Dir, r.clock.wall); err == nil {
			t.Errorf("%s is restored", place)
		}
		if !maps.Equal(snapshot(t, place), snapshot(t, dir)) {
			t.Errorf("%s has changed", place)
		}
	}
}

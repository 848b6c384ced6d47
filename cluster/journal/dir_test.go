package journal

import (
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

// A power failure takes a file whose directory was not synced, however often the file was.
func TestTheNameOfEachSegmentIsSynced(t *testing.T) {
	r := newRig(t, filepath.Join(t.TempDir(), "new", "counts"))
	var synced []uint64
	r.segment, r.syncDir = 1, func(dir string) (err error) {
		synced, _ = list(dir)
		return syncDir(dir)
	}
	r.read()
	r.hold(0, 1)
	for range 3 {
		r.decide(0, 'x')
		r.take(0)
		r.write(statesBytes)
	}
	if all, _ := list(r.Dir); len(all) < 3 || !slices.Equal(synced, all) {
		t.Errorf("the segments %v are synced, of %v", synced, all)
	}

	r.syncDir = func(string) error { return syscall.EIO }
	r.decide(0, 'y')
	r.take(0)
	if r.write(statesBytes) || r.Status().Fault == "" {
		t.Error("a directory that cannot be synced is no fault")
	}
}

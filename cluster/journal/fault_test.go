package journal

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// holding returns a rig whose node holds two partitions, which are written.
func holding(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, filepath.Join(t.TempDir(), "data"))
	r.read()
	for p := range limiter.PartitionID(2) {
		r.hold(p, 5)
		r.decide(p, 'x')
		r.take(p)
	}
	if !r.write(everything) {
		t.Fatal("the disk fails already")
	}
	return r
}

// retry has the node try again what failed.
func (r *rig) retry() (ok bool) {
	r.writer.retryAt = time.Time{}
	return r.write(everything)
}

// What is written to deleted files is lost, although the system takes it. The node notices, and writes all anew when there is a directory
// again.
func TestADirectoryThatIsDeleted(t *testing.T) {
	for name, remove := range map[string]func(r *rig) error{
		"all of it": func(r *rig) error { return os.RemoveAll(r.Dir) },
		"a file":    func(r *rig) error { return os.Remove(lastSegment(t, r.Dir)) },
		"its lock":  func(r *rig) error { return os.Remove(filepath.Join(r.Dir, lockName)) },
	} {
		t.Run(name, func(t *testing.T) {
			r := holding(t)
			r.maintain()
			if !r.write(everything) {
				t.Fatal("something is said to be missing")
			}
			if err := remove(r); err != nil {
				t.Fatal(err)
			}
			r.maintain()
			if r.write(everything) || !strings.Contains(r.Status().Fault, r.Dir) {
				t.Fatalf("%+v", r.Status())
			}
			r.decide(1, 'y')
			r.take(1)
			if err := os.MkdirAll(r.Dir, 0o700); err != nil {
				t.Fatal(err)
			}
			if !r.retry() || r.Status().Fault != "" || r.Status().Behind != 0 {
				t.Fatalf("with a directory again: %+v", r.Status())
			}
			if r.maintain(); !r.write(everything) {
				t.Errorf("something is still said to be missing: %+v", r.Status())
			}
			if _, err := Open(r.Config); err == nil {
				t.Error("another process may use the new directory")
			}
			next := r.restart()
			if got := next.stored(); !maps.Equal(got, map[limiter.PartitionID]string{0: "x", 1: "xy"}) || next.Lacks(1) {
				t.Errorf("found %v, incomplete: %t", got, next.Lacks(1))
			}
		})
	}
}

// Whatever another program does to the files of a running node, the node writes its counts again, and
// the next process finds them without a report of damage.
func TestFilesThatAreChangedUnderANode(t *testing.T) {
	replace := func(name string) error {
		b, err := os.ReadFile(name)
		return errors.Join(err, os.Remove(name), os.WriteFile(name, append(b, make([]byte, 1000)...), 0o600))
	}
	for name, change := range map[string]func(dir string) error{
		"the newest is emptied":  func(dir string) error { return os.Truncate(path(dir, 3), 0) },
		"the newest is cut":      func(dir string) error { return os.Truncate(path(dir, 3), 30) },
		"the newest is replaced": func(dir string) error { return replace(path(dir, 3)) },
		"the oldest is emptied":  func(dir string) error { return os.Truncate(path(dir, 1), 0) },
		"a middle one is gone":   func(dir string) error { return os.Remove(path(dir, 2)) },
	} {
		for _, stopsAtOnce := range []bool{false, true} {
			r := holding(t)
			r.nextSegment()
			r.nextSegment()
			if err := change(r.Dir); err != nil {
				t.Fatal(err)
			}
			r.decide(1, 'z')
			r.take(1)
			r.write(everything)
			if stopsAtOnce {
				if err := r.end(true); err != nil {
					t.Fatal(err)
				}
			} else if r.maintain(); r.write(everything) || !r.retry() {
				t.Errorf("%s: the node doesn't notice, or doesn't recover: %+v", name, r.Status())
			}
			next := r.restart()
			got := next.stored()
			if !maps.Equal(got, map[limiter.PartitionID]string{0: "x", 1: "xyyz"}) || next.Status().Damage != "" {
				t.Errorf("%s, stops at once: %t: found %v, %+v", name, stopsAtOnce, got, next.Status())
			}
		}
	}
}

func TestADiskThatHangsIsLoggedOnce(t *testing.T) {
	r := holding(t)
	var log bytes.Buffer
	watch := &hangWatch{log: slog.New(slog.NewTextHandler(&log, nil)), dir: r.Dir}
	r.setSyncing(r.clock.instant) // all writes succeed, and only the sync hangs
	for second := 1; second <= 20; second++ {
		r.clock.instant = r.clock.instant.Add(time.Second)
		if watch.observe(r.Status()); (log.Len() > 0) != (second > 5) {
			t.Fatalf("after %d s the log has %q", second, &log)
		}
	}
	r.maintain()
	watch.observe(r.Status())
	watch.observe(r.Status())
	lines := strings.Split(strings.TrimSpace(log.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "level=ERROR") || !strings.Contains(lines[1], "after=20s") {
		t.Errorf("the log has:\n%s", &log)
	}
}

// A disk with room for some of the states keeps those that are complete, and the node leaves no others there.
func TestADiskWithRoomForSomeStates(t *testing.T) {
	r := holding(t)
	r.trouble = syscall.ENOSPC
	r.write(everything)
	before := r.Status().Size
	r.decide(0, 'y')
	r.during = func() { // the first state was encoded, and the disk takes no more after it
		if len(r.fault.places) > 0 {
			r.file.Close()
		}
	}
	if r.retry() || r.Status().Fault == "" {
		t.Fatalf("%+v", r.Status())
	}
	if files, _ := filepath.Glob(filepath.Join(r.Dir, "*"+suffix)); len(files) != 1 || r.Status().Size != before {
		t.Errorf("there are %q, and %d bytes, want %d", files, r.Status().Size, before)
	}
	next := r.restart()
	if got := next.stored(); !maps.Equal(got, map[limiter.PartitionID]string{0: "x", 1: "x"}) || !next.Lacks(0) || next.Status().Damage == "" {
		t.Errorf("found %v, incomplete: %t, %+v", got, next.Lacks(0), next.Status())
	}
	next.Restored(0)
	next.write(everything)
	if next = next.restart(); next.Lacks(0) || !next.Lacks(1) {
		t.Errorf("incomplete: %t and %t, but only the first was written anew", next.Lacks(0), next.Lacks(1))
	}
}

// A disk that failed just before the end, and works again, has everything.
func TestADiskThatFailedBeforeTheEnd(t *testing.T) {
	r := holding(t)
	r.decide(1, 'y')
	r.take(1)
	r.trouble = syscall.EIO
	if err := r.end(true); err != nil {
		t.Fatal(err)
	}
	next := r.restart()
	if got := next.stored(); !maps.Equal(got, map[limiter.PartitionID]string{0: "x", 1: "xy"}) || next.Lacks(1) {
		t.Errorf("found %v, incomplete: %t", got, next.Lacks(1))
	}
}

// A full or read-only disk keeps no node from starting; a directory that cannot be right does.
func TestWhatIsWrongWithADirectory(t *testing.T) {
	for err, want := range map[error]string{
		&os.PathError{Op: "write", Path: "/data/1", Err: syscall.ENOSPC}: "/data: no space left on device. Free up space",
		&os.PathError{Op: "open", Path: "/data/1", Err: syscall.EACCES}:  "/data: permission denied. Give the user that runs Sluice",
		&os.PathError{Op: "open", Path: "/data/1", Err: syscall.ENOENT}:  "/data: no such file or directory. Create the directory again",
		&os.PathError{Op: "open", Path: "/data/1", Err: syscall.EROFS}:   "/data: read-only file system. Mount the file system as writable",
		&os.PathError{Op: "sync", Path: "/data/1", Err: syscall.EIO}:     "/data: input/output error. The disk is probably failing",
		fmt.Errorf("%w: %w", errNoLock, syscall.ENOLCK):                  "/data: cannot lock the directory: no locks available. Use a file system",
		errors.Join(errDeleted, syscall.ENOENT):                          "/data: files in the directory were deleted",
	} {
		if got := explain("/data", err); !strings.HasPrefix(got, want) {
			t.Errorf("%v: %q", err, got)
		}
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Config{Dir: file}); err == nil || !strings.Contains(err.Error(), file+": not a directory") {
		t.Errorf("a file in place of the directory: %v", err)
	}
}

// A node that writes all states anew may need more than keepFor for them. It deletes none of them meanwhile.
func TestASlowDiskKeepsTheStatesThatAreWrittenAnew(t *testing.T) {
	r := newRig(t, filepath.Join(t.TempDir(), "data"))
	r.segment = 1 // so that each state has a file of its own
	r.read()
	for p := range limiter.PartitionID(partitions) {
		r.hold(p, 5)
		r.decide(p, 'x')
		r.take(p)
	}
	r.write(everything)
	if err := os.RemoveAll(r.Dir); err != nil {
		t.Fatal(err)
	}
	r.maintain()
	if r.write(everything) {
		t.Fatal("nobody notices that the directory is gone")
	}
	if err := os.MkdirAll(r.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	now := time.Unix(1e9, 0)
	r.during = func() {
		now = now.Add(2 * keepFor)
		for _, number := range r.reclaim(now) {
			os.Remove(path(r.Dir, number))
		}
	}
	if !r.retry() {
		t.Fatalf("%+v", r.Status())
	}
	if got := r.restart().stored(); len(got) != partitions {
		t.Errorf("found %v, want the states of %d partitions", got, partitions)
	}
}

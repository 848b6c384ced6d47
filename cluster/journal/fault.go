package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/overten/sluice/limiter"
)

// A fault is the time from a failure of the disk until the files have everything again. Meanwhile the node still decides.
type fault struct {
	cause string          // and what to do about it; "": there is no fault
	since limiter.Instant // the files lack what happened after it
	// first is the number of the first segment that was begun after the failure. Until the fault ends, the states in the segments
	// before are the last ones that are complete: then those in places take their part.
	first  uint64
	places map[limiter.PartitionID]place
	// tampered says that another program has deleted or changed files, so the segments before first
	// may be damaged.
	tampered bool
}

// behindName is an empty file that is there during a fault: a process that finds it knows that its last one has counted more.
const behindName = "behind"

func isBehind(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, behindName))
	return err == nil
}

// giveUp begins a fault because of err, or continues it. It closes the last segment, drops what was reported and not written, and
// pauses writing for retryAfter. If there is a fault already, it deletes the segments that were begun during it. The whole states
// of all partitions are written once the disk works again. Only the goroutine that writes may call it, without j.mu. It waits for
// the disk.
func (j *Journal) giveUp(err error) {
	cause := explain(j.Dir, err)
	j.writer.retryAt = time.Now().Add(retryAfter)
	j.mu.Lock()
	known, f, sound := j.fault.cause, j.file, int64(0)
	var useless []uint64
	if known == "" {
		j.fault = fault{since: j.reports.writing, first: j.next, places: make(map[limiter.PartitionID]place)}
		if j.fault.since == 0 {
			j.fault.since = j.now().instant
		}
		for p := range j.found {
			j.found[p].open = false // no changes can follow on from it
		}
		if f != nil {
			sound = j.segments[len(j.segments)-1].size
		}
	} else {
		useless = j.forgetAttempt()
	}
	j.fault.cause, j.file, j.trouble, j.reports.writing, j.broken = cause, nil, nil, 0, true
	j.fault.tampered = j.fault.tampered || errors.Is(err, errDeleted)
	j.status.Failures++
	j.drop()
	j.mu.Unlock()
	if f != nil {
		if info, err := f.Stat(); err == nil && info.Size() > sound {
			_ = f.Truncate(sound) // a part of the last block is there
		}
		_ = f.Close()
	}
	for _, number := range useless {
		_ = os.Remove(path(j.Dir, number))
	}
	if behind, err := os.OpenFile(filepath.Join(j.Dir, behindName), os.O_CREATE, 0o600); err == nil {
		_ = behind.Close()
		_ = j.syncDir(j.Dir) // the disk fails already
	}
	if cause != known {
		j.Log.Error("cannot write counts to disk. This node keeps serving, and will write the counts when the disk recovers. "+
			"If all nodes stop before then, counts that are not on another node's disk are lost",
			"dir", j.Dir, "cause", cause)
	}
}

// forgetAttempt removes the segments that were begun during the present fault from j.segments, clears j.fault.places, and returns
// the segments' numbers. The caller must hold j.mu, and delete the files afterwards: they would fill a disk that has no room for
// all states.
func (j *Journal) forgetAttempt() (numbers []uint64) {
	clear(j.fault.places)
	j.segments = slices.DeleteFunc(j.segments, func(s segment) bool {
		if s.number >= j.fault.first {
			numbers = append(numbers, s.number)
		}
		return s.number >= j.fault.first
	})
	return numbers
}

// resume syncs the files and ends the fault. All whole states must have been written since it began. It returns true also if
// there is no fault. After false the disk has failed again, and resume has called giveUp. Only the goroutine that writes may call
// it, without j.mu.
func (j *Journal) resume() (ok bool) {
	if !j.failing() {
		return true
	}
	err := j.beginSegment() // if there was nothing to write
	if err == nil {
		err = j.sync()
	}
	if err != nil {
		j.giveUp(err)
		return false
	}
	_ = os.Remove(filepath.Join(j.Dir, behindName))
	j.writer.retryAt = time.Time{}
	j.mu.Lock()
	lasted := j.now().instant.Sub(j.fault.since)
	for p, at := range j.fault.places {
		j.reports.places[p] = at
	}
	var damaged []uint64
	if j.fault.tampered { // or a restart would report damage to files that nothing needs
		damaged = j.forgetBefore(j.oldestNeeded())
	}
	j.fault = fault{}
	j.mu.Unlock()
	j.deleteSegments(damaged)
	j.Log.Info("the disk has recovered, and all counts are saved again", "dir", j.Dir, "after", lasted.Round(time.Millisecond))
	return true
}

// failing reports whether there is a fault. It locks j.mu.
func (j *Journal) failing() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.fault.cause != ""
}

var (
	errDeleted = errors.New("files in the directory were deleted, truncated or replaced")
	errNoLock  = errors.New("cannot lock the directory")
	errInUse   = errors.New("another process is using this directory: give each node its own --data-dir")
)

// claim locks the directory against other processes, unless j.lock is still the lock file there: the directory may have been
// replaced. It sets j.lock, and closes the former one. It doesn't wait for another process to give up
// the lock. Only Open and the goroutine that writes may call it, without j.mu.
func (j *Journal) claim() error {
	name := filepath.Join(j.Dir, lockName)
	if j.lock != nil && isAt(j.lock, name) {
		return nil
	}
	lock, err := lockDir(j.Dir)
	if err != nil {
		return err
	}
	j.mu.Lock()
	before := j.lock
	j.lock = lock
	j.mu.Unlock()
	if before != nil {
		_ = before.Close()
	}
	return nil
}

// isAt reports whether f is the file at the path name. It returns false if either cannot be examined.
func isAt(f *os.File, name string) bool {
	there, err := os.Stat(name)
	if err != nil {
		return false
	}
	own, err := f.Stat()
	return err == nil && os.SameFile(there, own)
}

// review forgets the segments whose files are gone, and the places of states in them. It raises j.next above all files in the
// directory. If the directory cannot be listed, it returns the error and changes nothing. It locks j.mu. Only the goroutine that
// writes may call it.
func (j *Journal) review() error {
	numbers, err := list(j.Dir)
	if err != nil {
		return err
	}
	gone := func(number uint64) bool {
		_, there := slices.BinarySearch(numbers, number)
		return !there
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.next = max(j.next, last(numbers)+1)
	j.segments = slices.DeleteFunc(j.segments, func(s segment) bool { return gone(s.number) })
	for p := range j.reports.places {
		if gone(j.reports.places[p].segment) {
			j.reports.places[p] = place{}
		}
	}
	return nil
}

// checkPresence returns an error if the directory, its lock file or one of j.segments was deleted,
// truncated or replaced. Writes don't fail because of that. During a fault, and while j.lock is nil,
// it checks nothing. j.mu must not be held.
func (j *Journal) checkPresence() error {
	j.mu.Lock()
	lock, file, segments, failing := j.lock, j.file, slices.Clone(j.segments), j.fault.cause != ""
	j.mu.Unlock()
	if failing || lock == nil {
		return nil // the next write reports it
	}
	if _, err := os.Stat(j.Dir); err != nil {
		return err
	}
	if !isAt(lock, filepath.Join(j.Dir, lockName)) {
		return errDeleted
	}
	for _, s := range segments {
		if info, err := os.Stat(path(j.Dir, s.number)); err != nil || info.Size() < s.size {
			return errors.Join(errDeleted, err)
		}
	}
	if file != nil && isReplaced(file) {
		return errDeleted
	}
	return nil
}

// isReplaced reports whether another file has taken the name of f. It returns false if f is closed.
func isReplaced(f *os.File) bool {
	own, err := f.Stat()
	if err != nil {
		return false
	}
	there, err := os.Stat(f.Name())
	return err == nil && !os.SameFile(there, own)
}

// isDiskError reports whether err is the disk's: otherwise the directory or its rights are wrong.
func isDiskError(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.EIO)
}

// explain returns a text for operators, without a final period: dir, the cause in err, and what to do. err must not be nil.
func explain(dir string, err error) string {
	cause := err
	if of, ok := errors.AsType[*fs.PathError](err); ok {
		cause = of.Err
	}
	text := fmt.Sprintf("%s: %v", dir, cause)
	switch {
	case errors.Is(err, errInUse):
		return text
	case errors.Is(err, errNoLock) && !isDiskError(err):
		return text + ". Use a file system that supports flock. On NFS, check that the lock service is reachable"
	case errors.Is(err, errDeleted):
		return fmt.Sprintf("%s: %v. This node is writing them again", dir, errDeleted)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return text + ". Free up space, or use a larger disk"
	case errors.Is(err, fs.ErrNotExist):
		return text + ". Create the directory again, and make it writable for the user that runs Sluice"
	case errors.Is(err, fs.ErrPermission):
		return text + ". Give the user that runs Sluice read and write access to the directory"
	case errors.Is(err, syscall.EROFS):
		return text + ". Mount the file system as writable. If it became read-only by itself, the disk is probably failing"
	case errors.Is(err, syscall.ENOTDIR):
		return text + ". Set --data-dir to a directory"
	}
	return text + ". The disk is probably failing: replace it"
}

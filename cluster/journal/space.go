package journal

import (
	"errors"
	"os"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

const (
	syncEvery = time.Second
	// keepFor is for how long a segment stays that no partition needs any more. Other nodes may have taken partitions over from this
	// one, and not have written them yet.
	keepFor = time.Minute
)

// maintain syncs what was written, checks that the files are still there, and deletes the segments that reclaim returns. After a
// failure it deletes nothing, and leaves the error in j.trouble for the writer. It runs once, and waits for the disk. j.mu must
// not be held.
func (j *Journal) maintain() {
	j.setSyncing(j.now().instant)
	defer j.setSyncing(0)
	err := j.sync()
	if err == nil {
		err = j.checkPresence()
	}
	if err != nil {
		j.mu.Lock()
		j.trouble = err
		j.mu.Unlock()
		return
	}
	j.linkKept()
	j.deleteSegments(j.reclaim(time.Now()))
}

func (j *Journal) setSyncing(since limiter.Instant) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.syncing = since
}

func (j *Journal) deleteSegments(numbers []uint64) {
	for _, number := range numbers {
		_ = os.Remove(path(j.Dir, number))
		_ = os.Remove(markPath(j.Dir, number))
	}
}

// sync blocks until the disk keeps what was written, also if the machine fails. It closes the files in j.full, even after an
// error. It does not write records that are still queued. j.mu must not be held.
func (j *Journal) sync() (err error) {
	j.mu.Lock()
	full, last := j.full, j.file
	j.full = nil
	j.mu.Unlock()
	for _, f := range full {
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if last != nil {
		if e := last.Sync(); !errors.Is(e, os.ErrClosed) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// reclaim removes the segments that no partition has needed for keepFor from j.segments, and returns their numbers: the caller
// must delete the files. The last segment always stays. If the needed segments take far more space than the states in them,
// reclaim has the states in the oldest written anew, so that it can be deleted later. keepFor counts from the first call that
// finds a segment unneeded. It locks j.mu.
func (j *Journal) reclaim(now time.Time) (unneeded []uint64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	oldest, states := j.oldestNeeded(), int64(0)
	for _, p := range j.reports.places {
		states += p.size
	}
	needed := int64(0)
	for i := range j.segments {
		s := &j.segments[i]
		switch {
		case s.number >= oldest || i == len(j.segments)-1:
			needed += s.size
		case s.unneeded.IsZero():
			s.unneeded = now
		case now.Sub(s.unneeded) > keepFor:
			unneeded = append(unneeded, s.number)
		}
	}
	j.segments = slices.DeleteFunc(j.segments, func(s segment) bool { return slices.Contains(unneeded, s.number) })
	if needed > 2*(states+j.segment) && j.fault.cause == "" {
		for p := range j.reports.parts {
			if j.reports.places[p].segment == oldest && j.reports.parts[p].follows {
				j.want(limiter.PartitionID(p))
			}
		}
	}
	return unneeded
}

// oldestNeeded returns the first segment that has the state of a partition, or j.next if none has.
// The caller must hold j.mu.
func (j *Journal) oldestNeeded() uint64 {
	oldest := j.next
	for _, p := range j.reports.places {
		if p.segment > 0 {
			oldest = min(oldest, p.segment)
		}
	}
	for _, p := range j.fault.places { // they replace those above when the fault ends
		oldest = min(oldest, p.segment)
	}
	return oldest
}

// forgetBefore removes the segments before first from j.segments, except the last one, and returns
// their numbers. The caller must hold j.mu.
func (j *Journal) forgetBefore(first uint64) (numbers []uint64) {
	for len(j.segments) > 1 && j.segments[0].number < first {
		numbers = append(numbers, j.segments[0].number)
		j.segments = j.segments[1:]
	}
	return numbers
}

package journal

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/overten/sluice/limiter"
)

const (
	writeEvery   = 100 * time.Millisecond
	retryAfter   = 2 * time.Second // the pause after a write that failed
	segmentBytes = 32 << 20        // Journal.segment, but for tests
	statesBytes  = 4 << 20         // of whole states that are written at a time, so that changes do not wait for long
	keptBuffer   = 1 << 20         // a buffer that grew beyond this is not kept
)

// A writer has what belongs to the goroutine that writes.
type writer struct {
	life         uint64    // the first segment of this process; 0: there is none yet
	mark         uint64    // the segment that is marked as the newest; 0: none
	demandsProof bool      // the directory says so for this process
	sum          uint32    // of the last block
	retryAt      time.Time // nothing is written before

	changes, state []byte // memory for blocks
}

// Start begins to write what is reported. Read must have returned without an error. It does not block: goroutines write and
// sync until Finish. Call it once.
func (j *Journal) Start() {
	j.mu.Lock()
	j.reports.on, j.reports.minute = true, minutes(j.now().wall)
	j.mu.Unlock()
	j.workers.Go(func() { j.every(writeEvery, func() { j.write(statesBytes) }) })
	j.workers.Go(func() { j.every(syncEvery, j.maintain) })
	watch := &hangWatch{log: j.Log, dir: j.Dir}
	j.workers.Go(func() { j.every(time.Second, func() { watch.observe(j.Status()) }) })
}

// every calls f at intervals of pause, first after one interval. It blocks until Finish is called.
func (j *Journal) every(pause time.Duration, f func()) {
	ticker := time.NewTicker(pause)
	defer ticker.Stop()
	for {
		select {
		case <-j.stop:
			return
		case <-ticker.C:
			f()
		}
	}
}

// write writes the queued records, and then whole states until none is wanted or they have taken states bytes. Once none is
// wanted, it ends a fault. True does not mean that nothing is left. False means that the disk has failed, now or within the last
// retryAfter; giveUp has then been called. Only the goroutine that writes may call it, without j.mu.
func (j *Journal) write(states int) (ok bool) {
	if time.Now().Before(j.writer.retryAt) {
		return false
	}
	if err := j.takeTrouble(); err != nil {
		j.giveUp(err)
		return false
	}
	for ok = j.writePending(); ok && states > 0; {
		p, wanted := j.nextWanted()
		if !wanted {
			j.storeProofMark()
			return j.resume()
		}
		var n int
		n, ok = j.writeState(p)
		states -= n
	}
	return ok
}

// takeTrouble returns and clears the last error that maintain has met; nil if there is none. The caller must pass an error to
// giveUp. It locks j.mu.
func (j *Journal) takeTrouble() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.trouble
	j.trouble = nil
	return err
}

// end writes all that waits, and syncs and closes the segments, but not j.lock. j.workers must have ended, and j.mu must not be
// held. With clean it adds a recordEnd, if all else was written. An error says that not all counts are on disk. Only Finish calls
// it.
func (j *Journal) end(clean bool) error {
	if err := cmp.Or(j.takeTrouble(), j.checkPresence()); err != nil {
		j.giveUp(err) // so that all is written anew, as the disk may work again
	}
	j.writer.retryAt = time.Time{}
	ok := j.write(math.MaxInt)
	j.mu.Lock()
	if clean && ok {
		j.add(&record{kind: recordEnd})
	}
	j.mu.Unlock()
	ok = ok && j.writePending()
	j.mu.Lock()
	j.reports.on = false
	if j.file != nil {
		j.full, j.file = append(j.full, j.file), nil
	}
	j.mu.Unlock()
	err := j.sync()
	if !ok {
		return fmt.Errorf("some counts were not saved to disk: %s", j.fault.cause)
	}
	if err != nil {
		return fmt.Errorf("some counts were not saved to disk: %s", explain(j.Dir, err))
	}
	return nil
}

// writePending writes the queued records as one block, without a sync. It returns true also if there are none. After false they
// are dropped, and giveUp has been called. Only the goroutine that writes may call it, without j.mu.
func (j *Journal) writePending() (ok bool) {
	j.mu.Lock()
	q := &j.reports
	q.minute = minutes(j.now().wall)
	b := q.pending
	if len(b) == blockHeader {
		j.mu.Unlock()
		return true
	}
	q.pending = newBlock(j.writer.changes)
	q.writing = q.since
	j.mu.Unlock()
	ok = j.writeBlock(b)
	j.writer.changes = kept(b)
	return ok
}

// kept returns b to be used again, or nil if it is too large to be kept.
func kept(b []byte) []byte {
	if cap(b) > keptBuffer {
		return nil
	}
	return b
}

// nextWanted takes the next partition whose whole state is to be written out of the queue. ok is false if there is none. The
// caller must pass p to writeState, as nothing queues it again before. It locks j.mu.
func (j *Journal) nextWanted() (p limiter.PartitionID, ok bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for q := &j.reports; len(q.wanted) > 0 && !ok; {
		p, q.wanted = q.wanted[0], q.wanted[1:]
		ok = q.parts[p].wanted
	}
	return p, ok
}

// writeState captures the whole state of p, which nextWanted has returned, and writes it after the queued records. If p has left
// or got another state meanwhile, it skips the state, and ok is true. bytes is about the state's encoded size, written or not.
// After false, giveUp has been called. Only the goroutine that writes may call it, without j.mu. It calls Source.Capture, which
// may block, and setPlace itself.
func (j *Journal) writeState(p limiter.PartitionID) (bytes int, ok bool) {
	rec := record{kind: recordState, partition: p}
	state := j.Source.Capture(p, func(last uint64) {
		j.mu.Lock()
		defer j.mu.Unlock()
		part := &j.reports.parts[p]
		if !part.wanted { // it has just left
			return
		}
		part.wanted, part.follows, part.has = false, true, last
		part.position.Seq = max(part.position.Seq, last)
		rec.position, rec.written = part.position, part.changed
		j.reports.capturing, j.reports.held = int(p), nil
	})
	b := appendState(rec.append(newBlock(j.writer.state)), state)
	size := len(b)
	if !j.writePending() { // what happened before the state was captured comes first
		return size, false
	}
	j.mu.Lock()
	current := j.reports.capturing == int(p)
	b = append(b, j.reports.held...)
	j.reports.capturing, j.reports.held = -1, nil
	j.mu.Unlock()
	if current {
		if ok = j.writeBlock(b); ok {
			j.setPlace(p, size)
		}
	}
	j.writer.state = kept(b)
	return size, ok || !current
}

// setPlace notes that the last segment has the whole state of p, of size bytes, so that reclaim keeps the segment. It does
// nothing if p has left meanwhile. During a fault the note goes to j.fault.places. It locks j.mu. Only the goroutine that writes
// may call it, right after it has written the state.
func (j *Journal) setPlace(p limiter.PartitionID, size int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	part, at := &j.reports.parts[p], place{j.segments[len(j.segments)-1].number, int64(size)}
	switch {
	case !part.follows && !part.wanted: // p has left meanwhile
	case j.fault.cause != "":
		j.fault.places[p] = at
	default:
		j.reports.places[p] = at
	}
}

// writeBlock seals b, which newBlock must have begun, and appends it to the last segment, or to a new one if none is open. It
// does not sync b. If it fails, it calls giveUp and returns false. Only the goroutine that writes may call it, without j.mu.
func (j *Journal) writeBlock(b []byte) (ok bool) {
	err := j.beginSegment()
	if err == nil {
		sum := seal(b, j.now(), j.writer.sum)
		if _, err = j.file.Write(b); err == nil {
			j.writer.sum = sum
		}
	}
	if err != nil {
		j.giveUp(err)
		return false
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	last := &j.segments[len(j.segments)-1]
	last.size += int64(len(b))
	j.status.Written += uint64(len(b))
	j.reports.writing = 0
	if last.size >= j.segment {
		j.full, j.file = append(j.full, j.file), nil
	}
	return true
}

// beginSegment creates the next segment, with its header and the members, and makes it j.file. It does nothing if j.file is set.
// During a fault, or without j.lock, it first locks the directory and forgets segments that are gone. The caller must pass an
// error to giveUp. Only the goroutine that writes may call it, without j.mu.
func (j *Journal) beginSegment() error {
	j.mu.Lock()
	there, failing := j.file != nil, j.fault.cause != ""
	j.mu.Unlock()
	if there {
		return nil
	}
	if failing || j.lock == nil {
		if err := j.claim(); err != nil {
			return err
		}
		if err := j.review(); err != nil {
			return err
		}
	}
	j.mu.Lock()
	number := j.next
	j.next++ // also if this fails, as the file may exist then
	h := header{node: j.Node, keys: j.Keys, partitions: j.Partitions, life: j.writer.life}
	if n := len(j.segments); n > 0 && !j.broken {
		h.previous, h.length = j.segments[n-1].number, j.segments[n-1].size
	}
	members := record{kind: recordMembers, members: j.reports.members}
	j.mu.Unlock()

	if h.life == 0 {
		h.life = number
	}
	b, sum := beginning(&h, &members, j.now())
	f, err := j.createSegment(path(j.Dir, number), b)
	if err != nil {
		return err
	}
	if !failing {
		_ = os.Remove(filepath.Join(j.Dir, behindName)) // left by the last process: h says the same
		j.markNewest(number)
	}
	j.writer.life, j.writer.sum = h.life, sum
	j.mu.Lock()
	defer j.mu.Unlock()
	j.file, j.broken = f, false
	j.segments = append(j.segments, segment{number: number, size: int64(len(b))})
	return nil
}

// createSegment creates the file at the path name, which must not exist, writes b, and returns the file open for writing. It
// syncs the directory, as a power failure could otherwise take the whole file, but does not sync b. After an error it removes the
// file, if it has created one.
func (j *Journal) createSegment(name string, b []byte) (*os.File, error) {
	// Without O_APPEND, the next write would give a truncated file its old size back.
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err = f.Write(b); err == nil {
		err = j.syncDir(j.Dir)
	}
	if err != nil {
		_ = f.Close()
		_ = os.Remove(name)
		return nil, err
	}
	return f, nil
}

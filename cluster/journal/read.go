package journal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// powerFailureLoss is the most that a power failure cuts off the log. If more is missing, the file
// was damaged in another way.
const powerFailureLoss = 2 * syncEvery

// A Loader takes what Read finds. Instants in the bytes are of the process that wrote them: shift is what to add to make them this
// process's. The bytes are valid during the call only. An error says that they cannot be read: then the Loader must have forgotten
// all that it had of p.
type Loader interface {
	LoadState(p limiter.PartitionID, state []byte, shift time.Duration) error
	// LoadChanges applies changes to what was loaded of p. The first of them has sequence from; those before first are skipped. It
	// returns the sequence of the last.
	LoadChanges(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration) (last uint64, err error)
}

// Read passes to the Loader what the files have of each partition. What cannot be read is reported in the log, and left out. Read
// blocks until all is read, and returns an error only if ctx ended before. If the last process ended as it should, Read also begins a
// segment: this process may be killed before it writes anything else, and the next one must not take that for a clean end. Call
// Read once, after Open and before Start.
func (j *Journal) Read(ctx context.Context, to Loader) error {
	began := time.Now()
	numbers, err := list(j.Dir)
	if err != nil {
		j.Log.Error("cannot read the stored counts: starting without them", "dir", j.Dir, "error", err)
		j.noteDamage(fmt.Sprintf("cannot list the count files: %v", err))
	}
	outdated, _ := list(filepath.Join(j.Dir, asideDir))
	j.next = 1 + max(last(numbers), last(outdated))
	j.noteFiles(numbers)
	missing := missingEnd(j.Dir, numbers)
	numbers = j.setLeftoversAside(numbers)
	j.noteRestoreMark(numbers)
	j.kept.segments = numbers
	c, err := j.scanAll(ctx, numbers, missing)
	if err != nil {
		return err
	}
	j.noteLoaded(c)
	j.noteOtherSecret(ctx, c)
	j.moveAside(c.useless)
	if len(numbers) == 0 {
		j.reportNested()
	}
	if cut := c.forgiveCut(powerFailureLoss); cut != nil {
		j.loaded.Cut = true
		j.Log.Warn("a count file is truncated, possibly by a power failure: the last few seconds of counts are missing",
			"file", path(j.Dir, cut.segment), "offset", cut.offset)
	}
	behind := isBehind(j.Dir)
	if behind {
		j.kept.segments = nil // the disk may be full
	}
	j.broken = c.end(behind)
	j.markHoles(j.reportHoles(c))
	j.reportGaps(c.gaps)
	now := j.now()
	j.load(ctx, c, now, to)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	j.adopt(c, now)
	if c.clean {
		err := j.beginSegment()
		if err == nil {
			err = j.sync()
		}
		if err != nil {
			j.giveUp(err)
		}
	}
	if c.records > 0 {
		j.Log.Info("loaded stored counts", "dir", j.Dir, "records", c.records, "written", c.clocks[c.life].wall, "took", time.Since(began).Round(time.Millisecond))
	}
	return nil
}

// last returns the last of the numbers, 0 if there is none.
func last(numbers []uint64) uint64 {
	if len(numbers) == 0 {
		return 0
	}
	return numbers[len(numbers)-1]
}

// scanAll scans the segments with these numbers. missing is the result of missingEnd. It changes no
// file, and fails only if ctx ends.
func (j *Journal) scanAll(ctx context.Context, numbers []uint64, missing uint64) (*contents, error) {
	c := newContents(j.Partitions)
	for _, number := range numbers {
		if j.scan(ctx, number, c); ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	if missing > 0 {
		c.interrupt(missing, 0, errMissing, false)
	}
	return c, nil
}

// scan reads segment number and notes in c which records it has; it loads no counts. Segments must be scanned in ascending order.
// What cannot be read becomes a gap. A file that is not this node's, or not for this version, is added to c.useless: the caller
// moves it aside. If ctx ends, scan returns early and c is incomplete.
func (j *Journal) scan(ctx context.Context, number uint64, c *contents) {
	r, err := openSegment(path(j.Dir, number))
	if err == nil {
		defer r.close()
		err = j.check(&r.header)
	}
	if err != nil {
		ofDisk := errors.As(err, new(*os.PathError))
		if !ofDisk {
			c.useless = append(c.useless, useless{number, err.Error()})
		}
		c.interrupt(number, 0, err, !ofDisk)
		return
	}
	if r.header.life == 0 { // there is nothing in it that can be read
		c.segments = append(c.segments, segment{number: number, size: r.read, before: c.records})
	} else {
		c.addSegment(number, &r.header, r.at)
		r.each(ctx, j.Partitions, func(rec *record) {
			c.add(rec, r.header.life, r.at)
			j.Progress()
		})
		c.segments[len(c.segments)-1].size = r.read
	}
	if r.err != nil && ctx.Err() == nil {
		c.interrupt(number, r.read, r.err, false)
		c.open.span = min(r.modified.Sub(c.open.since), r.modified.Sub(r.cutTime()))
	}
}

// load reads the segments again, and passes the records of each chain in c to the Loader, with instants shifted to now, this
// process's clock. c.end must have been called. If the Loader rejects a record, load clears the partition's chain and reports the
// damage. If ctx ends, it leaves the rest out: the caller must check ctx.
func (j *Journal) load(ctx context.Context, c *contents, now clock, to Loader) {
	unreadable, cause := 0, error(nil)
	for _, s := range c.segments {
		r, err := openSegment(path(j.Dir, s.number))
		if err != nil {
			continue // scan could read it
		}
		shift, number := c.shift(r.header.life, now), s.before
		r.each(ctx, j.Partitions, func(rec *record) {
			j.Progress()
			if number++; !c.has(rec, number) {
				return
			}
			if err := c.chains[rec.partition].load(rec, shift, to); err != nil {
				c.chains[rec.partition], c.clean = chain{}, false
				unreadable, cause = unreadable+1, err
			}
		})
		r.close()
	}
	if unreadable > 0 {
		j.Log.Error("this version cannot read the stored counts of some partitions: their counts start from zero, unless another node has them",
			"dir", j.Dir, "partitions", unreadable, "error", cause)
		j.noteDamage(fmt.Sprintf("this version cannot read the counts of %d partitions in %s: %v", unreadable, j.Dir, cause))
	}
}

// load passes a state or changes to the Loader, and updates c.position, also for a recordPosition. r must be the chain's next
// record. shift is what to add to the instants of the process that wrote r to make them this one's. The error is the Loader's:
// the caller must then clear the chain.
func (c *chain) load(r *record, shift time.Duration, to Loader) (err error) {
	switch r.kind {
	case recordState:
		c.position = r.position
		return to.LoadState(r.partition, r.data, shift)
	case recordChanges:
		c.position.Seq, err = to.LoadChanges(r.partition, r.data, r.from, r.from+r.skip, shift+r.shift)
	case recordPosition:
		c.position = r.position
	}
	return err
}

// adopt takes over the chains, segments and members of c, after load, so that the journal continues that log. It sets what
// LastRun, Stored and Restored return. now is this process's clock. adopt takes no lock, so only Read may call it.
func (j *Journal) adopt(c *contents, now clock) {
	j.found = c.chains
	j.lastRun = ownership.LastRun{Members: c.members, Clean: c.clean}
	j.idle = make([]time.Duration, len(c.chains))
	j.segments, j.reports.members = c.segments, c.members
	for i, p := range c.chains {
		j.idle[i] = c.age(p.life, now)
		j.reports.parts[i].changed = p.written
		j.reports.places[i] = place{p.segment, p.size}
	}
}

// check returns an error if the header h has another node, key file or number of partitions than this journal, else nil. A zero
// header, that of a segment whose start cannot be read, passes.
func (j *Journal) check(h *header) error {
	switch {
	case h.life == 0:
		return nil
	case h.node != j.Node:
		return fmt.Errorf("the file belongs to node %q, but this node is %q", h.node, j.Node)
	case h.keys != j.Keys:
		return errOtherSecret
	case h.partitions != j.Partitions:
		return fmt.Errorf("the file was written by a version with %d partitions, but this version has %d", h.partitions, j.Partitions)
	}
	return nil
}

// LastRun returns what the last process has left. It is part of [ownership.Files].
func (j *Journal) LastRun() ownership.LastRun { return j.lastRun }

// Stored returns how fresh the stored state of p is. A state that this node has left is one too, as long as the log has it: the nodes that
// took it over may have lost theirs. It is part of [ownership.Files].
func (j *Journal) Stored(p limiter.PartitionID) (s ownership.Stored, ok bool) {
	if int(p) >= len(j.found) || j.found[p].position == (ownership.Position{}) {
		return s, false
	}
	return ownership.Stored{Written: j.found[p].written, Position: j.found[p].position}, true
}

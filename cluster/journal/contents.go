package journal

import (
	"errors"
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/ownership"
)

// contents says what the segments of a directory have.
type contents struct {
	segments []segment
	chains   []chain          // by partition
	clocks   map[uint64]clock // by life: the last that is known
	life     uint64           // the latest
	members  []string         // that it saw last
	clean    bool             // it ended as it should, and wrote everything
	records  int              // how many were read
	// active has, for each node, the time of its last change as a holder. Chains point into it.
	active map[string]*time.Time

	gaps    []gap
	open    *gap // where the log ends so far, if something is missing there
	useless []useless
}

func newContents(partitions int) *contents {
	return &contents{chains: make([]chain, partitions), clocks: make(map[uint64]clock), active: make(map[string]*time.Time)}
}

// A gap is a place in the log where something is missing.
type gap struct {
	segment uint64
	after   uint64 // the segment before the gap, if it is not what the next one continues; otherwise 0
	offset  int64
	cause   error
	since   time.Time // what happened after that is missing; zero: everything
	// span is how much of the log is missing, if the cause is errCut: the time from the block that was
	// cut to the last change of the file.
	span  time.Duration
	known bool // the log has a line about it
	last  bool // nothing comes after it
	// partitions is how many have only an older state in the log than they had, or none, as far as the log shows.
	partitions int
}

// A chain is what the log has of a partition: a state, and the changes since.
type chain struct {
	first, last int    // the numbers of its first and last record, by their order in the log; first 0: there is no state
	open        bool   // the next changes follow on from it
	gap         int    // the number of the gap that has changes after it, from 1; 0: none
	segment     uint64 // where it begins
	size        int64  // of its state

	active   *time.Time         // the holder's entry in contents.active
	life     uint64             // that wrote the last state or change
	position ownership.Position // how fresh the state is; Seq counts the changes only once they were loaded
	written  int64              // when the state last changed, in minutes since 1970
}

// interrupt notes in c.open that segment number cannot be read from the byte at offset on. known says that the loss needs no
// report of its own: it was logged already, or will be with the useless files. An earlier open gap is closed first, unless its
// file was only cut short.
func (c *contents) interrupt(number uint64, offset int64, cause error, known bool) {
	if c.open != nil && !errors.Is(c.open.cause, errCut) {
		c.close()
	}
	c.open = &gap{segment: number, offset: offset, cause: cause, since: c.clocks[c.life].wall, known: known}
}

var (
	errMissing = errors.New("the file is missing or truncated")
	errBehind  = errors.New("writes to the disk failed from this point until the previous process exited")
)

// addSegment adds a segment with the header h, which must not be zero, before its records are added. at is the clock of its first
// block. If the files before it lack records that were written, addSegment notes a gap and ends all chains: a partition's later
// changes count only after a new state. It appends the segment to c.segments. The caller sets the segment's size once it has read
// the records.
func (c *contents) addSegment(number uint64, h *header, at clock) {
	if n := len(c.segments); n > 0 {
		switch before := &c.segments[n-1]; {
		case h.previous == before.number && h.length == before.size: // the process that wrote it knew what is missing
			c.open = nil
		case h.previous == 0: // the same
			if c.open == nil {
				c.interrupt(before.number, before.size, fmt.Errorf("%w, or later files were moved aside", errBehind), true)
			}
			c.open.known = true
		case c.open == nil || c.open.segment != h.previous:
			c.interrupt(h.previous, 0, errMissing, false)
			c.open.after = before.number
		case errors.Is(c.open.cause, errCut):
			c.open.after = before.number
		}
	}
	c.close()
	c.segments = append(c.segments, segment{number: number, before: c.records})
	c.life, c.clean = h.life, false
	c.clocks[h.life] = at
}

// close moves c.open to c.gaps and ends all open chains: a partition's later changes count only after a new state. It does
// nothing if c.open is nil. It closes no file.
func (c *contents) close() {
	if c.open == nil {
		return
	}
	c.gaps = append(c.gaps, *c.open)
	c.open, c.clean = nil, false
	for i := range c.chains {
		if p := &c.chains[i]; p.open {
			p.open, p.gap = false, len(c.gaps)
		}
	}
}

// forgiveCut treats a truncated last file as complete if the missing part covers no more time than
// tolerance. It returns the gap that it has forgiven, or nil. Call it before end.
func (c *contents) forgiveCut(tolerance time.Duration) *gap {
	cut := c.open
	if cut == nil || !errors.Is(cut.cause, errCut) || cut.span > tolerance {
		return nil
	}
	c.open, c.clean = nil, false
	return cut
}

// end completes c, once, after the last segment was added: it ends the chains at an open gap, and counts the partitions of each
// gap. behind says that the last process could not write all that happened. broken reports that the log ends with a gap, so that
// the next segment must not continue it.
func (c *contents) end(behind bool) (broken bool) {
	if n := len(c.segments); behind && n > 0 && c.open == nil {
		c.interrupt(c.segments[n-1].number, c.segments[n-1].size, errBehind, false)
	}
	if broken = c.open != nil; broken {
		c.open.last = true
	}
	c.close()
	for _, p := range c.chains {
		if p.gap > 0 {
			c.gaps[p.gap-1].partitions++
		}
	}
	return broken
}

// add notes the next record of the segment that addSegment has added last. life is that of the segment's header, and at the clock
// of the record's block. A state begins a new chain. Changes and positions lengthen an open chain, and are otherwise ignored. add
// keeps r.members, but not r or its data.
func (c *contents) add(r *record, life uint64, at clock) {
	c.records++
	c.clocks[life] = at
	c.clean = r.kind == recordEnd
	p := &c.chains[r.partition]
	switch {
	case r.kind == recordEnd:
		return
	case r.kind == recordMembers:
		c.members = r.members
		return
	case r.kind == recordState:
		*p = chain{
			first: c.records, open: true, segment: c.segments[len(c.segments)-1].number, size: int64(len(r.data)), life: life, written: r.written,
			active: c.activeOf(r.position.Gen.Name), position: r.position,
		}
	case !p.open:
		if p.first == 0 {
			p.gap = len(c.gaps) // its state may have been there
		}
		return
	default:
		p.written = minutes(at.wall)
		if r.kind == recordChanges {
			p.life = life
		} else {
			p.active, p.position = c.activeOf(r.position.Gen.Name), r.position
		}
		*p.active = at.wall
	}
	p.last = c.records
}

func (c *contents) activeOf(node string) *time.Time {
	if c.active[node] == nil {
		c.active[node] = new(time.Time)
	}
	return c.active[node]
}

// has reports whether r, record number n, belongs to what the log has of a partition.
func (c *contents) has(r *record, n int) bool {
	p := &c.chains[r.partition]
	return r.kind != recordMembers && r.kind != recordEnd && p.first > 0 && p.first <= n && n <= p.last
}

// shift returns what to add to the instants of a life to make them this process's. A wall clock that was set back since makes them
// later, but not later than now.
func (c *contents) shift(life uint64, now clock) time.Duration {
	return now.instant.Sub(c.clocks[life].instant) - c.age(life, now)
}

// age returns how long ago a life wrote last, by the wall clock.
func (c *contents) age(life uint64, now clock) time.Duration {
	return max(now.wall.Sub(c.clocks[life].wall), 0)
}

// minutes returns a wall time in minutes since 1970.
func minutes(t time.Time) int64 { return t.Unix() / 60 }

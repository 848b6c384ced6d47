package sim

import (
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// todayWatched tells the checks and a node's files what its machine does with the store.
type todayWatched struct {
	ownership.Store
	n *node
}

func (s todayWatched) Prolong(p limiter.PartitionID, d time.Duration, now limiter.Instant) {
	s.n.w.leases.prolonged[p] += d
	s.Store.Prolong(p, d, now)
}

func (s todayWatched) Doubt(p limiter.PartitionID, e limiter.Exactness, since limiter.Instant, half bool) {
	s.n.w.recordDoubt(partitionID(p), exactness(e))
	s.Store.Doubt(p, e, since, half)
}

func (s todayWatched) Replace(p limiter.PartitionID, d *limiter.Decoded, now limiter.Instant) limiter.Instant {
	if d == nil {
		s.n.files.clear(partitionID(p))
	}
	return s.Store.Replace(p, d, now)
}

func (s todayWatched) TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte) {
	ch, buf := s.Store.TakeInto(buf, p)
	s.n.files.changed(partitionID(p), ch.Last)
	return ch, buf
}

func (s todayWatched) Merge(p limiter.PartitionID, other *limiter.Decoded, budget int, now limiter.Instant) (limiter.Merged, error) {
	if s.n.w.mergesSlowly {
		budget = 1
	}
	all, err := s.Store.Merge(p, other, budget, now)
	if last := max(all.Before.Last, all.Batch.Last); last > 0 {
		s.n.files.changed(partitionID(p), last)
	}
	return all, err
}

// todayWatchedTable also has what a machine needs of a table during a split.
type todayWatchedTable struct {
	todayWatched
	todaySplitKeeper
}

type todaySplitKeeper interface {
	BeginSplit(p limiter.PartitionID, away []string, recent []limiter.Changes, began, now limiter.Instant)
	EndSplit(p limiter.PartitionID, number uint64, now limiter.Instant)
	Splits(p limiter.PartitionID) []limiter.Split
	Decisions(p limiter.PartitionID) uint64
}

// todayNaive makes a naiveStore an ownership.Store.
type todayNaive struct {
	s       *naiveStore
	decoded map[*limiter.Decoded]state // what the results of Decode stand for, until they are used
	last    *limiter.Decoded           // its latest result
}

func (a *todayNaive) Permit(p limiter.PartitionID, until limiter.Instant) uint64 {
	return a.s.setPermit(partitionID(p), instant(until))
}

func (a *todayNaive) SetEpoch(p limiter.PartitionID, e limiter.Epoch) {
	a.s.partitions[p].epoch = uint64(e)
}
func (a *todayNaive) Record(p limiter.PartitionID, on bool) { a.s.setRecording(partitionID(p), on) }
func (a *todayNaive) Pause(p limiter.PartitionID, on bool) uint64 {
	return a.s.pause(partitionID(p), on)
}

func (a *todayNaive) Doubt(p limiter.PartitionID, e limiter.Exactness, since limiter.Instant, _ bool) {
	a.s.doubt(partitionID(p), exactness(e), instant(since))
}

// Only runs with disks have sections, and those use the engine.
func (*todayNaive) BeginSection(limiter.PartitionID, uint64, []string, limiter.Instant) {}
func (*todayNaive) StopAwaiting(limiter.PartitionID, string, limiter.Instant)           {}
func (*todayNaive) Sections(limiter.PartitionID) limiter.Sections                       { return nil }

func (a *todayNaive) Prolong(p limiter.PartitionID, d time.Duration, now limiter.Instant) {
	a.s.prolong(partitionID(p), d, instant(now))
}

func (a *todayNaive) Dirty(dst []limiter.PartitionID) []limiter.PartitionID {
	a.s.dirty(func(p partitionID) { dst = append(dst, limiter.PartitionID(p)) })
	return dst
}

func (a *todayNaive) TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte) {
	c := a.s.take(partitionID(p))
	return limiter.Changes{First: c.first, Last: c.last, Since: limiter.Instant(c.since), Bytes: c.bytes}, buf
}

func (a *todayNaive) Capture(p limiter.PartitionID, scope limiter.Scope) (*limiter.Capture, uint64) {
	np := &a.s.partitions[p]
	return limiter.CaptureOf(np.encode(nil, instant(scope.Since))), np.seq
}

func (a *todayNaive) Decode(snapshot []byte, changes []limiter.Piece, shift time.Duration, _ limiter.Instant) (*limiter.Decoded, error) {
	var all state
	for _, o := range append([]limiter.Piece{{Bytes: snapshot}}, changes...) {
		if o.Bytes == nil {
			continue
		}
		if err := all.decode(o.Bytes, o.From, o.First, shift+o.Shift); err != nil {
			return nil, err
		}
	}
	// A machine decodes the sender's whole state right after the changes that came with it.
	if before, ok := a.decoded[a.last]; ok && snapshot != nil {
		before.isComparable = true
		a.decoded[a.last] = before
	}
	all.isComparable, a.last = snapshot != nil, new(limiter.Decoded)
	a.decoded[a.last] = all
	return a.last, nil
}

func (a *todayNaive) Replace(p limiter.PartitionID, d *limiter.Decoded, _ limiter.Instant) limiter.Instant {
	defer delete(a.decoded, d)
	a.s.partitions[p].state = a.decoded[d]
	if since := a.decoded[d].degradedSince; since != 0 {
		return max(limiter.Instant(since), 1)
	}
	return 0
}

func (a *todayNaive) ApplyFrom(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration, _ limiter.Instant) error {
	return a.s.partitions[p].decode(changes, from, first, shift)
}

func (a *todayNaive) Merge(p limiter.PartitionID, other *limiter.Decoded, _ int, now limiter.Instant) (limiter.Merged, error) {
	defer delete(a.decoded, other)
	a.s.merge(partitionID(p), a.decoded[other], instant(now))
	batch, _ := a.TakeInto(nil, p)
	return limiter.Merged{Batch: batch, Done: true}, nil
}

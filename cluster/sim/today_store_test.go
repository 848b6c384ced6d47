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

func (s todayWatched) Clear(p limiter.PartitionID) {
	s.n.files.clear(partitionID(p))
	s.Store.Clear(p)
}

func (s todayWatched) TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte) {
	ch, buf := s.Store.TakeInto(buf, p)
	s.n.files.changed(partitionID(p), ch.Last)
	return ch, buf
}

func (s todayWatched) MergeIncoming(p limiter.PartitionID, in *limiter.Incoming, now limiter.Instant) ([]limiter.Changes, error) {
	all, err := s.Store.MergeIncoming(p, in, now)
	for _, ch := range all {
		s.n.files.changed(partitionID(p), ch.Last)
	}
	return all, err
}

// todayNaive makes a naiveStore an ownership.Store.
type todayNaive struct {
	ownership.Store // nil: the other methods are for disks and for states that were read beforehand, which need an engine
	s               *naiveStore
}

func (a todayNaive) Permit(p limiter.PartitionID, until limiter.Instant) uint64 {
	return a.s.setPermit(partitionID(p), instant(until))
}

func (a todayNaive) SetEpoch(p limiter.PartitionID, e limiter.Epoch) {
	a.s.partitions[p].epoch = uint64(e)
}
func (a todayNaive) Record(p limiter.PartitionID, on bool) { a.s.setRecording(partitionID(p), on) }
func (a todayNaive) Pause(p limiter.PartitionID, on bool) uint64 {
	return a.s.pause(partitionID(p), on)
}
func (a todayNaive) Clear(p limiter.PartitionID)               { a.s.partitions[p].state = state{} }
func (a todayNaive) ExpectChanges(limiter.PartitionID, []byte) {}

func (a todayNaive) Doubt(p limiter.PartitionID, e limiter.Exactness, since limiter.Instant, _ bool) {
	a.s.doubt(partitionID(p), exactness(e), instant(since))
}

func (a todayNaive) DegradedSince(p limiter.PartitionID) (limiter.Instant, bool) {
	since := a.s.partitions[p].degradedSince
	return limiter.Instant(since), since != 0
}

func (a todayNaive) Prolong(p limiter.PartitionID, d time.Duration, now limiter.Instant) {
	a.s.prolong(partitionID(p), d, instant(now))
}

func (a todayNaive) Dirty(dst []limiter.PartitionID) []limiter.PartitionID {
	a.s.dirty(func(p partitionID) { dst = append(dst, limiter.PartitionID(p)) })
	return dst
}

func (a todayNaive) TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte) {
	c := a.s.take(partitionID(p))
	return limiter.Changes{First: c.first, Last: c.last, Since: limiter.Instant(c.since), Bytes: c.bytes}, buf
}

func (a todayNaive) Capture(p limiter.PartitionID, since limiter.Instant) (*limiter.Capture, uint64) {
	np := &a.s.partitions[p]
	return limiter.CaptureOf(np.encode(nil, instant(since))), np.seq
}

func (a todayNaive) CaptureNew(p limiter.PartitionID, since limiter.Instant) (*limiter.Capture, uint64) {
	return a.Capture(p, since)
}

func (a todayNaive) Install(p limiter.PartitionID, snapshot []byte, shift time.Duration, _ limiter.Instant) error {
	return a.s.install(partitionID(p), snapshot, shift)
}

func (a todayNaive) ApplyFrom(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration, _ limiter.Instant) error {
	return a.s.partitions[p].decode(changes, from, first, shift)
}

func (a todayNaive) Merge(p limiter.PartitionID, pieces []limiter.Piece, shift time.Duration, now limiter.Instant) error {
	var other state
	for _, o := range pieces {
		if err := other.decode(o.Bytes, o.From, o.First, shift); err != nil {
			return err
		}
	}
	a.s.merge(partitionID(p), other, instant(now))
	return nil
}

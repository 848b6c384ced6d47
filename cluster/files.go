package cluster

import (
	"time"

	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// files keeps the partitions of a node on disk. For the machine it is the table, and what an earlier process has left: it reports to the
// journal what the machine does. Its methods are called with Node.mu held.
type files struct {
	*limiter.Table
	*journal.Journal
	found  []*limiter.Decoded // by partition: what an earlier process has left, until it is used or void
	damage string             // the journal's Status.Damage, which never changes
	// usedIncomplete says that a partition has begun with a state from these files that lacks changes.
	usedIncomplete bool
}

var (
	_ ownership.Store = (*files)(nil)
	_ ownership.Files = (*files)(nil)
)

func (f *files) TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte) {
	c, buf := f.Table.TakeInto(buf, p)
	if c.Last > 0 {
		f.Recorded(p, &c)
	}
	return c, buf
}

// Merge merges the next batch of other into p, by Table.Merge, and passes the changes that it returns to the journal, also after
// an error. budget limits the work. The caller holds Node.mu, repeats the call until the result is Done, and releases other.
func (f *files) Merge(p limiter.PartitionID, other *limiter.Decoded, budget int, now limiter.Instant) (limiter.Merged, error) {
	all, err := f.Table.Merge(p, other, budget, now)
	for _, c := range [...]*limiter.Changes{&all.Before, &all.Batch} {
		if c.Last > 0 {
			f.Recorded(p, c)
		}
	}
	return all, err
}

func (f *files) ApplyFrom(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration, now limiter.Instant) error {
	err := f.Table.ApplyFrom(p, changes, from, first, shift, now)
	if err == nil {
		f.Applied(p, changes, from, first, shift)
	}
	return err
}

// Replace makes state the state of p in the table, and reports that to the journal. A nil state empties p. Any other also frees
// what an earlier process has left of p. began is when the state's history began with nothing. The caller holds Node.mu.
func (f *files) Replace(p limiter.PartitionID, state *limiter.Decoded, now limiter.Instant) (began limiter.Instant) {
	began = f.Table.Replace(p, state, now)
	if state == nil {
		f.Left(p)
	} else {
		f.release(p)
		f.Replaced(p)
	}
	return began
}

func (f *files) State(p limiter.PartitionID) *limiter.Decoded { return f.found[p] }

// Restore makes what an earlier process has left of p the state of p, which must be empty in the table. It does not extend the
// leases: the caller must, by Prolong with idle, the time in which nobody could renew them. If the files lack part of the state,
// it marks answers for p as degraded. Call it at most once for p, with Node.mu held.
func (f *files) Restore(p limiter.PartitionID, now limiter.Instant) (idle time.Duration) {
	f.Table.Replace(p, f.found[p], now)
	f.found[p] = nil
	idle = f.Restored(p)
	if f.Lacks(p) {
		f.usedIncomplete = true
		f.Doubt(p, limiter.Degraded, now, false)
	}
	return idle
}

func (f *files) Forget(p limiter.PartitionID) {
	f.release(p)
	f.Journal.Forget(p)
}

// othersHaveNewerCounts reports whether these files merely ended early, because writes failed, and every
// partition has begun from another node's disk. A node whose disk failed too reports that itself.
func (f *files) othersHaveNewerCounts() bool {
	return f.Loaded().OnlyBehind && !f.usedIncomplete && len(f.LastRun().Members) > 1
}

// release gives the memory back of what an earlier process has left of p.
func (f *files) release(p limiter.PartitionID) {
	f.found[p].Release()
	f.found[p] = nil
}

// source is the node as its journal sees it.
type source Node

// Capture returns the state of p, for the journal. The machine does nothing meanwhile.
func (s *source) Capture(p limiter.PartitionID, captured func(last uint64)) journal.Encoder {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, last := s.table.Capture(p, limiter.Scope{})
	captured(last)
	return c
}

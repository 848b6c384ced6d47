package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/journal"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// diskTimeout is how long the disk may take for each step before the node starts without it, or ends a start that has failed.
const diskTimeout = 10 * time.Second

// restore reads what an earlier process has left in DataDir, and begins to write there. An error says that DataDir is of no use:
// the node must not start. A disk that does nothing for the given time is no such error: the result is nil then, and the node
// keeps nothing. That time is patience. restore blocks until all is read. The states are not in the table yet: files.Restore puts
// them there. The caller must call finish on a result that is not nil.
func (n *Node) restore(patience time.Duration) (*files, error) {
	l := &loader{table: n.table, clock: n.Clock, found: make([]*limiter.Decoded, n.Partitions)}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type result struct {
		journal *journal.Journal
		err     error
	}
	done := make(chan result, 1)
	go func() {
		j, err := journal.Open(journal.Config{
			Dir: n.DataDir, Node: n.Name, Keys: n.fingerprint, Partitions: n.Partitions, Log: n.Log, Source: (*source)(n),
			Clock: func() (limiter.Instant, time.Time) { return n.Clock(), n.Wall() }, Progress: func() { l.steps.Add(1) },
		})
		if err == nil && j.Read(ctx, l) != nil {
			for p := range l.found { // nobody waits for them any more
				l.drop(limiter.PartitionID(p))
			}
		}
		done <- result{j, err}
	}()
	for steps := uint64(0); ; {
		select {
		case r := <-done:
			if r.err != nil {
				return nil, fmt.Errorf("data dir: %w", r.err)
			}
			r.journal.Start()
			return &files{Table: n.table, Journal: r.journal, found: l.found, damage: r.journal.Status().Damage}, nil
		case <-time.After(patience):
			if now := l.steps.Load(); now > steps {
				steps = now
				continue
			}
			n.Log.Error("the disk is not responding, so this node is starting without it and will not save counts. Restart the node when the disk works again", "dir", n.DataDir)
			return nil, nil
		}
	}
}

// loader decodes what the journal reads. It belongs to the goroutine that reads.
type loader struct {
	table *limiter.Table
	clock func() limiter.Instant
	found []*limiter.Decoded // by partition
	steps atomic.Uint64      // grows while the disk answers; for all
}

var errNoState = errors.New("the files contain changes, but not the state that they apply to")

// LoadState decodes state and keeps it as what was found of p, in place of anything read before. shift is what to add to its
// instants to make them this process's. After an error nothing is kept of p.
func (l *loader) LoadState(p limiter.PartitionID, state []byte, shift time.Duration) error {
	l.drop(p)
	d, err := l.table.Decode(state, nil, shift, l.clock())
	if err == nil {
		l.found[p] = d
	}
	return err
}

// LoadChanges applies changes, which begin with number from, to what was found of p, and returns the number of the last. It skips
// those before number first. shift is what to add to their instants to make them this process's. It fails if no state of p was
// loaded. After an error nothing is kept of p.
func (l *loader) LoadChanges(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration) (last uint64, err error) {
	if l.found[p] == nil {
		return 0, errNoState
	}
	if last, err = l.found[p].ApplyFrom(changes, from, first, shift, l.clock()); err != nil {
		l.drop(p)
	}
	return last, err
}

// drop gives the memory back of what was read of p.
func (l *loader) drop(p limiter.PartitionID) {
	l.found[p].Release()
	l.found[p] = nil
}

// copiesTimeout is how long a node that ends waits until the copies have its last changes.
const copiesTimeout = 200 * time.Millisecond

// stopDeciding withdraws all permits of this node for good, and blocks until the copies have all changes, for copiesTimeout at
// most or until ctx ends. clean is for files.finish, and says nothing of the copies: it is false if the node never joined, or if
// its files still have unused states of a process that crashed. It locks n.mu.
func (n *Node) stopDeciding(ctx context.Context) (clean bool) {
	ctx, cancel := context.WithTimeout(ctx, copiesTimeout)
	defer cancel()
	n.do(func(m *ownership.Machine, now limiter.Instant) { clean = m.Stop(now) })
	ticker := time.NewTicker(drainPoll)
	defer ticker.Stop()
	for complete := false; !complete && ctx.Err() == nil; {
		n.do(func(m *ownership.Machine, _ limiter.Instant) { complete = m.CopiesAreComplete() })
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
	return clean
}

// finish frees the unused states of the earlier process, writes to the disk all that is not there yet, and closes the journal. It
// blocks until that is done or ctx ends. Call it once, when this node does nothing else any more, without Node.mu. clean is the
// result of stopDeciding, or false if another process may have decided under this node's name.
func (f *files) finish(ctx context.Context, clean bool) error {
	for p := range f.found {
		f.release(limiter.PartitionID(p))
	}
	return f.Finish(ctx, clean)
}

package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// Config describes the journal of a node. All of it is required.
type Config struct {
	Dir        string // it is created if it does not exist
	Node       string // the node's name in its cluster
	Keys       uint64 // the fingerprint of the cluster's secret
	Partitions int
	Clock      func() (limiter.Instant, time.Time) // the node's clock, and the wall's
	Log        *slog.Logger
	Source     Source
	Progress   func() // is called again and again while Open and Read do their work, so that the caller notices a disk that hangs
}

// A Source has the states of partitions.
type Source interface {
	// Capture returns the state of p as it is now. Before anything else happens to p, it calls captured with the sequence of the last
	// change that this node has recorded for p, 0 if there is none: the state has all changes up to that one.
	Capture(p limiter.PartitionID, captured func(last uint64)) Encoder
}

// An Encoder appends an encoded state, which may take long. A *limiter.Capture is one.
type Encoder interface{ AppendTo(b []byte) []byte }

// A Journal writes the counts of a node to its disk, and reads them after a restart. Its life is Open, Read, Start, Finish. From Start
// on the methods in report.go tell it what happens. They are called one at a time, and do not wait for the disk.
type Journal struct {
	Config

	// What Read has found. It does not change afterwards.
	found   []chain         // by partition
	idle    []time.Duration // the same: see Restored
	lastRun ownership.LastRun
	loaded  Loaded
	damage  string // what could not be read, "" if nothing was lost

	mu       sync.Mutex // guards what follows
	lock     *os.File   // has this process's lock on the directory; nil: the disk did not take it yet. Only the writer changes it
	reports  reports
	segments []segment       // in order
	next     uint64          // the number of the next one
	broken   bool            // nothing in the next one follows on from those before
	file     *os.File        // the last segment; nil: the next write begins one. Only the writer changes it
	full     []*os.File      // former ones, which are to be synced and closed
	syncing  limiter.Instant // when the running call of maintain began; 0: none is running
	trouble  error           // that maintain has met, for the writer
	fault    fault
	status   Status
	kept     keptFiles

	demandsProof atomic.Bool

	writer  writer
	segment int64                  // the size at which a segment gets no more blocks
	syncDir func(dir string) error // the function of that name, but for tests
	stop    chan struct{}          // closed by Finish
	workers sync.WaitGroup
	ending  sync.WaitGroup // the goroutine of Finish, which may outlive that
}

const (
	lockName = "lock"
	asideDir = "aside" // where files go that are of no use to this node
)

// Open returns the journal of a directory, which no other process can use until Finish. The error says what is wrong with the
// directory. A disk that is full, read-only or failing is no error: the journal writes there once it can. Nothing is read or
// written yet. The caller goes on with Read and Start, and must call Finish in the end.
func Open(c Config) (*Journal, error) {
	j := &Journal{Config: c, next: 1, segment: segmentBytes, syncDir: syncDir, stop: make(chan struct{})}
	j.reports = reports{parts: make([]part, c.Partitions), places: make([]place, c.Partitions), pending: newBlock(nil), capturing: -1}
	if err := checkAccess(c.Dir, os.Open); err != nil {
		return nil, err
	}
	err := makeDir(c.Dir)
	if err == nil {
		if err = j.claim(); isDiskError(err) {
			err = nil
		}
	}
	if err != nil {
		return nil, errors.New(explain(c.Dir, err))
	}
	return j, nil
}

// now returns the present instant, and which wall time it is.
func (j *Journal) now() clock {
	instant, wall := j.Clock()
	return clock{instant, wall.Round(0)} // without its monotonic part, as it is compared with what another process has read
}

// Status is how a Journal is, for operators.
type Status struct {
	Written  uint64        // bytes, since the start
	Failures uint64        // of writes, since the start
	Size     int64         // of all files, in bytes
	Behind   time.Duration // for how long the oldest change has waited to be written; 0 if none waits
	Fault    string        // why the disk takes nothing, and what to do; "" if it does, or does not answer
	Damage   string        // what the last process left and this one could not read; "" if nothing was lost
}

// Status returns how the journal is. It does not wait for the disk. It takes j.mu, and must not run while Read does.
func (j *Journal) Status() Status {
	j.mu.Lock()
	defer j.mu.Unlock()
	s := j.status
	s.Fault, s.Damage = j.fault.cause, j.damage
	for i := range j.segments {
		s.Size += j.segments[i].size
	}
	since := cmp.Or(j.fault.since, j.reports.writing)
	if since == 0 && len(j.reports.pending) > blockHeader {
		since = j.reports.since
	}
	if j.syncing > 0 && (since == 0 || j.syncing < since) { // writes to the page cache succeed while a sync hangs
		since = j.syncing
	}
	if since > 0 {
		s.Behind = j.now().instant.Sub(since)
	}
	return s
}

// Finish writes all that was reported, closes the files and unlocks the directory. It must be called only once. clean says that
// this node has stopped deciding, so that the next process may take the files for complete. An error says that something may not
// be on disk. Finish blocks until it is done or ctx ends, as a disk may hang: the work then goes on in the background, and the
// directory stays locked meanwhile.
func (j *Journal) Finish(ctx context.Context, clean bool) error {
	close(j.stop)
	done := make(chan error, 1)
	j.ending.Go(func() {
		j.workers.Wait()
		err := j.end(clean)
		if j.lock != nil {
			_ = j.lock.Close() // before the caller, which may open the directory again
		}
		done <- err
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("the disk of %s is too slow: %w", j.Dir, ctx.Err())
	}
}

package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// Files are what a node keeps of its partitions on disk, so that counts outlive a stop of all nodes. The machine begins
// with them only what no node has: see the package comment. It calls the methods while it handles an event, so they
// must be quick.
type Files interface {
	// LastRun describes the process that wrote the files. It is the zero LastRun if there are none that can be read.
	// New calls it once, and then Stored once for each partition.
	LastRun() LastRun
	// Stored describes what the files have of p. ok is false if they have nothing.
	Stored(p limiter.PartitionID) (s Stored, ok bool)
	// State returns what the files have of p, and the same value each time, until Restore, Forget or a Replace of the Store. The
	// machine may change it. It is nil if it could not be read after all.
	State(p limiter.PartitionID) *limiter.Decoded
	// Restore makes the result of State the state of p in the Store, which is empty. Until that state was written
	// anew, the files must keep the old one: this process may end before. idle is for how long no node could renew a
	// lease of p, as far as this node's files tell: since the end of the last process that had p.
	Restore(p limiter.PartitionID, now limiter.Instant) (idle time.Duration)
	// Forget deletes what an earlier process left of p, as another node holds p. Once this process has a state
	// of p, the machine does not call it: that state replaces the old one when it is written.
	Forget(p limiter.PartitionID)
	// SetPosition says how far the state of p in the Store has come. The machine calls it after each change that it makes
	// there: by Record, Replace and ApplyFrom. The changes that TakeInto and Merge then
	// return carry at on: their numbers are those of at.Seq, in the same generation.
	SetPosition(p limiter.PartitionID, at Position)
	// SetMembers says who the members are, for LastRun. The machine does not call it while all of them drain: a node that
	// ends then may have decided what no other one has. The caller does not change names afterwards.
	SetMembers(names []string)
}

// LastRun describes the last process that has written a node's files.
type LastRun struct {
	Members []string // as SetMembers said last, its own name included; nil: there are no files
	// Clean says that it stopped deciding, and then wrote all states that it had, as holder and as copy.
	Clean bool
}

// Stored describes a partition's state in a node's files.
type Stored struct {
	// Written is the time of the last change that the state has, by the wall clock, in minutes since 1970. To write the same
	// state again does not change it.
	Written  int64
	Position Position // how far the state has come
}

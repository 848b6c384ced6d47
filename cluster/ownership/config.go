package ownership

import (
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/limiter"
)

// A Store keeps the state of all partitions: counts and leases. Nodes use a [limiter.Table], whose comments
// specify the methods.
type Store interface {
	// What a holder may decide, how it numbers leases, and how exact it calls its answers.
	Permit(p limiter.PartitionID, until limiter.Instant) (last uint64)
	SetEpoch(p limiter.PartitionID, e limiter.Epoch)
	Doubt(p limiter.PartitionID, e limiter.Exactness, since limiter.Instant, half bool)
	Prolong(p limiter.PartitionID, d time.Duration, now limiter.Instant)

	// The changes that a holder makes, for its copies.
	Record(p limiter.PartitionID, on bool)
	Pause(p limiter.PartitionID, on bool) (last uint64)
	Dirty(dst []limiter.PartitionID) []limiter.PartitionID
	TakeInto(buf []byte, p limiter.PartitionID) (limiter.Changes, []byte)

	// How a state leaves and enters the store.
	Capture(p limiter.PartitionID, scope limiter.Scope) (state *limiter.Capture, last uint64)
	Decode(snapshot []byte, changes []limiter.Piece, shift time.Duration, now limiter.Instant) (*limiter.Decoded, error)
	Replace(p limiter.PartitionID, state *limiter.Decoded, now limiter.Instant) (began limiter.Instant)
	Merge(p limiter.PartitionID, other *limiter.Decoded, budget int, now limiter.Instant) (limiter.Merged, error)

	// Which parts of a partition's history a state has, for states on disk that come late.
	BeginSection(p limiter.PartitionID, id uint64, awaited []string, now limiter.Instant)
	StopAwaiting(p limiter.PartitionID, node string, now limiter.Instant)
	Sections(p limiter.PartitionID) limiter.Sections

	// A holder's changes, for a copy.
	ApplyFrom(p limiter.PartitionID, changes []byte, from, first uint64, shift time.Duration, now limiter.Instant) error
}

// A checkMemory is a Store that recognizes retried checks, and passes that on in a handoff.
type checkMemory interface {
	RecentChecks(p limiter.PartitionID, now limiter.Instant) []limiter.RecentCheck
	AdoptChecks(p limiter.PartitionID, checks []limiter.RecentCheck, now limiter.Instant)
}

// Config describes the node that a [Machine] works for.
type Config struct {
	Name       string // of this node; unique in the cluster
	Boot       uint64 // number of this process; higher than that of any earlier process with this name
	Partitions int    // how many there are; the same on all nodes
	Store      Store
	Rand       *rand.Rand // for the pauses between rounds
	// LongestWindow is the longest window of any tier: counts and losses do not matter for longer. The driver
	// may change it between two events.
	LongestWindow time.Duration
	// MinMembers is how many members a node must see, itself included, to decide anything. A value above 1
	// says that limits matter more than answers. A holder without a copy then decides nothing either, and the
	// driver must not report an allowed call before every registered copy has it: see [Route].Replicated.
	MinMembers int
	Lost       Lost
	// MaxKeptLogs is how many bytes of changes the node keeps for all nodes that are away; 0: 16 MiB.
	MaxKeptLogs int
	Start       limiter.Instant // the present instant, above 0: 0 means never
	// Files has what this node keeps on disk; nil: nothing. BootstrapAfter is how long from Start on no partition begins
	// while members are missing that the files name.
	Files          Files
	BootstrapAfter time.Duration
	// FilesUnreadable says that this node could not read all of its files, so a start without counts is no first start,
	// and a start from disks is degraded.
	FilesUnreadable bool
	// EarlierMembers are the members that this node's files name, if it can't use those files. Once it hears
	// them all, it doesn't wait for BootstrapAfter.
	EarlierMembers []string
	// NewFrame and NewReplicationBatch return empty messages to fill. They may return messages that were sent
	// and Reset. nil allocates each.
	NewFrame            func() *Frame
	NewReplicationBatch func() *ReplicationBatch
	// Aside calls work, which decodes so many bytes with the Store: at once if they are few, or else in another goroutine. done
	// reports, without waiting, whether work has returned and its results may be read. nil always calls work at once.
	Aside func(bytes int, work func()) (done func() bool)
	// Trace, if not nil, is called with a description of each step that a partition takes, for logs. The machine
	// calls it and OnRejected while it handles an event, so they must not block, nor call the machine.
	Trace func(p limiter.PartitionID, what string)
	// OnRejected, if not nil, is called each time the Store refuses data that the node from sent, which may
	// be this node. The data is sent again, so a lasting error is reported again and again.
	OnRejected func(p limiter.PartitionID, from string, err error)
}

package ownership

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A Frame is all that one node tells another at one moment about who decides. Frames may be lost, duplicated
// and reordered: at worst a partition waits for the next one.
//
// The peer protocol has older names for its messages, in this order: Ask, Pledge, Stand, Vote, Withdrawal,
// Commit, Leave, Left, Remainder, Taken.
type Frame struct {
	Stamp           limiter.Instant // the sender's clock
	ReceivesNothing bool            // nothing of the receiver has reached the sender for FailoverTimeout
	Heartbeat       *Heartbeat      // or nil

	PledgeRequests []PledgeRequest
	PledgeReplies  []PledgeReply
	VoteRequests   []VoteRequest
	VoteReplies    []VoteReply
	Withdrawals    []Withdrawal
	Commits        []HandoffCommit
	CopyRemovals   []CopyRemoval
	RemovedCopies  []RemovedCopy

	MergeRequests []MergeRequest
	MergeReplies  []MergeReply
}

// Reset empties the frame so that it can be filled again. It reuses the memory of the pledge requests and
// replies, which nobody may use any more.
func (f *Frame) Reset() {
	clear(f.PledgeRequests)
	clear(f.PledgeReplies)
	*f = Frame{PledgeRequests: f.PledgeRequests[:0], PledgeReplies: f.PledgeReplies[:0]}
}

// A ReplicationBatch carries the state of partitions from their holders to their copies, and acknowledgements
// back. Those between two nodes arrive in order, or the driver calls [Machine.LinkReset]. One that is lost
// all the same is noticed, and what it carried is sent again.
type ReplicationBatch struct {
	Stamp     limiter.Instant // the sender's clock
	Snapshots []Snapshot
	Deltas    []Delta
	Acks      []Ack
	// DelayAcks says that no call waits for the acknowledgements of this batch and of earlier ones. They may
	// go with the next batch, or after the next tick.
	DelayAcks bool
}

// Reset empties the batch so that it can be filled again. It reuses the memory of the deltas and
// acknowledgements, which nobody may use any more.
func (b *ReplicationBatch) Reset() {
	clear(b.Deltas)
	clear(b.Acks)
	*b = ReplicationBatch{Deltas: b.Deltas[:0], Acks: b.Acks[:0]}
}

// A Heartbeat says how the sender is and what it holds. It goes to every known node every HeartbeatInterval,
// and at once when something changes.
type Heartbeat struct {
	View          uint64 // id of the sender's view
	JustStarted   bool   // the sender gives no pledges yet
	Draining      bool
	TooFewMembers bool            // the sender decides nothing, as it sees fewer than Config.MinMembers
	EnoughMembers bool            // it sees enough: the opposite. Both are false until a heartbeat has arrived
	HasFiles      bool            // an earlier process of the sender has left files
	Held          []HeldPartition // all that the sender holds, sorted by partition
}

// HistoryAge is how long ago a state began with nothing, in milliseconds. 0: it covers all windows.
type HistoryAge uint64

// A HeldPartition is one that the sender of a heartbeat holds.
type HeldPartition struct {
	Partition limiter.PartitionID
	Number    uint64 // of the sender's generation
	Permitted bool   // the sender may decide at the moment
	History   HistoryAge
	Idle      bool // no request has changed the partition since a split began
}

// A PledgeRequest asks the receiver to let the sender, a holder, decide for a while longer, as a leader
// renews its lease. Holders send it to each copy every HeartbeatInterval, and to other nodes if no copy
// pledges.
type PledgeRequest struct {
	Partition  limiter.PartitionID
	Number     uint64     // of the sender's generation
	Parent     Position   // the state that this generation began with; left out, like the next, once the receiver follows it
	HandedOver bool       // the holder of Parent gave the partition to the sender
	Copy       bool       // the receiver has a copy, or is to get one
	History    HistoryAge // only if the frame has no heartbeat, which says it too
}

// A PledgeReply answers a PledgeRequest. It is also sent unasked, not granted, to a holder that seems not to
// know a later generation.
type PledgeReply struct {
	Partition     limiter.PartitionID
	Asked         limiter.Instant // the Stamp of the frame with the request; 0: nobody asked
	Number        uint64          // of the holder's generation
	Granted       bool            // the sender pledges for PledgeDuration
	Complete      bool            // the sender has a complete copy of that generation,
	Seq           uint64          // with all changes up to this one
	Latest        Generation      // the latest generation that the sender has heard of; may be zero if that is the holder's
	LatestHistory HistoryAge      // of that one
	Outranked     bool            // the sender has a state with a longer history: the holder must not decide
	LatestIdle    bool            // the generation Latest is idle: see HeldPartition
}

// A VoteRequest asks the receiver for its vote in a round, which lets the sender hold a partition.
type VoteRequest struct {
	Partition     limiter.PartitionID
	Round         uint64 // the sender's number for it
	Purpose       Purpose
	Position      Position // how fresh the sender's state is
	View          uint64   // id of the sender's view
	History       HistoryAge
	DecidedLately bool // a holder decided by that state a few seconds ago
	// Stored is what the sender has on disk, if the purpose is Begin and it would begin with that; otherwise zero. It is no
	// Position, as any living copy is better.
	Stored Stored
}

// A Purpose says what a round is for.
type Purpose uint8

const (
	Promote Purpose = iota + 1 // a copy replaces its holder
	Drop                       // a holder continues without a copy that ended or fell silent
	Begin                      // the owner begins with no state, as no node has any
)

// String returns the purpose in one word: the value of a metric's label.
func (p Purpose) String() string {
	return [...]string{"", "promote", "drop", "begin"}[p]
}

// A VoteReply answers a VoteRequest.
type VoteReply struct {
	Partition     limiter.PartitionID
	Round         uint64
	Granted       bool
	Latest        Generation // the latest generation that the sender has heard of
	LatestHistory HistoryAge // of that one
	// Stored is how exact a partition can be that begins with the newest state on disk, by the sender's files. Undecided: it
	// has no files, does not grant the vote, or the round is no Begin.
	Stored limiter.Exactness
}

// A Withdrawal tells the voters of a round that it was given up: their votes no longer bind them.
type Withdrawal struct {
	Partition limiter.PartitionID
	Round     uint64
}

// A HandoffCommit makes the receiver, whose copy must be complete, the next holder. The sender holds the
// partition no longer, even if the message is lost.
type HandoffCommit struct {
	Partition limiter.PartitionID
	Position  Position // the sender's generation, and its last change
	Copies    []string // the nodes with a registered copy: the sender is one, the receiver is not
	// Pledged is an instant of the receiver's clock. The nodes in Copies are bound to the receiver as if it
	// had asked for their pledges then. 0: they are not.
	Pledged limiter.Instant
	Epoch   limiter.Epoch         // of the partition's leases; 0 if the sender knows none
	Checks  []limiter.RecentCheck // the sender has counted them, and retries may follow

	// Away names the silent nodes that may have an earlier version of the state, and Logs has the changes since.
	Away []string
	Logs []GenerationLog
	Idle bool // see HeldPartition
}

// A GenerationLog has the last changes of one generation.
type GenerationLog struct {
	Gen         Generation
	Parent      Position // the state that it began with; zero if there was none
	First, Last uint64
	Changes     []LogSegment
	Shift       time.Duration // what to add to the instants in Changes to make them the sender's
}

// A CopyRemoval asks the receiver to delete its copy, which the sender, the holder, does not need any more.
type CopyRemoval struct {
	Partition limiter.PartitionID
	Number    uint64 // of the sender's generation
}

// RemovedCopy answers a CopyRemoval: the copy is deleted.
type RemovedCopy struct {
	Partition limiter.PartitionID
	Number    uint64 // as in the request
}

// A Snapshot replaces the receiver's copy. To encode and decode a large state takes long, so drivers do both
// outside the machine. One of Captured, State and Decoded is set.
type Snapshot struct {
	Partition limiter.PartitionID
	Position  Position         // the holder's generation, and the last change that the state includes
	Versions  []Position       // what the state includes of earlier generations
	Captured  *limiter.Capture // the state, not encoded yet
	State     []byte           // encoded
	Decoded   *limiter.Decoded // decoded by the receiver's driver
	ClosedFor time.Duration    // for how long nobody may decide, as counts were lost
	Restored  HistoryAge       // how long ago the state came from a disk; 0: it did not, or that does not matter any more
	// UnlistedUntil is an instant of the sender's clock. Up to then, the state may have merged requests that Versions doesn't list.
	UnlistedUntil limiter.Instant
}

// Encode turns the captured state into an encoded one, in State, so that the snapshot can be sent. It does nothing if
// Captured is nil. A large state takes long, so drivers call Encode while the machine handles other events: from any
// goroutine, but not from two at a time for the same snapshot.
func (s *Snapshot) Encode() {
	if s.Captured != nil {
		s.State, s.Captured = s.Captured.AppendTo(make([]byte, 0, s.Captured.Size())), nil
	}
}

// A Delta is the next part of a holder's log, for a copy.
type Delta struct {
	Partition limiter.PartitionID
	Number    uint64 // of the sender's generation
	Changes   limiter.Changes
	// These are as in a LogSegment. The instant is one of the sender's clock.
	Merged        Position
	UnlistedUntil limiter.Instant
}

// decidedBySender reports whether the changes are the sender's own decisions, and not what it has merged.
func (d *Delta) decidedBySender() bool { return d.Merged == (Position{}) }

// An Ack says how far the sender's copy has come.
type Ack struct {
	Partition limiter.PartitionID
	Position  Position // zero without a copy
	Gap       bool     // changes are missing: the holder must send again from Position on
}

// A MergeRequest asks the present holder to add what the sender admitted in an earlier holding, and the
// present holder may lack, as after a split. It carries either Changes or State. The receiver's machine keeps the bytes of both.
type MergeRequest struct {
	Partition   limiter.PartitionID
	Gen         Generation   // the earlier generation
	First, Last uint64       // the changes of it that this covers; First 0: all that there were
	Versions    []Position   // with a whole state: what it includes of other generations; with First 1: what Gen began with, or nothing
	Changes     []LogSegment // in order
	// Earlier has the changes of the generations that led to Gen, the oldest first.
	Earlier []GenerationLog

	// The state, in one of two forms. To encode a large one takes long, so the driver does it while its machine handles other events.
	Captured *limiter.Capture // as the sender's machine gives it out
	State    []byte           // encoded

	// The sender's whole state, in the same two forms, if the changes or the state above are only a part of
	// it. With changes it is sent only after MergeReply.NeedsWhole.
	CapturedWhole *limiter.Capture
	Whole         []byte
	HasUnlisted   bool // the state may have merged requests that Versions doesn't list

	// Offer is set if the state comes from a disk. Of the other fields only Partition and the state are set then.
	Offer *Offer
}

// An Offer describes a state from a disk, which the holder may lack.
type Offer struct {
	Position Position // how far the state has come; zero if the sender has held the partition since
	HasHits  bool     // it has hits that still count
	Whole    bool     // the request has all of the state, and not only its sections
	// HasLastingHits says that some of the hits are in calendar records or other lasting histories, and
	// that the sender keeps the state until the holder has compared those.
	HasLastingHits bool
	// HasForeignCosts says that the state has the real cost of a lease that another side of a split has
	// granted. The sender keeps such a state too.
	HasForeignCosts bool
}

// needsComparing reports whether the holder must compare the state with its own, even if the sections don't fit.
func (o *Offer) needsComparing() bool { return o.HasLastingHits || o.HasForeignCosts }

// A Verdict is a holder's answer to an Offer.
type Verdict uint8

// The verdicts.
const (
	NoVerdict Verdict = iota // the reply is not about an Offer
	Included                 // the holder has all that it needs of the state
	Wanted                   // it needs the whole state
	Dropped                  // it may lack hits of the state, and can't merge them
)

// Encode turns the captured state into an encoded one, in State, so that the request can be sent. It does nothing if
// Captured is nil. A large state takes long, so drivers call Encode while the machine handles other events: from any
// goroutine, but not from two at a time for the same request.
func (r *MergeRequest) Encode() {
	if r.Captured != nil {
		r.State, r.Captured = r.Captured.AppendTo(make([]byte, 0, r.Captured.Size())), nil
	}
	if r.CapturedWhole != nil {
		r.Whole, r.CapturedWhole = r.CapturedWhole.AppendTo(nil), nil
	}
}

func (r *MergeRequest) hasState() bool { return r.State != nil || r.Captured != nil }
func (r *MergeRequest) hasWhole() bool { return r.Whole != nil || r.CapturedWhole != nil }

func (r MergeRequest) withoutWhole() *MergeRequest {
	r.CapturedWhole, r.Whole = nil, nil
	return &r
}

// size returns about how many bytes the request takes on its way.
func (r *MergeRequest) size() int {
	n := len(r.State) + len(r.Whole)
	for _, c := range [...]*limiter.Capture{r.Captured, r.CapturedWhole} {
		if c != nil {
			n += c.Size()
		}
	}
	for _, l := range r.logs() {
		for i := range l.Changes {
			n += len(l.Changes[i].Bytes)
		}
	}
	return n
}

// logs returns all changes in the request, the oldest first. The last log is that of r.Gen, and has no parent.
func (r *MergeRequest) logs() []GenerationLog {
	return append(slices.Clip(r.Earlier), GenerationLog{Gen: r.Gen, First: r.First, Last: r.Last, Changes: r.Changes})
}

// reply returns the answer to the request.
func (r *MergeRequest) reply(needsMore bool) MergeReply {
	return MergeReply{Partition: r.Partition, Gen: r.Gen, First: r.First, Last: r.Last, NeedsMore: needsMore}
}

// A MergeReply answers a MergeRequest. Either the receiver of the request has all of it, or it needs more.
type MergeReply struct {
	Partition   limiter.PartitionID
	Gen         Generation // this and the next two are as in the request
	First, Last uint64
	NeedsMore   bool    // nothing was merged, as changes before First are missing too
	NeedsWhole  bool    // nothing was merged, as the sender of the reply may have some of the changes
	Verdict     Verdict // answers an Offer; Gen is zero then
}

// A LogSegment is a sequence of changes in a holder's log. If they came from another generation, by a merge,
// Merged says up to where the state then includes that generation, or is partlyMerged or storedMerged. Otherwise it is zero.
type LogSegment struct {
	limiter.Changes
	Merged Position
	// Replaces says that the changes replace whole histories. It only selects the field in
	// which they are sent, and the receiver treats both fields alike.
	Replaces bool
	// UnlistedUntil is what mergeState.unlistedUntil was after the changes, if they came by a merge.
	UnlistedUntil limiter.Instant
}

// size returns about how many bytes of memory the segment takes.
func (s *LogSegment) size() int { return cap(s.Bytes) + 128 }

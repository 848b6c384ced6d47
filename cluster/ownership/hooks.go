package ownership

import "github.com/overten/sluice/limiter"

// hooks are the only points at which the core meets what stands beside it. machine.go connects them to these parts:
//
//	history.go   when the sides of a split meet the later generation goes on, unless it began with nothing and the other did not
//	splits.go    or it has decided nothing; meanwhile each side remembers the leases that were open
//	merge.go     the holder that goes on adds what the other one admitted,
//	batches.go   a few keys at a time,
//	fork.go      also if it has changed hands meanwhile,
//	overlap.go   or keeps the higher count if it may have those requests already
//	logroom.go   or if the changes took too much memory
//	orphan.go    a copy stands in for a holder that has failed before the merge
//	rejoin.go    each side keeps a copy until the views agree, because the link may fail again
//	stored.go    a partition that no node has begins with the state on disk that has the latest generation and change,
//	lost.go      or with none,
//	offer.go     and gets what it lacks from disks that come later
//	accept.go    an operator declares the counts correct, whatever was lost
//	minority.go  a node that sees too few members decides nothing, and hands over
//
// The core begins a generation by a round or a handoff. history.go and offer.go add a third way: a holder that has met a state
// which must not replace its own goes on with a higher number.
//
// To read the core alone, take each question as answered by what its comment says first, and skip the events.
type hooks interface {
	// Questions.

	// allowsPermit: yes. No while the node has stopped or sees too few members, or the partition is closed or outranked.
	allowsPermit(pt *partition) bool
	// allowsPledgeRequests: yes. No while the holder is outranked, so that others are free to vote.
	allowsPledgeRequests(pt *partition) bool
	// allowsRound: yes. No if this node could do nothing with the partition, or should wait for other nodes' disks.
	allowsRound(pt *partition, purpose Purpose) bool
	// allowsVote: yes. No if a disk may have a better state than candidate p. It fills in what the reply says of disks.
	allowsVote(pt *partition, p *peer, r *VoteRequest, reply *VoteReply) bool
	// allowsHandoff to a node: usual, the core's answer. No during a merge. Closed partitions and minorities need no permit.
	allowsHandoff(pt *partition, to string, usual bool) bool
	// allowsSnapshot to replace what this node has: yes. No while the holder lacks counts that this node has from a disk.
	allowsSnapshot(pt *partition, s *Snapshot, state *limiter.Decoded) bool
	// allowsSteady: yes. No while the partition has a merge, an offer, a fork or a state on disk, or may get no permit.
	allowsSteady(pt *partition) bool
	// allowsAnySteady: yes. No while the node has stopped or sees too few members.
	allowsAnySteady() bool
	// isOldNews, in a HeldPartition or PledgeRequest for a steady partition: yes. No if the age of its history has to be recorded.
	isOldNews(msg any) bool
	// nextHolder: "", which means the owner. A minority names a node that sees enough members.
	nextHolder(pt *partition) string
	// keepsState, though a later generation is known: no. Yes if this node's state has the longer history,
	// or that one is idle.
	keepsState(pt *partition) bool
	// compareStates of this node and of candidate p: own.Compare(r.Position). Histories count before that, disks after.
	compareStates(pt *partition, own Position, p *peer, r *VoteRequest) int
	// keepsLog, though no copy needs it: no. Yes for a copy that was dropped, and then the changes after number seq stay.
	keepsLog(pt *partition) (seq uint64, keeps bool)
	// keepsCopy, though the view has no use for it: no. Yes while the view may be about to get its node back.
	keepsCopy(pt *partition, c *copyProgress) bool
	// takesStep, in place of the core, for a partition without a holding or round at this node: no. Yes to begin it from
	// disk, and for a copy that outranks, has writes to merge, or must wait.
	takesStep(pt *partition) bool
	// snapshotScope: the zero Scope, which is all of the state. Of a state from disk a copy also learns what is new in it.
	snapshotScope(pt *partition) limiter.Scope

	// Events.

	// sending lets the parts fill in their fields of a message.
	sending(to string, msg any)
	// receiving shows them each message before the core, which ignores it if the result is false. A frame comes after
	// the messages in it.
	receiving(p *peer, msg any) bool
	// begin follows a round to Begin, and calls becomeHolder.
	begin(pt *partition, r *round)
	// generationBegins says that this node's state, which was at parent, has become that of g, as holder or as copy.
	generationBegins(pt *partition, parent Position, g Generation)
	// replacingState comes before a copy is replaced or deleted.
	replacingState(pt *partition)
	// stateReplaced comes after that. s is nil if the copy was deleted. began is what Store.Replace has returned.
	stateReplaced(pt *partition, from *peer, s *Snapshot, began limiter.Instant)
	// changesApplied says that a copy has come further, by d.
	changesApplied(pt *partition, from *peer, d *Delta)
	// copyDropped says that the holder goes on without a copy that may still exist.
	copyDropped(pt *partition, c *copyProgress)
	// handingOver says that a holding is about to end with this commit, which the parts may add to.
	handingOver(pt *partition, c *HandoffCommit)
	// handedOver says that this node has just become the holder by the commit of another one.
	handedOver(pt *partition, from *peer, c *HandoffCommit)
	// yielding says that a holding is about to end without a handoff.
	yielding(pt *partition)
	// evaluated says that the core has done what was due. The parts then do the same, and may enqueue partitions.
	evaluated()
}

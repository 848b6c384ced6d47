// Package ownership is the protocol that elects a leader for each partition of the keys, and
// replicates its counts. Of nodes that hear each other, at most one may decide for a partition at
// any moment, and no count is lost when a partition moves between live nodes.
//
// A [Machine] is one node's side of this protocol. It has no network, clock, goroutine or log. The driver passes
// events in, each with the present instant, and fetches what follows. The same events always have the same outcome.
// Package cluster drives machines with real connections, and package sim drives thousands of clusters in virtual time.
//
//	Tick, SetView, Replicate ───────▶┌─────────┐──▶ Store: permits, states, changes
//	Receive, ReceiveReplication ────▶│ Machine │──▶ TakeMessages: to other nodes
//	ProcessEnded, LinkReset ────────▶└─────────┘──▶ TakeChangedRoutes, TakeReplicated: for waiting calls
//
// # Five concepts, for a reader who knows Raft
//
// Each partition has a holder, its leader. The holder decides from memory, and waits for no other node. The view, which
// follows from the members that gossip reports, only says who should hold a partition, the owner, and who should have
// its copy, the successor. Views may differ for seconds, so no permit depends on them.
//
//   - A [Generation] is a term. Two nodes that do not hear each other may choose the same number, so the holder's name and
//     process are part of it. A holder that hears of a later generation yields, unless
//     a hook says otherwise.
//   - A permit is a leader lease: the holder decides only while it has one. Every 100 ms it asks each registered copy for
//     a pledge, the promise neither to take over nor to vote for another for 550 ms. The permit ends 500 ms after the
//     request was sent. Without such a copy, the pledge of any other node will do.
//   - A round is an election. It needs the votes of all live nodes, not of a majority, so one of two nodes can go on
//     alone, and so can each side of a cut network. By a round a copy replaces a silent holder, a holder goes on without
//     a silent copy, or the owner begins a partition that no node has. A node with a fresher copy refuses its vote.
//   - A copy is a follower. It gets a snapshot, and then the log of changes. Its first pledge with a complete state
//     registers it: that is all there is of a change of membership. Logs are never compared: a copy follows a new
//     generation if it has exactly the state which that began with, and otherwise gets a snapshot.
//   - A handoff is a transfer of leadership. The holder makes the owner a copy, stops deciding until all copies have the
//     last change, and sends a commit. That makes the owner the holder, without a round.
//
// # Invariants
//
//   - A node has pledged a partition to one node at most. A candidate pledges to itself, and a holder needs the pledges of
//     all registered copies. So of nodes that hear each other no two have a permit for one partition.
//   - A permit ends before the pledge behind it, if clocks run at most a tenth apart.
//   - The [Position] of a copy is true: it has every change up to there. Changes that do not follow are refused.
//   - The holder's log has all changes that a registered copy may lack, or that copy gets a snapshot.
//   - A holder keeps a copy in another zone until it has the next one, unless that copy is lost, drains or is set aside.
//   - A commit ends a holding for good, and only a copy with exactly the last change accepts it.
//   - A node that receives nothing from this one counts as silent, so that nobody waits for an answer that cannot come.
//   - Messages may be lost, duplicated, late and out of order. They then cost time, and nothing else.
//
// If it is not known who may decide, nobody does, and calls wait. What a holder has admitted and not replicated is lost with
// it: its last moments, or up to 200 ms if its links had failed before. Nothing defends against nodes that lie.
//
// # Code tour
//
// The core of the package has about 2,000 lines. It never refers to the rest, and a test enforces
// this. Read it in this order:
//
//  1. doc.go and timing.go have the five main concepts, the invariants and the timeouts.
//  2. generation.go and partition.go define generations (leader terms). They also define the roles
//     that a node can have for a partition, and how those roles change.
//  3. core.go and receive.go receive timer ticks, membership changes and messages. The function
//     evaluate then takes the next step for a partition.
//  4. hooks.go defines the hooks through which the core calls the remaining code. It says what that
//     code does, and how to skip the hooks on a first reading.
//  5. peer.go and heartbeat.go track which nodes are alive and which partitions they hold.
//  6. permit.go and pledge.go implement permits (leader leases). The holder may make decisions only
//     while it has a current promise from the other nodes not to take over.
//  7. round.go implements rounds (elections). By winning a round, a copy can replace an unreachable
//     holder, or a holder can continue without an unreachable copy.
//  8. holding.go, replicate.go, log.go and copy.go implement copies (replicas). They choose the
//     node that gets the copy, and send that node snapshots and changes.
//  9. handoff.go implements handoffs, which move a partition to the node that should hold it.
//  10. steady.go lets ticks skip the partitions that have nothing to do, and explains why permits
//     stay safe.
//
// Outside the core, these are useful as you read:
//
//   - message.go defines the messages.
//   - machine.go connects the hooks to the code outside the core.
//   - cluster/loop.go runs the protocol in a real node.
//   - cluster/peer/doc.go explains how messages are transported, and how nodes of different
//     releases work together.
//   - cluster/sim/testdata has scripted scenarios that show the protocol step by step.
package ownership

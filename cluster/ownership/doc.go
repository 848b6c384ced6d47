// Package ownership decides which node of a cluster may decide for which partition. Of nodes that hear each
// other at most one may at any moment, and when a partition moves between live nodes no count is lost.
//
// All of it is one type, the [Machine]: what one node knows about all partitions, and what it tells the
// others. It has no network, clock, goroutine or log. The driver passes events in, each with the present
// instant, and sends the messages that come out. The same events always have the same outcome. Package
// cluster drives machines with real connections, and package sim drives thousands of clusters in virtual
// time.
//
//	        events                                       what follows
//	                                  ┌─────────┐
//	Tick, every 50 ms ───────────────▶│         │──▶ Store: permits, states, changes
//	SetView: who are members ────────▶│         │
//	Receive, ReceiveReplication ─────▶│ Machine │──▶ TakeMessages: to other nodes
//	Replicate: there are changes ────▶│         │
//	ProcessEnded, LinkReset ─────────▶│         │──▶ TakeChangedRoutes, TakeReplicated: for waiting calls
//	                                  └─────────┘
//
// # Who may decide
//
// For each partition one node is the holder: the leader. It decides, and sends what changes to another node,
// which keeps a copy: a replica. If you know Raft, these are the differences:
//
//   - A [Generation] is a term. Its number is part of its identity, not all of it: after a split two holders may have
//     begun generations with the same number. The later one stays, unless it has a shorter history: see below.
//   - A holder decides only while it has a permit: a leader lease. It gets one with a pledge of each registered copy, which
//     is that node's promise not to take over, nor to help another to: a vote that expires after [PledgeDuration]. The
//     holder renews it every [HeartbeatInterval] with a [PledgeRequest].
//   - A round is an election. It needs the votes of all live nodes, not of a majority, so that two nodes are enough for a
//     cluster. A node also starts one to go on as holder without a copy that fell silent.
//   - The holder does not wait for its copies before it decides. What it admitted in its last moments may be lost with it.
//   - A [HandoffCommit] moves a partition to its next holder while both live, without a round.
//
// The view, which follows from the members that gossip knows, only says who should hold a partition: the
// owner. Two nodes may have different views at the same time.
//
// # Which history counts
//
// In a split one side may have the holder and the copies of a partition. The other side then begins the next generation
// with nothing. When the sides meet, that later generation must not decide for keys that are at their limit. So each
// state has an age, a [HistoryAge], and a state can outrank a later one whose history is shorter. What follows from that:
//
//   - A holder whose state outranks the later generation does not yield. It freezes the partition until its copies have the
//     last change, and renews its holding: it begins a generation above the later one. The other holder then yields to that.
//   - A copy whose state outranks the later generation pledges nothing to that one, keeps its state, and starts a round once
//     the holder that it follows has gone. In a round the longer history wins, and then the fresher state.
//   - A holder that hears that it is outranked has no permit for the next [FailoverTimeout]. It asks for no pledges, so that
//     others are free to vote, and yields to a candidate that outranks it.
//   - A state outranks others only for 3 s after a holder last decided by it. So if the nodes that have it cannot win a round,
//     the others go on after that.
//
// Nodes of earlier versions say nothing of ages. While one is a member the later generation stays: see
// [Machine.RankHistories].
//
// # States on disk
//
// With [Config.Files] each node writes its holdings and copies to disk, and reads them when it starts. Such a state counts
// only where a partition would begin with nothing, as when all nodes have ended:
//
//   - It is no copy. The node names neither its generation nor its position to others, and any living holder or copy wins.
//   - A node with a state may start the round to begin the partition although it is not the owner. Its [VoteRequest] has the
//     state's [Position]. A voter that has a later one refuses, and starts a round itself.
//   - A node begins nothing before it hears the members that its files name, which may have newer states, or BootstrapAfter
//     has passed.
//   - If a side of a split begins from files, it later tells the other side only what it has admitted since.
//   - After a clean stop of all nodes answers are exact. If a process was killed they are recovering, and if a node is
//     missing, came back without its files, or brings files from a time in which the others ran without it, degraded.
//
// # Roles
//
// A node has one role for each partition, and few functions change it. role.go has them all.
//
//	           snapshot             silent holder             all votes             owner has a copy
//	no role ─────────────▶ copy ─────────────────▶ candidate ───────────▶ holder ─────────────────────▶ frozen
//	                        ▲ ▲                                             │                             │
//	                        │ └─────────── a later holder is heard of ──────┘                             │
//	                        └──────────────────────── commit ─────────────────────────────────────────────┘
//
// Two ways are not drawn. The copy that receives a commit becomes the holder at once. And if no node has a
// state, the owner becomes a candidate without one.
//
// # Files
//
//	machine, config, evaluate     events, settings, and what follows from an event
//	partition, role, invariants   what is known of one partition, and what must hold
//	generation                    terms, and how fresh a state is
//	history                       states that began with nothing give way to those with a longer history
//	round, pledge                 elections and votes
//	holding, permit, log          a holder: its copies, its permit, its log of changes
//	replicate, copy               both ends of replication: snapshots, changes, acknowledgements
//	handoff                       moving a partition to its owner
//	merge                         what two holders admitted during a split
//	minority                      a node that sees too few members
//	peer, heartbeat, clockoffset  the other nodes, what they hold, and their clocks
//	message, receive, outbox      what nodes send to each other
//	older                         the same for nodes of earlier versions
//	route, status                 what the driver and operators see
//
// # Invariants
//
//   - A node has pledged a partition to one node at most. A copy that becomes a candidate pledges to itself, and a holder
//     needs the pledges of all registered copies. So of nodes that hear each other no two have a permit for one partition.
//   - A permit ends before the pledge behind it, if clocks run at most a tenth apart.
//   - The [Position] of a copy is true: it has every change up to there. Changes that do not follow are refused.
//   - The holder's log has all changes that a registered copy may lack, or that copy gets a snapshot.
//   - A commit ends a holding for good. It is sent when every registered copy has the last change, and only a copy with
//     exactly that change accepts it.
//   - A holder that yields to another keeps what it admitted until the other has merged it. Each change is merged once.
//   - A holder has no permit while it knows that another node's state outranks its own.
//   - A node that receives nothing from this one counts as silent, so that nobody waits for an answer that cannot come.
//   - Messages may be lost, duplicated, late and out of order. They then cost time, and nothing else.
//
// [Machine.CheckInvariants] checks some of these within one node, and package sim the others between nodes.
//
// # Errors on the safe side
//
// If it is not known who may decide, nobody does, and calls wait. If it is not known whether a request was
// counted, it is counted again: a key may get less than its limit, not more. Instants of other nodes are
// taken as too late by the time that the quickest message took, and never as too early.
//
// A key can get more than its limit in two cases. A holder dies, and with it what it admitted and had not
// replicated: the last moments, or up to 200 ms if its links had failed before. And during a split each side
// may admit the whole limit. When the sides have met, a key may get what it has left on the side that goes on,
// until that one has merged what the other admitted.
//
// # Out of scope
//
// Gossip says who the members are, and package ring who owns what. Only the [Store] knows what a state is and
// how two are merged. The driver encodes and decodes snapshots, batches and carries messages, and finds out
// that a process has ended. A pause that no clock shows goes unnoticed until the first message says that
// another node has taken over. Nothing defends against nodes that lie.
//
// This package belongs to the implementation and may change without notice.
// Only [Lost] and its values, which package server exposes, are kept compatible.
package ownership

// Package sickness finds a node that is much slower than the others, and decides when it is set
// aside and when it returns. It has no network, clock, goroutine or log.
//
// # Measuring
//
// Every node sends probes to every other node, which echoes them at once. Pauses of the process and
// lost packets both show as late echoes, so one measure covers both. The probes' intervals are
// random, because a fixed interval could always miss a fault with the same rhythm.
//
// A node suspects a peer if many recent probes to it were late, and far fewer to its other peers.
// The peer's longest pause is left out. Each probe carries that opinion and the sender's load. A
// node is sick while most of the other members, and at least two, suspect it. If it then hears only
// one peer, it stays sick for as long as that peer finds it late.
//
// # States
//
// Each node decides only about itself, and announces the result through gossip:
//
//	serving ──── sick, and there is no Obstacle ────▶ aside
//	serving ◀─── well for long enough, or needed ──── aside
//
// The announcement is a request. [Aside] computes from the list of members whose request is
// granted, so nodes with the same list agree, even while the sick node is frozen. That node then
// owns no partition in the view, and the ordinary handoff moves its counts.
//
// # Invariants
//
//   - A view has at most one node aside, and then at least two other nodes that serve.
//   - No node is aside if that would put all replicas into their leaders' zone.
//   - No node is aside in a view that has a member that doesn't allow it.
//   - Permits and votes don't depend on this package. A wrong verdict costs handoffs, but no counts.
//
// # Failure cases
//
//	one pause, however long         It is the longest pause, which is left out.
//	one bad link                    Each end has only one accuser.
//	the accuser is the sick one     All of its peers look equally slow to it.
//	all nodes pause                 An accuser also compares the peer with its own pauses.
//	a slow network everywhere       No peer stands out.
//	another data center             A steady few milliseconds stay within lateBy.
//	overload or a hot key           The node says that load explains its delays, and they don't count.
//	gossip drops a frozen node      Its peers keep their measurements for as long as the process lives.
//	the node dies while aside       It is missed like any member. A new process starts as serving.
//	one of the two others dies      The node returns, but is still reported as sick.
//	the others can't take its work  It returns, and stays for a time that doubles.
//	it recovers, another falls sick Its old delays would hide that, so the window's end is judged too.
//	it is sick only while it works  It returns, is set aside again, and then waits twice as long.
//	its link flaps                  Each outage makes it return early. That is one incident, with one wait.
package sickness

import "time"

// Measuring.
const (
	// The average time between probes. Most clusters are well most of the time, so the nodes probe
	// quickly only for alertFor after any of them has seen a late probe.
	calmInterval  = 200 * time.Millisecond
	alertInterval = 30 * time.Millisecond
	perPeer       = 5 * time.Millisecond // the least alertInterval, which limits the cost in large clusters
	alertFor      = 10 * time.Second

	// A probe is late if it takes this much longer than twice the fastest recent round trip to
	// any peer.
	lateBy = 20 * time.Millisecond

	// A peer is suspect if minLate probes in the last window were late, and contrast times as many as
	// for a typical other peer. A severe fault gets there quickly, and a mild one takes longer.
	window   = 30 * time.Second
	minLate  = 16
	contrast = 5
	// Less is enough to keep a node aside, or some noise on the others would make it seem well.
	asideContrast = 2

	// The end of the window, which shows whether a fault is still there.
	lately = window / 3

	// Trouble that lasts for less than a moment is ignored, and news that is older is outdated.
	moment = 2 * time.Second
)

// Deciding.
const (
	// A node returns when it has been well for firstWait. The wait doubles each time that it
	// recovers and is then set aside again, up to longestWait, and starts over once the node has
	// served for that long.
	firstWait   = 30 * time.Second
	longestWait = 32 * time.Minute

	// A node is short of CPU or memory if it needs more than this share of what it has.
	fullCPU    = 0.8
	fullMemory = 0.9
	// A hot key explains a node's delays if the node uses hotRatio times the CPU of the busiest other
	// one, and more than the share hotCPU of the largest node's capacity. Bursts can then use up the
	// rest, or as much of it as a shared machine has to give. With less, a healthy node responds in time.
	hotRatio = 1.5
	hotCPU   = 0.25
)

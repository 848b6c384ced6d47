package diagnosis

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// An Incident is something that operators should know. docs/troubleshooting.md quotes the words of many.
type Incident struct {
	level  slog.Level
	line   string // in the log
	status string // in sluice status while it lasts, with %s for the nodes
}

func info(line string) Incident    { return Incident{level: slog.LevelInfo, line: line} }
func warning(line string) Incident { return Incident{level: slog.LevelWarn, line: line} }

// Status returns the sentence of sluice status about these nodes, which it sorts; nil if there are none. The incident must have one.
func (i Incident) Status(nodes []string) []string {
	if len(nodes) == 0 {
		return nil
	}
	slices.Sort(nodes)
	return []string{fmt.Sprintf(i.status, strings.Join(nodes, ", "))}
}

// Joining a cluster.
var (
	NoMemberReached  = warning("gossip: no member was reached yet, trying on")
	StartsAlone      = warning("no other member was reached: starting alone. If other nodes run, each key has a second limit here: correct --join, or the way to their gossip ports")
	RefusedByCluster = Incident{level: slog.LevelError, line: "this node waits, as running nodes of --join refuse it: give it their key file, gossip keys and version, or end them"}
)

// Gossip.
var (
	RefusedMember    = warning("gossip: a node was refused and is no member")
	NotAccepted      = warning("gossip: other nodes get no connection: if files are too many, raise the process's limit of open files")
	MembersCorrected = warning("gossip: the list of members had to be corrected")

	UDPClosed = closedPort("UDP", "")
	TCPClosed = closedPort("TCP", ", or a node that restarts may find no other and count alone")

	LostByGossip = Incident{
		slog.LevelWarn,
		"gossip has lost a node that is still heard at the port for other nodes: if it stays away, open the ports for gossip, TCP and UDP",
		"gossip has lost %s, though heartbeats still came from there: open the ports for gossip, TCP and UDP, in both directions",
	}
)

func closedPort(network, risk string) Incident {
	remedy := "open the ports for gossip for " + network + ", in both directions" + risk
	return Incident{
		slog.LevelWarn,
		"gossip: " + network + " does not get through to a member: " + remedy,
		"gossip by " + network + " does not get through to %s: " + remedy,
	}
}

// Nodes that vanished without a sign, and may run on the other side of a split. The second is for nodes that decide alone.
var (
	Silent         = Incident{status: "nothing comes from %s: down, or cut off by the network. If cut off, open the ports between nodes"}
	SilentAndAlone = Incident{status: Silent.status + ": until then each side gives a key its whole limit"}
)

// Connections between nodes.
var (
	RefusedPeer   = warning("peer: a node is refused")
	RefusedByPeer = warning("peer: a node refuses this one")
	UnfitPeer     = warning("peer: a node is not fit to talk to")
	Unreachable   = warning("peer: a member cannot be reached")
	ReachedAgain  = info("peer: a member is reached again")
	SlowPeer      = warning("peer: a node does not keep up: messages to it were dropped")
)

// CalendarsUnsupported is about members of 0.1.0 while this node's policy has calendar windows.
var CalendarsUnsupported = Incident{
	slog.LevelError,
	"calls for tiers with calendar windows fail, because not all nodes support them: upgrade these nodes, or take the calendar windows out of the policy",
	"calls for tiers with calendar windows fail, because not all nodes support them: upgrade %s, or take the calendar windows out of the policy",
}

// Counts of partitions.
var (
	Promoted     = warning("partitions go on from this node's copies, as their holders are gone")
	Begun        = info("counting begins: no running node has counts of these partitions, as after a first start or a restart of all nodes")
	Lost         = warning("partitions begin with nothing, as both nodes with their counts have died or are cut off")
	DiskAwaited  = warning("partitions begin without the --data-dir of a node, and may lack counts until it starts: sluice status names it")
	DiskMerged   = info("counts from the --data-dir of a node that started late were merged")
	DiskMissed   = warning("stored counts may be lost, as a node has come back without its files or runs a release that drops them")
	Bypassed     = warning("counts on this node's disk are dropped, as other nodes have begun without them and can't merge them")
	DataRejected = warning("what a node sent of a partition cannot be taken, and will come again")
)

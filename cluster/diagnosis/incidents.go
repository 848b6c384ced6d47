package diagnosis

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// An Incident is something that operators should know. docs/troubleshooting.md quotes the words of some.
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
	NoMemberReached  = warning("gossip: no other node has been reached yet, still trying")
	StartsAlone      = warning("no other node was reached: starting alone. If other nodes are running, keys get their limit a second time on this node. Check --join and the gossip ports")
	RefusedByCluster = Incident{level: slog.LevelError, line: "the running nodes in --join reject this node, so it is waiting. Give it the same --key-file, gossip keys and version as those nodes, or stop them"}
)

// Upgrades from a release that can't prove the cluster secret.
var (
	AdmitsOldRelease = info("the cluster admits nodes of a release that can't prove the cluster secret")
	DemandsProof     = info("every node must now prove that it has the cluster secret")
)

// Gossip.
var (
	RefusedMember    = warning("gossip: a node was rejected and cannot join the cluster")
	NotAccepted      = warning("gossip: cannot accept connections from other nodes. If the error is too many open files, raise the open file limit")
	MembersCorrected = warning("gossip: the list of nodes was out of date and has been corrected")

	UDPClosed = closedPort("UDP", "")
	TCPClosed = closedPort("TCP", ". Otherwise a node that restarts may not find the cluster, and count alone")

	LostByGossip = Incident{
		slog.LevelWarn,
		"gossip has lost a node that still sends heartbeats to the peer port. If the node does not come back, open the gossip ports for TCP and UDP",
		"gossip has lost %s, although heartbeats were still arriving. Open the gossip ports for TCP and UDP in both directions",
	}
)

func closedPort(network, risk string) Incident {
	remedy := "Open the gossip ports for " + network + " in both directions" + risk
	return Incident{
		slog.LevelWarn,
		"gossip: " + network + " traffic does not reach a node. " + remedy,
		"gossip over " + network + " does not reach %s. " + remedy,
	}
}

// Nodes that vanished without a sign, and may run on the other side of a split. The second is for nodes that decide alone.
var (
	Silent         = Incident{status: "no traffic arrives from %s. The cause is either a machine that is down or a network split. Check the machines and the ports between nodes"}
	SilentAndAlone = Incident{status: Silent.status + ". During a split, each side gives every key its full limit"}
)

// Connections between nodes.
var (
	RefusedPeer   = warning("peer: rejected a connection from another node")
	RefusedByPeer = warning("peer: another node rejects this node")
	UnfitPeer     = warning("peer: cannot communicate with another node")
	Unreachable   = warning("peer: a node cannot be reached")
	ReachedAgain  = info("peer: a node is reachable again")
	SlowPeer      = warning("peer: dropped messages to a node that is not keeping up")
)

// Counts of partitions.
var (
	Promoted     = warning("this node took over partitions from its replicas, because the nodes that held them are gone")
	Begun        = info("counting begins from zero for these partitions, which is normal after a first start or a restart of all nodes")
	Lost         = warning("partitions lost their counts, because both nodes that had the counts are down or unreachable")
	DiskAwaited  = warning("partitions started without the --data-dir of a missing node. Counts may be incomplete until that node starts. Run sluice status to see its name")
	DiskMerged   = info("counts from the --data-dir of a node that started late were merged")
	DiskMissed   = warning("stored counts may be lost, because a node was forgotten, came back without its files, or runs a release that drops them")
	Bypassed     = warning("dropped the counts on this node's disk, because other nodes started without them and can't merge them")
	LogsFull     = warning("the memory for changes that a missing member lacks is full. If that member still serves requests behind a network partition, some requests will be forgotten when the counts are merged")
	DataRejected = warning("could not apply partition data from another node, which will send the data again")
)

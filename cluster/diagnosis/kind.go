package diagnosis

import (
	"slices"
	"strings"
)

// A Kind classifies a problem or a note in a node's status, for the cases that the status has no field for.
type Kind int

// The kinds that KindOf recognizes.
const (
	Other            Kind = iota
	FileRejected          // the policy or Envoy's rules are invalid, and the previous ones stay in effect
	TableDenies           // the key table is full, and all new keys are denied
	TableFull             // the key table is full, and --when-full may let new keys in
	DiskBehind            // counts don't reach --data-dir
	GossipPortClosed      // TCP or UDP is blocked, but the node is still a member
	SilentPeers           // former members may still run, but this node needs --min-members to decide
	PossibleSplit         // former members may still run and decide by themselves
	NoSeedReached         // the node has met none of those in --join
	CountsMissing         // counts were lost, so some keys may exceed their limits
	LimitsHalved          // counts were lost, and --when-lost has halved the limits of those keys
	Overloaded            // the node rejects calls for lack of CPU time
	LeaseMemoryFull       // new runs are denied
)

// Nodes begin their problems and notes with these texts, so that KindOf recognizes them.
const (
	PolicyRejected = "the policy file was rejected"
	RulesRejected  = "the --envoy-config files were rejected"
	KeyTableFull   = "the key table is full, so "
	NewKeysDenied  = "requests with new keys are denied" // follows KeyTableFull
	CountsUnsaved  = "counts have not been saved to disk"
	NodeOverloaded = "the node is overloaded"
	SeedsUnreached = "the node could not reach any other node in --join"

	LeaseMemoryUsedUp = "the memory for leases is full"
)

// Notes about lost counts contain one of these texts.
const (
	MayExceedLimits = "so their keys may exceed their limits"
	HalfOfLimits    = "so their keys get half of their limits"
)

// KindOf returns the kind of a problem or a note.
func KindOf(text string) Kind {
	begins := func(prefixes ...string) bool {
		return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(text, p) })
	}
	switch {
	case begins(PolicyRejected, RulesRejected):
		return FileRejected
	case begins(TCPClosed.prefix(), UDPClosed.prefix()):
		return GossipPortClosed
	case begins(Silent.prefix()):
		if strings.Contains(text, splitEffect) {
			return PossibleSplit
		}
		return SilentPeers
	case begins(KeyTableFull + NewKeysDenied):
		return TableDenies
	case begins(KeyTableFull):
		return TableFull
	case begins(LeaseMemoryUsedUp):
		return LeaseMemoryFull
	case begins(SeedsUnreached):
		return NoSeedReached
	case begins(NodeOverloaded):
		return Overloaded
	case begins(CountsUnsaved):
		return DiskBehind
	case strings.Contains(text, MayExceedLimits):
		return CountsMissing
	case strings.Contains(text, HalfOfLimits):
		return LimitsHalved
	}
	return Other
}

// prefix returns what the incident's status says before the names of the nodes.
func (i Incident) prefix() string {
	prefix, _, _ := strings.Cut(i.status, "%s")
	return prefix
}

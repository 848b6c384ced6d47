package peer

import (
	"crypto/sha256"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/limiter"
)

// NodeStatus is what a node reports to operators about itself.
type NodeStatus struct {
	Name     string
	Boot     uint64
	Version  string
	State    NodeState
	GRPC     string        // address for gateways
	Peer     string        // address for other nodes
	Admin    string        // address for operators
	Uptime   time.Duration // since the process started
	View     uint64        // id of the view that it goes by; 0: none yet
	Members  int           // in that view
	Policy   string        // fingerprint
	Keys     int           // with history or leases, copies included
	Owned    int           // partitions that the view gives it
	Held     int           // partitions that it decides for
	Waiting  int           // of those: not permitted at the moment
	Copies   int           // partitions that it has a complete copy of
	Uncopied int           // of those held: without a registered copy
	Unsent   int           // partitions with writes from a former holding of this node that the present holder may lack
	CopyLag  time.Duration // age of the oldest change that a registered copy has not acknowledged
	Problems []string      // what is wrong with the node itself or with a gateway that reports to it, a sentence each
	Former   []Former      // nodes that it knew as members lately

	PlainPeers []string      // nodes that are connected to it in plain text although its port takes TLS too
	PolicyAge  time.Duration // since it replaced its policy; 0: it has the one that it started with, or does not report it
	Notes      []string      // what operators should know though it is no problem

	// ProblemDetails and NoteDetails are Problems and Notes with their codes.
	ProblemDetails, NoteDetails []diagnosis.Message

	AppliesQuotas  bool       // always true, or sluice status of 0.6.0 would print a false note
	LookupsFailing bool       // its last request for key_lookup failed
	XDS            *XDSStatus // nil: it gets no rules by xDS

	Stored *StoredCounts // nil: it has loaded no counts from a data directory

	CalendarWindows bool      // its policy has some
	Wall            time.Time // its wall clock
	// ClockOffset compares Wall with the clock of the node that asked, which sets it. It is not sent. nil: it is not known.
	ClockOffset *ClockOffset

	// Zone is "" if it has none. It is not sent: the node that asked knows it through gossip.
	Zone string
}

// A ClockOffset says how far one wall clock is ahead of another: from Min to Max, which are negative if it is behind.
type ClockOffset struct{ Min, Max time.Duration }

// Former is a node that was a member.
type Former struct {
	Name string
	GRPC string        // address for gateways
	Gone time.Duration // since it was last known as a member
	Left bool          // in good order; otherwise it vanished
	Zone string        // known only to the node that asks, like NodeStatus.Zone
}

// A NodeState says in a word what a node does.
type NodeState string

// The states of a node.
const (
	Joining  NodeState = "joining"   // holds nothing, as it has not met the others
	Serving  NodeState = "serving"   // decides
	Refusing NodeState = "refusing"  // sees too few members to decide
	Draining NodeState = "draining"  // hands over, to leave
	SetAside NodeState = "set_aside" // was slow, so it only forwards calls
)

// KeyStatus explains one key. It comes from the node that holds the key's partition.
type KeyStatus struct {
	Node       string // that answers: the holder
	Partition  limiter.PartitionID
	Generation string
	Copies     []string // nodes with a registered copy
	Permitted  bool
	Exactness  limiter.Exactness // of an answer for the tier asked for
	Found      bool              // the key has a history or leases
	State      limiter.KeyState
	Age        func(limiter.Instant) time.Duration `json:"-"` // how long ago an instant of State was; negative: to come
}

// LeaseStatus is one live lease. It comes from the node that holds the key's partition.
type LeaseStatus struct {
	Node      string // that answers: the holder
	Key       limiter.Key
	RunID     string // empty if the lease was adopted: lost with a holder, and made again from a renewal
	TaskID    string
	RequestID string
	Tier      string
	Age       time.Duration // since it was acquired, as far as is known
	Left      time.Duration // until it expires
	Units     uint32        // that it took when it was acquired
	NoSlot    bool          // it is a reservation
}

// A Measure is what a node counts for each key.
type Measure uint8

// The measures.
const (
	Denials   Measure = iota // because of the key's limits
	Requests                 // allowed or denied
	WouldDeny                // requests that only a shadow tier let pass
)

// LimitedKeys are the keys of which one node has counted most lately, by one Measure.
type LimitedKeys struct {
	Over    time.Duration // for how long it counted
	Unseen  uint64        // the largest count that a key may have which is not in Keys
	Sampled bool          // the counts are estimates from a sample
	Keys    []LimitedKey  // the largest count first
}

// A LimitedKey is one of LimitedKeys. Its count is from Count to Count+Missing.
type LimitedKey struct {
	ID        limiter.Identity
	Partition limiter.PartitionID
	SHA256    [sha256.Size]byte // by which the policy lists the key; zero: it does not
	Tier      string            // for people
	TierRef   string            // see limiter.Tier.Ref
	Quota     limiter.Quota     // goes with TierRef
	Count     uint64
	Missing   uint64
	Since     time.Duration // since the first that was counted after a whole minute of the clock without any
	Last      time.Duration // since the latest that was counted
}

package sickness

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// A Probe asks a peer for an echo of Sent, and tells it how the sender is doing. Probes and echoes
// may be lost.
type Probe struct {
	Sent    limiter.Instant // by the sender's clock
	Opinion Opinion         // about the receiver
	About   uint64          // the boot number that Opinion is for; the driver withholds it from other processes
	Load    Load

	SawLate  bool // one of the sender's recent probes was late, so all nodes should look closer
	Sick     bool // most of the sender's peers suspect it
	Excused  bool // load explains the sender's delays
	Isolated bool // apart from the receiver, the sender hears no member that serves
}

// An Opinion is what one node has measured about a peer in the last window.
type Opinion struct {
	Suspect   bool
	Late      float64       // the share of the probes that were late, since the first late one
	OtherLate float64       // the same for a typical other peer, in that time
	Slowest   time.Duration // the longest round trip
}

// Load says whether a node could take more work.
type Load struct {
	CPU        float64 // cores in use; 0 if the system doesn't tell
	Capacity   float64 // cores that the node may use
	Memory     float64 // the share in use of its key table or its memory for leases, whichever is fuller
	Overloaded bool    // it rejects calls
	Joining    bool    // it hasn't received its partitions yet
}

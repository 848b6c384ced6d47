package peer

import (
	"errors"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A Kind says what a Call asks for.
type Kind uint8

// The kinds of calls. Check asks whether a request may pass. Acquire asks for a slot for a run: its lease, which Renew
// prolongs and Release ends.
const (
	Check Kind = iota + 1
	Acquire
	Renew
	Release
)

// A Call is a request of a client that a node forwards to the one which it believes to hold the key's partition. The API key
// itself never leaves the first node, only its hashes do. Which fields count depends on the kind. [Call.Operation] says what the
// call asks for.
type Call struct {
	Kind Kind
	Key  limiter.Key // Renew and Release: the same as Ref.Key, which alone is sent. Handler.Decide sets Key from it
	Tier string      // name of the tier. Renew: in case that the holder does not know the lease

	// Of is the tier as this node's policy has it; nil: whoever decides looks it up by its name. It is not sent.
	Of *limiter.Tier
	// Quota is what another node has sent next to Tier. A caller that sets Of needn't set it: see TierQuota.
	Quota limiter.Quota
	// Class is what another node has sent next to Tier. A caller that sets Of needn't set it: see KeyClass.
	Class limiter.Class
	// Sponsor is as in limiter.KeyCheck. Check, Acquire.
	Sponsor limiter.Sponsor

	Cost    uint32 // in units. Check; Acquire and Release: if HasCost
	HasCost bool   // Acquire: the windows of the tier count too, even if Cost is 0. Release: Cost is what the run has really cost
	Explain bool   // Check, Acquire: the answer is to have Windows. Nodes of 0.6.0 ignore it for a run
	Peek    bool   // Check and Acquire of a call over several keys: decide, and take nothing. It is not sent for a Check

	// CheckID is set for a plain or pending check that has an idempotency key.
	CheckID limiter.CheckID

	// ExpectsReport says that Envoy may report the real cost of a plain or pending check later, if it
	// is allowed: see limiter.ExpectedReports. The Release that gives back such a check has it too.
	ExpectsReport bool
	ClaimsReport  bool // Check: claim one of the reports that the key expects
	// MayBeReport says that if a check over several keys is denied, the caller may count its units on
	// each key separately right afterwards. It is not sent.
	MayBeReport bool
	// IsOrganization says that Key is shared by many API keys, so that in a call over several keys it is
	// asked last. It is not sent.
	IsOrganization bool
	// SharesNonce says that other tries of an acquisition may have the same Nonce, so that a
	// CancelCall can't tell their leases from this one's. It is not sent.
	SharesNonce bool

	// Meters has the Name and the Cost of each meter that a Check or an Acquire takes, or that a Release settles. Nobody changes it.
	Meters limiter.Meters

	Run       limiter.RunHash // Acquire, as the next four: see limiter.Acquisition
	RunID     string
	TaskID    string
	RequestID string
	Nonce     uint64
	// TTL is how long the lease lives without a renewal: Acquire, Renew. For OpRefund it is how far back units are given back.
	TTL       time.Duration
	NoSlot    bool   // Acquire: it is a reservation, see limiter.Acquisition. Renew and Release have it in Ref
	Pending   bool   // Acquire: see limiter.Acquisition
	Last      bool   // Acquire: see limiter.Acquisition
	AnyTier   bool   // Acquire: see limiter.Acquisition
	Uncounted bool   // Acquire: see limiter.Acquisition
	Group     uint64 // Acquire: a node decides calls of one number together as far as it can; 0: the call is alone

	// Estimates is as in limiter.Acquisition. It has only "requests" and names of Meters, each once.
	Estimates *[]string

	Ref limiter.LeaseRef // Renew, Release

	// Flow is a comparable value that identifies the client of a batch, so that its calls don't hold
	// up those of other clients. It is nil for a call that is not part of a batch, and is not sent.
	Flow any

	Trace    *Trace          // nil: nobody traces the call
	Hops     int             // how often the call was forwarded, this time included; 0 to 255
	Deadline limiter.Instant // by the clock of the node that has the Call: nobody waits for the answer afterwards
	// ReturnTime estimates how long the answer to a forwarded call will be delayed on its way to the
	// client. The Transport sets it for the Handler. It is not sent.
	ReturnTime time.Duration
}

// TierQuota returns the quota that goes with c.Tier. The one that another node has sent comes first,
// because this node's tier may lack its windows, and the holder's may have them.
func (c *Call) TierQuota() limiter.Quota {
	if c.Of == nil || c.Quota != (limiter.Quota{}) {
		return c.Quota
	}
	return c.Of.Quota()
}

// KeyClass returns the class that goes with c.Tier.
func (c *Call) KeyClass() limiter.Class {
	if c.Of == nil {
		return c.Class
	}
	return c.Of.Class()
}

// IsItem reports whether the call's key is an item of a gateway's also.
func (c *Call) IsItem() bool { return c.KeyClass() == limiter.ClassItem }

// SetEstimates sets c.Estimates to those of names that stand for the cost or for one of meters. The
// result doesn't refer to names.
func (c *Call) SetEstimates(names []string, meters limiter.Meters) {
	var known []string
	if slices.Contains(names, contract.Requests) {
		known = append(known, contract.Requests)
	}
	for i := range meters {
		if slices.Contains(names, meters[i].Name) {
			known = append(known, meters[i].Name)
		}
	}
	c.Estimates = &known
}

// A Trace names the span of a trace that a call belongs to, as in W3C's traceparent: 16 bytes for the trace's
// id, 8 for the span's, and one of flags.
type Trace [16 + 8 + 1]byte

// ErrOverloaded is the error for a check or acquisition that was rejected, and not counted, because the node would have decided it too late.
var ErrOverloaded = errors.New("the node that decides is overloaded: nothing was decided")

// An Answer is what became of a Call. The call was decided unless one of Undecided, Unknown and Err is set.
type Answer struct {
	// Decision and Grant.Decision have no Permit if another node has answered: it has checked its permit itself.
	Decision limiter.Decision      // Check
	Windows  []limiter.WindowState // with Call.Explain, and if a limit denies a call with meters
	Meters   limiter.Meters        // one for each of the call's. Names are not sent, and costs only if they are Fitted
	Grant    limiter.Grant         // Acquire
	Left     time.Duration         // Renew: until the lease expires
	Released bool                  // Release: there was a lease
	Settled  bool                  // Release: the real cost counts

	ReportExpected bool // Check with ClaimsReport: the key expected a report
	ReportTracked  bool // Check with ClaimsReport: the holder remembers a request of the key, claimed or not

	Forwarded bool   // another node has answered. Package cluster sets it, not this one, and it is not sent
	Undecided bool   // the call was certainly not decided, and may be sent to another node
	Holder    string // with Undecided: the node that seems to hold the partition; may be empty
	Unknown   bool   // the call was sent, and no answer came: it may have been decided or not
	Err       error  // limiter.ErrConflict, limiter.ErrGone, ErrOverloaded, or the text of another error of the node that was asked
}

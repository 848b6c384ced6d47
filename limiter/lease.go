package limiter

import "time"

// Bounds of a lease.
const (
	MinTTL = time.Second      // the shortest time for which a lease is granted or renewed
	MaxTTL = 10 * time.Minute // the longest
	// MaxRunIDLen is the length of the longest run_id and task_id, in bytes.
	MaxRunIDLen = 256
)

// A Lease is the right of one run to one slot until it expires.
type Lease struct {
	Run       RunHash
	RunID     string
	TaskID    string
	RequestID string // of the call that acquired it
	Tier      string // the tier's name
	Nonce     uint64 // tells this lease from an earlier one of the same run
	Acquired  Instant
	Expiry    Instant // the lease is live before this instant
	Taken     Taken
	// Adopted says that the lease was lost and made again from a renewal, see Table.Renew. RunID, TaskID and RequestID
	// are empty until the run is acquired again.
	Adopted bool
	NoSlot  bool // see Acquisition.NoSlot
	Pending bool // see Acquisition.Pending

	// read says that the lease came with a whole state, and was not renewed since: see Scope.OnlyNew.
	// It is set right after the lease is stored, and storing a copy clears it.
	read bool
	// uncounted says that a shadow tier would have denied the run. wouldDeny is why, unless the tier was
	// another key's. Neither is stored or copied: see shadow.go.
	uncounted bool
	wouldDeny Reason
	amount    amountKind    // of Taken.Units. It isn't stored or copied either: see estimate.go
	details   *leaseDetails // nil for most leases
}

// Taken says what a run took of its tier's windows when it was acquired, so that Table.SettleMeters can correct that.
type Taken struct {
	Units uint32 // 0: the acquisition had no cost
	// Period is for how many milliseconds the key's history can take the units back. For sliding windows that is as long as
	// the longest, or longer. 0: the lease cannot be settled.
	Period uint32
	Tick   uint32 // ms: the length of the tier's ticks
	// Kept says that the units stay counted although the run cost less: the history may lack them, or have them twice.
	Kept bool
}

// isNamedBy reports whether nonce comes from the same acquisition as l. It ignores the epoch, because a caller may
// not know it: the response may have been lost, or may have come from another side of a split. See mergeretries.go.
func (l *Lease) isNamedBy(nonce uint64) bool { return SameAttempt(l.Nonce, nonce) }

// isListed reports whether operators see the lease. They do not if it only stands for a check of several keys, whose units nobody settles,
// or for what another lease has taken of a meter.
func (l *Lease) isListed() bool { return l.RunID != "" || !l.Pending && l.Tier != "" }

// isOfCheck reports whether l, as it was granted, may stand for a check of several keys, which nobody settles.
func (l *Lease) isOfCheck() bool {
	return l.Pending && l.RunID == "" && l.Expiry.Sub(l.Acquired) <= MinTTL+MinPer // see fixedPeriod.leaseTimes
}

// isOfMeter reports whether l is the reservation that another lease has in a meter.
func (l *Lease) isOfMeter() bool { return l.NoSlot && l.Tier == "" }

// listed returns the lease as operators see it.
func (l Lease) listed() Lease {
	l.Tier, l.read, l.details = l.tierName(), false, nil
	l.uncounted, l.wouldDeny, l.amount = false, ReasonNone, unmarkedAmount
	return l
}

// returnable returns how many units of the lease Table.SettleMeters may return.
func (l *Lease) returnable() uint32 {
	if l.Taken.Kept {
		return 0
	}
	return l.Taken.Units
}

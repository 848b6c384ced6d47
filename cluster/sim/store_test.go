package sim

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// What every key may have.
const (
	limit    = 20 // units in a window
	window   = 2 * time.Second
	runLimit = 3 // leases
	maxTTL   = 2500 * time.Millisecond
)

// maxUntaken is how long a change may wait to be taken for replication before the store stops to decide.
const maxUntaken = 10 * time.Millisecond

// A store is what a node keeps its state in and decides by.
type store interface {
	// check admits one unit of a key, which uid names, or denies it.
	check(k key, uid uint64, now limiter.Instant) decision
	// acquire grants a run a lease, whose nonce ends with serial, or returns the nonce of the live one that
	// it has.
	acquire(k key, run, serial uint64, ttl time.Duration, now limiter.Instant) decision
	renew(k key, run, nonce uint64, ttl time.Duration, now limiter.Instant) decision
	release(k key, run, nonce uint64, now limiter.Instant) decision
	// permitOf returns until when the node may decide for a partition, and the number of the last change.
	permitOf(p limiter.PartitionID) (until limiter.Instant, last uint64)
	// liveLeases returns the nonces of a key's live leases.
	liveLeases(k key, now limiter.Instant) []uint64
	// units returns how many units of a key are in the window.
	units(k key, now limiter.Instant) int
	// isMissing reports whether a unit is known not to be in the store.
	isMissing(k key, uid uint64) bool
}

// An engine is a store that is a limiter.Table.
type engine interface {
	store
	// reserve grants a reservation of so many units, or returns the live one that it has.
	reserve(k key, run, serial uint64, units int, ttl time.Duration, now limiter.Instant) decision
	// settle ends a reservation, and says what it has cost. settled reports whether that counts, and ok whether this call did it.
	settle(k key, run, nonce uint64, cost int, now limiter.Instant) (v decision, settled bool)
	// acquireMeters grants a lease in a tier that the node's policy has. denied has the meters that are used up.
	acquireMeters(r request, now limiter.Instant) (v decision, denied meterSet)
	renewMeters(r request, nonce uint64, now limiter.Instant) decision
	// settleMeters is settle for meters. counted is what a client gets as meters_settled.
	settleMeters(r request, nonce uint64, used costs, now limiter.Instant) (v decision, counted bool)
	// isAdopted reports whether a lease is live, and was recreated by a renewal after it was lost.
	isAdopted(k key, nonce uint64, now limiter.Instant) bool
	// inspectMeter returns how many units are in a meter's window, and how many its leases have reserved.
	inspectMeter(k key, now limiter.Instant) (units, reserved int)
	// keys returns how many keys and meters count against the table's limit.
	keys() int
	// tick sweeps a part of the table in worlds with meters, so that a full table gets room again.
	tick()
	// save returns the state of a partition as a disk has it.
	save(p limiter.PartitionID) []byte
}

// key is a client's key: number n of partition p.
type key struct {
	p limiter.PartitionID
	n uint8
}

// decision is a store's answer to a call.
type decision struct {
	decided bool            // false: the node may not decide, and nothing has changed
	ok      bool            // allowed, granted, renewed or released
	full    bool            // denied because the table has no room
	permit  limiter.Instant // until when the node may decide
	nonce   uint64          // of the lease, from acquire
}

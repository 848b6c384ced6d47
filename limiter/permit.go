package limiter

import (
	"errors"
	"math"
	"time"
)

// forEver is later than every instant at which anything is decided.
const forEver = Instant(math.MaxInt64)

// ErrUndecided is returned if the partition may not be decided for at the moment: see Permit and
// Config.MaxBehind. Nothing has changed.
var ErrUndecided = errors.New("the partition may not be decided for now")

// Permit lets the table decide for p at instants before until, and returns the sequence of the last recorded change,
// 0 if there is none. It replaces the former permit, even a longer one. With 0 nothing in p is decided or changed by
// requests from the moment it returns. Config.MaxBehind may prevent decisions in spite of a permit. Only nodes call
// it.
func (t *Table) Permit(p PartitionID, until Instant) (last uint64) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	part.permit = until
	return part.lastChange()
}

// PermitOf returns what Permit has set: p may be decided for before until, which may have passed. It also returns the
// sequence of the last recorded change, 0 if there is none. Only nodes call it.
func (t *Table) PermitOf(p PartitionID) (until Instant, last uint64) {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	return part.permit, part.lastChange()
}

// mayDecide reports whether p may be decided for at now: it must be permitted, and its oldest change that TakeInto has not taken
// must be no older than MaxBehind. It changes nothing. p must be locked, and now come from p.advanceClock.
func (t *Table) mayDecide(p *partition, now Instant) bool {
	if now >= p.permit {
		return false
	}
	if p.recorder == nil || !p.recorder.hasChanges() {
		return true
	}
	most := time.Duration(t.maxBehind.Load())
	return most == 0 || now.Sub(p.recorder.oldestAt) <= most
}

// SetMaxBehind replaces Config.MaxBehind, for all decisions from then on. Only nodes call it.
func (t *Table) SetMaxBehind(d time.Duration) { t.maxBehind.Store(int64(d)) }

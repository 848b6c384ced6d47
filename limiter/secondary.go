package limiter

import (
	"slices"
	"sync/atomic"
)

// A secondary key counts something that one customer can invent without limit, such as the ID of an
// item. A flood of such keys must not take the room that other customers' keys need.
//
// Records don't say whether they are secondary, so the table can't count them. It has two rules instead:
//
//   - A secondary key gets a record only while the table is less than three quarters full.
//   - Once a secondary key has asked for a record, other keys may exceed Config.MaxKeys by half.
//
// Other keys therefore always have room for at least three quarters of MaxKeys.

// Secondary returns a tier with the limits, the name and the Ref of t, for secondary keys. Whoever
// sends the Ref to another node must also send [Tier.IsSecondary]. Call it after [Tier.RenewingOn] and
// [Tier.WithQuota], which drop the mark. Only nodes call it.
func (t *Tier) Secondary() *Tier {
	if t.isSecondary {
		return t
	}
	if t.secondary.Load() == nil {
		t.secondary.CompareAndSwap(nil, t.newSecondary())
	}
	return t.secondary.Load()
}

// IsSecondary reports whether t is a result of [Tier.Secondary], or a meter of one. t may be nil.
func (t *Tier) IsSecondary() bool { return t != nil && t.isSecondary }

func (t *Tier) newSecondary() *Tier {
	c := *t
	c.isSecondary, c.meters = true, slices.Clone(t.meters)
	for i, m := range c.meters {
		c.meters[i] = m.newSecondary()
	}
	c.half = c.halved()
	return &c
}

// Capacity returns how many keys the table may hold. That is Config.MaxKeys until a secondary key has
// asked for room.
func (t *Table) Capacity() int {
	if t.hasSecondary.Load() {
		return int(t.maxKeys + t.maxKeys/2)
	}
	return int(t.maxKeys)
}

// LastFullForSecondary is [Table.LastFull] for secondary keys, which that method leaves out.
func (t *Table) LastFullForSecondary() (at Instant, ever bool) {
	at = Instant(t.lastFullForSecondary.Load())
	return at, at != 0
}

// roomFor returns how many keys the table may hold after it has added one of this tier, and where to
// note the time if it can't add that key.
func (t *Table) roomFor(tier *Tier) (keys int64, lastFull *atomic.Int64) {
	if !tier.isSecondary {
		return int64(t.Capacity()), &t.lastFull
	}
	if !t.hasSecondary.Load() {
		t.hasSecondary.Store(true)
	}
	return t.maxKeys - t.maxKeys/4, &t.lastFullForSecondary
}

// isFull reports whether the table has no room for any new key.
func (t *Table) isFull() bool { return t.Keys() >= t.Capacity() }

package limiter

import (
	"encoding/binary"
	"slices"
)

// A lease is settled only once, so a repeated release may say settled only if it reports the amounts
// that the first one did. A settled tombstone therefore keeps its amount: the cost in the record of
// the key, and a meter's units in the record of the meter.
//
// The encoding of a tombstone has no room for the amount, so amounts are in a skippable record with
// tagAmounts. That record has one number for each of the settled tombstones that follow it. In changes
// it comes right before a changeSettled, and in a snapshot right before a key.
//
// Files of release 0.5.0 have no amounts. A settled tombstone without one confirms any amount.

// An optionalAmount is a number of units from 0 to MaxCost, or unknown. Its value is the units plus 1,
// in memory and as a varint in a record.
type optionalAmount uint32

const unknownAmount optionalAmount = 0

func knownAmount(units Cost) optionalAmount { return optionalAmount(min(units, MaxCost)) + 1 }

// tombstoneBits hold two flags and an optionalAmount, which keeps a tombstone at 40 bytes.
type tombstoneBits uint32

const (
	settledBit tombstoneBits = 1 << 31
	readBit    tombstoneBits = 1 << 30
	amountBits               = readBit - 1

	_ = amountBits - tombstoneBits(MaxCost+1) // doesn't compile unless every amount fits
)

// settled reports whether the release said what the run really cost.
func (t *tombstone) settled() bool { return t.bits&settledBit != 0 }

// amount returns what the release said that the run really cost.
func (t *tombstone) amount() optionalAmount { return optionalAmount(t.bits & amountBits) }

// setSettled marks t as settled with the given amount.
func (t *tombstone) setSettled(amount optionalAmount) {
	t.bits = t.bits&readBit | settledBit | tombstoneBits(amount)
}

// read reports whether t came with a whole state: see Scope.OnlyNew.
func (t *tombstone) read() bool { return t.bits&readBit != 0 }

func (t *tombstone) setRead(read bool) {
	t.bits &^= readBit
	if read {
		t.bits |= readBit
	}
}

// confirms reports whether t was settled with these units, as far as that is known.
func (t *tombstone) confirms(units Cost) bool {
	return t.settled() && (t.amount() == unknownAmount || t.amount() == knownAmount(units))
}

// settledBefore reports whether an earlier release of the lease ref has counted cost, unless that is
// nil, and all of used. If only meters didn't count, it marks those as Degraded.
func (p *partition) settledBefore(ref LeaseRef, cost *Cost, used Meters) bool {
	dead := p.tombstoneOf(leaseID{ref.Key.ID, ref.run(), ref.Nonce})
	if dead == nil || !dead.settled() || cost != nil && !dead.confirms(*cost) {
		return false
	}
	return p.settledMetersBefore(ref, used)
}

// amount records the amount of the settled tombstone that is recorded next.
func (r *recorder) amount(amount optionalAmount, now Instant) {
	var room [binary.MaxVarintLen32]byte
	size := binary.PutUvarint(room[:], uint64(amount))
	r.begin(changeSkippable, now)
	r.buf = append(r.buf, tagAmounts, byte(size))
	r.buf = append(r.buf, room[:size]...)
}

// appendAmounts appends the record with the amounts of a key's tombstones to the snapshot b, unless
// none is known. The key must follow.
func (c *Capture) appendAmounts(b []byte, all []tombstone) []byte {
	start, anyKnown := len(b), false
	for i := range all {
		if dead := &all[i]; dead.settled() && c.hasTombstone(dead) {
			b = binary.AppendUvarint(b, uint64(dead.amount()))
			anyKnown = anyKnown || dead.amount() != unknownAmount
		}
	}
	if !anyKnown {
		return b[:start]
	}
	var room [2 + binary.MaxVarintLen32]byte
	head := append(room[:0], snapSkippable, tagAmounts)
	head = binary.AppendUvarint(head, uint64(len(b)-start))
	return slices.Insert(b, start, head...)
}

// hasTombstone reports whether dead is in the scope of c.
func (c *Capture) hasTombstone(dead *tombstone) bool { return !c.scope.OnlyNew || !dead.read() }

// nextAmount returns the amount of the settled tombstone that is being read.
func (r *reader) nextAmount() optionalAmount {
	if len(r.amounts) == 0 {
		return unknownAmount
	}
	amount, size := binary.Uvarint(r.amounts)
	if size <= 0 || amount > uint64(knownAmount(MaxCost)) {
		r.fail("the amount of a settled tombstone is not a number from 0 to %d", MaxCost)
		return unknownAmount
	}
	r.amounts = r.amounts[size:]
	return optionalAmount(amount)
}

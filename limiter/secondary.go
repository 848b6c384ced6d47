package limiter

import (
	"slices"
	"sync/atomic"
)

// Anyone can invent API keys and addresses, and a customer can invent items. This file decides which
// of them get a record, so that no flood takes the room that customers need. With M for Config.MaxKeys:
//
//	class      gets a record while the table holds fewer than  or else, while
//	item       3/4 M                                           its sponsor has a share left
//	secondary  M, or 3/2 M once an item has asked              its sponsor has a share left
//	unlisted   [Table.Capacity]                                its sponsor has a share left
//	customer   the same                                        customers have fewer than 3/4 M records
//
// A key's sponsor is the customer whose request it belongs to. The middle column counts all records,
// because replicas and files don't store a record's class. That alone can't protect customers: a
// failover or a restore can fill the table past any of those limits. The last column
// counts only the records that this table has admitted itself, and reserve.go implements it.
//
// Invariants, while the table has customers and the system has memory:
//   - A customer is denied a record only if the table holds 3/4 M records of customers.
//   - A sponsored key is denied a record only if its sponsor has used up its share, or all sponsors
//     together hold M/4 places. Keys without a sponsor take no such place.
//   - Displace removes only records that this table has made for a key that is neither a customer nor
//     sponsored, and that no customer has counted in since.
//   - Whether there are customers makes no difference to the room of any class in the middle column.
//   - A key that has a record never needs room for it, whatever its class.

// A Class says how much room in the table a key is entitled to. Only nodes need it.
type Class uint8

// The classes. A tier is for ClassCustomer unless it is a result of [Tier.For].
const (
	// ClassUnlisted is for a key that nobody knows, but that may well be a customer's.
	ClassUnlisted Class = iota
	// ClassCustomer is for a key or an organization that the policy or the application knows.
	ClassCustomer
	// ClassSecondary is for an address, or an unknown key where customers' keys are known.
	ClassSecondary
	// ClassItem is for an item of a gateway's also.
	ClassItem

	classCount
)

// classVariants are the variants of a tier for each class. They are made when needed.
type classVariants [classCount]atomic.Pointer[Tier]

// For returns a tier with the limits, the name and the Ref of t, for keys of the given class. Whoever
// sends the Ref to another node must also send [Tier.Class]. Call it after [Tier.RenewingOn] and
// [Tier.WithQuota], which drop the class. Only nodes call it.
func (t *Tier) For(class Class) *Tier {
	if t.class == class {
		return t
	}
	slot := &t.classes[class]
	if slot.Load() == nil {
		slot.CompareAndSwap(nil, t.withClass(class))
	}
	return slot.Load()
}

// Class returns the class of the keys that the tier and its meters are for.
func (t *Tier) Class() Class { return t.class }

func (t *Tier) withClass(class Class) *Tier {
	c := *t
	c.class, c.meters = class, slices.Clone(t.meters)
	for i, m := range c.meters {
		c.meters[i] = m.withClass(class)
	}
	if t.fastPart != nil {
		c.fastPart = t.fastPart.withClass(class)
	}
	c.half = c.halved()
	return &c
}

// Coverage says how many of an API's customers the policy and the application know. Only nodes need it.
type Coverage uint32

// The degrees of coverage.
const (
	KnowsNone Coverage = iota // there is no key lookup, and the policy's entries at most block keys
	KnowsFew                  // a few keys or organizations are listed, and other keys are accepted
	KnowsMany                 // many are listed, and other keys are accepted
	KnowsAll                  // keys are looked up, or must be listed
)

// UnknownKeyClass returns the class of the keys that nobody knows. They keep their room unless customers
// may need so much that both wouldn't fit into memory.
func (c Coverage) UnknownKeyClass() Class {
	if c >= KnowsMany {
		return ClassSecondary
	}
	return ClassUnlisted
}

// SetCoverage tells the table how many customers are known. With KnowsNone, which is the default,
// ClassCustomer gets the room of ClassUnlisted, and Displace may remove any key.
func (t *Table) SetCoverage(c Coverage) { t.coverage.Store(uint32(c)) }

func (t *Table) hasCustomers() bool { return Coverage(t.coverage.Load()) != KnowsNone }

// isCustomer reports whether keys of this tier get the privileges of customers.
func (t *Table) isCustomer(tier *Tier) bool {
	return tier.class == ClassCustomer && t.hasCustomers()
}

// Capacity returns up to how many keys the table takes new API keys. That is Config.MaxKeys at first. It
// grows by half once an item or a secondary key has asked for room, and by three quarters once both
// have, so that it stays above their room. Customers and sponsored keys may exceed it.
func (t *Table) Capacity() int {
	switch items, secondary := t.hasItems.Load(), t.hasSecondary.Load(); {
	case items && secondary:
		return int(2*t.maxKeys - t.maxKeys/4)
	case items || secondary:
		return int(t.maxKeys + t.maxKeys/2)
	}
	return int(t.maxKeys)
}

// roomFor returns how many keys the table may hold after it has added one of this class.
func (t *Table) roomFor(class Class) int64 {
	switch class {
	case ClassItem:
		setOnce(&t.hasItems)
		return t.maxKeys - t.maxKeys/4
	case ClassSecondary:
		if setOnce(&t.hasSecondary); t.hasItems.Load() {
			return t.maxKeys + t.maxKeys/2
		}
		return t.maxKeys
	}
	return int64(t.Capacity())
}

// setOnce sets a flag without writing to its cache line again.
func setOnce(flag *atomic.Bool) {
	if !flag.Load() {
		flag.Store(true)
	}
}

// isFull reports whether the table is at its Capacity.
func (t *Table) isFull() bool { return t.Keys() >= t.Capacity() }

// HasRoomForCustomers reports whether a new key of ClassCustomer would get a record.
func (t *Table) HasRoomForCustomers() bool {
	return !t.isFull() || t.hasCustomers() && t.reserve.hasRoomForCustomer()
}

// insertRecord makes the record id for the key of ev, which is id itself or another member of its
// family, and counts it in Table.keys. Pointers to other records of p are then void. If there is no
// room, it returns nil and changes no record. But with Displace it first tries to remove a little used
// key, and if that works, ev.exactness is Degraded. p must be locked.
//
// A full table still takes the missing records of a key that has another one in its family. Otherwise a
// customer in the middle of a month would count as new whenever its sliding windows are empty, and at
// each boundary.
func (t *Table) insertRecord(p *partition, ev *evaluation, id Identity) *record {
	if t.whenFull == Displace {
		t.noteSmallest(ev.tier)
	}
	origin := t.originOf(ev)
	hasMemory := t.records.hasRoom() && t.chunks.hasRoom()
	switch fits := t.keys.Add(1) <= t.roomFor(ev.tier.class); {
	case hasMemory && fits:
	case hasMemory && origin == ofCustomer && t.reserve.hasRoomForCustomer():
	case hasMemory && origin == sponsored && t.reserve.takePlace(id, ev.sponsor):
		origin = inReserve
	default:
		t.noteShortage(t.shortageOf(ev), ev.now)
		p.wasFull = true
		if t.displace(p, ev, id) {
			t.keys.Add(-1)
		} else if !hasMemory || !p.knowsFamily(id) {
			t.keys.Add(-1)
			return nil
		}
	}
	if ev.tier.class == ClassCustomer && t.whenFull == Displace {
		p.protect(id)
	}
	r := p.records.insert(id)
	t.reserve.track(r, origin)
	return r
}

// originOf returns the origin of a new record for the key of ev.
func (t *Table) originOf(ev *evaluation) origin {
	switch {
	case t.isCustomer(ev.tier):
		return ofCustomer
	case ev.sponsor != 0:
		return sponsored
	case ev.tier.class == ClassCustomer:
		return unknownOrigin
	}
	return ofStranger
}

// A Shortage says who was denied room in the key table or the memory for leases.
type Shortage uint8

// The shortages.
const (
	// NoRoomForCustomers is about customers, or about any API key if the table has no customers.
	NoRoomForCustomers Shortage = iota
	// NoRoomForItems is about sponsored keys, or about any item if the table has no customers.
	NoRoomForItems
	// NoRoomForUnlisted is about keys and items that may belong to customers whom the policy doesn't list.
	NoRoomForUnlisted
	// NoRoomForSecondary is about secondary keys without a sponsor that can't be customers' keys.
	NoRoomForSecondary

	shortageCount
)

// LastShortage returns when the table last had a shortage. If it never had, ever is false and at means nothing.
func (t *Table) LastShortage(s Shortage) (at Instant, ever bool) {
	at = Instant(t.lastShortage[s].Load())
	return at, at != 0
}

func (t *Table) noteShortage(s Shortage, now Instant) { t.lastShortage[s].Store(int64(now)) }

// shortageOf returns what it means if there is no room for the key of ev.
func (t *Table) shortageOf(ev *evaluation) Shortage {
	switch class := ev.tier.class; {
	case ev.sponsor != 0:
		return NoRoomForItems
	case class == ClassSecondary && Coverage(t.coverage.Load()) != KnowsMany:
		return NoRoomForSecondary
	case class != ClassCustomer && t.hasCustomers():
		return NoRoomForUnlisted
	case class == ClassItem:
		return NoRoomForItems
	}
	return NoRoomForCustomers
}

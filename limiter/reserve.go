package limiter

import (
	"sync"
	"sync/atomic"
)

// A Sponsor identifies the customer for whose request another key is counted, such as an item or a
// scope. If the table has no other room for that key, it takes a place from the sponsor's share.
// The zero value means that there is no sponsor.
type Sponsor uint64

// Sponsor returns the Sponsor that stands for the customer with this key.
func (k Key) Sponsor() Sponsor { return Sponsor(k.ID.lo | 1) }

// An origin says for whom this table has made a record. It is in the record, but is neither replicated
// nor stored.
type origin uint32

const (
	unknownOrigin origin = iota // as for a record from another node or from a disk
	ofCustomer                  // it counts in reserve.customers
	ofStranger                  // Displace may remove it
	sponsored
	inReserve // it is sponsored, and listed in reserve.sponsors
)

// minShare is how many reserved places each customer gets for its items, unless all places are taken.
const minShare = 16

// A roomReserve is the room that customers and their sponsored keys have however full the table is. It
// counts the records with the origins ofCustomer and inReserve exactly: each is added by track or
// takePlace, and subtracted by untrack.
//
// A sponsor and its keys are usually on different nodes. Each node therefore gives the sponsor a share
// of its own places, and the nodes need not agree on anything.
type roomReserve struct {
	customerRoom int64
	customers    atomic.Int64

	places   int
	mu       sync.Mutex // guards the maps, which are nil while empty; it is locked after a partition
	sponsors map[Identity]Sponsor
	held     map[Sponsor]int
}

func (v *roomReserve) setSize(maxKeys int) {
	v.customerRoom, v.places = int64(maxKeys-maxKeys/4), maxKeys/4
}

// hasRoomForCustomer claims nothing, so concurrent calls can exceed the room by one record each.
func (v *roomReserve) hasRoomForCustomer() bool { return v.customers.Load() < v.customerRoom }

// takePlace gives the record id a place of the sponsor's share, or returns false.
//
// Beyond minShare, a sponsor may hold an eighth of the free places, not counting the last quarter. So
// one that invents keys stops early, and many of them still leave that quarter to the others.
func (v *roomReserve) takePlace(id Identity, sponsor Sponsor) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.freePlaceLocked(id) // a state that was just replaced may not have been released yet
	free := v.places - len(v.sponsors)
	if free <= 0 || v.held[sponsor] >= max(minShare, (free-v.places/4)/8) {
		return false
	}
	if v.sponsors == nil {
		v.sponsors, v.held = make(map[Identity]Sponsor), make(map[Sponsor]int)
	}
	v.sponsors[id] = sponsor
	v.held[sponsor]++
	return true
}

func (v *roomReserve) freePlaceLocked(id Identity) {
	sponsor, ok := v.sponsors[id]
	if !ok {
		return
	}
	delete(v.sponsors, id)
	if v.held[sponsor]--; v.held[sponsor] == 0 {
		delete(v.held, sponsor)
	}
	if len(v.sponsors) == 0 {
		v.sponsors, v.held = nil, nil // maps never shrink
	}
}

// placesOf returns how many places the sponsor holds.
func (v *roomReserve) placesOf(sponsor Sponsor) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.held[sponsor]
}

// track sets the origin of a record that isn't counted yet. For inReserve, takePlace must have succeeded.
func (v *roomReserve) track(r *record, o origin) {
	r.setOrigin(o)
	if o == ofCustomer {
		v.customers.Add(1)
	}
}

// untrack gives back the room of a record that is about to be removed.
func (v *roomReserve) untrack(r *record) {
	switch r.origin() {
	case ofCustomer:
		v.customers.Add(-1)
	case inReserve:
		v.mu.Lock()
		defer v.mu.Unlock()
		v.freePlaceLocked(r.id)
	}
}

// removeRecord is recordTable.remove for a record that may count in the reserve.
func (s *state) removeRecord(slot uint32) {
	s.reserve.untrack(s.records.at(slot))
	s.records.remove(slot)
}

// needsProtection reports whether r was made for a stranger that has since become a customer, as
// after a change of the policy.
func (r *record) needsProtection(tier *Tier) bool {
	return r.origin() == ofStranger && tier.class == ClassCustomer
}

// protect keeps Displace from removing the records of the family of id.
func (s *state) protect(id Identity) {
	s.records.eachOfFamily(id, func(r *record) {
		if r.origin() == ofStranger {
			r.setOrigin(unknownOrigin)
		}
	})
}

package lookup

import (
	"crypto/sha256"
	"hash/maphash"
	"sync"
)

// organizationHash returns the hash by which caches name an organization, because a caller may have
// sent an API key as its ID.
func organizationHash(name string) Hash { return sha256.Sum256([]byte(name)) }

// A memberIndex finds the entries that describe an organization. They form a list that begins with
// the newest answer. The rest is only roughly in order.
type memberIndex struct {
	mu    sync.Mutex // guards first, and the entries' links
	first map[uint64]*entry
	seed  maphash.Seed
}

// slot returns an organization's key in x.first. It is short to save memory, and seeded so that
// nobody can construct a collision.
func (x *memberIndex) slot(organization *Hash) uint64 { return maphash.Bytes(x.seed, organization[:]) }

// set gives e a record, and moves it to the list of the record's organization. The caller holds the
// lock of e's shard. A member's record and asked change under both locks, so either is enough to
// read them.
func (x *memberIndex) set(e *entry, r record, asked instant) {
	from, to := e.record.describedOrganization(), r.describedOrganization()
	if from == "" && to == "" {
		e.record, e.asked = r, asked
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	e.record, e.asked = r, asked
	if from == to && e.previous == nil {
		return
	}
	if from != "" {
		x.unlinkLocked(e, organizationHash(from))
	}
	if to != "" {
		x.linkLocked(e, organizationHash(to))
	}
}

func (x *memberIndex) unlinkLocked(e *entry, organization Hash) {
	switch {
	case e.previous != nil:
		e.previous.next = e.next
	case e.next != nil:
		x.first[x.slot(&organization)] = e.next
	default:
		delete(x.first, x.slot(&organization))
	}
	if e.next != nil {
		e.next.previous = e.previous
	}
	e.previous, e.next = nil, nil
}

func (x *memberIndex) linkLocked(e *entry, organization Hash) {
	if first := x.first[x.slot(&organization)]; first != nil && first.asked > e.asked {
		e.previous, e.next, first.next = first, first.next, e
	} else {
		e.next, x.first[x.slot(&organization)] = first, e
	}
	if e.next != nil {
		e.next.previous = e
	}
}

// newest returns up to limit members from the beginning of an organization's list.
func (x *memberIndex) newest(organization *Hash, limit int) (members []*entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for e := x.first[x.slot(organization)]; e != nil && len(members) < limit; e = e.next {
		members = append(members, e)
	}
	return members
}

func (x *memberIndex) firstOf(organization *Hash) *entry {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.first[x.slot(organization)]
}

// lockNewestMember returns the first entry of an organization's list with its locked shard, or nil
// if the organization has no members.
func (t *table) lockNewestMember(organization *Hash) (*entry, *shard) {
	for {
		e := t.members.firstOf(organization)
		if e == nil {
			return nil, nil
		}
		s := t.lock(&e.hash)
		if t.members.firstOf(organization) == e { // it may have left before the shard was locked
			return e, s
		}
		s.mu.Unlock()
	}
}

package limiter

import (
	"math"
	"math/bits"
	"slices"
	"sync/atomic"
)

// A recordTable holds the records of one partition. It is a hash table with linear probing whose records are
// sorted by the hash of their identity. A search reads one or two neighbouring cache lines, whether it finds
// the record or not. Nothing else leads to a record: memory is slow, and each further step would cost as much
// as the whole decision.
//
// A record's home is the slot at the same fraction of the table as its hash is of all hashes. So the order of
// the records is the same whatever the size of the table, and the table grows and shrinks in place, page by
// page, without garbage.
//
// Invariants, where lo is the half of an identity that serves as its hash:
//   - each record is at its home or behind it, with no free slot in between.
//   - records are sorted by lo.
type recordTable struct {
	*recordPages
	n uint32 // records
}

// recordPages says where the slots of a recordTable are. It does not change once it is published.
type recordPages struct {
	arena *arena[record]
	pages []uint32 // the first line of each page; slot i is line i%PageRecords of page i/PageRecords
	homes uint32   // the slots that are homes; the others, at the end, take records that find no place before
	// published is where the location is read without the partition's lock; nil: nowhere.
	published *atomic.Pointer[recordPages]
}

// PageRecords is the number of places for a key that a partition takes from the arena at a time: 8 KiB.
const PageRecords = 128

const (
	// The table grows by one part in growth when more than fullNum/fullDen of its slots are taken.
	fullNum, fullDen = 12, 16
	growth           = 8

	// One slot in spareShare is not a home.
	spareShare = 32
)

// newRecords returns an empty table. With published, the location of its pages can be read there without the
// partition's lock; nil: nowhere.
func newRecords(a *arena[record], published *atomic.Pointer[recordPages]) recordTable {
	return recordTable{recordPages: &recordPages{arena: a, published: published}}
}

// publish makes o visible to those that look without the partition's lock: o must not change afterwards. It does
// nothing for a table that is not published.
func (o *recordPages) publish() {
	if o.published != nil {
		o.published.Store(o)
	}
}

// unpublished returns a copy for a table that is no longer a partition's, so that releasing it does not
// change what is published.
func (o *recordPages) unpublished() *recordPages {
	return &recordPages{arena: o.arena, pages: o.pages, homes: o.homes}
}

// slots returns the number of slots, free ones included.
func (o *recordPages) slots() uint32 { return uint32(len(o.pages)) * PageRecords }

// at returns slot i, which must exist but may be free: record.occupied tells. It takes no lock: that of the
// partition guards the record. The pointer is valid until a record is inserted or removed.
func (o *recordPages) at(i uint32) *record { return o.arena.at(o.pages[i/PageRecords] + i%PageRecords) }

// homeOf returns the slot at which the search for id begins. The table must have slots.
func (o *recordPages) homeOf(id Identity) uint32 { return homeSlot(o.homes, id) }

// homeSlot returns the home of id in a table with so many homes.
func homeSlot(homes uint32, id Identity) uint32 {
	hi, _ := bits.Mul64(id.lo, uint64(homes))
	return uint32(hi)
}

// find returns the record of id, or nil if there is none. The pointer is valid until a record is inserted or removed. The
// partition must be locked.
func (t *recordTable) find(id Identity) *record {
	if t.n == 0 {
		return nil
	}
	o := t.recordPages
	slots := o.slots()
	for i := o.homeOf(id); i < slots; i++ {
		r := o.at(i)
		switch {
		case r.id == id && r.occupied():
			return r
		case r.id.lo > id.lo || !r.occupied():
			return nil
		}
	}
	return nil
}

// insert makes an empty record for id, which must have none, and returns it. The table grows if need be, whatever
// Config.MaxKeys is. The caller counts the record in Table.keys. Pointers to other records are void afterwards. The
// partition must be locked.
func (t *recordTable) insert(id Identity) *record {
	if t.isFull() {
		t.resize(len(t.pages) + max(1, len(t.pages)/growth))
	}
	for {
		if i, ok := t.openSlot(id); ok {
			t.n++
			r := t.at(i)
			*r = record{id: id, meta: occupiedBit}
			return r
		}
		t.resize(len(t.pages) + 1)
	}
}

// isFull reports whether the table must grow before another record is inserted. The partition must be locked.
func (t *recordTable) isFull() bool { return (t.n+1)*fullDen > t.slots()*fullNum }

// insertInOrder makes an empty record for id, which must have none, and returns it. It is for records that come sorted by lo, as
// in a snapshot. maxRecords is an upper bound of how many records the table will have; it only limits how far the table grows
// ahead. It does not count the record in Table.keys: Table.Replace does that for a whole snapshot. Pointers to other records are
// void afterwards. If the table is a partition's, that must be locked.
//
// The first records of such a sequence all have their homes at the start of the table. If the table grew only
// as it fills they would crowd there, and each would find its place behind all others. So this estimates,
// from how far through the range of hashes id is, how many records there will be, and makes room for them at
// once. It estimates again whenever their number has doubled.
func (t *recordTable) insertInOrder(id Identity, maxRecords uint32) *record {
	if full := t.isFull(); t.n > 0 && (full || t.n >= PageRecords && t.n&(t.n-1) == 0) {
		n := float64(t.n)
		all := (n - math.Sqrt(n)) / math.Ldexp(float64(id.lo), -64) // a standard deviation less than expected
		guess := uint32(min(all, float64(maxRecords)))
		if guess > t.n && (full || pagesFor(guess) > len(t.pages)+len(t.pages)/growth) {
			t.reserve(guess - t.n)
		}
	}
	return t.insert(id)
}

// reserve makes room for so many more records at once, so that the table need not grow step by step as they are
// inserted. Pointers to records are void afterwards. The partition must be locked.
func (t *recordTable) reserve(more uint32) {
	if pages := pagesFor(t.n + more); more > 0 && pages > len(t.pages) {
		t.resize(pages)
	}
}

// pagesFor returns how many pages a table needs for n records, with enough free slots to find them quickly.
func pagesFor(n uint32) int { return int(n*fullDen/fullNum/PageRecords) + 1 }

// openSlot makes a free slot where the record of id belongs, by moving the records behind it, and returns its number. It returns
// false, having changed nothing, if they would run over the end of the table: it must grow first. The table must have slots, and
// no record of id. The caller must fill the slot, which still has old content, and count it in t.n. The partition must be locked.
func (t *recordTable) openSlot(id Identity) (slot uint32, ok bool) {
	slots := t.slots()
	i := t.homeOf(id)
	for ; i < slots && t.at(i).occupied() && t.at(i).id.lo <= id.lo; i++ {
	}
	free := i
	for ; free < slots && t.at(free).occupied(); free++ {
	}
	if free >= slots {
		return 0, false
	}
	for ; free > i; free-- {
		*t.at(free) = *t.at(free - 1)
	}
	return i, true
}

// remove removes the record in slot i, and moves back those behind it that are not at their home. So slot i may hold the next
// record afterwards. The record's chunks and leases must have been released. The caller subtracts the record from Table.keys. If
// no record is left, it gives all pages back: a loop must read slots() anew. Pointers to other records are void afterwards. The
// partition must be locked.
func (t *recordTable) remove(i uint32) {
	if t.n == 1 {
		t.release()
		return
	}
	t.n--
	for slots := t.slots(); i+1 < slots; i++ {
		next := t.at(i + 1)
		if !next.occupied() || t.homeOf(next.id) > i {
			break
		}
		*t.at(i) = *next
	}
	*t.at(i) = record{}
}

// shrink gives memory back if more than half of the slots are free. Call it at the end of a sweep, not in the middle:
// what is left then is crowded at the end of the table. Pointers to records are void afterwards. The partition must
// be locked.
func (t *recordTable) shrink() {
	if t.n*2 < t.slots() {
		if pages := pagesFor(t.n); pages < len(t.pages) {
			t.resize(pages)
		}
	}
}

// pageLayout returns how many slots a table of so many pages has, and how many of them are homes.
func pageLayout(pages int) (slots, homes uint32) {
	slots = uint32(pages) * PageRecords
	return slots, slots - max(1, slots/spareShare)
}

// fits reports whether the records would fit into a table of so many pages, without running over its end. The
// partition must be locked.
func (t *recordTable) fits(pages int) bool {
	slots, homes := pageLayout(pages)
	end := uint32(0)
	for i := range t.slots() {
		if r := t.at(i); r.occupied() {
			end = max(end, homeSlot(homes, r.id)) + 1
		}
	}
	return end <= slots
}

// resize moves the records to a table of so many pages, or a few more if they do not fit into these. pages is at least 1. It
// takes, frees and publishes the pages itself. Pointers to records are void afterwards. The partition must be locked.
//
// It works in place: it packs all records at the end of the larger of both tables, and then moves each, from
// the first on, to its home or behind the one before. So none is overwritten that has not been moved yet.
func (t *recordTable) resize(pages int) {
	for !t.fits(pages) {
		pages++
	}
	from := t.slots()
	larger := &recordPages{arena: t.arena, pages: slices.Grow(slices.Clone(t.pages), max(0, pages-len(t.pages))), published: t.published}
	for len(larger.pages) < pages {
		larger.pages = append(larger.pages, t.newPage())
	}
	t.recordPages = larger
	end := t.slots()
	for i := from; i > 0; i-- {
		if r := t.at(i - 1); r.occupied() {
			end--
			if end != i-1 {
				*t.at(end), *r = *r, record{}
			}
		}
	}
	_, t.homes = pageLayout(pages)
	to := uint32(0)
	for ; end < t.slots(); end++ {
		r := t.at(end)
		to = max(to, t.homeOf(r.id))
		if to != end {
			*t.at(to), *r = *r, record{}
		}
		to++
	}
	for len(t.pages) > pages {
		last := len(t.pages) - 1
		t.arena.freePage(t.pages[last])
		t.pages = t.pages[:last]
	}
	t.publish()
}

// newPage takes a page from the arena, empties its slots, and returns the number of its first line. The caller adds
// it to the table's pages.
func (t *recordTable) newPage() uint32 {
	page := t.arena.allocPage()
	for i := range uint32(PageRecords) {
		*t.arena.at(page + i) = record{}
	}
	return page
}

// release removes all records and gives all pages back to the arena. It releases neither chunks nor leases.
// The table may be used again. If it is a partition's, that must be locked.
func (t *recordTable) release() {
	t.n = 0
	t.arena.freePages(t.pages)
	t.recordPages = &recordPages{arena: t.arena, published: t.published}
	t.publish()
}

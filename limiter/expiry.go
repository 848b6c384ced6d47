package limiter

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sort"
)

// An expiryList holds leases in the order in which they expire; those that expire at the same instant are in
// the order of their runs. The partition's lock guards it.
//
// It is cut into blocks. Adding or removing a lease moves at most a block, and counting the live ones skips
// whole blocks. So no call takes long, though a key may have MaxConcurrent leases that expire together.
//
// Invariants: no block is empty or longer than blockLen, and any two neighbours are together longer than half
// of that.
type expiryList struct {
	blocks [][]expiring
	one    [1][]expiring // the first memory of blocks, which suffices for most keys
	n      int32         // the number of leases
	bytes  uint32        // the sum of their sizes, see Lease.size
	offset Instant       // what to add to a key: so extending all leases changes no block
}

// An expiring is an element of an expiryList.
type expiring struct {
	key   Instant // when the lease expires, less the list's offset; the same as lease.key
	lease *lease
}

// blockLen is the largest length of a block: 4 KiB.
const blockLen = 256

// compare returns a negative number if e comes before a lease with this key and run, 0 if e is that lease,
// and a positive number if e comes after it.
func (e expiring) compare(key Instant, run RunHash) int {
	if e.key != key {
		return cmp.Compare(e.key, key)
	}
	return e.lease.granted.Run.compare(run)
}

// search returns the block that holds the lease with this key and run, and its index there. key is an instant less the
// list's offset, see expiring. If there is no such lease, search returns where it belongs; block is len(q.blocks) if
// that is behind all others.
func (q *expiryList) search(key Instant, run RunHash) (block, at int) {
	block = sort.Search(len(q.blocks), func(i int) bool {
		b := q.blocks[i]
		return b[len(b)-1].compare(key, run) >= 0
	})
	if block < len(q.blocks) {
		b := q.blocks[block]
		at = sort.Search(len(b), func(i int) bool { return b[i].compare(key, run) >= 0 })
	}
	return block, at
}

// add adds l, which is in no list, to expire at the given instant, and sets l.key. The Expiry in l.granted does not matter. The
// list must have no other lease of the same run.
func (q *expiryList) add(l *lease, expiry Instant) {
	l.key = expiry - q.offset
	q.n++
	q.bytes += uint32(l.granted.size())
	block, at := q.search(l.key, l.granted.Run)
	if block == len(q.blocks) { // behind all others
		if q.blocks == nil {
			q.blocks = q.one[:0]
		}
		if block == 0 || len(q.blocks[block-1]) == blockLen {
			q.blocks = append(q.blocks, []expiring{{l.key, l}})
			return
		}
		block--
		at = len(q.blocks[block])
	}
	if len(q.blocks[block]) == blockLen {
		q.split(block)
		if at > blockLen/2 {
			block, at = block+1, at-blockLen/2
		}
	}
	q.blocks[block] = slices.Insert(q.blocks[block], at, expiring{l.key, l})
}

// split moves the second half of a full block into a new block behind it. So later blocks have other numbers.
func (q *expiryList) split(block int) {
	b := q.blocks[block]
	second := slices.Clone(b[blockLen/2:])
	q.blocks[block] = slices.Delete(b, blockLen/2, blockLen)
	q.blocks = slices.Insert(q.blocks, block+1, second)
}

// remove removes l, which must be in the list. It joins short blocks itself. leases.byRun is left to the caller.
func (q *expiryList) remove(l *lease) {
	q.n--
	q.bytes -= uint32(l.granted.size())
	block, at := q.search(l.key, l.granted.Run)
	q.blocks[block] = slices.Delete(q.blocks[block], at, at+1)
	if len(q.blocks[block]) == 0 {
		q.blocks = slices.Delete(q.blocks, block, block+1)
	}
	q.join(block)
	q.join(block - 1)
}

// move lets l, which must be in the list, expire at another instant.
func (q *expiryList) move(l *lease, expiry Instant) {
	if q.n == 1 { // remove would free the only block
		l.key = expiry - q.offset
		q.blocks[0][0].key = l.key
		return
	}
	q.remove(l)
	q.add(l, expiry)
}

// join makes one block of the given block and the next, if both are short. It does nothing if one of them
// does not exist.
func (q *expiryList) join(block int) {
	if block < 0 || block+1 >= len(q.blocks) || len(q.blocks[block])+len(q.blocks[block+1]) > blockLen/2 {
		return
	}
	q.blocks[block] = append(q.blocks[block], q.blocks[block+1]...)
	q.blocks = slices.Delete(q.blocks, block+1, block+2)
}

// replace puts l, which is in no list, in the place of old, which must be in the list and have the same run. l then
// expires when old would have, whatever l.granted says.
func (q *expiryList) replace(old, l *lease) {
	block, at := q.search(old.key, old.granted.Run)
	l.key = old.key
	q.bytes += uint32(l.granted.size() - old.granted.size())
	q.blocks[block][at].lease = l
}

// expiry returns when l expires, which must be in the list.
func (q *expiryList) expiry(l *lease) Instant { return expiryOf(l.key, q.offset) }

// expiryOf returns when a lease with this key expires in a list with this offset.
func expiryOf(key, offset Instant) Instant { return min(key+offset, maxInstant) }

// extendAll lets all leases expire later by the given time.
func (q *expiryList) extendAll(by Instant) { q.offset = min(q.offset+by, maxInstant) }

// first returns the lease that expires first, or nil if the list is empty. The lease may have expired: next returns
// only one that is live.
func (q *expiryList) first() *lease {
	if q.n == 0 {
		return nil
	}
	return q.blocks[0][0].lease
}

// firstLive finds the first lease that expires after now. It returns its block, its index there, and how many
// leases come before it. If there is none, block is len(q.blocks). The lease is q.blocks[block][at].
func (q *expiryList) firstLive(now Instant) (block, at, expired int) {
	live := func(e expiring) bool { return expiryOf(e.key, q.offset) > now }
	for ; block < len(q.blocks); block++ {
		b := q.blocks[block]
		if live(b[len(b)-1]) {
			at = sort.Search(len(b), func(i int) bool { return live(b[i]) })
			return block, at, expired + at
		}
		expired += len(b)
	}
	return block, 0, expired
}

// next returns the first lease that expires after now, or nil if there is none.
func (q *expiryList) next(now Instant) *lease {
	block, at, _ := q.firstLive(now)
	if block == len(q.blocks) {
		return nil
	}
	return q.blocks[block][at].lease
}

// countLive returns how many leases expire after now.
func (q *expiryList) countLive(now Instant) int {
	_, _, expired := q.firstLive(now)
	return int(q.n) - expired
}

// live returns the leases that expire after now, the first to expire first. Until the iteration ends, the partition
// must be locked and the list must not change.
func (q *expiryList) live(now Instant) iter.Seq[*lease] {
	return func(yield func(*lease) bool) {
		block, at, _ := q.firstLive(now)
		for ; block < len(q.blocks); block, at = block+1, 0 {
			for _, e := range q.blocks[block][at:] {
				if !yield(e.lease) {
					return
				}
			}
		}
	}
}

// A sharedLease is a lease as it was at one moment. It may be read without the partition's lock, as what was
// granted never changes.
type sharedLease struct {
	expiry Instant
	of     *lease // only what never changes: granted
}

// lease returns a copy of the lease, with the expiry that it had at that moment. It needs no lock.
func (s sharedLease) lease() Lease {
	l := s.of.granted
	l.Expiry = s.expiry
	return l
}

// appendLive appends the leases that expire after now to dst, the first to expire first, and returns dst. With beforeAll as now
// it appends all. The partition must be locked. The result refers to the leases, which takes far less time than copying them:
// sharedLease.lease does that, and needs no lock.
func (q *expiryList) appendLive(dst []sharedLease, now Instant) []sharedLease {
	block, at, expired := q.firstLive(now)
	dst = slices.Grow(dst, int(q.n)-expired)
	for ; block < len(q.blocks); block, at = block+1, 0 {
		for _, e := range q.blocks[block][at:] {
			dst = append(dst, sharedLease{expiryOf(e.key, q.offset), e.lease})
		}
	}
	return dst
}

// beforeAll is before every instant at which a lease expires.
const beforeAll = Instant(math.MinInt64)

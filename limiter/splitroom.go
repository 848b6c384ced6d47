package limiter

import "sync/atomic"

// A splitRoom limits the memory of a table's split entries, because a member may be missing for good.
// The leases that are open when a split begins always get an entry. Others get one only while their
// share of the room isn't full, so that the less important entries can't crowd out the rest.
type splitRoom struct {
	used           atomic.Int64  // bytes of the entries and their leases
	maxLeaseMemory *atomic.Int64 // of the table
}

// A roomShare is a number of quarters of the room.
type roomShare int64

const (
	roomForEnded   roomShare = 1 // leases that were granted and settled on this side
	roomForTwins   roomShare = 2 // the same, right after the split began: see mergeretries.go
	roomForLapsed  roomShare = 3 // leases that have expired on this side
	roomForForeign roomShare = 4 // releases of leases that another side has granted
)

// minSplitRoom is the size of the room, unless an eighth of the limit on lease memory is more.
const minSplitRoom = 8 << 20

func (r *splitRoom) has(share roomShare) bool {
	return r.used.Load() < max(minSplitRoom, r.maxLeaseMemory.Load()/8)/4*int64(share)
}

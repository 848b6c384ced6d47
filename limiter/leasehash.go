package limiter

import "cmp"

// A key keeps each lease and tombstone by a hash, in Lease.Run: that of its run, marked for each of the kinds below that it is of. This
// file alone knows the marks.
//
// Snapshots, changes and the disk have only the marked hash of a tombstone, and nobody can tell its marks from it. So a key of run, kind
// and nonce would need another format: users would lose upgrades in a running cluster, and the counts on their disks.
const (
	reservationKind = iota // it takes no slot, so it is not the run of the same run_id
	formerKind             // its run has had another lease since. The hash also has its nonce, as a run may have many of these
	receiptKind            // a second tombstone of a lease, which says what its release did with the meters: see meterreceipt.go
	leaseKinds
)

// marked returns h with the mark of a kind, or without it if h has it. No combination of marks equals another one.
func (h RunHash) marked(kind int) RunHash {
	h.hi ^= [leaseKinds]uint64{reservationKind: 0x5e77_1ed0_c057_0000, formerKind: 0xf07_3e20_0000_0000, receiptKind: 0x0bad_c027_0000_0000}[kind]
	return h
}

// leaseHash returns the hash by which the latest lease of a run is kept, or with noSlot its latest reservation.
func leaseHash(run RunHash, noSlot bool) RunHash {
	if noSlot {
		return run.marked(reservationKind)
	}
	return run
}

// former returns the hash by which the lease with this nonce is kept once its run has had another one. Of that hash, former returns h
// again.
func (h RunHash) former(nonce uint64) RunHash {
	h.lo ^= nonce
	return h.marked(formerKind)
}

// ofMeter returns the hash by which a key keeps the tombstone of one meter of the lease h: see meterreceipt.go.
func (h RunHash) ofMeter(name string) RunHash {
	h.lo ^= hashMeterName(name)
	return h.marked(receiptKind)
}

func (h RunHash) compare(other RunHash) int {
	return cmp.Or(cmp.Compare(h.hi, other.hi), cmp.Compare(h.lo, other.lo))
}

// andFormer returns the two hashes by which the lease with this nonce may be kept. h may be either.
func (h RunHash) andFormer(nonce uint64) [2]RunHash { return [...]RunHash{h, h.former(nonce)} }

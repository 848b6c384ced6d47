package cluster

import (
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/limiter"
)

// fullFor is for how long a table counts as full after it had no room for a new key, as keys come and go.
const fullFor = time.Minute

// roomProblems says who lacks room in this node's key table or its memory for leases.
func (r *Reporter) roomProblems() (all []diagnosis.Message) {
	lacksRoom := func(s limiter.Shortage) bool { return r.isRecent(r.table.LastShortage(s)) }
	keys := fmt.Sprintf("%d keys including replicas, --max-keys is %d", r.table.Keys(), r.config.MaxKeys)
	leases := fmt.Sprintf("%d MiB including replicas, --max-lease-mib is %d", r.table.LeaseMemory()>>20, r.table.MaxLeaseMemory()>>20)
	usage := keys
	if r.table.IsShortOfLeaseMemory() {
		usage += "; leases take " + leases
	}
	switch {
	case !r.table.HasRoomForCustomers() || lacksRoom(limiter.NoRoomForCustomers):
		kind, effect := whenFull(r.config.WhenFull)
		all = append(all, kind.Message("the key table is full, so "+effect+" ("+keys+")"))
	case lacksRoom(limiter.NoRoomForUnlisted):
		all = append(all, diagnosis.NoRoomForUnlistedKeys.Message(
			"there is no room for new keys that the policy doesn't list, or for their items, but listed and looked-up keys have room ("+usage+
				"): block the sender of a flood, list your customers, or raise the limit"))
	case lacksRoom(limiter.NoRoomForSecondary):
		all = append(all, diagnosis.NoRoomForVisitors.Message(
			"there is no room for new addresses or unknown keys, but customers have room ("+usage+
				"): block the sender of a flood, or raise the limit"))
	}
	if lacksRoom(limiter.NoRoomForItems) {
		all = append(all, diagnosis.NoRoomForItems.Message(
			"there is no room for new items or scopes of at least one customer ("+usage+
				"): the table is full, and that customer has used up its share. Block the sender of a flood, or raise the limit"))
	}
	if effect := r.leaseMemoryEffect(); effect != "" {
		all = append(all, diagnosis.LeaseMemoryFull.Message("the memory for leases is full"+effect+" ("+leases+")"))
	}
	return all
}

func (r *Reporter) isRecent(at limiter.Instant, ever bool) bool {
	return ever && r.config.Clock().Sub(at) < fullFor
}

// leaseMemoryEffect says whose new runs are being denied for lack of memory, or returns "". Under load
// the memory keeps dropping just below the point at which denials begin, so it also counts as full if
// it nearly is and has recently denied a run. For keys with many leases that point is at three quarters.
func (r *Reporter) leaseMemoryEffect() string {
	used, limit, capacity := r.table.LeaseMemory(), r.table.MaxLeaseMemory(), r.table.LeaseCapacity()
	denies := r.isRecent(r.table.LastLeaseMemoryFull())
	switch {
	case limit <= 0:
	case used >= capacity || denies && used >= capacity-capacity/10:
		return ", so new runs are denied"
	case denies && used >= limit-limit/3:
		return " for keys with many leases, so their new runs are denied"
	}
	return ""
}

// whenFull says what happens to a new key while the table is full.
func whenFull(w limiter.WhenFull) (diagnosis.Kind, string) {
	switch w {
	case limiter.Open:
		return diagnosis.TableFull, "requests with new keys are allowed without being counted"
	case limiter.Displace:
		return diagnosis.TableFull, "each new key replaces a barely used key, or is denied if there is no such key"
	default:
		return diagnosis.TableDenies, "requests with new keys are denied"
	}
}

package server

import (
	"context"
	"time"

	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/limiter"
)

// A sweep removes idle keys from the table. It visits every key about every five seconds. With many keys, or if the
// table is almost full, it visits 250,000 keys a second, which takes about one percent of a core.
const (
	sweepEvery = 50 * time.Millisecond
	sweepKeys  = 12_500
	sweepSteps = int(5 * time.Second / sweepEvery)
)

// sweepStep returns how many places of the table one step of the sweep visits. keys is how many keys the table has,
// maxKeys how many it can have.
//
// Up to half of a table's places are free, and up to a page more in each partition. An empty partition counts as one
// place.
func sweepStep(keys, maxKeys int) int {
	if keys > maxKeys-maxKeys/10 {
		return sweepKeys
	}
	return min(sweepKeys, (2*keys+limiter.PageRecords*min(keys, Partitions)+Partitions)/sweepSteps+1)
}

// sweepStride returns how many steps to take at once. A small table needs fewer wakeups, but an overload is watched closely.
func sweepStride(step int, overloaded bool) int {
	const most = 5
	if overloaded {
		return 1
	}
	return min(sweepKeys/step, most)
}

// sweep removes idle keys from the table, and updates n.topKeys, n.requests and n.overload. It blocks until ctx ends.
// maxKeys is the capacity of the table: the sweep is faster when that, or the limit of lease memory, is almost reached.
func (n *Node) sweep(ctx context.Context, maxKeys int) {
	for stride := 1; tick.Wait(ctx, time.Duration(stride)*sweepEvery); {
		now, wall := n.clock()
		if n.cluster == nil { // a cluster keeps its table's clock itself
			n.table.SetWallClock(now, wall)
		}
		n.topKeys.Tick(wall)
		n.requests.Tick(wall)
		n.watchOverload(now)
		step := sweepStep(n.table.Keys(), maxKeys)
		if limit := n.table.MaxLeaseMemory(); limit > 0 && n.table.LeaseMemory() > limit-limit/3 {
			step = sweepKeys
		}
		n.table.Sweep(now, min(stride*step, sweepKeys))
		stride = sweepStride(step, n.decider.Admission.IsOverloaded())
	}
}

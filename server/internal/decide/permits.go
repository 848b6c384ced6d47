package decide

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/bitset"
	"github.com/overten/sluice/limiter"
)

// permitInterval is how often a batch looks for new permits. Nodes renew theirs twice as often at least as they end.
const permitInterval = 50 * time.Millisecond

// permits says until when a call may return this node's decisions. To decide a large batch can take longer than a permit lasts.
type permits struct {
	until      limiter.Instant                 // the end of the first permit
	looked     limiter.Instant                 // when renewPermits last looked; 0: it has not
	partitions bitset.Set[limiter.PartitionID] // those with such decisions; nil in a small batch, which needs no renewal
}

// add notes that the call has a decision for a partition, which may be returned only before the instant permit. It lowers p.until
// to that. A permit of math.MaxInt64 has no end, and changes nothing. If p.partitions is not nil, it also notes the partition
// there for renewPermits.
func (p *permits) add(partition limiter.PartitionID, permit limiter.Instant) {
	if permit == math.MaxInt64 {
		return
	}
	p.until = min(p.until, permit)
	if p.partitions != nil {
		p.partitions.Add(partition)
	}
}

// renewPermits extends c.permits.until to the earliest end of the permits that the node now has for the partitions of the call's
// decisions. It does that only for a batch of more than cluster.TurnCalls items, and once in permitInterval. It extends nothing
// if the old permit has ended: another node may have decided meanwhile. Call it before each group of decisions, with the node's
// clock as now. It does not wait for permits: FinishEach notices one that has ended.
func (c *Call) renewPermits(now limiter.Instant) {
	p := &c.permits
	if c.items > cluster.TurnCalls && p.partitions == nil {
		p.partitions, p.looked = make([]uint64, 0, 16), now // enough for the partitions of a cluster
	}
	if p.until == math.MaxInt64 || now.Sub(p.looked) < permitInterval {
		return
	}
	p.looked = now
	until := limiter.Instant(math.MaxInt64)
	for partition := range p.partitions.All() {
		permit, _ := c.service.Table.PermitOf(partition)
		until = min(until, permit)
	}
	if c.isPermitted(p.until) { // read the clock after the permits: the node may be paused in between
		p.until = max(p.until, until)
	}
}

// isPermitted reports whether a decision with this Permit may still be returned to its caller.
func (c *Call) isPermitted(permit limiter.Instant) bool {
	if permit == math.MaxInt64 { // without end: no other node decides
		return true
	}
	now, _ := c.service.Clock()
	return now < permit
}

// A confirmer is a Cluster that can confirm decisions after their permit: see cluster.Node.Confirm.
type confirmer interface {
	Confirm(ctx context.Context, partitions []limiter.PartitionID, decided, deadline limiter.Instant) bool
}

var _ confirmer = (*cluster.Node)(nil)

// confirm reports whether this node's decisions among results may be returned although a permit has
// expired. It waits for other nodes. The decisions are already counted, so a caller that got an error
// and tried again would pay twice.
func (c *Call) confirm(results []Result) bool {
	node, ok := c.service.Cluster.(confirmer)
	if !ok {
		return false
	}
	var partitions []limiter.PartitionID
	for i := range results {
		if r := &results[i]; r.Exactness != limiter.Undecided && r.Permit != math.MaxInt64 {
			partitions = append(partitions, r.partition)
		}
	}
	if c.pooled != nil {
		partitions = slices.AppendSeq(partitions, c.pooled.companions.All())
	}
	slices.Sort(partitions)
	return node.Confirm(c.ctx, slices.Compact(partitions), c.began, c.Deadline())
}

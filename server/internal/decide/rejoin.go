package decide

import (
	"context"
	"errors"
	"hash/maphash"
	"sync/atomic"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/limiter"
)

// A run keeps its lease when its key gets another count: when the key is verified after it has used the
// fallback count, or when it moves to another organization. A later acquisition with the same run ID must
// get that lease again, and not start a second run. Looking for it takes an extra call in the cluster, so
// a node does it only in these cases:
//
//   - A client is looking for a lease whose response was lost.
//   - This node has granted the run a lease in the fallback count.
//   - The call has waited for the key's lookup, so other nodes may have just failed to verify the key.
//   - This node's cache has recently seen the key move.
//
// In any other case a retry starts a new run, and the first lease is released or expires as usual.

// mayRejoin reports whether the run of a looked-up key may have a lease under an earlier plan.
func (r *resolver) mayRejoin(it *resolved, waitsForLookup bool) bool {
	if waitsForLookup {
		return true
	}
	if r.rules.hasFallback && (it.seeksLostLease || r.service.fallbackRuns.has(it)) {
		return true
	}
	return r.service.Lookups.BeforeMove(r.rules.policy, it.listed).Answered
}

// rejoin gives an item the earlier plan under which its run has a lease, if there is one. It may block
// for other nodes.
func (r *resolver) rejoin(it *resolved, deadline limiter.Instant) {
	p, active := r.rules.policy, it.refused == limiter.ReasonNone
	if r.rules.hasFallback && (active || it.plan.Source == account.Nobody) {
		earlier := *it
		if r.use(&earlier, it.plan.Fallback(p)); r.hasLease(&earlier, deadline) {
			*it = earlier
			return
		}
	}
	before := r.service.Lookups.BeforeMove(p, it.listed)
	earlier := *it
	if r.use(&earlier, before.Plan()); !active || earlier.refused != limiter.ReasonNone {
		return
	}
	moved := earlier // the count that the key no longer has
	if earlier.addsOrganization && earlier.key == it.key {
		moved = r.organizationOf(&earlier)
	}
	if moved.key != it.key && r.hasLease(&moved, deadline) {
		*it = earlier
	}
}

// hasLease reports whether the item's run has a lease in the item's count, or this attempt has had one.
// It returns false if it can't find out in half of the call's remaining time.
func (r *resolver) hasLease(it *resolved, deadline limiter.Instant) bool {
	now, _ := r.service.Clock()
	wait := deadline.Sub(now) / 2
	ctx, cancel := context.WithTimeout(r.ctx, wait)
	defer cancel()
	run := it.lease
	peek := &peer.Call{
		Kind: peer.Acquire, Peek: true, Deadline: now.Add(wait), RunID: run.RunID, TaskID: run.TaskID, Nonce: run.Nonce, TTL: run.TTL,
		NoSlot: run.NoSlot, HasCost: run.NoSlot, Cost: 1, SharesNonce: true,
	}
	it.bind(peek, &r.service.Hasher)
	a := &r.service.Cluster.AskAll(ctx, []*peer.Call{peek})[0]
	return a.Grant.ExpiresIn > 0 || errors.Is(a.Err, limiter.ErrConflict) || errors.Is(a.Err, limiter.ErrGone)
}

// fallbackRuns remembers the runs that this node has granted in fallback counts. A run can displace
// another one.
type fallbackRuns struct {
	seed  maphash.Seed
	slots [1 << 13]atomic.Uint64
}

func (f *fallbackRuns) find(it *resolved) (slot *atomic.Uint64, hash uint64) {
	hash = maphash.Bytes(f.seed, it.listed[:]) ^ maphash.String(f.seed, it.lease.RunID)
	return &f.slots[hash%uint64(len(f.slots))], hash
}

func (f *fallbackRuns) add(it *resolved) {
	slot, hash := f.find(it)
	slot.Store(hash)
}

func (f *fallbackRuns) has(it *resolved) bool {
	slot, hash := f.find(it)
	return slot.Load() == hash
}

package decide

import (
	"context"
	"errors"
	"hash/maphash"
	"sync/atomic"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A run that got its lease in the fallback count keeps that lease when its key is verified. A later
// acquisition with the same run ID must get it again, and not start a second run in the key's own
// count. Looking for such a lease takes an extra call in the cluster, so a node does it only in
// these cases:
//
//   - A client is looking for a lease whose response was lost.
//   - This node has granted the run a lease in the fallback count.
//   - The call has waited for the key's lookup, so other nodes may have just failed to verify the key.
//
// In any other case a retry starts a new run, and the first lease is released or expires as usual.

// seeksLostLease reports whether an item has the form in which clients ask for a lease whose response
// was lost: the shortest TTL, no meters, and no cost except the one unit that a reservation needs.
func (it *resolved) seeksLostLease() bool {
	l := it.lease
	return l != nil && l.TTL == limiter.MinTTL && len(it.meters) == 0 && (!l.HasCost || l.NoSlot && l.Cost == 1)
}

func (c *Call) mayHaveFallbackLease(it *resolved) bool {
	return it.seeksLostLease() || it.pending != nil || c.service.fallbackRuns.has(it)
}

// rejoinFallbackLease moves an item to the fallback count if its run has a lease there. It may block
// for other nodes. The item must not be pending.
func (c *Call) rejoinFallbackLease(it *resolved) {
	if !it.seeksFallbackLease {
		return
	}
	it.seeksFallbackLease = false
	if (it.refused == limiter.ReasonNone || it.unanswered) && c.hasFallbackLease(it) {
		c.useFallback(it)
	}
}

// hasFallbackLease reports whether the item's run has a lease in the fallback count, or this attempt
// has had one. It returns false if it can't find out in half of the call's remaining time.
func (c *Call) hasFallbackLease(it *resolved) bool {
	if c.request != nil {
		c.request.End(false) // other calls may start while this one waits
	}
	now, _ := c.service.Clock()
	wait := c.Deadline().Sub(now) / 2
	ctx, cancel := context.WithTimeout(c.ctx, wait)
	defer cancel()
	tier, run := c.rules.policy.DefaultTier(), it.lease
	peek := &peer.Call{
		Kind: peer.Acquire, Peek: true, Key: *it.fallbackKey, Of: tier, Tier: tier.Ref(), AnyTier: true, Deadline: now.Add(wait),
		Run: c.service.Hasher.Run(run.RunID), RunID: run.RunID, TaskID: run.TaskID, Nonce: run.Nonce, TTL: run.TTL,
		NoSlot: run.NoSlot, HasCost: run.NoSlot, Cost: 1, SharesNonce: true,
	}
	a := &c.service.Cluster.AskAll(ctx, []*peer.Call{peek})[0]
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

package server

import (
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/nameindex"
	"github.com/overten/sluice/server/internal/topkeys"
)

// finder returns the function with which operators' calls search this node's listed and looked-up keys.
func (n *Node) finder(hasher limiter.Hasher) func(peer.Query) []peer.FoundKey {
	return func(q peer.Query) []peer.FoundKey {
		return append(n.seen.Find(q), nameindex.FindLookedUp(n.lookups, hasher, q)...)
	}
}

func (n *Node) lookupsFailing() bool {
	s := n.lookups.Status()
	return s != nil && s.Failure != ""
}

// top returns the keys with the largest counts in sketch, at most limit of them, the largest first. The result's Unseen bounds
// the count of any key that it does not list, also of those beyond the limit.
func (n *Node) top(sketch *topkeys.Sketch, limit int) peer.LimitedKeys {
	now := n.wallTime()
	r := sketch.Top(limit, now)
	all := peer.LimitedKeys{Over: now.Sub(r.From), Unseen: r.Unseen, Sampled: r.Sampled}
	for _, k := range r.Keys {
		key := peer.LimitedKey{ID: k.ID, SHA256: k.SHA256, Tier: k.Tier, Count: k.Count, Missing: k.Missing, Since: now.Sub(k.Since)}
		key.Partition, key.TierRef, key.Quota = k.Partition, k.TierRef, k.Quota
		key.Last = max(0, now.Sub(k.Last))
		all.Keys = append(all.Keys, key)
	}
	if last := len(r.Keys) - 1; last == limit-1 && last >= 0 {
		all.Unseen += r.Keys[last].Count // keys beyond the limit have as many at most
	}
	return all
}

package client

import (
	"context"
	"slices"

	"github.com/overten/sluice/client/internal/counted"
	"github.com/overten/sluice/client/internal/tierfield"
)

// claimCount returns the middleware's count in ctx that pays for reqs, and a copy of reqs without the
// costs that it pays for. If there is no such count, it returns nil and reqs.
func (c *Client) claimCount(ctx context.Context, reqs []AcquireRequest) (*counted.Count, []AcquireRequest) {
	count := counted.Claim(ctx, c, func(count *counted.Count) bool {
		isPaid := func(r AcquireRequest) bool { return r.isPaidBy(count) }
		// A key and its organization share a lease ID only if they have the same cost.
		splitsPair := func(r AcquireRequest) bool { return r.Tier == tierfield.Organization && !isPaid(r) }
		return slices.ContainsFunc(reqs, isPaid) && !slices.ContainsFunc(reqs, splitsPair)
	})
	if count == nil {
		return nil, reqs
	}
	unpaid := slices.Clone(reqs)
	for i := range unpaid {
		if unpaid[i].isPaidBy(count) {
			unpaid[i].RequestCost = nil
		}
	}
	return count, unpaid
}

// isPaidBy reports whether the cost of r is the one request that count stands for. A reservation
// without meters consists of its cost, so it keeps that.
func (r *AcquireRequest) isPaidBy(count *counted.Count) bool {
	return r.RequestCost != nil && *r.RequestCost == 1 && !(r.WithoutSlot && r.Meters.isNone()) &&
		count.Includes(counted.Key{Name: r.Key, Tier: tierText(r.Tier, r.Limits)})
}

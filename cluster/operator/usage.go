package operator

import (
	"context"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Usage returns the usage of up to peer.MaxUsageItems keys, in the order of queries. It changes
// nothing.
func (o *Operator) Usage(ctx context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage] {
	return askHolders(ctx, o, queries, func(q limiter.UsageQuery) limiter.Key { return q.Key }, o.Transport.ReadUsage)
}

// SetUsage replaces up to peer.MaxUsageItems counts, and returns the results in their order. An item
// without an error is on its holder and on the copies. One with an error may or may not be set, and
// can be repeated. If CanSetUsage fails, nothing is set, and all items get its error.
func (o *Operator) SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange] {
	if err := o.CanSetUsage(ctx); err != nil {
		return peer.Failed[limiter.UsageChange](len(updates), err)
	}
	defer o.ForgetDenials() // a meter's denials are remembered under its key
	return askHolders(ctx, o, updates, func(u limiter.UsageUpdate) limiter.Key { return u.Key }, o.Transport.SetUsage)
}

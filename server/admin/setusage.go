package admin

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// longestStep limits each step of a call that has no deadline. With a deadline, a step gets a share of
// the time that is left, so that the caller still learns which counts are set.
const longestStep = 10 * time.Second

func stepContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeoutUpTo(ctx, longestStep))
}

// SetUsage sets each valid count, and logs the change.
func (s *service) SetUsage(ctx context.Context, req *adminv1.SetUsageRequest) (*adminv1.SetUsageResponse, error) {
	if n := len(req.GetCounts()); n < 1 || n > peer.MaxUsageItems {
		return nil, field("counts").OutOfRange("has %d entries, must have 1 to %d", n, peer.MaxUsageItems)
	}
	step, cancel := stepContext(ctx)
	defer cancel()
	if err := s.Cluster.CanSetUsage(step); err != nil {
		return nil, s.usageError(err)
	}
	b := newUsageBatch(s, req.GetCounts())
	b.findPlans(ctx)
	b.set(ctx, req.GetValidateOnly())
	resp := &adminv1.SetUsageResponse{Results: make([]*adminv1.SetUsageResult, len(b.items))}
	for i, item := range b.items {
		resp.Results[i] = item.result()
	}
	return resp, nil
}

// usageError returns the gRPC error for an error of the cluster in reading or setting usage.
func (s *service) usageError(err error) error {
	switch {
	case errors.Is(err, peer.ErrAwaitsDisk):
		return rpcerror.New(codes.FailedPrecondition, contract.Conflict, err.Error())
	case errors.Is(err, limiter.ErrTableFull):
		return rpcerror.New(codes.ResourceExhausted, contract.ServiceUnavailable, err.Error()+": raise --max-keys on the nodes, or add nodes")
	}
	return s.clusterError(err)
}

// set sets and logs the valid counts. With dryRun it only finds out what that would change.
func (b *usageBatch) set(ctx context.Context, dryRun bool) {
	items := b.valid(nil)
	updates := make([]limiter.UsageUpdate, len(items))
	for i, item := range items {
		updates[i] = limiter.UsageUpdate{Key: item.of.key, Per: item.per, RenewsOn: item.tier.RenewsOn(), Used: item.GetUsed(), DryRun: dryRun}
		updates[i].Zone = item.tier.Zone()
		// An operator who names the billing day means the month that ends on it. That also corrects an import with a wrong day.
		updates[i].Realign = item.per == limiter.CalendarMonth && int(item.GetRenewsOn()) == item.tier.RenewsOn()
		if item.meter != contract.Requests {
			updates[i].Key = item.of.key.Meter(item.meter)
		}
	}
	ctx, cancel := stepContext(ctx)
	defer cancel()
	for i, r := range b.Cluster.SetUsage(ctx, updates) {
		if r.Err != nil {
			items[i].err = b.usageError(r.Err)
			continue
		}
		if items[i].change = r.Value; !dryRun {
			b.Log.LogAttrs(ctx, slog.LevelInfo, "an operator set a count", items[i].logAttrs()...)
		}
	}
}

func (item *usageItem) logAttrs() []slog.Attr {
	attrs := append(make([]slog.Attr, 0, 8), slog.String("identity", item.of.key.ID.String()))
	if id := item.shownOrganization(); id != "" {
		attrs = append(attrs, slog.String("organization", id))
	}
	if item.of.name != "" {
		attrs = append(attrs, slog.String("name", item.of.name))
	}
	return append(attrs, slog.String("meter", item.meter), slog.String("period", limiter.FormatPeriod(item.per)),
		slog.String("until", item.change.End.Time().Format(time.DateOnly)),
		slog.Uint64("before", uint64(item.change.Before)), slog.Uint64("after", uint64(item.GetUsed())))
}

func (item *usageItem) result() *adminv1.SetUsageResult {
	if item.err != nil {
		return &adminv1.SetUsageResult{Result: &adminv1.SetUsageResult_Error{Error: status.Convert(item.err).Proto()}}
	}
	change := &adminv1.UsageChange{
		Identity: item.of.key.ID.String(), Name: item.of.name, Organization: item.shownOrganization(), IsOrganization: item.isOrganization(),
		Meter: item.meter, Calendar: limiter.FormatPeriod(item.per), UsedBefore: item.change.Before, Used: item.GetUsed(),
		ResetUnix: item.change.EndTime().Unix(), ResetOffset: item.change.EndAt.Offset, Tier: item.tier.Name(), TierSource: item.source,
	}
	if item.per == limiter.CalendarMonth {
		change.RenewsOn = uint32(item.tier.RenewsOn())
	}
	if item.change.OldEnd != 0 {
		change.OldResetUnix, change.OldResetOffset = new(item.change.OldEndTime().Unix()), item.change.OldEndAt.Offset
	}
	return &adminv1.SetUsageResult{Result: &adminv1.SetUsageResult_Change{Change: change}}
}

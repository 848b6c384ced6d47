package admin

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/rpcerror"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A UsageSetter reads and replaces the counts of calendar windows at their holders. Its methods are
// those of cluster.Node.
type UsageSetter interface {
	Usage(ctx context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage]
	CanSetUsage(ctx context.Context) error
	SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange]
}

// longestStep limits each step of a call that has no deadline. With a deadline, a step gets a share of
// the time that is left, so that the caller still learns which counts are set.
const longestStep = 10 * time.Second

func stepContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, timeoutUpTo(ctx, longestStep))
}

// usageService implements UsageAdminService.
type usageService struct {
	adminv1.UnimplementedUsageAdminServiceServer
	admin  *service
	counts UsageSetter
}

// SetUsage sets each valid count, and logs the change.
func (u *usageService) SetUsage(ctx context.Context, req *adminv1.SetUsageRequest) (*adminv1.SetUsageResponse, error) {
	if n := len(req.GetCounts()); n < 1 || n > peer.MaxUsageItems {
		return nil, field("counts").OutOfRange("has %d entries, must have 1 to %d", n, peer.MaxUsageItems)
	}
	step, cancel := stepContext(ctx)
	defer cancel()
	if err := u.counts.CanSetUsage(step); err != nil {
		return nil, u.usageError(err)
	}
	b := newUsageBatch(u, req.GetCounts())
	b.findPlans(ctx)
	if req.GetValidateOnly() {
		b.read(ctx)
	} else {
		b.set(ctx)
	}
	resp := &adminv1.SetUsageResponse{Results: make([]*adminv1.SetUsageResult, len(b.items))}
	for i, item := range b.items {
		resp.Results[i] = item.result()
	}
	return resp, nil
}

// usageError returns the gRPC error for an error of a UsageSetter.
func (u *usageService) usageError(err error) error {
	switch {
	case errors.Is(err, peer.ErrNoUsage), errors.Is(err, peer.ErrAwaitsDisk):
		return rpcerror.New(codes.FailedPrecondition, contract.Conflict, err.Error())
	case errors.Is(err, limiter.ErrTableFull):
		return rpcerror.New(codes.ResourceExhausted, contract.ServiceUnavailable, err.Error()+": raise --max-keys on the nodes, or add nodes")
	}
	return u.admin.clusterError(err)
}

// read fills in what set would return, without changing anything.
func (b *usageBatch) read(ctx context.Context) {
	items := b.valid(nil)
	queries := make([]limiter.UsageQuery, len(items))
	for i, item := range items {
		queries[i] = limiter.UsageQuery{Key: item.of.key, Tier: item.tier}
	}
	ctx, cancel := stepContext(ctx)
	defer cancel()
	for i, r := range b.counts.Usage(ctx, queries) {
		item := items[i]
		if r.Err != nil {
			item.err = b.usageError(r.Err)
			continue
		}
		windows := r.Value.Windows
		if m := slices.Index(item.tier.Meters(), item.tier.Meter(item.meter)); m >= 0 {
			windows = r.Value.Meters[m]
		}
		for _, w := range windows {
			if w.Per == item.per {
				item.change = limiter.UsageChange{Before: w.Used, End: w.End}
			}
		}
	}
}

func (b *usageBatch) set(ctx context.Context) {
	items := b.valid(nil)
	updates := make([]limiter.UsageUpdate, len(items))
	for i, item := range items {
		updates[i] = limiter.UsageUpdate{Key: item.of.key, Per: item.per, RenewsOn: item.tier.RenewsOn(), Used: item.GetUsed()}
		if item.meter != contract.Requests {
			updates[i].Key = item.of.key.Meter(item.meter)
		}
	}
	ctx, cancel := stepContext(ctx)
	defer cancel()
	for i, r := range b.counts.SetUsage(ctx, updates) {
		if r.Err != nil {
			items[i].err = b.usageError(r.Err)
			continue
		}
		items[i].change = r.Value
		b.admin.log.LogAttrs(ctx, slog.LevelInfo, "an operator set a count", items[i].logAttrs()...)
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
		ResetUnix: item.change.End.Time().Unix(), Tier: item.tier.Name(), TierSource: item.source,
	}
	if item.per == limiter.CalendarMonth {
		change.RenewsOn = uint32(item.tier.RenewsOn())
	}
	return &adminv1.SetUsageResult{Result: &adminv1.SetUsageResult_Change{Change: change}}
}

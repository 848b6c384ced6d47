package admin

import (
	"cmp"
	"context"
	"errors"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Counts outlast a restart, but the lookup cache doesn't. Until a quiet customer's next request, nobody
// knows its tier and billing day. This file shows such a customer's usage.

// A suppliedPlan is what the operator says about an organization. Either field may be zero.
type suppliedPlan struct {
	tier     *limiter.Tier
	renewsOn int
}

func (n *names) suppliedPlanOf(req *adminv1.InspectRequest) (plan suppliedPlan, err error) {
	const lastDay = 31
	tier, day := req.GetOrganizationTier(), req.GetRenewsOn()
	switch isOrganization := req.GetTier() == policy.OrganizationTier; {
	case day > lastDay:
		return plan, field("renews_on").OutOfRange("is %d, must be from 1 to %d", day, lastDay)
	case day > 0 && !isOrganization:
		return plan, field("renews_on").Invalid("applies only to an organization. Remove it, or select the organization by its ID")
	case tier != "" && !isOrganization:
		return plan, field("organization_tier").Invalid("applies only to an organization. For a key, use tier")
	case tier != "":
		plan.tier, err = n.policy.OfCall(tier)
	}
	if limits, ok := errors.AsType[*policy.CallLimitsError](err); ok {
		return plan, field("organization_tier").Invalid(limits.Text)
	} else if err != nil {
		return plan, field("organization_tier").Invalid("the node's policy has no such tier. Tier names are case-sensitive")
	}
	plan.renewsOn = int(day)
	return plan, nil
}

// applySuppliedPlan gives an organization the operator's tier and billing day, unless the policy or a
// cache has them.
func (in *inspection) applySuppliedPlan(ctx context.Context) {
	st, plan := &in.standing, in.supplied
	switch {
	case plan == suppliedPlan{}:
	case st.Tier != nil && !st.noStatus:
		in.notes = append(in.notes, "The plan that you specified is ignored, because the policy or your application has one for this organization.")
	case plan.tier != nil:
		day := plan.renewsOn
		if day == 0 {
			usage, _ := in.storedUsage(ctx, in.subject.key, plan.tier) // without a stored month, any day shows the same
			day = usage.RenewsOn
		}
		st.Tier, st.assumed = plan.tier.RenewingOn(max(day, 1)), true
		st.problem = "no node knows this organization's plan. The tier shown is the one that you specified, without any quota from your database."
	case st.Tier != nil:
		st.Tier = st.Tier.RenewingOn(plan.renewsOn)
	}
}

// storedUsage reads the usage of key under tier. Months end on the operator's billing day, or else as stored.
func (in *inspection) storedUsage(ctx context.Context, key limiter.Key, tier *limiter.Tier) (limiter.KeyUsage, error) {
	day := in.supplied.renewsOn
	result := in.Cluster.Usage(ctx, []limiter.UsageQuery{{Key: key, Tier: tier.RenewingOn(max(day, 1)), StoredRenewalDay: day == 0}})[0]
	return result.Value, result.Err
}

// addPeriods adds the usage of the current day and month, for a count whose tier is not known.
func (in *inspection) addPeriods(ctx context.Context, key limiter.Key) {
	tier := in.names.policy.CalendarTier()
	if tier == nil {
		return
	}
	usage, err := in.storedUsage(ctx, key, tier)
	if err != nil {
		in.notes = append(in.notes, "The daily and monthly usage can't be read: "+err.Error()+".")
		return
	}
	knowsZone := !in.names.policy.HasSeveralTimeZones()
	if !knowsZone {
		in.notes = append(in.notes, "The policy has quotas in several time zones, so without a tier these counts may be of a day or month that has just ended.")
	}
	add := func(meter string, windows []limiter.WindowState) {
		for _, w := range windows {
			in.resp.WarmUpMs = max(in.resp.GetWarmUpMs(), ceilMillis(w.WarmUp))
			if !in.names.policy.HasCalendarWindow(cmp.Or(meter, limiter.QuotaRequests), w.Per) || meter != "" && w.Used == 0 {
				continue
			}
			period := &adminv1.PeriodUsage{Meter: meter, Calendar: health.Calendar(w.Window), Used: uint64(w.Used)}
			if knowsZone && (w.Per != limiter.CalendarMonth || usage.RenewsOn > 0) {
				period.EndsUnix, period.EndsOffset = w.EndTime().Unix(), w.EndAt.Offset
			}
			in.resp.Periods = append(in.resp.Periods, period)
		}
	}
	add("", usage.Windows)
	for i, m := range tier.Meters() {
		add(m.MeterName(), usage.Meters[i])
	}
	in.resp.Exactness = adminv1.Exactness(usage.Exactness)
}

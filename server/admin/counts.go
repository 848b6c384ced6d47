package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// readCount returns the usage of a further count of the subject, whose tier is known.
func (in *inspection) readCount(ctx context.Context, key limiter.Key, tier *limiter.Tier) (*adminv1.InspectResponse, error) {
	st, err := in.Cluster.Inspect(ctx, key, tier)
	if err != nil {
		return nil, err
	}
	noLastUse := func() policy.Resolution { return policy.Resolution{} }
	resp, err := in.countsOf(ctx, limiter.KeyCheck{Key: key, Tier: tier}, st, in.names.meterNames(tier, noLastUse))
	if err != nil {
		return nil, err
	}
	resp.Identity = key.ID.String()
	return resp, nil
}

// countsOf returns a response with the tier, windows, meters and leases of one count. st is what the
// count's holder returned for it. check.Tier may be nil.
func (s *service) countsOf(ctx context.Context, check limiter.KeyCheck, st peer.KeyStatus, meters []string) (*adminv1.InspectResponse, error) {
	resp := responseOf(check.Key, st)
	describeTier(resp, check.Tier)
	if check.Tier != nil {
		windows, truncated, err := s.fullWindows(ctx, check, st)
		if err != nil {
			return nil, err
		}
		resp.Windows, resp.WindowsComplete = windows, resp.GetHistoryTruncated() && !truncated
	}
	if err := s.inspectMeters(ctx, meters, check.Key, check.Tier, resp); err != nil {
		return nil, err
	}
	if resp.GetExactness() == adminv1.Exactness_EXACTNESS_DEGRADED && check.Tier != nil {
		resp.WarmUpMs = ceilMillis(s.warmUp(ctx, check.Key, check.Tier, resp.GetMeters()))
	}
	return resp, nil
}

// responseOf returns the part of a response that doesn't depend on the tier.
func responseOf(key limiter.Key, st peer.KeyStatus) *adminv1.InspectResponse {
	resp := &adminv1.InspectResponse{
		Found: st.Found, Exactness: adminv1.Exactness(st.Exactness),
		Placement: &adminv1.Placement{
			Partition: uint32(st.Partition), Holder: st.Node, Generation: st.Generation,
			Copies: slices.Sorted(slices.Values(st.Copies)), Permitted: st.Permitted,
		},
		HorizonMs: ceilMillis(st.State.Horizon), Tombstones: clampUint32(st.State.Tombstones),
		HistoryTruncated: len(st.State.History) >= limiter.MaxInspected, // true also for a history of just this length
	}
	for _, a := range st.State.History {
		resp.History = append(resp.History, &adminv1.Admission{AgeMs: floorMillis(st.Age(a.At)), Units: a.Units})
	}
	for _, l := range st.State.Leases {
		resp.Leases = append(resp.Leases, leaseProto(peer.LeaseStatus{
			Node: st.Node, Key: key, RunID: l.RunID, TaskID: l.TaskID, RequestID: l.RequestID, Tier: l.Tier,
			Age: st.Age(l.Acquired), Left: -st.Age(l.Expiry), Units: l.Taken.Units, NoSlot: l.NoSlot,
		}))
	}
	sortLeases(resp.Leases)
	return resp
}

// describeTier adds the settings of tier, which may be nil, to resp.
func describeTier(resp *adminv1.InspectResponse, tier *limiter.Tier) {
	if tier == nil {
		return
	}
	resp.Tier, resp.Shadow, resp.ExcludedMeters = tier.Name(), tier.Shadow(), slices.Clone(tier.Excluded())
	if resp.UnlimitedRuns = tier.UnlimitedRuns(); !resp.GetUnlimitedRuns() {
		resp.Concurrent = tier.Concurrent()
	}
	resp.RenewsOn, resp.Quota = health.RenewalDay(tier), account.AppliedQuota(tier)
}

// hasUsage reports whether anything is counted for key or for one of the policy's meters of it. It
// ignores errors.
func (s *service) hasUsage(ctx context.Context, n *names, key limiter.Key) bool {
	isFound := func(record limiter.Key) bool {
		st, _ := s.Cluster.Inspect(ctx, record, nil)
		return st.Found
	}
	return isFound(key) || slices.ContainsFunc(n.policy.Meters(), func(name string) bool { return isFound(key.Meter(name)) })
}

// sortLeases sorts the oldest leases first. They are the likeliest to be leaked.
func sortLeases(leases []*adminv1.Lease) {
	slices.SortFunc(leases, func(a, b *adminv1.Lease) int {
		return cmp.Or(cmp.Compare(b.GetAgeMs(), a.GetAgeMs()), cmp.Compare(a.GetIdentity(), b.GetIdentity()), cmp.Compare(a.GetRunId(), b.GetRunId()))
	})
}

package admin

import (
	"cmp"
	"context"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// Inspect returns what the cluster knows of one key: its tier, how much of each window is used, and its leases. req names the key
// by exactly one of key, name and hash. It counts nothing, and blocks while it asks other nodes. A key for which nothing is
// counted is no error: Found is false. Errors are gRPC errors.
func (s *service) Inspect(ctx context.Context, req *adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
	names := s.names.Load()
	of, err := s.subjectOf(ctx, names, req)
	if err != nil {
		return nil, err
	}
	last := s.lastUseOf(ctx, names, of.key.ID)
	resolved, err := s.standingOf(ctx, names, &of, req, last)
	if err != nil {
		return nil, cmp.Or(s.mistaken(ctx, names, of, req), resolveError(err))
	}
	counted := names.countedKey(of, resolved.Resolution)
	st, err := s.cluster.Inspect(ctx, counted, resolved.Tier)
	if err != nil {
		return nil, s.clusterError(err)
	}
	if likely := names.tierKeeping(st, resolved.Tier); resolved.assumed && !of.lookedUp && likely != resolved.Tier {
		resolved.Tier = likely
		if st, err = s.cluster.Inspect(ctx, counted, likely); err != nil { // the exactness depends on the tier
			return nil, s.clusterError(err)
		}
	}
	resp := inspectResponse(counted, st, resolved.Resolution)
	if resolved.Tier != nil {
		if resp.Windows, err = s.windowsOf(ctx, limiter.KeyCheck{Key: counted, Tier: resolved.Tier}, st); err != nil {
			return nil, s.clusterError(err)
		}
	}
	if err := s.inspectMeters(ctx, names.meterNames(resolved.Tier, last), counted, resolved.Tier, resp); err != nil {
		return nil, s.clusterError(err)
	}
	if resp.GetExactness() == adminv1.Exactness_EXACTNESS_DEGRADED && resolved.Tier != nil {
		resp.WarmUpMs = ceilMillis(s.warmUp(ctx, of.key, resolved.Tier, resp.GetMeters()))
	}
	if !resp.GetFound() {
		if err := s.mistaken(ctx, names, of, req); err != nil {
			return nil, err
		}
	}
	if resolved.noStatus {
		resp.Status = adminv1.KeyStatus_KEY_STATUS_UNSPECIFIED
	}
	if o := resolved.Organization; o != nil && of.organization == "" {
		resp.MemberOf, resp.MemberOfName, resp.MemberOfRenewsOn = o.Name, o.DisplayName, health.RenewalDay(o.Tier)
	}
	if of.key != (limiter.Key{}) {
		resp.Identity = of.key.ID.String()
	}
	resp.OrganizationOnly = resolved.OrganizationOnly
	resp.Name, resp.Sha256, resp.Organization = of.name, of.digits(), of.organization
	resp.TierAssumed, resp.LookedUp, resp.LookupProblem = resolved.assumed, of.lookedUp, resolved.problem
	if e := resolved.enforcement; e != nil {
		e.addTo(resp)
		resp.DeniedEverywhere = s.deniedEverywhere(ctx, names, e)
	}
	return resp, nil
}

// A standing is the tier and status of a subject, and how certain they are.
type standing struct {
	policy.Resolution
	assumed  bool   // the tier is a guess, or may be outdated
	noStatus bool   // nobody knows the status
	problem  string // why the application's current answer is missing

	enforcement *enforcement // nil unless there is an answer of the application
}

// standingOf returns the standing of the subject that req names, and adds to of what the application
// says about it. Pass the error to resolveError.
func (s *service) standingOf(ctx context.Context, n *names, of *subject, req keyRequest, last lastUse) (standing, error) {
	if of.lookedUp {
		return s.lookedUpStanding(ctx, n, of, req, last)
	}
	r, assumed, err := n.resolve(*of, req, last)
	if r.LookUp { // from the latest request: the application may have deleted the key since
		of.lookedUp = true
		return standing{Resolution: r, assumed: true, noStatus: true, problem: "no node has a cached lookup for this key. " + fromLastUse}, err
	}
	return standing{Resolution: r, assumed: assumed, noStatus: req.GetKey() == "" && r.Tier == nil && !r.Known}, err
}

// inspectResponse builds the response from what the key's holder knows, for the tier and status that the policy gives the key.
// resolved.Tier may be nil. The caller adds the identity, the names, the windows and the meters.
func inspectResponse(key limiter.Key, st peer.KeyStatus, resolved policy.Resolution) *adminv1.InspectResponse {
	resp := &adminv1.InspectResponse{
		Found: st.Found, Status: keyStatus(resolved.Status), Exactness: adminv1.Exactness(st.Exactness),
		Placement: &adminv1.Placement{
			Partition: uint32(st.Partition), Holder: st.Node, Generation: st.Generation,
			Copies: slices.Sorted(slices.Values(st.Copies)), Permitted: st.Permitted,
		},
		HorizonMs: ceilMillis(st.State.Horizon), Tombstones: clampUint32(st.State.Tombstones),
		HistoryTruncated: len(st.State.History) >= limiter.MaxInspected, // true also for a history of just this length
	}
	for _, a := range historyOf(st) {
		resp.History = append(resp.History, &adminv1.Admission{AgeMs: floorMillis(a.age), Units: a.units})
	}
	if resolved.Tier != nil {
		resp.Tier, resp.Concurrent = resolved.Tier.Name(), resolved.Tier.Concurrent()
		resp.Shadow, resp.OwnLimits = resolved.Tier.Shadow(), resolved.OwnLimits()
		resp.RenewsOn = health.RenewalDay(resolved.Tier)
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

// sortLeases sorts the oldest leases first. They are the likeliest to be leaked.
func sortLeases(leases []*adminv1.Lease) {
	slices.SortFunc(leases, func(a, b *adminv1.Lease) int {
		return cmp.Or(cmp.Compare(b.GetAgeMs(), a.GetAgeMs()), cmp.Compare(a.GetIdentity(), b.GetIdentity()), cmp.Compare(a.GetRunId(), b.GetRunId()))
	})
}

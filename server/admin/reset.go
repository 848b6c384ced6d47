package admin

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// Reset deletes the units counted for a key and its meters, or for one of these, and logs the key's identity and name. Its leases
// stay. It blocks while it asks other nodes. A key without units is no error: Found is false. After an error some counts may be
// deleted already. A key that has no limits of its own is rejected.
func (s *service) Reset(ctx context.Context, req *adminv1.ResetRequest) (*adminv1.ResetResponse, error) {
	names := s.names.Load()
	whose, err := names.resetOf(req)
	if err != nil {
		return nil, err
	}
	of, err := s.findSubject(ctx, names, whose)
	if err != nil {
		return nil, err
	}
	standing := s.keyStanding(ctx, names, of, whose)
	if standing.OrganizationOnly {
		return nil, errSharedUsage(whose, standing.Organization)
	}
	if of.uncounted != nil {
		return nil, of.uncounted
	}
	counts := s.countsToReset(ctx, names, of, standing.Tier, req)
	forgotten, err := s.resetCounts(ctx, of.key, counts)
	if err != nil {
		return nil, s.clusterError(err)
	}
	var unverified []string
	if key, ok := names.unverifiedKeyOf(of, whose); ok {
		if unverified, err = s.resetCounts(ctx, key, counts); err != nil {
			return nil, s.clusterError(err)
		}
	}
	found := len(forgotten)+len(unverified) > 0
	if !found {
		if err := s.mistaken(ctx, names, of, whose); err != nil {
			return nil, err
		}
		if standing.noStatus {
			return nil, rpcerror.Unavailable("the key has no usage of its own, and it is not known whether its requests count for an organization: " + standing.problem)
		}
	}
	resp := &adminv1.ResetResponse{
		Found: found, Identity: of.key.ID.String(), Name: of.name, Organization: of.organization,
		Forgotten: forgotten, UnverifiedFound: len(unverified) > 0,
	}
	s.logReset(ctx, resp)
	return resp, nil
}

// countsToReset returns the names for resetCounts. own is the key's tier, or nil.
func (s *service) countsToReset(ctx context.Context, n *names, of subject, own *limiter.Tier, req *adminv1.ResetRequest) []string {
	if req.GetOnly() != nil {
		return []string{req.GetOnly().GetMeter()}
	}
	tier, _ := n.policy.OfCall(req.GetTier()) // a wrong one changes nothing
	if tier == nil && of.cached != nil {      // the application's limits may have meters of their own
		tier = of.resolution().Tier
	}
	return append([]string{contract.Requests}, n.meterNames(cmp.Or(tier, own), s.lastUseOf(ctx, n, of))...)
}

func (s *service) logReset(ctx context.Context, resp *adminv1.ResetResponse) {
	attrs := []slog.Attr{slog.String("identity", resp.GetIdentity()), slog.Bool("found", resp.GetFound())}
	if name := cmp.Or(resp.GetName(), resp.GetOrganization()); name != "" {
		attrs = append(attrs, slog.String("name", name))
	}
	if slices.ContainsFunc(resp.GetForgotten(), func(name string) bool { return name != contract.Requests }) {
		attrs = append(attrs, slog.String("forgotten", strings.Join(resp.GetForgotten(), ",")))
	}
	if resp.GetUnverifiedFound() {
		attrs = append(attrs, slog.Bool("unverified_found", true))
	}
	s.Log.LogAttrs(ctx, slog.LevelInfo, "an operator reset a key", attrs...)
}

// resetOf returns the part of req that names the key: req.Only if that is set, else req. The error says that req names a key
// beside Only, or that Only has a wrong meter. No error repeats the meter's name, which may be an API key.
func (n *names) resetOf(req *adminv1.ResetRequest) (keyRequest, error) {
	only := req.GetOnly()
	switch _, known := n.policy.Meter(only.GetMeter()); {
	case only == nil:
		return req, nil
	case req.GetKey()+req.GetName()+req.GetHash() != "":
		return nil, field("only").Invalid("already identifies the key, so the top-level key, name and hash must be empty")
	case known || only.GetMeter() == contract.Requests:
		return only, nil
	case !n.callsNameMeters():
		return nil, field("meter").Invalid("must be one of " + strings.Join(append([]string{contract.Requests}, n.policy.Meters()...), ", "))
	}
	if err := contract.CheckMeterName(only.GetMeter()); err != nil {
		return nil, field("meter").Invalid(err.Error())
	}
	return only, nil
}

// resetCounts deletes the units of a key for each name in counts: a meter's, or contract.Requests for the key's own windows. It
// returns the names that had any. It blocks, and stops at the cluster's first error: the earlier names stay reset, but are not
// returned.
func (s *service) resetCounts(ctx context.Context, key limiter.Key, counts []string) (forgotten []string, err error) {
	for _, name := range counts {
		record := key
		if name != contract.Requests {
			record = key.Meter(name)
		}
		found, err := s.Cluster.Reset(ctx, record)
		if err != nil {
			return nil, err
		}
		if found {
			forgotten = append(forgotten, name)
		}
	}
	return forgotten, nil
}

package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
	"github.com/overten/sluice/server/admin/internal/verdict"
)

// Inspect returns what the cluster knows of one key or organization: whether a request would pass,
// its tier, how much of each window is used, and its leases. It counts nothing, and blocks while it
// asks other nodes. A key for which nothing is counted is no error: Found is false.
func (s *service) Inspect(ctx context.Context, req *adminv1.InspectRequest) (*adminv1.InspectResponse, error) {
	names := s.names.Load()
	supplied, err := names.suppliedPlanOf(req)
	if err != nil {
		return nil, err
	}
	of, err := s.findSubject(ctx, names, req)
	if err != nil {
		return nil, err
	}
	last, uncounted := s.lastUseOf(ctx, names, of), of.uncounted // standingOf may replace of
	resolved, err := s.standingOf(ctx, names, &of, req, last)
	if err != nil {
		return nil, cmp.Or(s.mistaken(ctx, names, of, req), resolveError(err))
	}
	onlyListed := !of.lookedUp && resolved.Organization == nil && resolved.Status == policy.Active // so there is nothing to show
	if uncounted != nil && !resolved.OrganizationOnly && (onlyListed || !req.GetAllowUnknownCounts()) {
		return nil, uncounted
	}
	in := &inspection{service: s, names: names, req: req, subject: of, standing: resolved, last: last, supplied: supplied}
	if err := in.read(ctx); err != nil {
		return nil, s.clusterError(err)
	}
	if !in.resp.GetFound() && supplied.tier == nil {
		if err := s.mistaken(ctx, names, of, req); err != nil {
			return nil, err
		}
	}
	in.addRecentDenials(ctx)
	in.addOrganizationUsage(ctx)
	in.addUnverifiedUsage(ctx)
	in.describe(ctx)
	in.resp.Verdict = verdict.Of(in.facts(time.Now()))
	return in.resp, nil
}

// An inspection is the state of one call of Inspect.
type inspection struct {
	*service
	names    *names
	req      *adminv1.InspectRequest
	subject  subject
	standing standing
	last     lastUse
	supplied suppliedPlan

	resp          *adminv1.InspectResponse
	unverifiedKey limiter.Key // the separate count, as found among the recent denials; zero: it wasn't
	notes         []string    // for the verdict
}

// read sets in.resp to the counts of the subject, and settles which tier they are shown for.
func (in *inspection) read(ctx context.Context) (err error) {
	in.applySuppliedPlan(ctx)
	resolved := &in.standing
	counted := in.names.countedKey(in.subject, resolved.Resolution)
	if counted == (limiter.Key{}) {
		in.resp = &adminv1.InspectResponse{CountsUnknown: true}
		describeTier(in.resp, resolved.Tier)
		return nil
	}
	st, err := in.Cluster.Inspect(ctx, counted, resolved.Tier)
	if err != nil {
		return err
	}
	guess := resolved.Tier
	// If an unlisted address has counts, a gateway has sent it, and the nodes accept it.
	if st.Found && resolved.Status == policy.Unknown && keyname.IsAddress(in.req.GetKey()) && in.names.policy.DefaultTier() != nil {
		guess, resolved.Status, resolved.assumed = in.names.policy.DefaultTier(), policy.Active, true
	}
	if likely := in.names.tierKeeping(st, guess); resolved.assumed && !in.subject.lookedUp && likely != resolved.Tier {
		resolved.Tier = likely
		if st, err = in.Cluster.Inspect(ctx, counted, likely); err != nil { // the exactness depends on the tier
			return err
		}
	}
	in.resp, err = in.countsOf(ctx, limiter.KeyCheck{Key: counted, Tier: resolved.Tier}, st, in.names.meterNames(resolved.Tier, in.last))
	if err == nil && resolved.Tier == nil && in.resp.GetFound() {
		in.addPeriods(ctx, counted)
	}
	return err
}

// addOrganizationUsage adds the counts of the organization of a key that has limits of its own.
// The key's own counts are worth showing without them, so the verdict reports a failure.
func (in *inspection) addOrganizationUsage(ctx context.Context) {
	o := in.standing.Organization
	if o == nil || o.Tier == nil || in.standing.OrganizationOnly || in.subject.organization != "" {
		return
	}
	if usage, err := in.readCount(ctx, in.Hasher.Organization(o.Name), o.Tier); err == nil {
		usage.Organization, usage.Name, usage.Status = o.Name, o.DisplayName, keyStatus(o.Status)
		in.resp.MemberOfUsage = usage
	}
}

// describe adds who the subject is, its status, and how the caches differ from the database.
func (in *inspection) describe(ctx context.Context) {
	resp, of, resolved := in.resp, in.subject, in.standing
	if !resolved.noStatus {
		resp.Status = keyStatus(resolved.Status)
	}
	if o := resolved.Organization; o != nil && of.organization == "" {
		resp.MemberOf, resp.MemberOfName, resp.MemberOfRenewsOn = o.Name, o.DisplayName, health.RenewalDay(o.Tier)
		resp.MemberOfBillingDay = uint32(o.RenewsOn)
	}
	resp.BillingDay = uint32(resolved.RenewsOn)
	if of.key != (limiter.Key{}) {
		resp.Identity = of.key.ID.String()
	}
	resp.OrganizationOnly, resp.OwnLimits = resolved.OrganizationOnly, resolved.Tier != nil && resolved.OwnLimits()
	resp.Name, resp.Sha256, resp.Organization = of.name, of.digits(), of.organization
	resp.TierAssumed, resp.LookedUp, resp.LookupProblem = resolved.assumed, of.lookedUp, resolved.problem
	if e := resolved.enforcement; e != nil {
		e.addTo(resp)
		resp.DeniedEverywhere = in.deniedEverywhere(ctx, in.names, e)
		if resolved.Status != policy.Active && in.names.listsKeysOf(of.organization) {
			resp.DeniedEverywhere = false
			resp.LookupNotes = append(resp.LookupNotes, "If your database lacks a key that the policy lists for this organization, "+
				"a node that hasn't seen this status yet allows that key's first requests.")
		}
	}
	resp.LookupNotes = append(resp.LookupNotes, in.planNotes()...)
}

// facts returns what the verdict is based on. in.resp must be complete.
func (in *inspection) facts(now time.Time) *verdict.Facts {
	resolved := in.standing
	o := resolved.Organization
	return &verdict.Facts{
		InspectResponse: in.resp, Now: now, Notes: append(in.notes, in.caveats()...),
		StatusIsOrganizations: o != nil && o.Status != policy.Active && o.Status == resolved.Status,
		StatusUnrecognized:    resolved.Status == policy.Unrecognized,
		Unverified:            resolved.unverified,
		Unlisted:              in.subject.unlisted,
		HasFallback:           in.names.hasFallback(),
	}
}

// A standing is the tier and status of a subject, and how certain they are.
type standing struct {
	policy.Resolution
	assumed  bool   // the tier is a guess, or may be outdated
	noStatus bool   // nobody knows the status
	problem  string // why the application's current answer is missing

	unverified bool // it is a key whose lookup fails, and no node has a cached result
	policyOnly bool // it is a listed organization, and no node has cached one of its keys

	enforcement *enforcement // nil unless there is an answer of the application
}

// standingOf returns the standing of the subject that req names, and adds to of what the application
// says about it. Pass the error to resolveError.
func (s *service) standingOf(ctx context.Context, n *names, of *subject, req keyRequest, last lastUse) (standing, error) {
	if of.unlisted {
		return standing{noStatus: true}, nil
	}
	if of.lookedUp {
		return s.lookedUpStanding(ctx, n, of, req, last)
	}
	if o := n.organizations[of.key.ID]; o != nil && o.Status == policy.Active && n.looksUp() {
		return s.listedOrganizationStanding(ctx, n, of, o), nil
	}
	r, assumed, err := n.resolve(*of, req, last)
	r = s.withCachedOrganization(ctx, n, r)
	if r.LookUp { // from the latest request: the application may have deleted the key since
		of.lookedUp = true
		return standing{Resolution: r, assumed: true, noStatus: true, problem: "no node has a cached lookup for this key. " + fromLastUse}, err
	}
	if verified, ok := s.verifiedAs(ctx, n, r, req); ok && err == nil {
		return s.verifiedStanding(ctx, n, of, verified), nil
	}
	return standing{Resolution: r, assumed: assumed, noStatus: req.GetKey() == "" && r.Tier == nil && !r.Known}, err
}

// caveats returns sentences for a verdict that may not be about the customer whom the operator means.
func (in *inspection) caveats() []string {
	p, resp := in.names.policy, in.resp
	switch {
	case in.supplied.tier != nil && in.standing.noStatus && !resp.GetFound():
		return []string{"Nothing is counted for this organization, and no node knows it. Check the spelling of its ID."}
	case resp.GetLookedUp() && resp.GetCountsUnknown() && resp.GetStatus() == adminv1.KeyStatus_KEY_STATUS_UNKNOWN &&
		len(p.KeyLookup().Prefixes) > 0 && !p.RequireKnownKeys():
		return []string{"That applies only if the key begins with one of key_lookup.prefixes. Other keys can't be found by their SHA-256."}
	case resp.GetLookedUp() && in.standing.Known && in.standing.Status != policy.Active &&
		in.req.GetKey() == "" && len(p.KeyLookup().Prefixes) > 0:
		return []string{"The status from your database applies only if the key begins with one of key_lookup.prefixes."}
	}
	return nil
}

package admin

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/server/admin/health"
	"github.com/overten/sluice/server/internal/nameindex"
)

// Each node has its own cache. So operators' calls ask all nodes, which makes the result the same at
// every node. Lists take the newest answer. Calls about one key also ask the application: see enforced.go.

// Sentences for errors and problems.
const (
	cachedSince = "A node can find only the keys that have sent it a request since the node started"
	fromLastUse = "The tier shown comes from the key's latest request."
)

// A cachedAnswer is an answer of the application about the key with this hash.
type cachedAnswer struct {
	lookup.Answer
	hash lookup.Hash
	age  time.Duration
	node string // that has it; "": it doesn't matter, or the answer comes from the application

	// Only an answer from the application has these: see lookup.Report.
	warnings []string
	invalid  error
}

func (n *names) cachedAnswerOf(k peer.FoundKey, node string) *cachedAnswer {
	return &cachedAnswer{Answer: nameindex.AnswerOf(n.policy, k.Answer), hash: k.SHA256, age: k.Answer.Age, node: node}
}

func (n *names) looksUp() bool { return n.policy.KeyLookup() != nil }

// ofFound returns the subject for a key that a node has found. The policy wins over a cached answer.
func (n *names) ofFound(k peer.FoundKey) subject {
	if k.Answer == nil {
		return n.of(k.Key, k.SHA256)
	}
	return n.ofCached(k.Key, n.cachedAnswerOf(k, ""))
}

// ofCached returns the subject with this Key, which is the key that c is about or its organization.
func (n *names) ofCached(key limiter.Key, c *cachedAnswer) subject {
	switch o := c.Organization; {
	case n.organizations[key.ID] != nil:
		return n.of(key, lookup.Hash{})
	case o.Name != "" && n.hasher.Organization(o.Name).ID == key.ID:
		return subject{key: key, name: o.DisplayName, organization: o.Name, lookedUp: true, cached: c}
	case n.policy.Listed(c.hash).Known:
		return n.of(key, c.hash)
	}
	return subject{key: key, sha256: c.hash, name: c.Name, lookedUp: true, cached: c}
}

// lookedUp completes a key or an organization that the policy leaves to the application with what the
// nodes have cached about it. It may not exist, or no node may have it.
func (s *service) lookedUp(ctx context.Context, n *names, of subject) subject {
	answers := s.cachedAbout(ctx, n, of)
	if c := answers.newest(); c != nil {
		of = n.ofCached(of.key, c)
	}
	of.lookedUp, of.answers = true, answers
	return of
}

// cachedKeys returns the cached answers for the entries of a top list, by hash. A node that has
// counted a key has also cached it, so this needs neither a search nor the application.
func (s *service) cachedKeys(ctx context.Context, n *names, keys []ranked) map[lookup.Hash]*cachedAnswer {
	var q peer.Query
	for _, k := range keys {
		if k.SHA256 != (lookup.Hash{}) { // even a listed key's, by which a looked-up organization may be found
			q.Hashes = append(q.Hashes, k.SHA256)
		}
	}
	if len(q.Hashes) == 0 || !n.looksUp() {
		return nil
	}
	byHash := make(map[lookup.Hash]*cachedAnswer)
	for _, c := range slices.Backward(s.findCached(ctx, n, q).all) { // without a node's answer some keys have no name
		byHash[c.hash] = c
	}
	return byHash
}

// ofRanked returns the subject for an entry of a top list. cached is the result of cachedKeys.
func (n *names) ofRanked(k peer.LimitedKey, cached map[lookup.Hash]*cachedAnswer) subject {
	if c := cached[k.SHA256]; c != nil {
		return n.ofCached(limiter.Key{ID: k.ID}, c)
	}
	return n.of(limiter.Key{ID: k.ID}, k.SHA256)
}

// plan returns the plan in s.cached, which must not be nil.
func (s subject) plan() account.Plan {
	if s.organization != "" {
		return account.OfOrganization(s.cached.Organization, account.Application)
	}
	if s.own != nil {
		return s.own.Over(s.cached.Plan())
	}
	return s.cached.Plan()
}

func (s subject) resolution() policy.Resolution { return s.plan().Resolution() }

// cachedDetails returns what tells s apart from others of its name, as the end of a line.
func (n *names) cachedDetails(s subject) (text string) {
	if s.cached == nil {
		return ""
	}
	r := s.resolution()
	if r.Tier != nil {
		text += ", tier " + r.Tier.Name()
	}
	if r.Status != policy.Active {
		text += ", " + r.Status.String()
	}
	if r.Organization != nil {
		text += ", member of " + r.Organization.Name
	}
	if s.cached.age > n.changeTime() {
		text += ", as of " + health.Ago(floorMillis64(s.cached.age)) + " ago"
	}
	return text
}

// lookedUpStanding is standingOf for a looked-up key or organization.
func (s *service) lookedUpStanding(ctx context.Context, n *names, of *subject, req keyRequest, last lastUse) (standing, error) {
	if strings.Contains(req.GetKey(), "/") && of.cached == nil && of.organization == "" { // it may be KEY/SCOPE
		if used := last(); used.Known {
			*of = n.of(of.key, used.SHA256)
			return s.verifiedStanding(ctx, n, of, s.withCachedOrganization(ctx, n, used)), nil
		} else if used.LookUp {
			of.sha256, of.answers = used.SHA256, nil
		}
	}
	e := s.enforcementOf(ctx, n, *of)
	shown := e.shown()
	switch {
	case shown == nil:
		st, err := n.guessStanding(req, last, e.problem)
		st.unverified = of.organization == ""
		return st, err
	case shown.Status == policy.Unknown:
		of.name, of.cached = "", nil
		return standing{enforcement: e}, nil
	}
	*of = n.ofCached(of.key, shown)
	st := standing{Resolution: of.resolution(), enforcement: e, problem: cachedProblem(e)}
	st.assumed = e.problem != nil && st.Tier != nil
	return st, nil
}

// listedOrganizationStanding is standingOf for an organization that is active in the policy. The
// application can still suspend it, or give it a quota.
func (s *service) listedOrganizationStanding(ctx context.Context, n *names, of *subject, listed *policy.Organization) standing {
	e := s.enforcementOf(ctx, n, *of)
	shown := e.shown()
	if shown == nil {
		return standing{Resolution: account.OfOrganization(*listed, account.Policy).Resolution(), policyOnly: true}
	}
	of.lookedUp, of.cached = true, shown
	return standing{Resolution: account.OfOrganization(n.updated(listed, shown), account.Policy).Resolution(), enforcement: e, problem: cachedProblem(e)}
}

// verifiedStanding returns the standing of a key that has the plan r from the policy or the call, and
// that the application can block or, if it is listed, complete.
func (s *service) verifiedStanding(ctx context.Context, n *names, of *subject, r policy.Resolution) standing {
	key := *of
	key.sha256, key.own, key.cached, key.answers = r.SHA256, new(account.OfKey(&r)), nil, nil
	e := s.enforcementOf(ctx, n, key)
	st := standing{Resolution: r}
	if key.cached = e.shown(); key.cached == nil {
		if r.Status == policy.Active {
			of.lookedUp, st.problem = true, e.problem.Error()+". No node has a cached result, so the policy's entry applies."
		}
		return st
	}
	plan := key.plan()
	if plan == *key.own && !e.differs(key.cached, e.database) {
		return st
	}
	st.Status, st.Tier, st.RenewsOn, st.OrganizationOnly = plan.Status, plan.Tier, plan.RenewsOn, plan.Counts == account.SharedCount
	if plan.Organization.Name != "" {
		st.Organization = &plan.Organization
	}
	of.lookedUp, of.cached, st.enforcement, st.problem = true, key.cached, e, cachedProblem(e)
	return st
}

// verifiesListed reports whether checks look up the key that req names, if the policy lists it as r.
func (n *names) verifiesListed(r *policy.Resolution, req keyRequest) bool {
	text := req.GetKey()
	return n.looksUp() && r.Status != policy.Revoked && req.GetTier() != policy.OrganizationTier &&
		(text == "" || n.policy.KeyLookup().Covers(text) && keyname.IsAPIKey(text))
}

// verifiedAs returns r with the hash under which checks verify the key that req names, and false if they don't.
func (s *service) verifiedAs(ctx context.Context, n *names, r policy.Resolution, req keyRequest) (policy.Resolution, bool) {
	text := req.GetKey()
	switch {
	case !n.verifiesListed(&r, req):
		return r, false
	case r.Known || text == "":
		return r, r.Known
	}
	key := subject{sha256: sha256.Sum256([]byte(text))} // its tier has any_key
	if s.cachedAbout(ctx, n, key).newest() == nil {
		return r, false
	}
	r.SHA256 = key.sha256
	return r, true
}

// withCachedOrganization returns r, which is about a listed key, with what the nodes have cached about its organization.
func (s *service) withCachedOrganization(ctx context.Context, n *names, r policy.Resolution) policy.Resolution {
	if r.Organization == nil || !n.looksUp() {
		return r
	}
	id := r.Organization.Name
	cached := s.cachedAbout(ctx, n, subject{key: n.hasher.Organization(id), organization: id}).newest()
	if cached != nil {
		plan := account.OfKey(&r).In(n.updated(r.Organization, cached), r.OrganizationOnly)
		r.Tier, r.Status, r.Organization = plan.Tier, plan.Status, &plan.Organization
	}
	return r
}

// updated returns a listed organization with the terms in an answer, which may be from a node with another policy.
func (n *names) updated(listed *policy.Organization, c *cachedAnswer) policy.Organization {
	o, _ := account.Organization(n.policy, listed.Name, account.TermsOf(c.Organization.Tier, c.Organization.Status, "")) // it has a tier
	return o
}

// cachedProblem says why the answer that is shown is no current and valid one, or returns "".
func cachedProblem(e *enforcement) string {
	switch {
	case e.problem != nil:
		return fmt.Sprintf("%v. Showing the cached result from %s ago.", e.problem, health.Ago(floorMillis64(e.shown().age)))
	case e.planOf(e.shown()).status == policy.Unrecognized:
		return "your application has returned a status that Sluice doesn't know."
	}
	return ""
}

// listsKeysOf reports whether the policy lists a key of the organization with this ID.
func (n *names) listsKeysOf(organization string) bool {
	if _, listed := n.policy.Organization(organization); !listed {
		return false
	}
	for hash := range n.policy.AllKeys() {
		if o := n.policy.Listed(hash).Organization; o != nil && o.Name == organization {
			return true
		}
	}
	return false
}

var (
	errMemberLeft = errors.New("the cached key that was used to find this organization no longer belongs to it")
	errNoMember   = errors.New("only keys can be looked up, and no node has cached a key of this organization")
)

// askAbout returns the application's current answer about a key, or about one key of an organization.
func (s *service) askAbout(ctx context.Context, of *subject) (*cachedAnswer, error) {
	hash := of.sha256
	switch {
	case of.cached != nil:
		hash = of.cached.hash
	case of.organization != "":
		return nil, errNoMember
	}
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	reports, err := s.Lookups.Ask(ctx, hash)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the lookup failed: %w", err)
	case reports[0].Invalid != nil && !reports[0].Answered:
		return nil, fmt.Errorf("the application's entry is invalid: %w", reports[0].Invalid)
	case of.organization != "" && reports[0].Organization.Name != of.organization:
		return nil, errMemberLeft
	}
	return &cachedAnswer{Answer: reports[0].Answer, hash: hash, warnings: reports[0].Warnings, invalid: reports[0].Invalid}, nil
}

// guessStanding returns the standing of a subject about which there is no answer at all, for the reason why.
func (n *names) guessStanding(req keyRequest, last lastUse, why error) (st standing, err error) {
	source := " No node has a cached result."
	if errors.Is(why, errNoMember) {
		source = ""
	}
	if tier := req.GetTier(); tier != "" && tier != policy.OrganizationTier {
		st.Tier, err = n.policy.OfCall(tier)
		source += " The tier shown is the one that you specified."
	} else if st.Tier = last().Tier; st.Tier != nil {
		source += " " + fromLastUse
	}
	st.assumed, st.noStatus, st.problem = st.Tier != nil, true, why.Error()+"."+source
	return st, err
}

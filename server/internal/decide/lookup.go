package decide

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/proto/rpcerror"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

// This file has what the resolver does about plans that only the application knows.
//
// start leaves an item unfinished while its lookup is running, and the call waits for all its lookups at
// once, when it no longer holds a turn. A key without an answer by then is denied. That is a decision and
// not an error, so that no caller takes it for an outage and fails open.

// A LookupWait says whether a call waits for the lookups of new keys.
type LookupWait uint8

// The choices for [Call.SetLookupWait].
const (
	// WaitForLookups is the default.
	WaitForLookups LookupWait = iota
	// SkipLookups treats a running lookup like one that has failed.
	SkipLookups
	// DeferLookups denies a key whose lookup is running, even if the policy would give it the default
	// tier, because the caller asks again with a call that waits.
	DeferLookups
)

// lookups is what a call knows about lookups.
type lookups struct {
	wait    LookupWait
	longest time.Duration // 0: only the deadline limits the wait
	running map[lookup.Hash]*lookup.Pending

	callerKnown, callerIsGateway bool
}

// SetLookupWait says whether the call waits for lookups. Call it before the call decides.
func (c *Call) SetLookupWait(w LookupWait) { c.resolver.lookups.wait = w }

// LimitLookupWait keeps the call from waiting longer than d for lookups, whatever its deadline.
func (c *Call) LimitLookupWait(d time.Duration) { c.resolver.lookups.longest = d }

// unfinished is what start leaves for finish.
type unfinished struct {
	// plan returns the item's plan when the wait for lookups is over. It is nil if the item has its plan.
	plan func() (account.Plan, error)
	// verification is nil unless the item has its plan, and waits to learn whether the application blocks it.
	verification *verification
	// fallback is the key's fallback count. It is zero unless the item is a looked-up key, and the policy
	// has on_failure: default_tier.
	fallback limiter.Key
	// mayRejoin says that the item's run may have a lease under an earlier plan: see rejoin.go.
	mayRejoin bool
}

// callerIsGateway reports whether the caller has looked up its keys itself: see package keyname.
func (r *resolver) callerIsGateway() bool {
	l := &r.lookups
	if !l.callerKnown {
		l.callerKnown, l.callerIsGateway = true, len(metadata.ValueFromIncomingContext(r.ctx, gatewayv1.LookedUp)) > 0
	}
	return l.callerIsGateway
}

// describeTier adds the settings of the item's tier that a gateway without the policy needs.
func (r *resolver) describeTier(it *resolved, result *Result) {
	maxBody := it.plan.MaxBody(r.rules.policy)
	if maxBody == 0 && !it.readsUsage() || !r.callerIsGateway() {
		return
	}
	result.MaxBody = maxBody
	if it.readsUsage() {
		for _, m := range it.tier.Meters() {
			result.TierMeters = append(result.TierMeters, m.MeterName())
		}
	}
}

// isFromGateway reports whether the item's tier is the result of the caller's own lookup.
func (r *resolver) isFromGateway(item *Item) bool { return item.Tier != "" && r.callerIsGateway() }

// startLookup is the rest of start for a key that this node looks up.
func (r *resolver) startLookup(it *resolved, item *Item) error {
	p := r.rules.policy
	var answer lookup.Answer
	pending := r.lookups.running[it.listed] // so that the checks of a key stay in order if the answer arrives between them
	if pending == nil {
		answer, pending = r.service.Lookups.Get(p, item.Key, it.listed)
	}
	if pending != nil && r.lookups.wait == SkipLookups {
		answer, pending = pending.Answer(p), nil
	}
	r.use(it, answer.Plan())
	if err := r.resolveUnits(it, item); err != nil {
		return err
	}
	if pending == nil || r.lookups.wait == WaitForLookups {
		r.prepareFinish(it, item, pending)
	}
	return nil
}

// prepareFinish leaves a looked-up key unfinished if its lookup is running, or if its run may have a lease
// under an earlier plan. If the lookup has failed, the key falls back at once. pending may be nil.
func (r *resolver) prepareFinish(it *resolved, item *Item, pending *lookup.Pending) {
	mayRejoin := it.lease != nil && r.mayRejoin(it, pending != nil)
	mayFallBack := it.plan.Source == account.Nobody && r.rules.hasFallback
	if pending == nil && !mayRejoin && !mayFallBack {
		return
	}
	it.unfinished = &unfinished{mayRejoin: mayRejoin}
	if r.rules.hasFallback {
		it.unfinished.fallback = r.service.Hasher.Key(keyname.UnverifiedKey(item.countedKey()))
		if item.Scope != "" {
			it.unscoped.fallback = r.service.Hasher.Key(keyname.UnverifiedKey(item.Key))
		}
	}
	if pending != nil {
		r.await(it, it.listed, pending, planAfter(pending, r.rules.policy))
		return
	}
	r.fallBackIfUnverified(it)
	if mayRejoin && it.plan.Counts != account.FallbackCount {
		r.hasUnfinished = true
	} else {
		it.unfinished = nil
	}
}

func planAfter(pending *lookup.Pending, p *policy.Policy) func() (account.Plan, error) {
	return func() (account.Plan, error) {
		answer := pending.Answer(p)
		return answer.Plan(), nil
	}
}

// startListed gives an item the plan of an organization that the policy lists. The application can
// suspend it or give it a quota. A gateway sends the quota itself.
func (r *resolver) startListed(it *resolved, listed *policy.Organization) {
	p, cache := r.rules.policy, r.service.Lookups
	if p.KeyLookup() == nil || r.callerIsGateway() {
		if r.use(it, account.OfOrganization(*listed, account.Policy)); p.KeyLookup() != nil {
			r.restrictByOrganization(it, listed.Name)
		}
		return
	}
	o, pending := cache.Listed(p, listed)
	r.use(it, account.OfOrganization(o, account.Policy))
	if pending != nil && r.lookups.wait == WaitForLookups {
		r.await(it, hashOfOrganization(listed.Name), pending, func() (account.Plan, error) {
			o, _ := cache.Listed(p, listed)
			return account.OfOrganization(o, account.Policy), nil
		})
	}
}

// startSearch gives an item the plan of an organization that the policy doesn't list. Some node must
// have looked up one of its keys.
func (r *resolver) startSearch(it *resolved, id string) error {
	p, at := r.rules.policy, r.field(it.place)
	answer, pending := r.service.Lookups.GetOrganization(p, id)
	switch {
	case pending == nil:
	case r.lookups.wait == SkipLookups:
		answer = pending.Answer(p)
	case r.lookups.wait == WaitForLookups:
		r.await(it, hashOfOrganization(id), pending, func() (account.Plan, error) { return planOfSearch(pending.Answer(p), at) })
	}
	plan, err := planOfSearch(answer, at)
	r.use(it, plan)
	return err
}

// planOfSearch returns the plan in a result of Cache.GetOrganization. at is the item's place.
func planOfSearch(a lookup.Answer, at rpcerror.Field) (account.Plan, error) {
	switch {
	case !a.Answered:
		return account.OfOrganization(policy.Organization{}, account.Nobody), nil
	case a.Organization.Name == "":
		return account.Plan{}, at.Named("key").Invalid("is the name of no organization in the policy, and no node has looked up one of its keys")
	}
	return account.OfOrganization(a.Organization, account.Application), nil
}

func hashOfOrganization(id string) lookup.Hash {
	return sha256.Sum256([]byte(keyname.OrganizationKey(id)))
}

// await has finish wait for a lookup, and then give the item the result of plan, unless that is nil.
func (r *resolver) await(it *resolved, hash lookup.Hash, pending *lookup.Pending, plan func() (account.Plan, error)) {
	if r.lookups.running == nil {
		r.lookups.running = make(map[lookup.Hash]*lookup.Pending)
	}
	if it.unfinished == nil {
		it.unfinished = new(unfinished)
	}
	r.lookups.running[hash], it.unfinished.plan, r.hasUnfinished = pending, plan, true
}

// finish completes an item that start has left unfinished. For the first such item, it waits for all the
// call's lookups. The error is for an organization that no node knows.
func (r *resolver) finish(it *resolved, began, deadline limiter.Instant) error {
	defer func() { it.unfinished = nil }()
	if len(r.lookups.running) > 0 {
		r.waitForLookups(began, deadline)
	}
	switch u := it.unfinished; {
	case u.plan == nil && u.verification == nil:
	case r.ctx.Err() != nil: // the caller has left, perhaps because another node has counted its request
		r.use(it, account.Unverified())
		return nil
	case u.verification != nil:
		r.restrictByAnswer(it, new(u.verification.pending.Verified(r.rules.policy)), u.verification.organization)
	default:
		plan, err := u.plan()
		if err != nil {
			return err
		}
		r.use(it, plan)
		r.fallBackIfUnverified(it)
	}
	if it.unfinished.mayRejoin && it.plan.Counts != account.FallbackCount {
		r.rejoin(it, deadline)
	}
	it.explainIfNeeded()
	return nil
}

// decisionReserve is how long before its Deadline a call stops waiting for lookups, or a third of its
// time if that is less. The decision may need another node, and must still reach the caller.
const decisionReserve = 40 * time.Millisecond

// patienceMetadata is gRPC metadata with the milliseconds after which a caller may fail open or ask
// another node, although its deadline is later. The Python and Node.js clients send it.
const patienceMetadata = "x-sluice-patience-ms"

// waitForLookups blocks until the call's lookups are over, or the time for them is.
func (r *resolver) waitForLookups(began, deadline limiter.Instant) {
	patience := deadline.Sub(began)
	for _, value := range metadata.ValueFromIncomingContext(r.ctx, patienceMetadata) {
		if ms, err := strconv.ParseUint(value, 10, 32); err == nil {
			patience = min(patience, time.Duration(ms)*time.Millisecond)
		}
	}
	wait := patience - min(patience/3, decisionReserve)
	if r.lookups.longest > 0 {
		wait = min(wait, r.lookups.longest)
	}
	now, _ := r.service.Clock()
	lookup.Wait(r.ctx, wait-now.Sub(began), slices.Collect(maps.Values(r.lookups.running))...)
	r.lookups.running = nil
}

// lookedUpName returns the name that the application gives an item's key or organization, or "".
func lookedUpName(cache *lookup.Cache, it *resolved) string {
	a := cache.Peek(it.listed)
	if it.plan.Counts != account.OrganizationCount {
		return a.Name
	}
	return cmp.Or(a.Organization.DisplayName, a.Organization.Name)
}

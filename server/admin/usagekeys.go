package admin

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"sync"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/proto/rpcerror"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// This file finds the keys of a SetUsage call and their tiers. Unlike subjectOf, it calls the
// application and the other nodes once for the whole batch wherever it can.

// smallestLookup is the number of keys below which a failed lookup isn't repeated with fewer.
const smallestLookup = 10

// identify sets item.of, and the tier of a listed key that a lookup can't change. A looked-up key that is given by its SHA-256
// gets its identity later, from findIdentities.
func (b *usageBatch) identify(ctx context.Context, item *usageItem) (err error) {
	n := b.names
	switch hash, isWhole := wholeHash(item.GetHash()); {
	case item.GetOrganization() != "":
		item.of = subject{key: n.hasher.Organization(item.GetOrganization()), organization: item.GetOrganization()}
	case item.GetKey() != "":
		r, _ := n.policy.Resolve(item.GetKey(), "") // an error is about the tier of a key that isn't listed
		item.of = subject{sha256: r.SHA256, name: n.policy.KeyName(r.SHA256)}
		item.of.lookedUp = r.LookUp && !keyname.IsItem(item.GetKey()) && !n.policy.AcceptsAnyKey(item.GetTier())
		item.of.key, err = b.keyOf(item.GetKey(), "")
	case isWhole && n.policy.Listed(hash).Known:
		item.of = b.listedKey(ctx, hash)
	case isWhole && n.looksUp():
		item.of = subject{sha256: hash, lookedUp: true}
	default:
		item.of, err = b.findSubject(ctx, n, item)
	}
	if listed := n.policy.Listed(item.of.sha256); err == nil && listed.Known {
		return b.planListedKey(ctx, item, listed)
	}
	return cmp.Or(err, item.of.uncounted)
}

// planListedKey gives a listed key its tier, or leaves that to planLookedUpKeys.
func (b *usageBatch) planListedKey(ctx context.Context, item *usageItem, listed policy.Resolution) error {
	listed, err := b.names.withTierOfCall(listed, item.GetTier(), b.lastUseOf(ctx, b.names, item.of))
	if err != nil {
		return resolveError(err)
	}
	entry := listed.Entry
	if settled := entry.SharesPlan() || entry.Tier != nil && entry.RenewsOn != 0; !settled && b.names.verifiesListed(&listed, item) {
		item.of.lookedUp, item.of.own = true, new(account.OfKey(&listed))
		return nil
	}
	return cmp.Or(item.useKeyPlan(listed, adminv1.TierSource_TIER_SOURCE_POLICY), item.of.uncounted)
}

func wholeHash(text string) (hash lookup.Hash, ok bool) {
	digits, ok := hashPrefix(text)
	if !ok || len(digits) != hex.EncodedLen(len(hash)) {
		return hash, false
	}
	_, err := hex.Decode(hash[:], []byte(digits))
	return hash, err == nil
}

// listedKey is byHash for a key that the policy lists, without a search of the policy and the caches.
func (b *usageBatch) listedKey(ctx context.Context, hash lookup.Hash) subject {
	of := b.names.of(limiter.Key{}, hash)
	if b.names.hasCounts(of) {
		return of
	}
	found, unanswered := b.find(ctx, b.names, peer.Query{Prefix: of.digits()})
	for _, known := range found {
		return known
	}
	of.uncounted = errNoIdentity(unanswered)
	return of
}

// errNoIdentity returns the error for a key of which only the SHA-256 is known.
func errNoIdentity(unanswered []string) error {
	if len(unanswered) > 0 {
		return rpcerror.Unavailable("a node that may know the key is not responding: try again in a few seconds" + silent(unanswered))
	}
	return field("hash").Invalid("the key exists, but its counts can't be found by its hash. " + cachedSince +
		". Use the API key itself, or try again after the key's next request")
}

func (item *usageItem) useKeyPlan(r policy.Resolution, source adminv1.TierSource) error {
	switch {
	case r.OrganizationOnly:
		return subjectField(item).Invalid("this key has no limits of its own, and its requests count for its organization. " +
			"To set the usage of all the organization's keys, use --organization " + shellWord(r.Organization.Name))
	case r.Tier == nil:
		return item.useGivenPlan("the key is " + r.Status.String() + " and has no tier")
	}
	item.tier, item.source = r.Tier, source
	return nil
}

// planLookedUpKeys asks the application about the keys. If a request fails, it goes on with smaller
// ones, because a firewall or a database may limit their size.
func (b *usageBatch) planLookedUpKeys(ctx context.Context, items []*usageItem) {
	step, cancel := stepContext(ctx)
	defer cancel()
	for rest, size := items, lookup.MaxBatch; len(rest) > 0; {
		size = min(size, len(rest))
		switch err := b.lookUp(step, rest[:size]); {
		case err == nil:
			rest = rest[size:]
		case size > smallestLookup && step.Err() == nil:
			size = max(size/2, smallestLookup)
		default:
			for _, item := range rest {
				item.err = rpcerror.Unavailable("the key's plan is not known, because its lookup failed: " + err.Error())
			}
			rest = nil
		}
	}
	b.findIdentities(ctx, b.valid(func(item *usageItem) bool { return item.of.key == limiter.Key{} }))
}

// lookUp sends one request to the application. Unless that fails, each item gets a tier or an error.
func (b *usageBatch) lookUp(ctx context.Context, items []*usageItem) error {
	reports, err := b.Lookups.Ask(ctx, hashesOf(items)...)
	if err != nil {
		return err
	}
	for i, item := range items {
		switch r := reports[i]; {
		case item.of.own != nil:
			item.err = item.completeEntry(r.Answer)
		case r.Invalid != nil:
			item.err = subjectField(item).Invalid("your application's entry for this key is invalid: " + r.Invalid.Error())
		case r.Status == policy.Unknown:
			item.err = subjectField(item).Invalid("your application has no such key. " + otherSubjects)
		default:
			item.of.name, item.of.cached = r.Name, &cachedAnswer{Answer: r.Answer}
			item.err = item.useKeyPlan(item.of.resolution(), adminv1.TierSource_TIER_SOURCE_LOOKUP)
		}
	}
	return nil
}

// completeEntry gives a listed key the plan that results from its entry and the application's answer.
func (item *usageItem) completeEntry(answer lookup.Answer) error {
	item.of.cached = &cachedAnswer{Answer: answer}
	r, source := item.of.resolution(), adminv1.TierSource_TIER_SOURCE_LOOKUP
	if r.Entry.Tier != nil || answer.Tier == nil {
		source = adminv1.TierSource_TIER_SOURCE_POLICY
	}
	return cmp.Or(item.useKeyPlan(r, source), item.of.uncounted)
}

const otherSubjects = "Check that you gave an API key as the key, a key's SHA-256 as the hash, and an organization's ID as the organization"

func hashesOf(items []*usageItem) []lookup.Hash {
	hashes := make([]lookup.Hash, len(items))
	for i, item := range items {
		hashes[i] = item.of.sha256
	}
	return hashes
}

// findIdentities asks all nodes for the identities of looked-up keys.
func (b *usageBatch) findIdentities(ctx context.Context, items []*usageItem) {
	if len(items) == 0 {
		return
	}
	byNode, unanswered := b.findByNode(ctx, peer.Query{Hashes: hashesOf(items)})
	keys := make(map[lookup.Hash]limiter.Key)
	for _, found := range byNode {
		for _, k := range found {
			if k.Key != (limiter.Key{}) {
				keys[k.SHA256] = k.Key
			}
		}
	}
	for _, item := range items {
		if item.of.key = keys[item.of.sha256]; item.of.key == (limiter.Key{}) {
			item.err = errNoIdentity(unanswered)
		}
	}
}

// planOtherKeys handles the keys that are neither listed nor looked up. Each of their requests names
// its own tier.
func (b *usageBatch) planOtherKeys(ctx context.Context) {
	b.rejectMistakenKeys(ctx, b.valid(func(item *usageItem) bool { return item.tier == nil && item.GetKey() != "" }))
	recent := sync.OnceValue(func() map[limiter.Identity]peer.LimitedKey { return b.recent(ctx, "") })
	oneByOne(ctx, b.valid(func(item *usageItem) bool { return item.tier == nil }), func(ctx context.Context, item *usageItem) error {
		last := sync.OnceValue(func() (r policy.Resolution) {
			if _, ok := recent()[item.of.key.ID]; ok {
				r = b.lastUseOf(ctx, b.names, item.of)()
			}
			return r
		})
		return b.planOtherKey(ctx, item, last)
	})
}

func (b *usageBatch) planOtherKey(ctx context.Context, item *usageItem, last lastUse) error {
	n, source := b.names, adminv1.TierSource_TIER_SOURCE_LATEST_USE
	r, assumed, err := n.resolve(item.of, item, last)
	mayBeCustomer := item.GetKey() == "" && (n.policy.Keys() > 0 || n.looksUp())
	switch {
	case err != nil:
		return resolveError(err)
	case r.Known: // KEY/SCOPE, where the policy lists KEY
		return item.useKeyPlan(r, adminv1.TierSource_TIER_SOURCE_POLICY)
	case mayBeCustomer && (r.Tier == nil || item.givenTier != nil):
		return item.useGivenPlan("no node knows which key has this identity")
	case item.GetKey() != "" && r.Tier == nil:
		return field("key").Invalid("the policy has require_known_keys, and doesn't list this key. " + otherSubjects)
	case r.Tier == nil:
		return resolveError(policy.ErrNoTier)
	case item.givenTier != nil:
		source = adminv1.TierSource_TIER_SOURCE_REQUEST
	case assumed:
		source = adminv1.TierSource_TIER_SOURCE_ASSUMED
	}
	if assumed && len(n.policy.Tiers()) > 1 {
		if r.Tier, err = b.assumeTier(ctx, item, r.Tier); err != nil {
			return err
		}
	}
	if item.GetRenewsOn() != 0 && !r.LookUp {
		r.Tier = r.Tier.RenewingOn(int(item.GetRenewsOn()))
	}
	item.tier, item.source = r.Tier, source
	return nil
}

// assumeTier returns the tier that Inspect would assume, unless the choice of the tier decides between
// the month and the day.
func (b *usageBatch) assumeTier(ctx context.Context, item *usageItem, defaultTier *limiter.Tier) (*limiter.Tier, error) {
	tiers := b.names.policy.Tiers()
	monthly := func(t *limiter.Tier) bool { return t.HasWindow(item.meter, limiter.CalendarMonth) }
	onlyDaily := func(t *limiter.Tier) bool { return t.HasWindow(item.meter, limiter.CalendarDay) && !monthly(t) }
	if item.per == 0 && slices.ContainsFunc(tiers, monthly) && slices.ContainsFunc(tiers, onlyDaily) {
		return nil, field("tier").Invalid("is required, because the key is neither listed nor looked up, and some tiers have a monthly quota and others a daily one")
	}
	stored, err := b.Cluster.Inspect(ctx, item.of.key, defaultTier)
	if err != nil {
		return nil, b.clusterError(err)
	}
	return b.names.tierKeeping(stored, defaultTier), nil
}

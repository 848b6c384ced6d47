package decide

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/metrics"
)

// resolved is a valid item with its plan. It shares no text with the item.
type resolved struct {
	place  int               // of its result
	origin int               // the place of the caller's item that it stands for, or is a companion of
	named  limiter.Key       // the key or organization that the item names
	listed [sha256.Size]byte // the hash of a listed or looked-up key, or of a key of a looked-up organization; else zero

	// resolver.use sets these together.
	plan               account.Plan
	key                limiter.Key   // the count that the item takes from; not valid if it is refused
	tier               *limiter.Tier // may be nil if it is refused
	refused            limiter.Reason
	subject            contract.Subject // of a denial
	listedOrganization bool             // key is that of an organization in the policy
	addsOrganization   bool             // the key has limits of its own, and its organization must count too
	notACustomer       bool             // it is refused only because of customersOnly

	// See room.go.
	classIfUnknown limiter.Class
	isMadeUp       bool            // a lookup covers the key, but it is an address, an item or a gateway's fallback count
	scopeOf        limiter.Sponsor // the key without its scope; 0 if it has none
	sponsor        limiter.Sponsor

	// See organization.go.
	keyOnly           bool
	isCompanion       bool
	isAbsorbed        bool         // it names an organization that its keys count for
	hasUniqueRun      bool         // it is a companion whose run ID no other key can have
	organizationExtra limiter.Cost // what the organization takes beyond cost

	// See scope.go.
	addsQuotas    bool          // it needs a companion for its quotas
	hasOnlyQuotas bool          // it is that companion
	unscoped      *unscopedKeys // nil if it has no scope

	unfinished *unfinished // nil unless resolver.finish has work to do

	lease          *peer.Call     // what the cluster is asked for a run or its lease; nil for a check
	meters         limiter.Meters // in the memory of the item's, with names of their own
	fingerprint    fingerprint
	cost           limiter.Cost
	explain        bool // the windows are needed
	peek           bool // it is decided together with a key that the policy refuses, and takes nothing
	ofCountedCall  bool // it is decided together with an item that counts something
	period         bool
	ofRule         bool
	expectsReport  bool
	mayBeReport    bool
	seeksLostLease bool
	customersOnly  bool // the item has CustomersOnly, and the policy has customers
	asksAgain      bool // the denial only makes the caller repeat the item in a call that waits
}

// A resolver validates the items of one call, and finds the plan and the count of each. It has two
// operations. start never blocks, and is all that most items need. finish waits for what start has left
// open, such as a key lookup. Neither takes any units.
type resolver struct {
	service *Service
	rules   *rules
	ctx     context.Context
	method  metrics.Method
	list    string // see Call.list

	forProxy      bool // the call is a proxy's, about a customer's request
	countsAny     bool // the items are decided together, and one of them counts something
	hasUnfinished bool // start has left an item unfinished
	lookups       lookups
}

// resolve is resolver.start. It also keeps the item's key out of the log.
func (c *Call) resolve(it *resolved, item *Item, place int, keys []resolved) error {
	if c.id != "" && contract.TellsKey(c.id, item.Key) {
		c.id = "" // the call gets a request id of its own
	}
	return c.resolver.start(it, item, place, keys)
}

// finishResolving is resolver.finish, if the item needs that.
func (c *Call) finishResolving(it *resolved) error {
	if it.unfinished == nil {
		return nil
	}
	if c.request != nil {
		c.request.End(false) // this wait is no sign of overload, and other calls may start meanwhile
	}
	err := c.resolver.finish(it, c.began, c.Deadline())
	c.now, c.wall = c.service.Clock() // units count from when they are admitted
	return err
}

// start overwrites *it with the item at this place of the call. A key that may not be used is no error:
// it.refused says so. keys has the API keys that are decided together with the item, if that names an
// organization. start sorts the item's Meters. The caller counts and logs the error.
func (r *resolver) start(it *resolved, item *Item, place int, keys []resolved) error {
	*it = resolved{
		place: place, origin: place, cost: 1, explain: item.Explain, period: item.Period, keyOnly: item.KeyOnly,
		expectsReport: item.ExpectsReport, mayBeReport: item.MayBeReport, ofCountedCall: r.countsAny,
	}
	if item.Rule != nil {
		it.key, it.tier, it.cost, it.ofRule = item.Rule.Key, item.Rule.Tier.For(item.Rule.class), limiter.Cost(item.Cost), true
		it.sponsor = item.Rule.sponsor
		return nil
	}
	if err := checkKey(item, r.field(place)); err != nil {
		return err
	}
	if r.isOrganization(item) {
		return r.startOrganization(it, item, keys)
	}
	it.customersOnly = item.CustomersOnly && r.rules.hasCustomers && r.callerIsGateway()
	of, err := r.rules.policy.Resolve(item.Key, item.Tier)
	if err != nil {
		return r.startWithoutTier(it, item, err)
	}
	looksUp := r.rules.policy.KeyLookup() != nil
	if looksUp && !of.LookUp && !of.Known && r.isCustomerOfGateway(item) {
		of, _ = r.rules.policy.Resolve(item.Key, "") // the customer's plan has any_key, so the lookup was skipped
	}
	if of.Status == policy.Unknown && !of.Known && r.isClientAddress(item) {
		of = resolutionOfAddress(r.rules.policy, item.Tier)
	}
	r.identify(it, item, &of)
	if looksUp || of.Organization != nil || item.Organization != "" {
		return r.startCustomer(it, item, &of)
	}
	r.use(it, account.OfKey(&of))
	return r.resolveUnits(it, item)
}

// identify sets the hashes of the item's API key. of is what the policy says about it.
func (r *resolver) identify(it *resolved, item *Item, of *policy.Resolution) {
	r.rules.names.Note(item.Key, of)
	it.named, it.listed = r.service.Hasher.Key(item.countedKey()), of.SHA256
	r.noteRoom(it, item, of)
}

// use gives an item a plan, and with it the count that it takes from.
func (r *resolver) use(it *resolved, plan account.Plan) {
	if it.notACustomer = it.customersOnly && plan.Status == policy.Active && !plan.IsKnown(); it.notACustomer {
		plan = account.Plan{}
	}
	if it.unscoped != nil && it.unscoped.tierOfScope != nil {
		plan = plan.WithOnly(it.unscoped.tierOfScope)
	}
	it.plan, it.key, it.tier, it.refused, it.subject = plan, it.named, plan.Tier, plan.Refusal(), plan.Subject()
	it.listedOrganization, it.addsOrganization, it.addsQuotas, it.sponsor = false, false, false, 0
	if it.refused != limiter.ReasonNone {
		return
	}
	if plan.Counts != account.OwnCount {
		r.chooseCount(it)
	}
	r.classify(it)
	it.addsQuotas = it.unscoped != nil && it.sharesQuotas()
}

// resolveUnits validates what the item takes. The item must have a plan.
func (r *resolver) resolveUnits(it *resolved, item *Item) (err error) {
	it.explainIfNeeded()
	if len(item.Meters) > 0 {
		if err := r.resolveMeters(it, item); err != nil {
			return err
		}
	}
	switch {
	case item.Run != nil:
		return r.resolveRun(it, item)
	case item.HasCost:
		it.cost, err = costOf(item.Cost, r.field(it.place), "cost")
	}
	if err == nil && item.IdempotencyKey != "" {
		err = r.resolveIdempotencyKey(it, item)
	}
	return err
}

// field returns the place of item i in the request, for errors.
func (r *resolver) field(i int) rpcerror.Field { return rpcerror.Field{List: r.list, Index: i} }

// explainIfNeeded asks for the windows if only they can tell which one the limit belongs to.
func (it *resolved) explainIfNeeded() {
	it.explain = it.explain || it.period && it.refused == limiter.ReasonNone && len(it.tier.Windows()) > 1
}

// readsUsage reports whether the item only asks for the state of its windows, as a usage page does. It stands for no request.
func (it *resolved) readsUsage() bool {
	return it.explain && !it.period && it.cost == 0 && it.lease == nil && !it.ofCountedCall && !takesAny(it.meters)
}

func takesAny(meters limiter.Meters) bool {
	return slices.ContainsFunc(meters, func(m limiter.Meter) bool { return m.Cost > 0 })
}

// takesUnits reports whether an item stands for a request. A peek doesn't, nor does a search for a lost lease.
func (it *resolved) takesUnits() bool {
	if it.lease != nil {
		return !it.seeksLostLease
	}
	return it.cost > 0 || takesAny(it.meters)
}

// isPeek reports whether an item only reads a count. A proxy's item always stands for a customer's
// request, even if that costs nothing.
func (r *resolver) isPeek(it *resolved) bool {
	return it.lease == nil && !it.takesUnits() && !it.period && !r.forProxy
}

// checkKey returns an error if the item's key is empty, or if that or its organization is too long. at is
// the item's place in the request.
func checkKey(item *Item, at rpcerror.Field) error {
	switch {
	case item.Key == "":
		return at.Named("key").Invalid("is required")
	case len(item.Key) > limiter.MaxKeyLen:
		return at.Named("key").OutOfRange("has %d bytes, must have 1 to %d", len(item.Key), limiter.MaxKeyLen)
	case len(item.Organization) > lookup.MaxOrganizationID:
		return at.Named("organization").OutOfRange("has %d bytes, must have at most %d", len(item.Organization), lookup.MaxOrganizationID)
	}
	return nil
}

package config

import (
	"fmt"
	"slices"

	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// This file works out who can use a route, by comparing what its requests take with what each tier allows.

// Access says who can use a route.
type Access struct {
	AllPlans bool     // every plan can. Without a policy file the gateway assumes that
	Plans    []string // the plans that can
	// Custom is set if a key can use the route only through limits of its own: those of its entry in the
	// policy, or those that a lookup may return.
	Custom  bool
	Keyless bool // requests without a key can
	// Unlimited has the Plans that don't limit a meter for tokens, by the meter's name.
	Unlimited map[string][]string
}

// IsEmpty reports whether nobody can use the route.
func (a *Access) IsEmpty() bool { return !a.AllPlans && len(a.Plans) == 0 && !a.Custom && !a.Keyless }

// Access returns who can use each of the routes, which need not be those of c. c must be valid.
func (c *Config) Access(routes []route.Rule) []Access {
	a := newAudience(c)
	all := make([]Access, len(routes))
	for i := range routes {
		all[i] = a.accessTo(&routes[i])
	}
	return all
}

// An audience is everybody who may send a request.
type audience struct {
	*Config
	plans    []*limiter.Tier
	keyTiers []*limiter.Tier // those that keys have
	custom   []customer      // the active listed keys that have limits of their own
	address  *limiter.Tier   // of requests without a key
}

// A customer has the tiers that a caller's requests must fit. shared is its organization's, or nil.
type customer struct{ own, shared *limiter.Tier }

// newAudience counts a plan even if no key has it yet.
func newAudience(c *Config) audience {
	p, keyTiers := c.Policy, c.Policy.KeyTiers()
	anonymous, _ := c.AnonymousTier() // c is valid
	a := audience{Config: c, keyTiers: keyTiers, address: anonymous.Local}
	a.plans = slices.DeleteFunc(p.Tiers(), func(t *limiter.Tier) bool {
		return p.AcceptsAnyKey(t.Name()) && !slices.Contains(keyTiers, t)
	})
	for hash := range p.AllKeys() {
		a.addListed(hash)
	}
	return a
}

func (a *audience) accessTo(r *route.Rule) Access {
	if a.Policy.BuiltIn() {
		return Access{AllPlans: true, Keyless: r.Public}
	}
	if len(a.unknownMeters("", r)) > 0 {
		return Access{}
	}
	canUse := func(who customer) bool { return r.IsFor(who.own) && len(a.obstacles(r, who)) == 0 }
	access := Access{Keyless: r.Public && canUse(customer{own: a.address}), Unlimited: map[string][]string{}}
	var barred []string
	for _, t := range a.plans {
		if !canUse(customer{own: t}) {
			barred = append(barred, t.Name())
			continue
		}
		access.Plans = append(access.Plans, t.Name())
		for _, meter := range []string{r.Usage, r.PlainUsage} {
			if m := t.Meter(meter); meter != "" && !t.Excludes(meter) && (m == nil || m.ShownLimit() == 0) {
				access.Unlimited[meter] = append(access.Unlimited[meter], t.Name())
			}
		}
	}
	access.AllPlans = len(barred) == 0 && len(a.plans) > 0
	access.Custom = len(barred) > 0 && a.lookupCanAllow(r, access.Plans) || slices.ContainsFunc(a.custom, func(who customer) bool {
		return !slices.Contains(access.Plans, who.own.Name()) && canUse(who)
	})
	return access
}

// An obstacle is a limit that no request of a route can fit.
type obstacle struct {
	tier        string
	limit       string // a meter's name, contract.Requests, runsLimit or modelsLimit
	has, needed uint32 // has is 0 if the tier has none
	also        int    // the entry of the route's also that has the tier, from 1; 0: it is the caller's
}

// No meter can have these names.
const (
	runsLimit   = "concurrent runs"
	modelsLimit = "any model"
)

func (o obstacle) String() string {
	switch {
	case o.limit == runsLimit:
		return fmt.Sprintf("the tier %s has none for concurrent", o.tier)
	case o.limit == modelsLimit:
		return fmt.Sprintf("the tier %s can't use any of the models", o.tier)
	case o.has == 0:
		return fmt.Sprintf("the tier %s has none for the meter %s", o.tier, o.limit)
	}
	return fmt.Sprintf("the tier %s allows %d %s where one request takes %d", o.tier, o.has, o.limit, o.needed)
}

// obstacles returns the limits that deny each of a customer's requests on a route.
func (a *audience) obstacles(r *route.Rule, who customer) []obstacle {
	if r.Unlimited || r.Respond != nil && r.Cost == 0 {
		return nil
	}
	all := slices.Concat(a.planObstacles(r, who.own), a.planObstacles(r, who.shared))
	if r.Usage != "" && len(a.Models) > 0 && !slices.ContainsFunc(a.Models, func(m Model) bool { return mayUseModel(r, &m, who) }) {
		all = append(all, obstacle{tier: who.own.Name(), limit: modelsLimit, needed: 1})
	}
	for i := range r.Also {
		if entry := &r.Also[i]; entry.AppliesTo(who.own) || entry.AppliesTo(who.shared) {
			all = append(all, a.itemObstacles(r, i)...)
		}
	}
	return all
}

// planObstacles returns the obstacles in the tier of a key, an organization or an address, which may be nil.
func (a *audience) planObstacles(r *route.Rule, t *limiter.Tier) []obstacle {
	if t == nil || t.Shadow() {
		return nil
	}
	all := a.unitObstacles(r, t, r.Price(r.Usage != "").Cost)
	if r.Run && t.Concurrent() == 0 {
		all = append(all, obstacle{tier: t.Name(), limit: runsLimit, needed: 1})
	}
	return all
}

// itemObstacles returns the obstacles in the tier of r.Also[i]. An item takes no slot unless it has some.
func (a *audience) itemObstacles(r *route.Rule, i int) []obstacle {
	t, _ := a.Policy.Tier(r.Also[i].Tier) // the configuration is valid
	if t.Shadow() {
		return nil
	}
	all := a.unitObstacles(r, t, max(1, r.Cost))
	for j := range all {
		all[j].also = i + 1
	}
	return all
}

// unitObstacles returns the obstacles in the windows and the meters of t. cost is what the windows count.
func (a *audience) unitObstacles(r *route.Rule, t *limiter.Tier, cost uint32) (all []obstacle) {
	if t.Limit() < cost {
		all = append(all, obstacle{tier: t.Name(), limit: contract.Requests, has: t.Limit(), needed: cost})
	}
	for _, name := range append(r.MeterNames(), a.OnDenial.Meter) {
		switch m, units := t.Meter(name), r.Meters[name]; {
		case t.Excludes(name) && (name != r.Usage || !a.HasFreeModel()):
			all = append(all, obstacle{tier: t.Name(), limit: name, needed: max(1, units)})
		case m != nil && m.Limit() < units:
			all = append(all, obstacle{tier: t.Name(), limit: name, has: m.Limit(), needed: units})
		}
	}
	return all
}

// mayUseModel reports whether the customer's tiers allow a model on a route, and include its meters.
func mayUseModel(r *route.Rule, m *Model, who customer) bool {
	meters := m.Meters.Names()
	if !isFree(*m) {
		meters = append(meters, r.Usage)
	}
	lacks := func(t *limiter.Tier) bool { return t != nil && !t.Shadow() && slices.ContainsFunc(meters, t.Excludes) }
	return m.IsFor(who.own.Name()) && !lacks(who.own) && !lacks(who.shared)
}

// HasFreeModel reports whether some model takes nothing from the meter in a route's usage.
func (c *Config) HasFreeModel() bool { return slices.ContainsFunc(c.Models, isFree) }

func isFree(m Model) bool { return m.Price == modelapi.Price{} }

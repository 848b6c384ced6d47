package decide

import (
	"cmp"
	"slices"
	"strings"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
)

// Several items of one call have the same count if they belong to one organization:
//
//   - Two keys add up, as members or through their companions. Their checks are merged into one. Their
//     runs each need a lease: see rounds.go.
//   - A key without limits of its own and its organization are the same request, which is charged once.
//     Their items are merged, and the larger amounts count.

// A merger says that the item at one place of a call gets the result of another.
type merger struct {
	place, into int
	role        limiter.LeaseRole // of the lease ID that a run at place gets
}

// merge merges the items that share a count. It returns those that are left to decide, and how
// the others get their results. It doesn't change all.
func (r *resolver) merge(all []resolved) (_ []resolved, mergers []merger, err error) {
	if !slices.ContainsFunc(all, func(it resolved) bool { return it.addsUp() }) {
		return all, nil, nil
	}
	var rest, organizations []resolved
	mergeInto := func(key, it *resolved) {
		mergers = append(mergers, mergeItems(key, it))
		err = cmp.Or(err, checkMerged(key, r.field(key.origin)))
	}
	for _, it := range all {
		switch key := keyWithCount(rest, it.key); {
		case it.namesOrganization():
			organizations = append(organizations, it) // they are compared with the sum of their keys
		case key != nil && it.addsUp() && it.lease == nil:
			mergeInto(key, &it)
		default:
			rest = append(rest, it)
		}
	}
	for _, it := range organizations {
		if key := keyWithCount(rest, it.key); key != nil {
			mergeInto(key, &it)
		} else {
			rest = append(rest, it)
		}
	}
	return rest, mergers, err
}

// keyWithCount returns the first item that takes a key's units from this organization, or nil.
func keyWithCount(all []resolved, organization limiter.Key) *resolved {
	for i := range all {
		if all[i].addsUp() && all[i].key == organization {
			return &all[i]
		}
	}
	return nil
}

// mergeItems makes key stand for itself and for other, which is another key or their organization.
func mergeItems(key, other *resolved) merger {
	combine := largerCost
	if other.addsUp() {
		combine = addCosts
	}
	role := limiter.Twin
	if key.lease != nil && !haveOneCost(key, other) {
		role = limiter.Bystander
	}
	if key.lease != nil && asksForMore(other, key) { // that run is the one whose real cost matters
		*key, *other = *other, *key
	}
	key.cost, key.meters = combine(key.cost, other.cost), mergeMeters(key.meters, other.meters, combine)
	key.explain, key.fingerprint = key.explain || other.explain, key.fingerprint.plus(other.fingerprint)
	if key.lease != nil {
		l := new(*key.lease)
		key.lease = l
		l.Cost, l.HasCost, l.NoSlot = uint32(key.cost), l.HasCost || other.lease.HasCost, l.NoSlot && other.lease.NoSlot
	}
	return merger{place: other.place, into: key.place, role: role}
}

// addCosts returns the sum of two costs. One above limiter.MaxCost stays above it, and doesn't overflow.
func addCosts(a, b limiter.Cost) limiter.Cost { return min(a+b, limiter.MaxCost+1) }

func largerCost(a, b limiter.Cost) limiter.Cost { return max(a, b) }

func haveOneCost(a, b *resolved) bool { return a.cost == b.cost && a.lease.HasCost == b.lease.HasCost }

func asksForMore(a, b *resolved) bool {
	if haveOneCost(a, b) {
		return len(a.meters) > len(b.meters)
	}
	return a.cost > b.cost || a.lease.HasCost && !b.lease.HasCost
}

// mergeMeters returns the meters of a and b, sorted by name. combine gives the cost of one that both have.
func mergeMeters(a, b limiter.Meters, combine func(a, b limiter.Cost) limiter.Cost) limiter.Meters {
	all := slices.Clone(a)
	for _, m := range b {
		i, found := slices.BinarySearchFunc(all, m.Name, compareName)
		if found {
			all[i].MinCost, all[i].HasMinCost = combine(minCost(&all[i]), minCost(&m)), all[i].HasMinCost || m.HasMinCost
			all[i].Cost = combine(all[i].Cost, m.Cost)
		} else {
			all = slices.Insert(all, i, m)
		}
	}
	return all
}

func compareName(m limiter.Meter, name string) int { return strings.Compare(m.Name, name) }

func minCost(m *limiter.Meter) limiter.Cost {
	if m.HasMinCost {
		return m.MinCost
	}
	return m.Cost
}

// checkMerged returns an error if an item that stands for several asks for more than one item may.
func checkMerged(it *resolved, at rpcerror.Field) error {
	if it.cost > limiter.MaxCost || slices.ContainsFunc(it.meters, func(m limiter.Meter) bool { return m.Cost > limiter.MaxCost }) {
		return at.Named("key").OutOfRange("shares its organization's limits with other keys in the call, "+
			"and their costs add up to more than %d", limiter.MaxCost)
	}
	return CheckMeterCount(at, len(it.meters))
}

// spread gives the merged items their results.
func spread(sealer *limiter.Sealer, mergers []merger, results []Result) {
	for _, m := range mergers {
		r := results[m.into]
		r.Meters = slices.Clone(r.Meters)
		if r.Lease != nil {
			r.Lease = new(*r.Lease)
			r.Lease.ID = sealer.Share(r.Lease.ID, m.role)
		}
		results[m.place] = r
	}
}

// EachOfRequest is Each for the checks of a single request, as Envoy sends them. If they name a key and
// also its organization, the organization is charged once.
func (c *Call) EachOfRequest(items []Item, results []Result) (err error) {
	c.ofOneRequest = true
	if len(items) < 2 || !c.mayNameCustomer(items) {
		err = c.Each(items, results)
	} else {
		err = c.eachWithOrganizations(items, results)
	}
	if err == nil {
		c.recordOfOneRequest(results)
		alignEarlyRetries(results)
	}
	return err
}

// mayNameCustomer reports whether one of the items may be an organization, or a sponsor of the others.
func (c *Call) mayNameCustomer(items []Item) bool {
	maySponsor := c.rules.coverage != limiter.KnowsNone && items[0].Rule == nil && len(items) <= limiter.MaxTogether
	return maySponsor || slices.ContainsFunc(items, Item.namesOrganization)
}

// eachWithOrganizations is Each for items that it resolves together.
func (c *Call) eachWithOrganizations(items []Item, results []Result) error {
	if err := cmp.Or(c.setLength(len(items)), c.admit(items)); err != nil {
		return err
	}
	if c.ctx.Err() != nil {
		return c.expired(false)
	}
	all := make([]resolved, len(items))
	clear(results)
	c.resolveTogether(all, items, func(place int, err error) bool {
		all[place], results[place].Err = resolved{}, err
		return true
	})
	mergers := c.resolver.absorbOrganizations(all)
	for i := range all {
		if !all[i].isAbsorbed {
			c.decideHere(&all[i], &items[i], &results[i], c.now, c.wall)
		}
	}
	defer c.noteDenials(items, results)
	err := c.FinishEach(results)
	spread(c.service.Sealer, mergers, results)
	for _, m := range mergers {
		results[m.place].WouldDeny = nil // it is counted once, for the key
	}
	return err
}

package decide

import (
	"cmp"
	"slices"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/metrics"
)

// Together decides 1 to limiter.MaxTogether items of different keys, all checks or all runs: each takes its units and its slot,
// or none takes anything. results must be as long as items. The result at an item's index says what its own key and that key's
// organization allow, so it may say allowed although another key denied; VerdictOfAll gives the verdict of all. Together blocks until shortly after the
// Deadline at most. The first item that is wrong or was not decided makes it return an error, and no result may be used then. The
// caller still ends the call.
func (c *Call) Together(items []Item, results []Result) error {
	if c.ctx.Err() != nil {
		return c.expired(false)
	}
	if err := c.checkTogether(items); err != nil {
		return err
	}
	c.items, c.resolver.countsAny = len(items), slices.ContainsFunc(items, Item.counts)
	if err := c.admit(items); err != nil {
		return err
	}
	if c.ctx.Err() != nil { // the caller left while the call waited
		return c.expired(false)
	}
	var room [limiter.MaxTogether]resolved
	all := room[:len(items)]
	var err error
	c.resolveTogether(all, items, func(_ int, first error) bool {
		err = first
		return false
	})
	if err = cmp.Or(err, c.resolver.checkOrganizationsDiffer(all)); err != nil {
		return err
	}
	noteOrganizations(all)
	bindOrganizations(all)
	if err := c.resolver.raiseOrganizations(all); err != nil {
		return err
	}
	for i := range items {
		all = c.resolver.appendCompanions(all, i)
	}
	defer c.noteDenials(items, results)
	return c.decideCounts(all, results)
}

// decideCounts is the rest of Together. all has its items, and after them their companions.
func (c *Call) decideCounts(all []resolved, results []Result) error {
	merged, mergers, err := c.resolver.merge(all)
	if err != nil {
		return err
	}
	ofCounts := results
	if len(all) > len(results) {
		ofCounts = make([]Result, len(all))
	}
	forwarded, err := c.decideTogether(merged, ofCounts)
	if err != nil {
		return err
	}
	c.recordTogether(merged, ofCounts, &Item{}, decidedBy{wall: c.service.Now(), other: forwarded})
	spread(c.service.Sealer, mergers, ofCounts)
	pairLeases(c.service.Sealer, all, ofCounts)
	alignEarlyRetries(ofCounts)
	for i := len(results); i < len(all); i++ {
		if all[i].hasOnlyQuotas {
			joinWindows(&ofCounts[all[i].origin], &ofCounts[i])
		}
	}
	for i := len(results); i < len(all); i++ {
		ofCounts[all[i].origin].fold(&ofCounts[i], c.service.Sealer)
	}
	if len(all) > len(results) {
		copy(results, ofCounts)
	}
	return nil
}

// resolveTogether resolves each item into the same index of all, and waits for lookups. It passes each
// error to failed, and stops unless that returns true.
func (c *Call) resolveTogether(all []resolved, items []Item, failed func(place int, err error) bool) {
	for _, organizations := range [...]bool{false, true} { // an organization may get its plan from one of the keys
		for i := range all {
			if c.resolver.isOrganization(&items[i]) != organizations {
				continue
			}
			if err := c.resolve(&all[i], &items[i], i, all); err != nil && !failed(i, err) {
				return
			}
		}
		for i := range all {
			if err := c.finishResolving(&all[i]); err != nil && !failed(i, err) {
				return
			}
		}
	}
	c.resolver.assignSponsor(all)
}

// checkOrganizationsDiffer returns an error if two items name one organization, which a gateway can do in two ways.
func (r *resolver) checkOrganizationsDiffer(all []resolved) error {
	for i := range all {
		isTwin := func(other resolved) bool { return other.namesOrganization() && other.key == all[i].key }
		if twin := slices.IndexFunc(all[:i], isTwin); twin >= 0 && all[i].namesOrganization() {
			return r.field(i).Named("key").OutOfRange("is also that of %s[%d]: each item must have another", r.list, twin)
		}
	}
	return nil
}

// noteOrganizations makes a gateway's key the subject of its denials if the call names an organization.
// The node takes only the status from its own lookup of such a key.
func noteOrganizations(all []resolved) {
	if !slices.ContainsFunc(all, func(it resolved) bool { return it.namesOrganization() }) {
		return
	}
	for i := range all {
		if it := &all[i]; it.plan.IsLookedUp() && it.subject == contract.NoSubject {
			it.subject = contract.KeySubject
		}
	}
}

// pairLeases sets the PairedID of each organization's lease that is settled like that of the first run.
func pairLeases(sealer *limiter.Sealer, all []resolved, results []Result) {
	first := results[0].Lease
	if first == nil || first.ID == "" || all[0].addsOrganization { // an ID has no room for another organization
		return
	}
	for i := 1; i < len(all); i++ {
		switch it, l := &all[i], results[i].Lease; {
		case !it.namesOrganization() || it.lease.RunID != all[0].lease.RunID || !haveOneCost(it, &all[0]):
		case it.key == all[0].key:
			l.PairedID = sealer.Share(first.ID, limiter.Owner)
		case !all[0].isMember() && it.lease.NoSlot == all[0].lease.NoSlot:
			l.PairedID = sealer.Pair(first.ID, l.ID)
		}
	}
}

// recordTogether records the results of items that were decided together, at the place of each.
func (c *Call) recordTogether(all []resolved, results []Result, item *Item, by decidedBy) {
	passes := func(it *resolved) bool {
		passes, _, _ := results[it.place].Verdict()
		return passes || it.isShadowedCheck()
	}
	denied := false
	for i := range all {
		denied = denied || !passes(&all[i])
	}
	for i := range all {
		it, r := &all[i], &results[all[i].place]
		if l := r.Lease; l != nil && denied {
			l.ID, l.ExpiresIn, l.Joined = "", 0, false
		}
		by.overruled = denied && passes(it)
		c.record(it, item, r, by)
	}
}

// checkTogether returns an error if there are no items or more than limiter.MaxTogether, or if one has the key of an earlier one.
// An API key and an organization of the same name are two keys. Items with a Rule are not compared.
func (c *Call) checkTogether(items []Item) error {
	like := metrics.CheckAll // also for rules, whose call counts as a batch
	if c.method == metrics.AcquireAll {
		like = c.method
	}
	if err := CheckLength(like, len(items)); err != nil {
		return err
	}
	for i, item := range items {
		for j, other := range items[:i] {
			if item.Rule == nil && item.Key == other.Key && item.namesOrganization() == other.namesOrganization() {
				return c.field(i).Named("key").OutOfRange("is also that of %s[%d]: each item must have another", c.list, j)
			}
		}
	}
	return nil
}

// decideTogether has all items decided as one, all checks or all runs, and sets the result at the place of each without recording
// them. It may block for other nodes. If the policy refuses one key, the others take nothing. forwarded says that another node
// has decided one at least. After an error no result may be used. all has one item at least.
func (c *Call) decideTogether(all []resolved, results []Result) (forwarded bool, err error) {
	peek := slices.ContainsFunc(all, func(it resolved) bool { return it.refused != limiter.ReasonNone }) // then the others take nothing either
	first := -1                                                                                          // the place of the first item that is not refused
	for i := range all {
		it, r := &all[i], &results[all[i].place]
		if *r, it.peek = (Result{}), peek; it.refused != limiter.ReasonNone {
			it.refuse(r)
		} else if first < 0 {
			first = it.place
		}
	}
	if first >= 0 && all[0].lease == nil {
		if c.prefetch(all); c.checkHere(all, results, c.now) {
			if !c.isPermitted(results[first].Permit) && !c.confirm(results) {
				return false, paused()
			}
			return false, nil
		}
	}
	for i := range all {
		if all[i].refused == limiter.ReasonNone {
			c.addDeferred(&all[i])
		}
	}
	forwarded = c.ask(results, true)
	for i := range all {
		if err := results[all[i].place].Err; err != nil {
			return false, err
		}
	}
	return forwarded, nil
}

// checkHere has this node's table decide together the checks that are not refused, of which there must
// be one, and sets the result at the place of each. If the table can't decide them all, it changes
// nothing and returns false. The caller records the results, and checks their permit.
func (c *Call) checkHere(all []resolved, results []Result, now limiter.Instant) (decided bool) {
	checks := make([]limiter.KeyCheck, 0, len(all))
	for i := range all {
		it := &all[i]
		if it.refused != limiter.ReasonNone {
			continue
		}
		check := limiter.KeyCheck{
			Key: it.key, Tier: it.tier, Cost: it.cost, Peek: it.peek, Explain: it.explain, ID: it.checkID(), Sponsor: it.sponsor,
		}
		if len(it.meters) > 0 {
			check.Meters = new(it.meters) // a pointer into all would move the caller's items to the heap
		}
		checks = append(checks, check)
	}
	decisions, _ := c.service.Cluster.CheckAll(checks, now)
	if decisions[0].Exactness == limiter.Undecided {
		return false
	}
	for i := range all {
		if it := &all[i]; it.refused == limiter.ReasonNone {
			d := &decisions[0]
			results[it.place] = Result{Decision: d.Decision, Windows: d.Windows, Meters: it.meters, partition: it.key.Partition}
			decisions = decisions[1:]
		}
	}
	return true
}

package sim

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// todayTiersOf returns the tier of each policy, with windows as long as per. No run is denied a slot.
func todayTiersOf(per time.Duration) map[policy]*limiter.Tier {
	windows := []limiter.Window{{Limit: limit, Per: per}}
	tiers := make(map[policy]*limiter.Tier)
	for _, p := range policies {
		spec := limiter.TierSpec{Name: p.tier, Windows: windows, Concurrent: limiter.MaxConcurrent}
		for m, name := range meterNames {
			if p.meters[m] {
				spec.Meters = append(spec.Meters, limiter.MeterSpec{Name: name, Windows: windows})
			}
		}
		tier, err := limiter.NewTier(spec)
		if err != nil {
			panic(err) // of constants
		}
		tiers[p] = tier
	}
	return tiers
}

// todayTiers are shared by all worlds, as tiers are immutable.
var todayTiers = todayTiersOf(window)

// todayTierAt returns the tier with this name in the present policy of a node, or nil.
func todayTierAt(n *node, name string) *limiter.Tier {
	if name != n.policy.tier {
		return todayKindTiers[name]
	}
	return todayTiers[n.policy]
}

// todayKindTiers are the tiers of kindClients, by their Refs.
var todayKindTiers = func() map[string]*limiter.Tier {
	refill := limiter.Rate{Units: 1, Per: refillTime}
	bucket, err1 := limiter.NewTier(limiter.TierSpec{Name: "bucket", Windows: []limiter.Window{refill.Bucket(burst)}, Kind: limiter.Kind{Refill: refill}})
	fixed, err2 := limiter.NewTier(limiter.TierSpec{Name: "fixed", Windows: []limiter.Window{{Limit: fixedLimit, Per: fixedPeriod}}, Kind: limiter.Kind{Fixed: true}})
	if err1 != nil || err2 != nil {
		panic("a tier of constants is invalid")
	}
	return map[string]*limiter.Tier{"bucket": bucket, "fixed": fixed}
}()

// todayMeters returns the meters that a call names.
func todayMeters(c costs) (meters limiter.Meters) {
	for m, cost := range c {
		if cost != unnamed {
			meters = append(meters, limiter.Meter{Name: meterNames[m], Cost: limiter.Cost(cost)})
		}
	}
	return meters
}

// todayRefOf returns what names the lease of a request to a limiter.Table.
func todayRefOf(r request, nonce uint64) limiter.LeaseRef {
	ref := todayRef(r.key, r.id, nonce)
	ref.NoSlot = r.noSlot
	return ref
}

func (e todayEngine) acquireMeters(r request, now instant) (v decision, denied meterSet) {
	meters := todayMeters(r.costs)
	g, err := e.Acquire(&limiter.Acquisition{
		Key: todayKey(r.key), Tier: todayTierAt(e.node, r.tier), Run: limiter.RunHashOf(r.id, 0), TTL: r.ttl, Nonce: r.id,
		NoSlot: r.noSlot, Meters: &meters,
	}, limiter.Instant(now))
	for _, m := range meters {
		denied[slices.Index(meterNames[:], m.Name)] = m.Reason == limiter.ReasonRateLimited
	}
	return todayGrant(g, err), denied
}

func (e todayEngine) renewMeters(r request, nonce uint64, now instant) decision {
	_, err := e.Renew(todayRefOf(r, nonce), r.ttl, todayTierAt(e.node, r.tier), limiter.Instant(now))
	return e.decision(r.key, err == nil, err)
}

func (e todayEngine) settleMeters(r request, nonce uint64, used costs, now instant) (v decision, counted bool) {
	released, counted, err := e.SettleMeters(todayRefOf(r, nonce), nil, todayMeters(used), limiter.Instant(now))
	return e.decision(r.key, released, err), counted
}

func (e todayEngine) isAdopted(k key, nonce uint64, now instant) bool {
	state, _ := e.Inspect(todayKey(k), limiter.Instant(now))
	return slices.ContainsFunc(state.Leases, func(l limiter.Lease) bool { return l.Nonce == nonce && l.Adopted })
}

func (e todayEngine) inspectMeter(k key, now instant) (units, reserved int) {
	state, _ := e.Inspect(todayKey(k), limiter.Instant(now))
	for _, entry := range state.History {
		units += int(entry.Units)
	}
	return units, int(state.Reserved)
}

func (e todayEngine) keys() int { return e.Keys() }

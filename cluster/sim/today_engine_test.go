package sim

import (
	"errors"
	"time"

	"github.com/overten/sluice/limiter"
)

// todayEngine is the store that real nodes have, a limiter.Table, with one tier for all keys that use no meters.
type todayEngine struct {
	*limiter.Table
	tier *limiter.Tier
	node *node
}

// todayEngineOf returns an empty engine for a node. It calls wake when there are changes to replicate.
func todayEngineOf(n *node, wake func()) todayEngine {
	w := n.w
	table, err1 := limiter.NewTable(limiter.Config{
		Partitions: w.partitions, MaxKeys: w.meters.maxKeys, Shared: true, MaxBehind: maxUntaken, Wake: wake,
		Tier: func(ref string) *limiter.Tier { return todayTierAt(n, ref) },
	})
	tier, err2 := limiter.NewTier(limiter.TierSpec{Name: "sim", Windows: []limiter.Window{{Limit: limit, Per: w.window}}, Concurrent: runLimit})
	if err := errors.Join(err1, err2); err != nil {
		panic(err) // of constants
	}
	return todayEngine{table, tier, n}
}

// todayKey returns the key as a limiter.Table knows it.
func todayKey(k key) limiter.Key {
	if owner, m, ok := k.asMeter(); ok {
		return todayKey(owner).Meter(meterNames[m])
	}
	return limiter.Key{Partition: limiter.PartitionID(k.p), ID: limiter.IdentityOf(uint64(k.n)+1, uint64(k.n)<<56)}
}

// todayRef returns what names a lease to a limiter.Table.
func todayRef(k key, run, nonce uint64) limiter.LeaseRef {
	return limiter.LeaseRef{Key: todayKey(k), Run: limiter.RunHashOf(run, 0), Nonce: nonce}
}

func (e todayEngine) check(k key, _ uint64, now instant) decision {
	d := e.Check(todayKey(k), e.tier, 1, limiter.Instant(now))
	return decision{decided: d.Exactness != limiter.Undecided, ok: d.Allowed, full: d.Reason == limiter.ReasonTableFull, permit: instant(d.Permit)}
}

// acquire grants a run a lease whose nonce ends with serial, or returns the live one that it has.
func (e todayEngine) acquire(k key, run, serial uint64, ttl time.Duration, now instant) decision {
	g, err := e.Acquire(&limiter.Acquisition{Key: todayKey(k), Tier: e.tier, Run: limiter.RunHashOf(run, 0), TTL: ttl, Nonce: serial}, limiter.Instant(now))
	return todayGrant(g, err)
}

func (e todayEngine) renew(k key, run, nonce uint64, ttl time.Duration, now instant) decision {
	_, err := e.Renew(todayRef(k, run, nonce), ttl, e.tier, limiter.Instant(now))
	return e.decision(k, err == nil, err)
}

func (e todayEngine) release(k key, run, nonce uint64, now instant) decision {
	ok, _, err := e.SettleMeters(todayRef(k, run, nonce), nil, nil, limiter.Instant(now))
	return e.decision(k, ok, err)
}

func (e todayEngine) reserve(k key, run, serial uint64, units int, ttl time.Duration, now instant) decision {
	cost := limiter.Cost(units)
	g, err := e.Acquire(&limiter.Acquisition{
		Key: todayKey(k), Tier: e.tier, Run: limiter.RunHashOf(run, 0), TTL: ttl, Nonce: serial, Cost: &cost, NoSlot: true,
	}, limiter.Instant(now))
	return todayGrant(g, err)
}

func (e todayEngine) settle(k key, run, nonce uint64, cost int, now instant) (v decision, settled bool) {
	of, real := todayRef(k, run, nonce), limiter.Cost(cost)
	of.NoSlot = true
	ok, settled, err := e.SettleMeters(of, &real, nil, limiter.Instant(now))
	return e.decision(k, ok, err), settled
}

// todayGrant returns the result of an Acquire.
func todayGrant(g limiter.Grant, err error) decision {
	return decision{decided: err == nil, ok: g.Granted, full: g.Reason == limiter.ReasonTableFull, permit: instant(g.Permit), nonce: g.Nonce}
}

// decision returns the result of a Renew or Release with that error.
func (e todayEngine) decision(k key, ok bool, err error) decision {
	until, _ := e.permitOf(k.p)
	return decision{decided: !errors.Is(err, limiter.ErrUndecided), ok: ok, permit: until}
}

func (e todayEngine) permitOf(p partitionID) (instant, uint64) {
	until, last := e.PermitOf(limiter.PartitionID(p))
	return instant(until), last
}

func (e todayEngine) tick() {
	if e.node.w.meters.enabled {
		e.Sweep(limiter.Instant(e.node.local()), 4)
	}
}

func (e todayEngine) save(p partitionID) []byte { return e.saveLater(p)() }

func (e todayEngine) saveLater(p partitionID) func() []byte {
	c, _ := e.Capture(limiter.PartitionID(p), limiter.Scope{})
	return func() []byte { return c.AppendTo(nil) }
}

// liveLeases returns the nonces of a key's live leases, without reservations.
func (e todayEngine) liveLeases(k key, now instant) (nonces []uint64) {
	state, _ := e.Inspect(todayKey(k), limiter.Instant(now))
	for _, l := range state.Leases {
		if !l.NoSlot {
			nonces = append(nonces, l.Nonce)
		}
	}
	return nonces
}

// units returns how many units of a key the table counts.
func (e todayEngine) units(k key, now instant) int {
	units, _ := e.inspectMeter(k, now)
	return units
}

// isMissing returns false: a limiter.Table does not know which unit came from which request.
func (e todayEngine) isMissing(key, uint64) bool { return false }

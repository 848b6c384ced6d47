package sim

import (
	"errors"
	"time"

	"github.com/overten/sluice/limiter"
)

// engine is the store that real nodes have, a limiter.Table, with one tier for all keys.
type engine struct {
	*limiter.Table
	tier *limiter.Tier // of every key
}

// newEngine returns an empty engine whose keys have one window, as long as per. It calls wake when there are
// changes to replicate. States are copied key by key, one a tick, or when somebody needs them.
func newEngine(partitions int, per time.Duration, wake func()) engine {
	table, err1 := limiter.NewTable(limiter.Config{Partitions: partitions, MaxKeys: 1000, Shared: true, MaxBehind: maxUntaken, Wake: wake, StepKeys: 1})
	tier, err2 := limiter.NewTier(limiter.TierSpec{Name: "sim", Windows: []limiter.Window{{Limit: limit, Per: per}}, Concurrent: runLimit})
	if err := errors.Join(err1, err2); err != nil {
		panic(err) // of constants
	}
	return engine{table, tier}
}

// hashed returns the key as a limiter.Table knows it.
func (k key) hashed() limiter.Key {
	return limiter.Key{Partition: k.p, ID: limiter.IdentityOf(uint64(k.n)+1, uint64(k.n)<<56)}
}

// ref returns what names a lease to a limiter.Table.
func ref(k key, run, nonce uint64) limiter.LeaseRef {
	return limiter.LeaseRef{Key: k.hashed(), Run: limiter.RunHashOf(run, 0), Nonce: nonce}
}

func (e engine) check(k key, _ uint64, now limiter.Instant) decision {
	d := e.Check(k.hashed(), e.tier, 1, now)
	return decision{decided: d.Exactness != limiter.Undecided, ok: d.Allowed, permit: d.Permit}
}

// acquire grants a run a lease whose nonce ends with serial, or returns the live one that it has.
func (e engine) acquire(k key, run, serial uint64, ttl time.Duration, now limiter.Instant) decision {
	g, err := e.Acquire(&limiter.Acquisition{Key: k.hashed(), Tier: e.tier, Run: limiter.RunHashOf(run, 0), TTL: ttl, Nonce: serial}, now)
	return decision{decided: err == nil, ok: g.Granted, permit: g.Permit, nonce: g.Nonce}
}

func (e engine) renew(k key, run, nonce uint64, ttl time.Duration, now limiter.Instant) decision {
	_, err := e.Renew(ref(k, run, nonce), ttl, e.tier, now)
	return e.decision(k, err == nil, err)
}

func (e engine) release(k key, run, nonce uint64, now limiter.Instant) decision {
	ok, err := e.Release(ref(k, run, nonce), now)
	return e.decision(k, ok, err)
}

// reserve grants a reservation of so many units, or returns the live one that it has.
func (e engine) reserve(k key, run, serial uint64, units int, ttl time.Duration, now limiter.Instant) decision {
	cost := limiter.Cost(units)
	g, err := e.Acquire(&limiter.Acquisition{
		Key: k.hashed(), Tier: e.tier, Run: limiter.RunHashOf(run, 0), TTL: ttl, Nonce: serial, Cost: &cost, NoSlot: true,
	}, now)
	return decision{decided: err == nil, ok: g.Granted, permit: g.Permit, nonce: g.Nonce}
}

// settle ends a reservation, and says what it has cost. settled reports whether that counts, and ok whether this call did it.
func (e engine) settle(k key, run, nonce uint64, cost int, now limiter.Instant) (v decision, settled bool) {
	of, real := ref(k, run, nonce), limiter.Cost(cost)
	of.NoSlot = true
	ok, settled, err := e.Settle(of, &real, now)
	return e.decision(k, ok, err), settled
}

// decision returns the result of a Renew or Release with that error.
func (e engine) decision(k key, ok bool, err error) decision {
	until, _ := e.PermitOf(k.p)
	return decision{decided: !errors.Is(err, limiter.ErrUndecided), ok: ok, permit: until}
}

func (e engine) permitOf(p limiter.PartitionID) (limiter.Instant, uint64) { return e.PermitOf(p) }

// liveLeases returns the nonces of a key's live leases, without reservations.
func (e engine) liveLeases(k key, now limiter.Instant) (nonces []uint64) {
	state, _ := e.Inspect(k.hashed(), now)
	for _, l := range state.Leases {
		if !l.NoSlot {
			nonces = append(nonces, l.Nonce)
		}
	}
	return nonces
}

// units returns how many units of a key the table counts.
func (e engine) units(k key, now limiter.Instant) (n int) {
	state, _ := e.Inspect(k.hashed(), now)
	for _, entry := range state.History {
		n += int(entry.Units)
	}
	return n
}

// isMissing returns false: a limiter.Table does not know which unit came from which request.
func (e engine) isMissing(key, uint64) bool { return false }

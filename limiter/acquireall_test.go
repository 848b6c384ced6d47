package limiter

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// leaseModel does naively what a table does for acquisitions of several keys.
type leaseModel struct {
	togetherModel
	leases  [9][]*oracleLease // of each key, those that were released included
	maxKeys int
}

// live returns the leases of a key that are live at now, and how many slots they take.
func (m *leaseModel) live(key int, now Instant) (live []*oracleLease, slots uint32) {
	for _, l := range m.leases[key] {
		if l.expiry > now && !l.released {
			if live = append(live, l); !l.ref.NoSlot {
				slots++
			}
		}
	}
	return live, slots
}

// known reports whether the table must have a record of the key.
func (m *leaseModel) known(key int, now Instant) bool {
	for _, l := range m.leases[key] {
		if l.expiry > now {
			return true
		}
	}
	return m.keys[key].counts(now)
}

// records returns how many records the table must have.
func (m *leaseModel) records(now Instant) (n int) {
	for key := range m.keys {
		if m.known(key, now) {
			n++
		}
	}
	return n
}

// acquire is what the key of an acquisition says to it. again is the lease that its run has already.
func (m *leaseModel) acquire(key int, a *Acquisition, now Instant) (g Grant, again *oracleLease, err error) {
	live, slots := m.live(key, now)
	o := &m.keys[key]
	g = Grant{Exactness: Exact, Limit: a.Tier.Concurrent(), InUse: slots, Permit: forEver}
	for _, l := range live {
		if l.ref.Run == a.Run && l.ref.NoSlot == a.NoSlot {
			if l.tier != a.Tier.Name() {
				return Grant{Permit: forEver}, nil, ErrConflict
			}
			again = l
		}
	}
	for _, l := range live {
		if l.uncounted && !l.ref.NoSlot && a.Tier.Shadow() {
			slots--
		}
	}
	if again == nil && !a.NoSlot && slots >= g.Limit {
		g.Reason = ReasonConcurrencyLimited
	}
	if a.Cost != nil {
		d := o.decide(a.Tier, int(*a.Cost), now)
		switch {
		case again != nil:
			d.Allowed, d.Reason, d.RetryAfter = true, ReasonNone, 0
		case !a.NoSlot && g.Limit == 0:
			d.Allowed, d.Reason, d.RetryAfter = false, ReasonConcurrencyLimited, 0
		case g.Reason != ReasonNone && d.Allowed:
			d.Allowed, d.Reason = false, ReasonConcurrencyLimited
		case d.Reason != ReasonNone:
			g.Reason = d.Reason
		}
		o.report(a.Tier, now, &d)
		d.EarlyRetryAfter = o.earlyRetry(a.Tier, int(*a.Cost), d, live, now)
		g.Decision = d
	}
	g.Granted = again != nil || g.Reason == ReasonNone || a.Tier.Shadow()
	return g, again, nil
}

// acquireAll is Table.AcquireAll.
func (m *leaseModel) acquireAll(keys []int, all []Acquisition, now Instant) (grants []KeyGrant, granted bool) {
	grants, granted = make([]KeyGrant, len(all)), true
	again := make([]*oracleLease, len(all))
	unstored := make([]bool, len(all))
	records, wouldDeny := m.records(now), false
	for i := range all {
		grants[i].Grant, again[i], grants[i].Err = m.acquire(keys[i], &all[i], now)
		granted = granted && grants[i].Granted && !all[i].Peek
		wouldDeny = wouldDeny || grants[i].Reason != ReasonNone
	}
	for i := range all {
		a := &all[i]
		if !granted || a.takesNothing() || m.known(keys[i], now) {
			continue
		}
		switch {
		case records < m.maxKeys:
			records++
		case a.Tier.Shadow():
			unstored[i] = true
		default:
			grants[i].Grant, granted = a.tableFull(grants[i].InUse), false
			grants[i].Permit = forEver
		}
	}
	for i := range all {
		a, g, o := &all[i], &grants[i].Grant, &m.keys[keys[i]]
		if !g.Granted {
			g.Decision.Permit = forEver
			continue
		}
		if granted && unstored[i] {
			if !a.NoSlot {
				g.InUse++
			}
		} else if granted && again[i] == nil && !a.takesNothing() {
			l := &oracleLease{ref: LeaseRef{Key: a.Key, Run: a.Run, Nonce: a.Nonce, NoSlot: a.NoSlot}, tier: a.Tier.Name(), acquired: now, expiry: now.Add(a.TTL)}
			if l.uncounted = wouldDeny && a.Tier.Shadow(); a.Cost != nil && *a.Cost > 0 && !l.uncounted {
				l.units, l.quantum, l.kept = int(*a.Cost), quantumOf(a.Tier), o.retention
				l.estimated = a.NoSlot
				returnable := l.units
				live, _ := m.live(keys[i], now)
				for _, other := range live {
					if !other.reset {
						returnable += other.units
					}
				}
				l.reset = returnable > maxReturnable // beyond that a lease keeps its units
				o.admit(a.Tier, l.units, now)
				o.report(a.Tier, now, &g.Decision)
			}
			m.leases[keys[i]] = append(m.leases[keys[i]], l)
			_, g.InUse = m.live(keys[i], now)
		}
		if a.Cost != nil {
			a.Tier.Shade(&g.Decision)
		}
		g.Decision.Permit = forEver
	}
	return grants, granted
}

// someAcquisitions returns acquisitions for different keys that come together, the first after its gap.
func someAcquisitions(r *rand.Rand) (keys []int, all []Acquisition, gap time.Duration) {
	together := someSteps(r)
	for _, s := range together {
		a := Acquisition{
			Key: togetherTestKey(s.key), Tier: s.tier, Run: RunHash{uint64(r.IntN(4)), 1}, TTL: MinTTL + time.Duration(r.Int64N(int64(MaxTTL-MinTTL))),
			Nonce: r.Uint64(), NoSlot: r.IntN(2) == 0, Peek: r.IntN(16) == 0,
		}
		if a.NoSlot || r.IntN(3) > 0 {
			a.Cost = new(Cost(s.cost))
		}
		keys, all = append(keys, s.key), append(all, a)
	}
	return keys, all, together[0].gap
}

// Acquisitions for several keys get the same answers as from a naive model, in which all get their leases or none does.
// Between them runs end, and say what they really cost.
func TestAcquireAllEqualsTheOracle(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	const runs, stepsOfRun = 500, 250
	var grantedCalls, denied, full, conflicts int
	for run := range uint64(runs) {
		r := rand.New(rand.NewPCG(run, 2))
		m := leaseModel{maxKeys: 100}
		if run%4 == 3 {
			m.maxKeys = 5
		}
		table, err := NewTable(Config{Partitions: 4, MaxKeys: m.maxKeys, LargestLimit: MaxLimit})
		if err != nil {
			t.Fatal(err)
		}
		table.SetPeriods(everyPeriod())
		now := Instant(time.Hour)
		for n := range stepsOfRun {
			keys, all, gap := someAcquisitions(r)
			now = now.Add(gap)
			table.Sweep(now, 1<<20)
			if known := m.records(now); table.Keys() != known {
				t.Fatalf("run %d, call %d: the table has %d keys, want %d", run, n, table.Keys(), known)
			}
			want, wantGranted := m.acquireAll(keys, all, now)
			got, gotGranted := table.AcquireAll(all, now)
			for i := range all {
				got[i].Nonce, got[i].ExpiresIn, got[i].FreesIn = 0, 0, 0
				if got[i].Grant != want[i].Grant || !errors.Is(got[i].Err, want[i].Err) || gotGranted != wantGranted {
					t.Fatalf("run %d, call %d: key %d, %s, %+v at %d of %d keys:\n got %+v, all %v\nwant %+v, all %v",
						run, n, keys[i], all[i].Tier.Name(), all[i], now, len(keys), got[i], gotGranted, want[i], wantGranted)
				}
				if want[i].Reason == ReasonTableFull {
					full++
				}
				if want[i].Err != nil {
					conflicts++
				}
			}
			if gotGranted {
				grantedCalls++
			} else {
				denied++
			}
			for range r.IntN(3) {
				m.settleOne(t, table, r, now)
			}
		}
	}
	t.Logf("%d calls were granted, %d denied; %d times the table was full, and %d times a run had another tier", grantedCalls, denied, full, conflicts)
	if min(grantedCalls, denied) < runs*stepsOfRun/10 || min(full, conflicts) < 100 {
		t.Error("the test compares little")
	}
}

// settleOne ends a run in the table and in the model.
func (m *leaseModel) settleOne(t *testing.T, table *Table, r *rand.Rand, now Instant) {
	t.Helper()
	key := r.IntN(len(m.keys))
	live, _ := m.live(key, now)
	if len(live) == 0 {
		return
	}
	l := live[r.IntN(len(live))]
	cost := r.IntN(l.units + 1)
	released, settled, err := table.SettleMeters(l.ref, new(Cost(cost)), nil, now)
	if !released || !settled || err != nil {
		t.Fatalf("a live lease was settled: %v, %v, %v", released, settled, err)
	}
	l.released = true
	if l.kept > 0 {
		m.keys[key].settle(l, cost, now)
	}
}

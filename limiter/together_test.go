package limiter

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// shadowTiers are stepTiers that deny nothing.
var shadowTiers = func() []*Tier {
	tiers := make([]*Tier, len(stepTiers))
	for i, t := range stepTiers {
		spec := t.spec
		spec.Shadow = true
		tiers[i], _ = NewTier(spec)
	}
	return tiers
}()

// togetherModel does naively what a table does for calls over several keys.
type togetherModel struct {
	keys     [9]oracle
	maxKeys  int
	whenFull WhenFull
}

func togetherTestKey(n int) Key { return Key{PartitionID(n % 4), Identity{uint64(n), uint64(n) << 59}} }

// known returns how many keys have a history at now.
func (m *togetherModel) known(now Instant) (n int) {
	for i := range m.keys {
		if m.keys[i].counts(now) {
			n++
		}
	}
	return n
}

// counts reports whether the key has hits that count at now for any window that it had to serve.
func (o *oracle) counts(now Instant) bool { return len(o.hits) > 0 && o.used(o.retention, now) > 0 }

// checkAll is Table.CheckAll for a table that is Closed or Open.
func (m *togetherModel) checkAll(steps []step, now Instant) (decisions []Decision, allowed bool) {
	allowed = true
	known := m.known(now)
	decisions = make([]Decision, len(steps))
	for i, s := range steps {
		decisions[i] = m.keys[s.key].decide(s.tier, s.cost, now)
		allowed = allowed && (decisions[i].Allowed || s.tier.Shadow())
	}
	wouldDeny := slices.ContainsFunc(decisions, func(d Decision) bool { return !d.Allowed })
	full := make([]bool, len(steps))
	for i, s := range steps {
		if !allowed || wouldDeny && s.tier.Shadow() || s.cost == 0 || !decisions[i].Allowed || m.keys[s.key].counts(now) {
			continue
		}
		if known++; known <= m.maxKeys {
			continue
		}
		known--
		full[i] = true
		decisions[i] = Decision{Exactness: Degraded, Allowed: m.whenFull == Open, Permit: forEver}
		allowed = m.whenFull == Open || s.tier.Shadow()
	}
	for i, s := range steps {
		d := &decisions[i]
		if allowed && d.Allowed && s.cost > 0 && !full[i] && !(wouldDeny && s.tier.Shadow()) {
			m.keys[s.key].admit(s.tier, s.cost, now)
		}
		m.keys[s.key].report(s.tier, now, d)
		if full[i] && !d.Allowed {
			d.Reason, d.Remaining = ReasonTableFull, 0
		}
	}
	return decisions, allowed
}

// someSteps returns requests for different keys that come together, the first after its gap.
func someSteps(r *rand.Rand) []step {
	data := make([]byte, stepBytes*(1+r.IntN(5)))
	for i := range data {
		data[i] = byte(r.Uint32())
	}
	var together []step
	taken := map[int]bool{}
	for _, s := range steps(data) {
		if s.key += 3 * r.IntN(3); taken[s.key] {
			continue
		}
		taken[s.key] = true
		if r.IntN(6) == 0 {
			for i, t := range stepTiers {
				if t == s.tier {
					s.tier = shadowTiers[i]
				}
			}
		}
		together = append(together, s)
	}
	return together
}

// Calls over several keys get the same answers as from a naive model, in which all keys are counted or none is.
func TestCheckAllEqualsTheOracle(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	const runs, stepsOfRun = 400, 300
	var allowed, denied int
	for run := range uint64(runs) {
		r := rand.New(rand.NewPCG(run, 1))
		m := togetherModel{maxKeys: 100, whenFull: WhenFull(run % 2)}
		if run%4 > 1 {
			m.maxKeys = 5
		}
		table, err := NewTable(Config{Partitions: 4, MaxKeys: m.maxKeys, WhenFull: m.whenFull, LargestLimit: MaxLimit})
		if err != nil {
			t.Fatal(err)
		}
		table.SetPeriods(everyPeriod())
		now := Instant(0)
		for n := range stepsOfRun {
			together := someSteps(r)
			now = now.Add(together[0].gap)
			table.Sweep(now, 1<<20)
			checks := make([]KeyCheck, len(together))
			for i, s := range together {
				checks[i] = KeyCheck{Key: togetherTestKey(s.key), Tier: s.tier, Cost: Cost(s.cost), Explain: n%5 == 0}
			}
			want, wantAllowed := m.checkAll(together, now)
			got, gotAllowed := table.CheckAll(checks, now)
			for i, s := range together {
				if got[i].Decision != want[i] || gotAllowed != wantAllowed {
					t.Fatalf("run %d, call %d: key %d, %s, cost %d at %d of %d keys:\n got %+v, all %v\nwant %+v, all %v",
						run, n, s.key, s.tier.Name(), s.cost, now, len(together), got[i].Decision, gotAllowed, want[i], wantAllowed)
				}
				if w := got[i].Windows; (w != nil) != (n%5 == 0) || w != nil && int(w[0].Remaining) != max(0, int(w[0].Limit)-m.keys[s.key].used(w[0].Per, now)) {
					t.Fatalf("run %d, call %d: key %d has the windows %+v", run, n, s.key, w)
				}
			}
			if got := table.Keys(); got != m.known(now) {
				t.Fatalf("run %d, call %d: the table has %d keys, want %d", run, n, got, m.known(now))
			}
			if gotAllowed {
				allowed++
			} else {
				denied++
			}
		}
	}
	if min(allowed, denied) < runs*stepsOfRun/10 {
		t.Errorf("%d calls were allowed and %d denied: the test compares little", allowed, denied)
	}
}

// Many goroutines ask for the same keys together, each in another order. None waits for ever, no key gets more than its
// limit, and what the keys have counted is what was allowed.
func TestManyCallsOverSeveralKeys(t *testing.T) {
	const keys, callers, calls, limit = 12, 50, 400, 1500
	table, err := NewTable(Config{Partitions: 4, MaxKeys: 100})
	if err != nil {
		t.Fatal(err)
	}
	tier := mustTier(t, Window{limit, time.Hour})
	var used [keys]atomic.Uint32
	var wg sync.WaitGroup
	for caller := range uint64(callers) {
		wg.Go(func() {
			r := rand.New(rand.NewPCG(caller, 1))
			for range calls {
				checks := make([]KeyCheck, 1+r.IntN(4))
				order := r.Perm(keys)
				for i := range checks {
					checks[i] = KeyCheck{Key: togetherTestKey(order[i]), Tier: tier, Cost: Cost(1 + r.IntN(3))}
				}
				decisions, allowed := table.CheckAll(checks, Instant(r.Int64N(int64(time.Minute))))
				for i, d := range decisions {
					if allowed {
						used[order[i]].Add(uint32(checks[i].Cost))
					}
					if allowed && !d.Allowed || d.Exactness != Exact {
						t.Errorf("%+v in a call of which all were allowed: %v", d, allowed)
					}
				}
			}
		})
	}
	wg.Wait()
	for n := range keys {
		_, states := table.Explain(togetherTestKey(n), tier, 0, Instant(time.Minute))
		if got, want := states[0].Used, used[n].Load(); got != want || got > limit || got < limit-2 {
			t.Errorf("key %d has %d units, allowed were %d of %d", n, got, want, limit)
		}
	}
}

// A new key displaces none of those that it is decided with, and a call that finds no room for one of them counts none.
func TestCheckAllDisplaces(t *testing.T) {
	const keys = 4
	tier := mustTier(t, Window{100, time.Hour})
	together := func(ids ...int) (checks []KeyCheck) {
		for _, id := range ids {
			checks = append(checks, KeyCheck{Key: randomKey(id), Tier: tier, Cost: 1})
		}
		return checks
	}
	table, replica := fullTable(t, Config{MaxKeys: keys})
	if _, allowed := table.CheckAll(together(1, 2, 3, 4), 0); !allowed {
		t.Fatal("denied with room for all")
	}
	decisions, allowed := table.CheckAll(together(1, 5, 2, 6), 1)
	if !allowed || decisions[0].Exactness != Exact || decisions[1].Exactness != Degraded || decisions[3].Remaining != 99 {
		t.Errorf("two keys may take the place of two others: %+v", decisions)
	}
	for id, units := range map[int]int{1: 2, 2: 2, 3: 0, 4: 0, 5: 1, 6: 1} {
		if _, states := table.Explain(randomKey(id), tier, 0, 1); int(states[0].Used) != units {
			t.Errorf("key %d has %d units, want %d", id, states[0].Used, units)
		}
	}
	decisions, allowed = table.CheckAll(together(1, 7, 8, 9), 2)
	if allowed || !decisions[0].Allowed || decisions[3].Reason != ReasonTableFull {
		t.Errorf("three keys take the place of two: %+v", decisions)
	}
	for id, units := range map[int]int{1: 2, 2: 2, 7: 0, 8: 0, 9: 0} {
		if _, states := table.Explain(randomKey(id), tier, 0, 2); int(states[0].Used) != units {
			t.Errorf("key %d has %d units after a denial, want %d", id, states[0].Used, units)
		}
	}
	if err := replica.Apply(0, table.Take(0).Bytes, 0, 2); err != nil || table.Keys() != 2 || replica.Keys() != 2 {
		t.Errorf("the table has %d keys, its copy %d, want 2: %v", table.Keys(), replica.Keys(), err)
	}
}

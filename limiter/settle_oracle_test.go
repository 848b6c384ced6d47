package limiter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// An oracleLease is a run or a reservation, as a naive list has it.
type oracleLease struct {
	ref      LeaseRef
	acquired Instant
	expiry   Instant
	units    int
	quantum  time.Duration
	kept     time.Duration // for how long the history was kept at the acquisition
	reset    bool          // its units were forgotten

	estimated bool  // its units are an estimate
	cost      *Cost // that it was settled with, or nil

	tier      string // of leases of several keys, as the next two
	released  bool
	uncounted bool
}

// mayReturn reports whether the history still has the units of the lease.
func (l *oracleLease) mayReturn(now Instant) bool { return !l.reset && l.acquired.Add(l.kept) > now }

// remove takes back the oldest units of those that were admitted in a tick from the given instant on.
func (o *oracle) remove(from Instant, units int) {
	var left []hit
	for _, h := range o.hits {
		if h.tick >= from {
			gone := min(units, h.cost)
			units -= gone
			h.cost -= gone
		}
		if h.cost > 0 {
			left = append(left, h)
		}
	}
	if o.hits = left; len(left) > 0 {
		o.last = min(o.last, left[len(left)-1].tick)
	}
}

// settle is what Table.SettleMeters does to the history.
func (o *oracle) settle(l *oracleLease, cost int, now Instant) {
	if less := l.units - cost; less > 0 && l.mayReturn(now) {
		o.remove(millis(l.acquired.ceilMillis()), less)
	}
	if more := cost - l.units; more > 0 {
		o.keep(l.kept, now)
		o.count(l.quantum, more, now)
	}
}

// A costWorld gives generated calls to a table and to an oracle, and demands the same answers.
type costWorld struct {
	t     failer
	r     *rand.Rand
	table *Table
	key   Key
	tiers []*Tier
	now   Instant
	oracle
	live, ended []*oracleLease
	exact       []exactHit
	coarsest    time.Duration
	steps       int
	counts      map[string]int
}

// An exactHit is what was admitted at an instant, and is less once its run has cost less: the promise itself.
type exactHit struct {
	at    Instant
	units int
	of    *oracleLease // nil: a request, or a run that cost more
}

// A run that was settled has only taken what it cost, and its reservation counts as if it had never been: the answers are
// those of a naive list from which its units were removed. All others leave a window up to a tick later, and never earlier.
func TestSettledCostsEqualTheNaiveList(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	counts, steps := map[string]int{}, 0
	for seed := uint64(0); steps < 120_000; seed++ {
		w := newCostWorld(t, seed, counts)
		for range 50 + w.r.IntN(400) {
			w.step()
		}
		steps += w.steps
	}
	t.Logf("%d steps: %v", steps, counts)
	for _, what := range []string{
		"reserved", "run", "less", "more", "expired", "again", "long after", "reset",
		"early retry", "exact wait despite leases",
	} {
		if counts[what] < 300 {
			t.Errorf("%s: only %d times", what, counts[what])
		}
	}
}

func newCostWorld(t failer, seed uint64, counts map[string]int) *costWorld {
	r := rand.New(rand.NewPCG(seed, 7))
	w := &costWorld{t: t, r: r, key: Key{ID: Identity{1, 1}}, counts: counts, now: Instant(r.Int64N(int64(time.Second)))}
	largest := uint32(0)
	for range 1 + r.IntN(3) {
		spec := stepTiers[r.IntN(len(stepTiers))].spec
		spec.Concurrent = 10 * uint32(r.IntN(3))
		tier, err := NewTier(spec)
		if err != nil {
			t.Fatal(err)
		}
		w.tiers = append(w.tiers, tier)
		largest = max(largest, tier.maxLimit)
	}
	var err error
	if w.table, err = NewTable(Config{Partitions: 1, MaxKeys: 10, LargestLimit: largest}); err != nil {
		t.Fatal(err)
	}
	w.table.SetPeriods(everyPeriod())
	return w
}

func (w *costWorld) step() {
	w.t.Helper()
	w.steps++
	r, tier := w.r, w.tiers[w.r.IntN(len(w.tiers))]
	switch longest := tier.longest * int64(time.Millisecond); r.IntN(8) {
	case 0, 1:
	case 2, 3:
		w.now += Instant(r.Int64N(int64(3 * time.Millisecond)))
	case 4, 5, 6:
		w.now += Instant(r.Int64N(min(longest, int64(time.Minute)) / 20))
	default:
		w.now += Instant(r.Int64N(min(longest, int64(2*MaxTTL)) / 2))
	}
	for i, l := range slices.Backward(w.live) {
		if l.expiry <= w.now {
			w.live = append(w.live[:i:i], w.live[i+1:]...)
			w.ended = append(w.ended, l)
			w.counts["expired"]++
		}
	}
	cost := 1 + r.IntN(3)
	if r.IntN(3) == 0 {
		cost = 1 + r.IntN(int(tier.Limit()))
	}
	switch op := r.IntN(10); {
	case op < 3:
		want := w.expect(tier, cost)
		if got := w.table.Check(w.key, tier, Cost(cost), w.now); got != want {
			w.t.Fatalf("step %d, %s, cost %d at %d:\n got %+v\nwant %+v\nhits %+v", w.steps, tier.Name(), cost, w.now, got, want, w.hits)
		}
		if want.Allowed {
			w.note(nil, quantumOf(tier), cost)
		}
	case op < 7:
		w.acquire(tier, cost)
	case op < 9 && len(w.live) > 0:
		i := r.IntN(len(w.live))
		l := w.live[i]
		w.live = append(w.live[:i:i], w.live[i+1:]...)
		w.ended = append(w.ended, l)
		w.settleLease(l)
	case r.IntN(10) == 0:
		if _, err := w.table.Reset(w.key, w.now); err != nil {
			w.t.Fatal(err)
		}
		w.hits, w.exact = nil, nil
		for _, l := range w.live {
			l.reset = true
		}
		w.now++
		w.counts["reset"]++
	case len(w.ended) > 0:
		l := w.ended[r.IntN(len(w.ended))]
		cost := Cost(r.IntN(5))
		released, settled, err := w.table.SettleMeters(l.ref, &cost, nil, w.now)
		if released || err != nil {
			w.t.Fatalf("step %d: a lease that had ended was released again, %v", w.steps, err)
		}
		if counts := l.cost != nil && *l.cost == cost; settled != counts && (settled || w.now < l.expiry) {
			w.t.Fatalf("step %d: a repeated release with %d says that settled is %v", w.steps, cost, settled)
		}
		w.counts["again"]++
	}
	w.compare()
}

// expect has the naive list decide a request, and count it if it is allowed.
func (w *costWorld) expect(tier *Tier, cost int) Decision {
	d := w.check(tier, cost, w.now)
	d.EarlyRetryAfter = w.earlyRetry(tier, cost, d, w.live, w.now)
	switch {
	case d.EarlyRetryAfter > 0:
		w.counts["early retry"]++
	case d.RetryAfter > 0 && len(w.live) > 0:
		w.counts["exact wait despite leases"]++
	}
	return d
}

// note records the promise of what was counted.
func (w *costWorld) note(of *oracleLease, quantum time.Duration, units int) {
	w.exact = append(w.exact, exactHit{w.now, units, of})
	w.coarsest = max(w.coarsest, quantum)
}

func (w *costWorld) acquire(tier *Tier, units int) {
	w.t.Helper()
	r, cost := w.r, Cost(units)
	run := fmt.Sprint(w.steps)
	a := &Acquisition{
		Key: w.key, Tier: tier, Run: RunHash{uint64(w.steps), 0}, RunID: run, TTL: MinTTL + time.Duration(r.Int64N(int64(MaxTTL-MinTTL))),
		Nonce: r.Uint64(), Cost: &cost, NoSlot: r.IntN(3) > 0, Estimates: someEstimates(r, QuotaRequests),
	}
	if r.IntN(3) == 0 {
		a.TTL = MinTTL
	}
	slots, returnable := uint32(0), units
	for _, l := range w.live {
		returnable += l.units
		if !l.ref.NoSlot {
			slots++
		}
	}
	if !a.NoSlot && slots >= tier.Concurrent() || returnable > maxReturnable {
		return
	}
	want := w.expect(tier, units)
	g, err := w.table.Acquire(a, w.now)
	if err != nil || g.Granted != want.Allowed || g.Decision != want {
		w.t.Fatalf("step %d, %s, cost %d at %d: %v\n got %+v\nwant %+v\nhits %+v", w.steps, tier.Name(), units, w.now, err, g, want, w.hits)
	}
	if !g.Granted {
		return
	}
	l := &oracleLease{
		ref: LeaseRef{Key: w.key, Run: a.Run, Nonce: g.Nonce, NoSlot: a.NoSlot}, acquired: w.now, expiry: w.now.Add(a.TTL),
		units: units, quantum: quantumOf(tier), kept: w.retention, estimated: a.NoSlot,
	}
	if a.Estimates != nil {
		l.estimated = len(*a.Estimates) > 0
	}
	w.live = append(w.live, l)
	w.note(l, l.quantum, units)
	if a.NoSlot {
		w.counts["reserved"]++
	} else {
		w.counts["run"]++
	}
}

func (w *costWorld) settleLease(l *oracleLease) {
	w.t.Helper()
	cost := w.r.IntN(l.units + 1)
	switch w.r.IntN(6) {
	case 0:
		cost = 0
	case 1:
		cost = l.units + w.r.IntN(1+l.units)
	}
	real := Cost(cost)
	released, settled, err := w.table.SettleMeters(l.ref, &real, nil, w.now)
	if !released || !settled || err != nil {
		w.t.Fatalf("step %d: a live lease was settled: %v, %v, %v", w.steps, released, settled, err)
	}
	if _, again, _ := w.table.SettleMeters(l.ref, &real, nil, w.now); !again {
		w.t.Fatalf("step %d: the repeated release does not say that the cost counts", w.steps)
	}
	l.cost = &real
	if w.settle(l, cost, w.now); !l.mayReturn(w.now) {
		w.counts["long after"]++
		cost = max(cost, l.units)
	}
	switch {
	case cost < l.units:
		w.counts["less"]++
		for i := range w.exact {
			if w.exact[i].of == l {
				w.exact[i].units = cost
			}
		}
	case cost > l.units:
		w.counts["more"]++
		w.note(nil, l.quantum, cost-l.units)
	}
}

// compare demands that a peek by each tier gets the answer of the naive list, and that this keeps the promise: no unit
// counts for less than a window, nor for longer by two ticks.
func (w *costWorld) compare() {
	w.t.Helper()
	tier := w.tiers[w.r.IntN(len(w.tiers))]
	want := w.expect(tier, 0)
	if got := w.table.Check(w.key, tier, 0, w.now); got != want {
		w.t.Fatalf("step %d, %s at %d:\n got %+v\nwant %+v\nhits %+v", w.steps, tier.Name(), w.now, got, want, w.hits)
	}
	for _, win := range tier.Windows() {
		if win.Per > w.retention || len(w.tiers) > 1 {
			continue
		}
		least, most := 0, 0
		for _, h := range w.exact {
			if h.at.Add(win.Per) > w.now {
				least += h.units
			}
			if h.at.Add(win.Per+2*w.coarsest) > w.now {
				most += h.units
			}
		}
		if used := w.used(win.Per, w.now); used < least || used > most {
			w.t.Fatalf("step %d, %s at %d: %d units of %v count, must be from %d to %d", w.steps, tier.Name(), w.now, used, win.Per, least, most)
		}
	}
}

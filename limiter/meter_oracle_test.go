package limiter

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A meterWorld gives generated calls with meters to a table, and to a naive list for the windows and for each meter. It demands the same
// answers. Now and then a copy of the table takes its place.
type meterWorld struct {
	t            failer
	r            *rand.Rand
	holder, copy *Table
	tiers        []*Tier
	now          Instant
	lists        map[string]*oracle // by meter; "": the tier's windows
	live         []*meteredLease
	steps        int
	counts       map[string]int
}

type meteredLease struct {
	ref    LeaseRef
	tier   *Tier
	expiry Instant
	took   map[string]*oracleLease // as meterWorld.lists
}

var (
	meteredKey = Key{ID: Identity{1, 1}}
	meterNames = []string{"images", "search", "tokens"}
)

func TestMetersEqualTheNaiveLists(t *testing.T) {
	inOneGoroutine(t)
	counts, steps := map[string]int{}, 0
	for seed := uint64(0); steps < 120_000; seed++ {
		w := newMeterWorld(t, seed, counts)
		for range 50 + w.r.IntN(300) {
			w.step()
		}
		steps += w.steps
	}
	t.Logf("%d steps: %v", steps, counts)
	for _, what := range []string{
		"allowed", "denied by a meter", "denied by the windows", "past full windows", "not limited", "granted", "renewed", "expired",
		"less", "more", "not reserved", "kept", "taken over",
	} {
		if counts[what] < 300 {
			t.Errorf("%s: only %d times", what, counts[what])
		}
	}
}

func newMeterWorld(t failer, seed uint64, counts map[string]int) *meterWorld {
	r := rand.New(rand.NewPCG(seed, 11))
	w := &meterWorld{t: t, r: r, counts: counts, now: Instant(r.Int64N(int64(time.Second))), lists: map[string]*oracle{"": {}}}
	for _, name := range meterNames {
		w.lists[name] = new(oracle)
	}
	windows := func() []Window { return stepTiers[r.IntN(len(stepTiers))].Windows() }
	for i := range 1 + r.IntN(3) {
		spec := TierSpec{Name: "std", Variant: fmt.Sprint(i), Windows: windows(), Concurrent: MaxConcurrent}
		for _, at := range r.Perm(len(meterNames))[:1+r.IntN(len(meterNames))] {
			spec.Meters = append(spec.Meters, MeterSpec{meterNames[at], windows()})
		}
		tier, err := NewTier(spec)
		if err != nil {
			t.Fatal(err)
		}
		w.tiers = append(w.tiers, tier)
	}
	w.holder = w.newTable()
	w.copyHolder()
	return w
}

func (w *meterWorld) newTable() *Table {
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 10, LargestLimit: MaxLimit, Tier: func(ref string) *Tier {
		return w.tiers[slices.IndexFunc(w.tiers, func(t *Tier) bool { return t.Ref() == ref })]
	}})
	if err != nil {
		w.t.Fatal(err)
	}
	table.SetPeriods(everyPeriod())
	return table
}

// copyHolder makes a new copy from a snapshot, which follows the holder's changes from then on.
func (w *meterWorld) copyHolder() {
	w.holder.Record(0, true)
	w.copy = w.newTable()
	snapshot, _ := w.holder.Snapshot(nil, 0, 0)
	if err := w.copy.Install(0, snapshot, 0, w.now); err != nil {
		w.t.Fatal(err)
	}
}

func (w *meterWorld) step() {
	w.t.Helper()
	w.steps++
	r, tier := w.r, w.tiers[w.r.IntN(len(w.tiers))]
	w.now += Instant(r.Int64N(int64([]time.Duration{1, 3 * time.Millisecond, 100 * time.Millisecond, 3 * time.Second}[r.IntN(4)])))
	w.live = slices.DeleteFunc(w.live, func(l *meteredLease) bool {
		if l.expiry <= w.now {
			w.counts["expired"]++
		}
		return l.expiry <= w.now
	})
	switch op := r.IntN(40); {
	case op < 14:
		w.check(tier)
	case op < 27:
		w.acquire(tier)
	case op < 39 && len(w.live) > 0:
		w.renewOrSettle(r.IntN(len(w.live)), op < 31)
	case op == 39:
		w.holder = w.copy
		w.copyHolder()
		w.counts["taken over"]++
	}
	if changes := w.holder.Take(0); changes.Last > 0 {
		if err := w.copy.Apply(0, changes.Bytes, 0, w.now); err != nil {
			w.t.Fatal(err)
		}
	}
}

// limitsOf returns the windows of a meter, or for "" those of the tier; nil if the tier lacks the meter.
func limitsOf(tier *Tier, meter string) *Tier {
	if meter == "" {
		return tier
	}
	return tier.Meter(meter)
}

func (w *meterWorld) someCost(of *Tier) Cost {
	if of == nil || w.r.IntN(3) > 0 {
		return Cost(w.r.IntN(3))
	}
	return Cost(min(1+w.r.IntN(int(of.Limit())+1), 200_000))
}

func (w *meterWorld) someMeters(tier *Tier) (meters Meters) {
	for _, at := range w.r.Perm(len(meterNames))[:1+w.r.IntN(len(meterNames))] {
		meters = append(meters, Meter{Name: meterNames[at], Cost: w.someCost(tier.Meter(meterNames[at]))})
	}
	return meters
}

// decide has the lists decide a call, and count it if all allow it. It returns the decision of the call, and that of each meter.
func (w *meterWorld) decide(tier *Tier, cost Cost, meters Meters) (all Decision, each []Decision) {
	parts := append(Meters{{Cost: cost}}, meters...)
	each = make([]Decision, len(parts))
	allowed, hopeless, longest := true, false, time.Duration(0)
	for i, m := range parts {
		if each[i].Allowed = true; limitsOf(tier, m.Name) == nil {
			w.counts["not limited"]++
			continue
		}
		each[i] = w.lists[m.Name].decide(limitsOf(tier, m.Name), int(m.Cost), w.now)
		if i == 0 && cost == 0 && !each[i].Allowed {
			each[i] = Decision{Allowed: true, Exactness: Exact}
			w.counts["past full windows"]++
		}
		each[i].Permit = 0
		allowed, hopeless, longest = allowed && each[i].Allowed, hopeless || each[i].Reason == ReasonCostExceedsLimit, max(longest, each[i].RetryAfter)
	}
	for i, m := range parts {
		if of := limitsOf(tier, m.Name); of != nil {
			if allowed && m.Cost > 0 {
				w.lists[m.Name].admit(of, int(m.Cost), w.now)
			}
			w.lists[m.Name].report(of, w.now, &each[i])
		}
	}
	all = each[0]
	switch all.Allowed, all.Permit = allowed, forEver; {
	case hopeless:
		all.Reason, all.RetryAfter = ReasonCostExceedsLimit, 0
	case !allowed:
		all.Reason, all.RetryAfter, all.Reset = ReasonRateLimited, longest, longest
	}
	return all, each[1:]
}

func (w *meterWorld) compare(got, want Decision, meters Meters, each []Decision, windows []WindowState) {
	w.t.Helper()
	if want.Reason == ReasonCostExceedsLimit {
		got.Reset = want.Reset // no wait helps, and it may be that of any window that denies too
	}
	if got != want || (windows != nil) == want.Allowed {
		w.t.Fatalf("step %d, %+v:\n got %+v, %v\nwant %+v", w.steps, meters, got, windows, want)
	}
	for i, m := range meters {
		if m.Decision != each[i] || m.Limit > 0 && (m.Windows != nil) == want.Allowed {
			w.t.Fatalf("step %d, meter %s:\n got %+v\nwant %+v", w.steps, m.Name, m, each[i])
		}
	}
	switch m := meters.Denier(&got); {
	case got.Allowed:
		w.counts["allowed"]++
	case m == nil:
		w.counts["denied by the windows"]++
	case m.Reason == ReasonRateLimited && m.Reserved != w.reserved(m.Name):
		w.t.Fatalf("step %d: %d units of %s are reserved, want %d", w.steps, m.Reserved, m.Name, w.reserved(m.Name))
	default:
		w.counts["denied by a meter"]++
	}
}

func (w *meterWorld) reserved(meter string) (units uint32) {
	for _, l := range w.live {
		if took := l.took[meter]; took != nil {
			units += uint32(took.units)
		}
	}
	return units
}

func (w *meterWorld) check(tier *Tier) {
	w.t.Helper()
	c, meters := KeyCheck{Key: meteredKey, Tier: tier, Cost: w.someCost(tier)}, w.someMeters(tier)
	want, each := w.decide(tier, c.Cost, meters)
	var got KeyDecision
	if w.r.IntN(2) == 0 {
		got = w.holder.CheckMeters(c, meters, w.now)
	} else {
		c.Meters = &meters
		all, _ := w.holder.CheckAll([]KeyCheck{c}, w.now)
		got = all[0]
	}
	w.compare(got.Decision, want, meters, each, got.Windows)
}

func (w *meterWorld) acquire(tier *Tier) {
	w.t.Helper()
	cost, meters := w.someCost(tier), w.someMeters(tier)
	a := &Acquisition{
		Key: meteredKey, Tier: tier, Run: RunHash{uint64(w.steps), 0}, RunID: fmt.Sprint(w.steps), TTL: MinTTL * time.Duration(1+w.r.IntN(10)),
		Nonce: w.r.Uint64(), Cost: &cost, NoSlot: w.r.IntN(2) == 0, Meters: &meters, Windows: new([]WindowState),
	}
	want, each := w.decide(tier, cost, meters)
	g, err := w.holder.Acquire(a, w.now)
	if err != nil || g.Granted != want.Allowed || g.Reason != want.Reason {
		w.t.Fatalf("step %d: %+v, %v, want %+v", w.steps, g, err, want)
	}
	if w.compare(g.Decision, want, meters, each, *a.Windows); !g.Granted {
		return
	}
	l := &meteredLease{LeaseRef{Key: meteredKey, Run: a.Run, Nonce: g.Nonce, NoSlot: a.NoSlot}, tier, w.now.Add(a.TTL), map[string]*oracleLease{}}
	for _, m := range append(Meters{{Cost: cost}}, meters...) {
		if of := limitsOf(tier, m.Name); of != nil && (m.Cost > 0 || m.Name == "") {
			l.took[m.Name] = &oracleLease{acquired: w.now, units: int(m.Cost), quantum: quantumOf(of), kept: w.lists[m.Name].retention}
		}
	}
	w.live = append(w.live, l)
	w.counts["granted"]++
	if again, err := w.holder.Acquire(a, w.now); err != nil || again.Nonce != g.Nonce || !meters.allow() { // and the next steps find nothing more taken
		w.t.Fatalf("step %d: a retry got %+v, %+v, %v", w.steps, again, meters, err)
	}
}

func (w *meterWorld) renewOrSettle(i int, renew bool) {
	w.t.Helper()
	l := w.live[i]
	if renew {
		if _, err := w.holder.Renew(l.ref, 8*time.Second, nil, w.now); err != nil {
			w.t.Fatalf("step %d: %v", w.steps, err)
		}
		l.expiry = max(l.expiry, w.now.Add(8*time.Second))
		w.counts["renewed"]++
		return
	}
	w.live = slices.Delete(w.live, i, i+1)
	used := w.someMeters(l.tier)
	for range 2 { // the second changes nothing
		if _, settled, err := w.holder.SettleMeters(l.ref, nil, used, w.now); !settled || err != nil {
			w.t.Fatalf("step %d: settled is %v, %v", w.steps, settled, err)
		}
	}
	w.counts["kept"] += max(0, len(l.took)-1-len(used))
	for _, m := range used {
		took, of := l.took[m.Name], l.tier.Meter(m.Name)
		switch {
		case of == nil:
			continue
		case took == nil:
			took = &oracleLease{quantum: quantumOf(of), kept: of.Longest()}
			w.counts["not reserved"]++
		case int(m.Cost) < took.units:
			w.counts["less"]++
		case int(m.Cost) > took.units:
			w.counts["more"]++
		}
		w.lists[m.Name].settle(took, int(m.Cost), w.now)
	}
}

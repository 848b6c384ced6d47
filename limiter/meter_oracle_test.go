package limiter

import (
	"cmp"
	flags "flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

var meterSteps = flags.Int("meter-steps", 8000, "the number of steps in each scenario of the meters' oracle")

// A meterWorld sends generated calls with meters to a table, and to a naive list for the windows and
// for each meter. It requires the same answers. Now and then a copy of the table takes over.
type meterWorld struct {
	meterScenario
	t            failer
	r            *rand.Rand
	holder, copy *Table
	tiers        []*Tier   // the current policy
	policies     [][]*Tier // the earlier ones
	now          Instant
	lists        map[string]*oracle // by meter; "": the tier's windows
	live         []*meteredLease
	settled      *meteredLease // the last whose release has counted all its meters, or nil
	away         *absentHolder // nil unless the partition is split
	steps        int
	counts       map[string]int
}

// A meterScenario says what happens to a meterWorld in addition to calls and takeovers.
type meterScenario struct {
	name                             string
	policyChanges, fullTable, merges bool
	checksReserved                   bool     // not in every scenario, so that a wrong Reserved doesn't hide other failures
	covers                           []string // the outcomes that must occur
}

type meteredLease struct {
	ref    LeaseRef
	tier   *Tier // when it was granted
	expiry Instant
	named  Meters
	took   map[string]*oracleLease // as meterWorld.lists
	used   Meters                  // that its release has reported
}

// markEstimates notes which amounts of l are estimates. Without names that follows from the number of
// its meters.
func (l *meteredLease) markEstimates(names *[]string, meters int) {
	for meter, took := range l.took {
		took.estimated = meter != "" || l.ref.NoSlot && (took.units > 1 || meters == 0)
		if names != nil {
			took.estimated = slices.Contains(*names, cmp.Or(meter, QuotaRequests))
		}
	}
}

// limitedMeters returns the meters that l has named and its tier has. A copy knows only those.
func (l *meteredLease) limitedMeters() Meters {
	return slices.DeleteFunc(slices.Clone(l.named), func(m Meter) bool { return l.tier.Meter(m.Name) == nil })
}

var (
	meteredKey = Key{ID: Identity{1, 1}}
	meterNames = []string{"images", "search", "tokens"}
)

func TestMetersEqualTheNaiveLists(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	for _, scenario := range []meterScenario{
		{name: "calls", checksReserved: true, covers: []string{
			"allowed", "denied by a meter", "denied by the windows", "past full windows", "not limited", "granted",
			"renewed", "expired", "less", "more", "not reserved", "kept", "taken over", "reserved outside the window", "early retry",
			"repeated in part", "repeated with another amount",
		}},
		{name: "policy changes", policyChanges: true, covers: []string{"reserved, and gone from the policy", "unknown tier"}},
		{name: "full table", fullTable: true, covers: []string{"no room"}},
		{name: "merges", merges: true, covers: []string{"merged", "settled between batches"}},
		{name: "everything", policyChanges: true, fullTable: true, merges: true, checksReserved: true},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			counts, steps := map[string]int{}, 0
			for seed := uint64(0); steps < *meterSteps; seed++ {
				w := newMeterWorld(t, scenario, seed, counts)
				for range 50 + w.r.IntN(300) {
					w.step()
				}
				steps += w.steps
			}
			t.Logf("%d steps: %v", steps, counts)
			for _, what := range scenario.covers {
				if counts[what] < 10 {
					t.Errorf("%s: only %d times", what, counts[what])
				}
			}
		})
	}
}

func newMeterWorld(t failer, scenario meterScenario, seed uint64, counts map[string]int) *meterWorld {
	r := rand.New(rand.NewPCG(seed, 11))
	w := &meterWorld{meterScenario: scenario, t: t, r: r, counts: counts, now: Instant(r.Int64N(int64(time.Second))), lists: newMeterLists()}
	for i := range 1 + r.IntN(3) {
		spec := TierSpec{Name: fmt.Sprint("tier", i), Variant: []string{"", "own"}[r.IntN(2)], Windows: w.someWindows(), Concurrent: MaxConcurrent}
		for _, at := range r.Perm(len(meterNames))[:1+r.IntN(len(meterNames))] {
			spec.Meters = append(spec.Meters, MeterSpec{meterNames[at], w.someWindows()})
		}
		w.tiers = append(w.tiers, w.newTier(spec))
	}
	w.holder = w.newTable()
	w.copyHolder()
	return w
}

func newMeterLists() map[string]*oracle {
	lists := map[string]*oracle{"": {}}
	for _, name := range meterNames {
		lists[name] = new(oracle)
	}
	return lists
}

func (w *meterWorld) someWindows() []Window { return stepTiers[w.r.IntN(len(stepTiers))].Windows() }

func (w *meterWorld) newTier(spec TierSpec) *Tier {
	tier, err := NewTier(spec)
	if err != nil {
		w.t.Fatal(err)
	}
	return tier
}

// findTier looks up a tier in the current policy.
func (w *meterWorld) findTier(ref string) *Tier {
	for _, tier := range w.tiers {
		if tier.Ref() == ref || tier.Name() == ref {
			return tier
		}
	}
	return nil
}

// changePolicy renames or removes a tier, adds or removes one of its meters, or rolls the policy back.
func (w *meterWorld) changePolicy() {
	w.policies = append(w.policies, slices.Clone(w.tiers))
	i := w.r.IntN(len(w.tiers))
	spec, toggled := w.tiers[i].spec, ""
	switch op := w.r.IntN(5); {
	case op < 2:
		w.tiers = slices.Clone(w.policies[w.r.IntN(len(w.policies))])
		return
	case op == 2 && len(w.tiers) > 1:
		w.tiers = slices.Delete(w.tiers, i, i+1)
		return
	case op == 3:
		toggled = meterNames[w.r.IntN(len(meterNames))]
	default:
		spec.Name = fmt.Sprint("renamed", w.steps)
	}
	for _, name := range meterNames {
		switch m := w.tiers[i].Meter(name); {
		case m != nil && name != toggled:
			spec.Meters = append(spec.Meters, MeterSpec{name, m.Windows()})
		case m == nil && name == toggled:
			spec.Meters = append(spec.Meters, MeterSpec{name, w.someWindows()})
		}
	}
	w.tiers[i] = w.newTier(spec)
}

// An absentHolder is a holder that was cut off, with everything that it had counted and granted.
type absentHolder struct {
	table *Table
	lists map[string]*oracle
	live  []*meteredLease
}

// split replaces the holder with one that starts empty.
func (w *meterWorld) split() {
	w.away = &absentHolder{w.holder, w.lists, w.live}
	w.holder, w.lists, w.live, w.settled = w.newTable(), newMeterLists(), nil, nil
	w.copyHolder()
}

// merge adds the state of the absent holder in the smallest possible batches, and settles some of its
// leases as soon as they arrive.
func (w *meterWorld) merge() {
	w.t.Helper()
	away := w.away
	w.away = nil
	away.table.Sweep(w.now, maxSweptSlots)
	snapshot, _ := away.table.Snapshot(nil, 0, 0)
	decoded, err := w.holder.Decode(snapshot, nil, 0, w.now)
	if err != nil {
		w.t.Fatal(err)
	}
	defer decoded.Release()
	for done := false; !done; {
		merged, err := w.holder.Merge(0, decoded, 1, w.now)
		if err != nil {
			w.t.Fatal(err)
		}
		w.replicate(merged.Before, merged.Batch)
		done = merged.Done
		away.live = slices.DeleteFunc(away.live, w.receive)
	}
	for name, theirs := range away.lists {
		w.lists[name].merge(theirs, w.now)
	}
	w.counts["merged"]++
}

// receive reports whether a merge has brought l. If so, l is live from now on, or settled at once.
func (w *meterWorld) receive(l *meteredLease) bool {
	w.t.Helper()
	if _, _, held := w.holder.partitions[0].findLease(l.ref, w.now); held == nil {
		return false
	}
	for _, took := range l.took {
		took.reset = true // a merged lease returns no units
	}
	if w.r.IntN(2) == 0 {
		w.live = append(w.live, l)
	} else {
		w.settle(l)
		w.counts["settled between batches"]++
	}
	return true
}

// merge adds the hits of another holder.
func (o *oracle) merge(theirs *oracle, now Instant) {
	if theirs.keep(0, now); len(theirs.hits) == 0 {
		return
	}
	o.keep(theirs.retention, now)
	all := slices.Concat(o.hits, theirs.hits)
	slices.SortStableFunc(all, func(a, b hit) int { return cmp.Compare(a.tick, b.tick) })
	newest, last := all[len(all)-1].tick, Instant(0)
	for _, list := range []*oracle{o, theirs} {
		if n := len(list.hits); n > 0 && list.hits[n-1].tick == newest {
			last = max(last, list.last)
		}
	}
	for _, h := range all {
		if h.tick < newest {
			last = max(last, h.tick)
		}
	}
	o.hits, o.last = all, last
}

func (w *meterWorld) newTable() *Table {
	table, err := NewTable(Config{Partitions: 1, MaxKeys: 10, WhenFull: WhenFull(w.r.IntN(2)), LargestLimit: MaxLimit, Tier: w.findTier})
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
	switch op := r.IntN(44); {
	case op < 14:
		w.check(tier)
	case op < 27:
		w.acquire(tier)
	case op < 31 && len(w.live) > 0:
		w.renew(w.live[r.IntN(len(w.live))])
	case op < 39 && len(w.live) > 0:
		i := r.IntN(len(w.live))
		l := w.live[i]
		w.live = slices.Delete(w.live, i, i+1)
		w.settle(l)
	case op == 39:
		w.holder = w.copy
		w.copyHolder()
		for _, l := range w.live {
			l.markEstimates(nil, len(l.limitedMeters()))
		}
		w.counts["taken over"]++
	case op > 41 && w.policyChanges:
		w.changePolicy()
	case op > 39 && w.away != nil:
		w.merge()
	case op == 40 && w.merges:
		w.split()
	}
	if w.settled != nil && w.now < w.settled.expiry {
		w.repeatRelease(w.settled)
	}
	w.replicate(w.holder.Take(0))
}

func (w *meterWorld) replicate(all ...Changes) {
	for _, changes := range all {
		if changes.Last == 0 {
			continue
		}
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
	var earliest time.Duration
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
		each[i].EarlyRetryAfter = w.lists[m.Name].earlyRetry(limitsOf(tier, m.Name), int(m.Cost), each[i], w.leasesOf(m.Name), w.now)
		earliest = max(earliest, cmp.Or(each[i].EarlyRetryAfter, each[i].RetryAfter))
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
	all.EarlyRetryAfter = 0
	if earliest < all.RetryAfter {
		all.EarlyRetryAfter = earliest
		w.counts["early retry"]++
	}
	return all, each[1:]
}

// leasesOf returns what each live lease has taken of a meter, which may be nil.
func (w *meterWorld) leasesOf(meter string) (all []*oracleLease) {
	for _, l := range w.live {
		all = append(all, l.took[meter])
	}
	return all
}

func (w *meterWorld) compare(tier *Tier, got, want Decision, meters Meters, each []Decision, windows []WindowState) {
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
	for _, m := range meters {
		if want := w.reserved(tier, m); w.checksReserved && m.Reserved != want {
			w.t.Fatalf("step %d: %d units of %s are reserved, want %d", w.steps, m.Reserved, m.Name, want)
		}
	}
	switch {
	case got.Allowed:
		w.counts["allowed"]++
	case meters.Denier(&got) == nil:
		w.counts["denied by the windows"]++
	default:
		w.counts["denied by a meter"]++
	}
}

// reserved returns the units that live leases can give back to the window that makes m wait longest.
func (w *meterWorld) reserved(tier *Tier, m Meter) uint32 {
	if m.Reason != ReasonRateLimited {
		return 0
	}
	list, per, units := w.lists[m.Name], MaxPer, 0
	for _, window := range tier.Meter(m.Name).Windows() {
		if list.wait(window, max(1, int(m.Cost)), w.now) == m.RetryAfter {
			per = min(per, window.Per)
		}
	}
	for _, l := range w.live {
		switch took := l.took[m.Name]; {
		case took == nil || took.reset || !took.estimated:
		case took.acquired.Add(per) > w.now:
			units += took.units
		default:
			w.counts["reserved outside the window"]++
		}
	}
	return uint32(min(units, list.used(per, w.now)))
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
	w.compare(tier, got.Decision, want, meters, each, got.Windows)
}

func (w *meterWorld) acquire(tier *Tier) {
	w.t.Helper()
	cost, meters := w.someCost(tier), w.someMeters(tier)
	a := &Acquisition{
		Key: meteredKey, Tier: tier, Run: RunHash{uint64(w.steps), 0}, RunID: fmt.Sprint(w.steps), TTL: MinTTL * time.Duration(1+w.r.IntN(10)),
		Nonce: w.r.Uint64(), Cost: &cost, NoSlot: w.r.IntN(2) == 0, Meters: &meters, Windows: new([]WindowState),
		Estimates: someEstimates(w.r, append([]string{QuotaRequests}, meterNames...)...),
	}
	want, each := w.decide(tier, cost, meters)
	g, err := w.holder.Acquire(a, w.now)
	if err != nil || g.Granted != want.Allowed || g.Reason != want.Reason {
		w.t.Fatalf("step %d: %+v, %v, want %+v", w.steps, g, err, want)
	}
	if w.compare(tier, g.Decision, want, meters, each, *a.Windows); !g.Granted {
		return
	}
	l := &meteredLease{LeaseRef{Key: meteredKey, Run: a.Run, Nonce: g.Nonce, NoSlot: a.NoSlot}, tier, w.now.Add(a.TTL), meters, map[string]*oracleLease{}, nil}
	for _, m := range append(Meters{{Cost: cost}}, meters...) {
		if of := limitsOf(tier, m.Name); of != nil && (m.Cost > 0 || m.Name == "") {
			l.took[m.Name] = &oracleLease{acquired: w.now, units: int(m.Cost), quantum: quantumOf(of), kept: w.lists[m.Name].retention}
		}
	}
	l.markEstimates(a.Estimates, len(meters))
	w.live = append(w.live, l)
	w.counts["granted"]++
	if again, err := w.holder.Acquire(a, w.now); err != nil || again.Nonce != g.Nonce || !meters.allow() { // and the next steps find nothing more taken
		w.t.Fatalf("step %d: a retry got %+v, %+v, %v", w.steps, again, meters, err)
	}
}

func (w *meterWorld) renew(l *meteredLease) {
	w.t.Helper()
	if _, err := w.holder.Renew(l.ref, 8*time.Second, nil, w.now); err != nil {
		w.t.Fatalf("step %d: %v", w.steps, err)
	}
	l.expiry = max(l.expiry, w.now.Add(8*time.Second))
	w.counts["renewed"]++
}

func (w *meterWorld) settle(l *meteredLease) {
	w.t.Helper()
	used, full := w.someMeters(l.tier), w.fullTable && w.r.IntN(4) > 0
	if full {
		w.holder.Sweep(w.now, maxSweptSlots)
		defer func(usual int64) { w.holder.maxKeys = usual }(w.holder.maxKeys)
		w.holder.maxKeys = int64(w.holder.Keys())
	}
	w.counts["kept"] += max(0, len(l.took)-1-len(used))
	want := true
	for _, m := range used {
		want = w.settleMeter(l, m, full) && want
	}
	for range 2 { // the second changes nothing
		_, settled, err := w.holder.SettleMeters(l.ref, nil, used, w.now)
		if keys := int64(w.holder.Keys()); keys > w.holder.maxKeys {
			w.t.Fatalf("step %d: a release left %d keys in a table for %d", w.steps, keys, w.holder.maxKeys)
		}
		if settled != want || err != nil {
			w.t.Fatalf("step %d: settled is %v, want %v; error %v", w.steps, settled, want, err)
		}
	}
	if want {
		l.used, w.settled = used, l
	}
}

// repeatRelease reports one meter of a settled lease again, with the same amount or another one.
func (w *meterWorld) repeatRelease(l *meteredLease) {
	w.t.Helper()
	first := l.used[w.r.IntN(len(l.used))]
	again := Meter{Name: first.Name, Cost: []Cost{first.Cost, first.Cost + 1, 0}[w.r.IntN(3)]}
	want := again.Cost == first.Cost
	switch {
	case want:
		w.counts["repeated in part"]++
	case l.took[first.Name] == nil && (w.policyChanges || l.tier.Meter(first.Name) == nil):
		return // the meter may have no limit, and then no amount of it counts
	default:
		w.counts["repeated with another amount"]++
	}
	if _, settled, err := w.holder.SettleMeters(l.ref, nil, Meters{again}, w.now); settled != want || err != nil {
		w.t.Fatalf("step %d: %s with %d after %d: settled is %v; error %v", w.steps, first.Name, again.Cost, first.Cost, settled, err)
	}
}

// settleMeter settles one meter in its list, and reports whether the table must call it settled.
func (w *meterWorld) settleMeter(l *meteredLease, m Meter, full bool) bool {
	tier := w.findTier(l.tier.Name())
	var limits *Tier
	if tier != nil {
		limits = tier.Meter(m.Name)
	}
	if took := l.took[m.Name]; took != nil {
		switch {
		case limits == nil:
			w.counts["reserved, and gone from the policy"]++
		case int(m.Cost) < took.units:
			w.counts["less"]++
		case int(m.Cost) > took.units:
			w.counts["more"]++
		}
		w.lists[m.Name].settle(took, int(m.Cost), w.now)
		return !took.reset || int(m.Cost) >= took.units
	}
	if limits == nil && slices.ContainsFunc(l.named, func(named Meter) bool { return named.Name == m.Name }) {
		limits = l.tier.Meter(m.Name)
	}
	switch {
	case m.Cost == 0 || limits == nil && tier != nil:
		return true
	case limits == nil:
		w.counts["unknown tier"]++
		return false
	case full && w.holder.partitions[0].find(meteredKey.Meter(m.Name).ID) == nil:
		w.counts["no room"]++
		return false
	}
	w.lists[m.Name].settle(&oracleLease{quantum: quantumOf(limits), kept: limits.Longest()}, int(m.Cost), w.now)
	w.counts["not reserved"]++
	return true
}

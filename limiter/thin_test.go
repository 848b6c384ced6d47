package limiter

import (
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// quotaWindows are windows from a second to 30 days. Their limits let thousands of hits in.
var quotaWindows = []Window{
	{60, time.Second}, {700, time.Minute}, {1_200, 10 * time.Minute}, {2_000, time.Hour}, {2_500, 6 * time.Hour},
	{3_000, 24 * time.Hour}, {5_000, 7 * 24 * time.Hour}, {12_000, 30 * 24 * time.Hour},
}

// randomQuotas returns a tier with one to four of the quotaWindows.
func randomQuotas(t failer, r *rand.Rand) *Tier {
	picked := r.Perm(len(quotaWindows))[:1+r.IntN(MaxWindows)]
	windows := make([]Window, len(picked))
	for i, n := range picked {
		windows[i] = quotaWindows[n]
	}
	return mustTier(t, windows...)
}

// A quotaOracle is a naive list of what was admitted, and for how long each hit may count.
type quotaOracle struct {
	at    []time.Duration // the true instants, in order
	units []int           // how many units there are up to each
}

func (o *quotaOracle) add(at time.Duration, cost int) {
	o.at, o.units = append(o.at, at), append(o.units, o.since(-1)+cost)
}

// since returns how many units were admitted after the given instant.
func (o *quotaOracle) since(at time.Duration) int {
	n := len(o.at)
	if n == 0 {
		return 0
	}
	i := sort.Search(n, func(i int) bool { return o.at[i] > at })
	if i == 0 {
		return o.units[n-1]
	}
	return o.units[n-1] - o.units[i-1]
}

// A quotaTest asks tables with clocks of their own, one after the other, about one key.
type quotaTest struct {
	t      failer
	r      *rand.Rand
	tier   *Tier
	key    Key
	now    time.Duration // the true time
	clocks map[*Table]time.Duration
	oracle quotaOracle
	// serveAll has the tables serve windows of any period, as when callers bring many.
	serveAll bool
	// moves is how often the history went to another clock, and merges how often it was merged.
	moves, merges int
	steps, denied int
}

// at returns what the clock of table says now.
func (q *quotaTest) at(table *Table) Instant { return Instant(q.now + q.clocks[table]) }

// newTable returns a table with a clock of its own.
func (q *quotaTest) newTable() *Table {
	table := sharedTable(q.t, Config{LargestLimit: 12_000})
	periods := make([]time.Duration, len(quotaWindows))
	for i, w := range quotaWindows {
		periods[i] = w.Per
	}
	if q.serveAll {
		periods = manyPeriods()
	}
	table.SetPeriods(periods)
	table.Permit(0, forEver)
	table.Record(0, true)
	q.clocks[table] = 100*24*time.Hour + time.Duration(q.r.Int64N(int64(1000*time.Hour)))
	return table
}

// slack returns for how long too long a window may count a hit.
func (q *quotaTest) slack(per time.Duration) time.Duration {
	late := time.Duration(1+min(q.moves, 3)) * time.Millisecond // each move rounds up by one, and few fall into one minute
	if per <= time.Minute {
		return late
	}
	late = time.Duration(1+q.moves) * time.Millisecond
	if q.tier.quantum > 1 {
		late += time.Duration(q.tier.quantum) * time.Millisecond * time.Duration(min(q.moves, 1))
	}
	if q.merges > 0 {
		late += per / maxLate
	}
	return late + per/maxLate
}

// check asks table for a random cost. It may have the table keep its promise then.
func (q *quotaTest) check(table *Table) {
	q.t.Helper()
	cost := 1
	if q.r.IntN(20) == 0 {
		cost = q.r.IntN(30)
	}
	if d := q.checkCost(table, cost); d.RetryAfter > 0 && q.r.IntN(4) == 0 {
		q.wait(table, d, cost)
	}
}

// checkCost asks table for a cost, and compares the answer with the oracle.
func (q *quotaTest) checkCost(table *Table, cost int) Decision {
	q.t.Helper()
	q.steps++
	least, most := make([]int, q.tier.n), make([]int, q.tier.n)
	full, room := false, true
	for i, w := range q.tier.Windows() {
		least[i], most[i] = q.oracle.since(q.now-w.Per), q.oracle.since(q.now-w.Per-q.slack(w.Per))
		full = full || least[i]+max(cost, 1) > int(w.Limit)
		room = room && most[i]+max(cost, 1) <= int(w.Limit)
	}
	var d Decision
	if q.r.IntN(8) == 0 {
		var states []WindowState
		d, states = table.Explain(q.key, q.tier, Cost(cost), q.at(table))
		for i, s := range states {
			used := int(s.Used)
			if d.Allowed {
				used -= cost
			}
			if limit := int(s.Limit); used < min(least[i], limit) || used > most[i] {
				q.t.Fatalf("step %d: %+v, after %d to %d", q.steps, s, least[i], most[i])
			}
		}
	} else {
		d = table.Check(q.key, q.tier, Cost(cost), q.at(table))
	}
	switch {
	case d.Allowed && full:
		q.t.Fatalf("step %d: cost %d was allowed with %v of %v used", q.steps, cost, least, q.tier.Windows())
	case !d.Allowed && room:
		q.t.Fatalf("step %d: cost %d was denied with at most %v of %v used: %+v", q.steps, cost, most, q.tier.Windows(), d)
	case d.Allowed && cost > 0:
		q.oracle.add(q.now, cost)
	}
	return d
}

// wait has table keep its promise: after a denial the cost passes when the wait is over, and not before.
func (q *quotaTest) wait(table *Table, d Decision, cost int) {
	q.t.Helper()
	q.denied++
	if q.r.IntN(2) == 0 { // which must not change what was returned
		table.Sweep(q.at(table), 1000)
	}
	q.now += d.RetryAfter - time.Millisecond
	if early := q.checkCost(table, cost); early.Allowed {
		q.t.Fatalf("step %d: a millisecond less than %v is enough", q.steps, d.RetryAfter)
	}
	q.now += time.Millisecond
	if after := q.checkCost(table, cost); !after.Allowed {
		q.t.Fatalf("step %d: after %v: %+v", q.steps, d.RetryAfter, after)
	}
}

// pass lets time pass: mostly little, and now and then a part of a window.
func (q *quotaTest) pass() {
	gap := time.Duration(q.r.Int64N(int64(20 * time.Millisecond)))
	switch q.r.IntN(200) {
	case 0:
		gap = time.Duration(q.r.Int64N(int64(q.tier.Longest() / 20)))
	case 1, 2, 3:
		gap = time.Duration(q.r.Int64N(int64(quotaWindows[q.r.IntN(4)].Per)))
	case 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20:
		gap = time.Duration(q.r.Int64N(int64(time.Second)))
	}
	q.now += gap
}

// bounded fails if a table takes more memory for the key than it may.
func (q *quotaTest) bounded(table *Table) {
	q.t.Helper()
	long := 0
	for _, w := range quotaWindows {
		if w.Per > time.Minute && w.Per <= q.tier.Longest() {
			long++
		}
	}
	if q.serveAll {
		long = int(enoughForAll(q.tier.longest)/enoughChunks) + 1
	}
	recent := len(q.oracle.at) - sort.Search(len(q.oracle.at), func(i int) bool { return q.oracle.at[i] > q.now-time.Minute-200*time.Millisecond })
	p := &table.partitions[0]
	if most := 4_608*long + recent*17/2 + 700; int(p.chunks.used)*64 > most {
		h := p.history(p.records.find(q.key.ID))
		q.t.Fatalf("step %d: %d bytes for %d entries, %d of the last minute; at most %d", q.steps, p.chunks.used*64, h.entries(), recent, most)
	}
}

// Old hits are kept less exactly, within the bounds that thin.go states: on a holder, on a copy, on a partition that moves
// from clock to clock, and after merges.
func TestQuotasEqualTheNaiveList(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	for _, test := range []struct {
		name                    string
		moves, merges, serveAll bool
	}{
		{"holder", false, false, false}, {"copy", true, false, false}, {"merges", true, true, false},
		{"any period", false, false, true}, {"merges of any period", true, true, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			steps, denied, longest := 0, 0, 0
			for seed := uint64(0); steps < 100_000; seed++ {
				r := rand.New(rand.NewPCG(seed, 5))
				q := &quotaTest{t: t, r: r, tier: randomQuotas(t, r), key: Key{0, Identity{1, 1}}, clocks: map[*Table]time.Duration{}, serveAll: test.serveAll}
				table := q.newTable()
				for q.steps < 12_000 {
					q.pass()
					q.check(table)
					if q.steps%50 == 0 {
						q.bounded(table)
					}
					if test.moves && r.IntN(300) == 0 {
						table = q.move(table)
					}
					if test.merges && q.merges < 20 && r.IntN(500) == 0 {
						q.split(table)
					}
				}
				steps, denied, longest = steps+q.steps, denied+q.denied, max(longest, len(q.oracle.at))
			}
			t.Logf("%d steps, %d waits, up to %d hits", steps, denied, longest)
			if denied < 200 {
				t.Errorf("only %d waits were tried", denied)
			}
		})
	}
}

// move has another table follow for a while, and go on then. It returns that table.
func (q *quotaTest) move(from *Table) *Table {
	q.t.Helper()
	to := q.newTable()
	shift := q.clocks[to] - q.clocks[from]
	from.Take(0)
	state, _ := from.Snapshot(nil, 0, 0)
	if err := to.Install(0, state, shift, q.at(to)); err != nil {
		q.t.Fatal(err)
	}
	q.moves++
	for range q.r.IntN(600) {
		q.pass()
		q.check(from)
		if q.r.IntN(5) == 0 {
			q.follow(from, to, shift)
		}
	}
	q.follow(from, to, shift)
	q.bounded(to)
	return to
}

// follow applies to one table what another has recorded.
func (q *quotaTest) follow(from, to *Table, shift time.Duration) {
	q.t.Helper()
	if c := from.Take(0); c.Last != 0 {
		if err := to.Apply(0, c.Bytes, shift, q.at(to)); err != nil {
			q.t.Fatal(err)
		}
	}
}

// split has two tables decide for a while, and merges what the other admitted into the first.
func (q *quotaTest) split(table *Table) {
	q.t.Helper()
	other := q.newTable()
	shift := q.clocks[table] - q.clocks[other]
	state, _ := table.Snapshot(nil, 0, 0)
	if err := other.Install(0, state, -shift, q.at(other)); err != nil {
		q.t.Fatal(err)
	}
	var there []time.Duration
	for range q.r.IntN(600) {
		q.pass()
		if q.r.IntN(2) == 0 {
			if table.Check(q.key, q.tier, 1, q.at(table)).Allowed {
				q.oracle.add(q.now, 1)
			}
		} else if other.Check(q.key, q.tier, 1, q.at(other)).Allowed {
			there = append(there, q.now)
		}
	}
	c := other.Take(0)
	if c.Last == 0 {
		return
	}
	if err := table.MergePieces(0, []Piece{{Bytes: c.Bytes, From: c.First}}, shift, q.at(table)); err != nil {
		q.t.Fatal(err)
	}
	q.merges++
	for _, at := range there {
		q.oracle.insert(at)
	}
}

// insert adds a hit of cost 1 at its place.
func (o *quotaOracle) insert(at time.Duration) {
	i := sort.Search(len(o.at), func(i int) bool { return o.at[i] > at })
	before := 0
	if i > 0 {
		before = o.units[i-1]
	}
	o.at, o.units = slices.Insert(o.at, i, at), slices.Insert(o.units, i, before)
	for ; i < len(o.units); i++ {
		o.units[i]++
	}
}

// manyPeriods returns more periods than a table tells apart.
func manyPeriods() (all []time.Duration) {
	for i := range maxPeriods + 1 {
		all = append(all, time.Duration(i+2)*time.Minute)
	}
	return all
}

// However many periods callers bring, a table keeps few, and serves all.
func TestPeriodsAreBounded(t *testing.T) {
	table, key := tableOfOne(t, 10), Key{ID: Identity{1, 1}}
	for i, per := range manyPeriods() {
		if n := len(table.periods.list()); n != i {
			t.Fatalf("%d periods are known after %d", n, i)
		}
		table.Check(key, mustTier(t, Window{10, time.Second}, Window{10, per}), 1, Instant(time.Hour)*Instant(i+1))
	}
	if !areAll(table.periods.list()) {
		t.Errorf("the periods are %v, want all", table.periods.list())
	}
	table.SetPeriods([]time.Duration{time.Minute, time.Hour})
	if got := table.periods.list(); !slices.Equal(got, []int64{time.Hour.Milliseconds()}) {
		t.Errorf("the periods of a new policy are %v", got)
	}
}

// A period that is added to the policy later counts old hits too long until it has passed once. Then it is exact.
func TestAPeriodThatIsAddedLater(t *testing.T) {
	day, hour := mustTier(t, Window{10_000, 24 * time.Hour}, Window{2_000, time.Minute}), mustTier(t, Window{10_000, time.Hour})
	const gap = 9 * time.Second
	table, key, now := tableOfOne(t, 10_000), Key{ID: Identity{1, 1}}, Instant(100*time.Hour)
	// extra returns how many hits too many the last hour has.
	extra := func() int {
		_, states := table.Explain(key, hour, 0, now)
		return int(states[0].Used) - int(time.Hour/gap)
	}
	use := func(per time.Duration) {
		for range per / gap {
			now = now.Add(gap)
			table.Check(key, day, 1, now)
		}
	}
	table.SetPeriods([]time.Duration{time.Minute, 24 * time.Hour})
	use(20 * time.Hour)
	if n := extra(); n < 0 || n > int(24*time.Hour/maxLate/gap)+1 {
		t.Errorf("%d hits too many count before the period is known", n)
	}
	table.SetPeriods([]time.Duration{time.Minute, time.Hour, time.Hour, 24 * time.Hour})
	use(time.Hour + 10*time.Minute)
	for range 300 {
		use(gap)
		if n := extra(); n < 0 || n > int(time.Hour/maxLate/gap)+1 {
			t.Fatalf("%d hits too many count when the period has passed", n)
		}
	}
}

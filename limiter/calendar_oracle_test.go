package limiter

import (
	flags "flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

var calendarSteps = flags.Int("calendar-steps", 100_000, "the number of steps of the calendar's oracle")

// A naiveSpan is a period, as midnights in UTC.
type naiveSpan struct{ from, to time.Time }

func (s naiveSpan) overlaps(other naiveSpan) bool {
	return s.from.Before(other.to) && other.from.Before(s.to)
}

// naiveUnits are the units of one request in one period.
type naiveUnits struct {
	naiveSpan
	n        int
	setIn    *naiveCalendar // the calendar whose count was set since; nil if it wasn't
	reserved bool           // n was above 0 before the count was set
}

// A naiveCalendar has all units that a key or meter has ever taken in days, or in months.
type naiveCalendar struct {
	monthly bool
	taken   []*naiveUnits
	set     naiveSpan // the period whose count was set last
	setAt   Instant
}

func (c *naiveCalendar) renews(day time.Time, renewsOn int) bool {
	n := day.Day()
	return !c.monthly || n == renewsOn || n >= 28 && n < renewsOn && day.Add(oneDay).Day() == 1
}

// current returns the period in which units are taken, how many it has, and when they come back. It finds
// dates by walking from day to day.
func (c *naiveCalendar) current(wall time.Time, renewsOn int) (s naiveSpan, used int, renewal time.Time) {
	next := func(day time.Time, step time.Duration) time.Time {
		for !c.renews(day, renewsOn) {
			day = day.Add(step * oneDay)
		}
		return day
	}
	today := wall.Truncate(oneDay)
	s = naiveSpan{next(today, -1), next(today.Add(oneDay), 1)}
	if latest := c.latest(); !latest.to.IsZero() && next(latest.to, 1).After(wall) {
		s, used = latest, c.unitsIn(latest)
	}
	return s, used, next(s.to, 1)
}

// latest returns the period with units that ends last.
func (c *naiveCalendar) latest() (latest naiveSpan) {
	for _, u := range c.taken {
		if u.n > 0 && u.to.After(latest.to) {
			latest = u.naiveSpan
		}
	}
	return latest
}

func (c *naiveCalendar) unitsIn(s naiveSpan) (units int) {
	for _, u := range c.taken {
		if u.naiveSpan == s {
			units += u.n
		}
	}
	return units
}

// joinLatest moves u, which a lease is about to settle, into the latest period if that overlaps its own,
// and its own has no units. It does nothing if u is of another calendar.
func (c *naiveCalendar) joinLatest(u *naiveUnits) {
	if latest := c.latest(); slices.Contains(c.taken, u) && c.unitsIn(u.naiveSpan) == 0 && latest.overlaps(u.naiveSpan) {
		u.naiveSpan = latest
	}
}

// joinSet is joinLatest for the period whose count was set after the lease was acquired.
func (c *naiveCalendar) joinSet(u *naiveUnits, acquired Instant) {
	if slices.Contains(c.taken, u) && acquired <= c.setAt && u.overlaps(c.set) {
		u.naiveSpan = c.set
	}
}

// A naiveCount is a key's or a meter's count: its days, its months, and its hits of the last minute.
type naiveCount struct {
	calendars map[time.Duration]*naiveCalendar
	hits      []Instant // one for each unit, in order
}

func newNaiveCount() *naiveCount {
	return &naiveCount{calendars: map[time.Duration]*naiveCalendar{CalendarDay: {}, CalendarMonth: {monthly: true}}}
}

// A calendarWorld sends generated calls to a table and to naive counts, for years, and requires the same
// answers. Its instants are whole milliseconds.
type calendarWorld struct {
	t            *testing.T
	r            *rand.Rand
	holder, copy *Table
	tiers        []*Tier
	tier         *Tier // of the key, with its renewal day
	renewsOn     int
	now          Instant
	trueTime     time.Time
	skew         time.Duration          // of the holder's wall clock
	counts       map[string]*naiveCount // by meter; "": the tier's windows
	live         []*calendarLease
	serial       uint64
	seen         map[string]int
}

type calendarLease struct {
	ref              LeaseRef
	tier             *Tier
	acquired, expiry Instant
	costs            map[string]int
	taken            map[string][]*naiveUnits
}

var calendarKey = Key{ID: Identity{0x1234_5678_9abc_def0, 1 << 62}}

func TestCalendarWindowsEqualTheNaiveCalendar(t *testing.T) {
	shorttest.Skip(t)
	inOneGoroutine(t)
	seen := map[string]int{}
	for seed := uint64(0); seen["steps"] < *calendarSteps; seed++ {
		w := newCalendarWorld(t, seed, seen)
		for i := range 1000 {
			if w.step(); t.Failed() {
				t.Fatalf("seed %d, step %d, at %v, renews on %d", seed, i, w.wall(), w.renewsOn)
			}
		}
		w.checkAllExpires()
	}
	t.Log(seen)
	for _, what := range []string{
		"allowed", "denied", "leap day", "the 31st counts the 1st", "billing day", "short month", "tier changed", "extended",
		"clock behind", "less", "more", "settled after the boundary", "not named", "expired", "reset", "taken over", "restarted", "merged",
		"set", "set to 0", "less after a set", "more after a set", "more after a set to 0",
	} {
		if seen[what] < *calendarSteps/10_000 {
			t.Errorf("%s: only %d times", what, seen[what])
		}
	}
}

func newCalendarWorld(t *testing.T, seed uint64, seen map[string]int) *calendarWorld {
	r := rand.New(rand.NewPCG(seed, 61))
	w := &calendarWorld{
		t: t, r: r, seen: seen, now: Instant(90 * oneDay), counts: map[string]*naiveCount{"": newNaiveCount(), "tokens": newNaiveCount()},
		trueTime: time.Date([]int{2027, 2031, 2099}[r.IntN(3)], time.Month(10+r.IntN(5)), 1+r.IntN(28), 0, 0, 0, 0, time.UTC),
	}
	sliding := r.IntN(2) == 0
	for i := range 3 {
		w.tiers = append(w.tiers, goldenTier(t, TierSpec{
			Name: fmt.Sprint("tier", i), Windows: w.someWindows(sliding), Meters: []MeterSpec{{"tokens", w.someWindows(false)}},
		}))
	}
	w.renewsOn = w.someRenewalDay()
	w.tier = w.tiers[0].RenewingOn(w.renewsOn)
	w.holder = w.newTable()
	w.lead()
	return w
}

func (w *calendarWorld) someWindows(sliding bool) (all []Window) {
	day, month := Window{uint32(10 + w.r.IntN(30)), CalendarDay}, Window{uint32(30 + w.r.IntN(700)), CalendarMonth}
	all = [][]Window{{month}, {month}, {day, month}, {day}}[w.r.IntN(4)]
	if sliding {
		all = append(all, Window{25, time.Minute})
	}
	w.r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func (w *calendarWorld) someRenewalDay() int {
	return []int{1, 1, 28, 29, 30, 31, 1 + w.r.IntN(31)}[w.r.IntN(7)]
}

func (w *calendarWorld) newTable() *Table {
	return sharedTable(w.t, Config{Tier: func(ref string) *Tier {
		name, day := CutRenewalDay(ref)
		return w.tiers[slices.IndexFunc(w.tiers, func(t *Tier) bool { return t.Name() == name })].RenewingOn(day)
	}})
}

func (w *calendarWorld) wall() time.Time { return w.trueTime.Add(w.skew) }

func (w *calendarWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// lead lets w.holder decide, and gives it a new copy.
func (w *calendarWorld) lead() {
	w.holder.Permit(0, forEver)
	w.holder.Record(0, true)
	w.holder.SetWallClock(w.now, w.wall())
	w.holder.Take(0)
	w.copy = w.newTable()
	snapshot, _ := w.holder.Snapshot(nil, 0, 0)
	w.must(w.copy.Install(0, snapshot, 0, w.now))
}

func (w *calendarWorld) step() {
	w.seen["steps"]++
	w.passTime()
	switch op := w.r.IntN(200); {
	case op < 80:
		w.check()
	case op < 120:
		w.acquire()
	case op < 165:
		w.settle()
	case op < 170:
		w.tier = w.tiers[w.r.IntN(len(w.tiers))].RenewingOn(w.renewsOn)
		w.seen["tier changed"]++
	case op < 173:
		w.renewsOn = w.someRenewalDay()
		w.tier = w.tier.RenewingOn(w.renewsOn)
	case op < 180: // the clock jumps, or another holder has another time
		w.skew = time.Duration(w.r.IntN(11)-5) * []time.Duration{time.Second, time.Second, time.Hour}[w.r.IntN(3)]
		w.holder.SetWallClock(w.now, w.wall())
	case op < 186:
		w.moveOrMerge()
	case op < 187 && w.r.IntN(3) == 0:
		w.reset([]string{"", "tokens"}[w.r.IntN(2)])
	case op < 191:
		w.setUsage([]string{"", "tokens"}[w.r.IntN(2)], []time.Duration{CalendarDay, CalendarMonth}[w.r.IntN(2)])
	default:
		w.holder.Sweep(w.now, 1000)
		w.copy.Sweep(w.now, 1000)
	}
	if changes := w.holder.Take(0); changes.Last > 0 {
		w.must(w.copy.Apply(0, changes.Bytes, 0, w.now))
	}
}

// passTime often stops just before a midnight, where the following steps cross it.
func (w *calendarWorld) passTime() {
	var d time.Duration
	shortly := time.Duration(w.r.IntN(3)) * []time.Duration{time.Millisecond, 4 * time.Second}[w.r.IntN(2)]
	switch kind := w.r.IntN(100); {
	case kind < 88:
		d = time.Duration(w.r.IntN(3000)) * time.Millisecond
	case kind < 94:
		d = time.Duration(w.r.IntN(4000)) * time.Minute
	case kind < 98:
		d = w.wall().Truncate(oneDay).Add(oneDay).Sub(w.wall()) - shortly
	default:
		_, _, renewal := w.counts[""].calendars[CalendarMonth].current(w.wall(), w.renewsOn)
		d = renewal.Sub(w.wall()) - shortly
	}
	w.now, w.trueTime = w.now.Add(max(d, 0)), w.trueTime.Add(max(d, 0))
	w.live = slices.DeleteFunc(w.live, func(l *calendarLease) bool {
		w.note("expired", l.expiry <= w.now)
		return l.expiry <= w.now
	})
	for _, c := range w.counts {
		c.hits = slices.DeleteFunc(c.hits, func(at Instant) bool { return w.now.Sub(at) >= time.Minute })
		for _, calendar := range c.calendars { // only to keep the test fast
			calendar.taken = slices.DeleteFunc(calendar.taken, func(u *naiveUnits) bool { return w.trueTime.Sub(u.to) > 70*oneDay })
		}
	}
}

func (w *calendarWorld) note(what string, happened bool) {
	if happened {
		w.seen[what]++
	}
}

func (w *calendarWorld) moveOrMerge() {
	snapshot, _ := w.holder.Snapshot(nil, 0, 0)
	switch kind := w.r.IntN(3); {
	case kind == 0:
		w.holder = w.copy
		w.seen["taken over"]++
	case kind == 1 && len(w.live) == 0: // a merged lease keeps its units
		w.holder = w.newTable()
		w.must(w.holder.MergePieces(0, []Piece{{Bytes: snapshot}}, 0, w.now))
		w.seen["merged"]++
		for _, count := range w.counts {
			for _, c := range count.calendars {
				c.set = naiveSpan{} // such a merge takes no marks
			}
		}
	default:
		w.holder = w.newTable()
		w.must(w.holder.Install(0, snapshot, 0, w.now))
		w.seen["restarted"]++
	}
	w.lead()
}

func (w *calendarWorld) reset(meter string) {
	key := calendarKey
	if meter != "" {
		key = key.Meter(meter)
	}
	_, err := w.holder.Reset(key, w.now)
	w.must(err)
	w.counts[meter] = newNaiveCount()
	w.live = nil // what they may settle after a reset has its own test
	w.now, w.trueTime = w.now.Add(MaxTTL), w.trueTime.Add(MaxTTL)
	w.counts[""].hits = nil
	w.seen["reset"]++
}

func (w *calendarWorld) setUsage(meter string, per time.Duration) {
	update := UsageUpdate{Key: calendarKey, Per: per, RenewsOn: w.renewsOn, Used: uint32(max(w.r.IntN(40)-10, 0))}
	if meter != "" {
		update.Key = calendarKey.Meter(meter)
	}
	c := w.counts[meter].calendars[per]
	span, before, _ := c.current(w.wall(), w.renewsOn)
	for _, u := range c.taken {
		u.reserved = u.reserved || u.n > 0
		u.n, u.setIn = 0, c
	}
	if update.Realign = w.r.IntN(3) == 0; update.Realign {
		stored := span
		span, _, _ = c.current(w.wall(), w.renewsOn)
		w.note("realigned", stored != span)
	}
	if update.Used == 0 {
		span, _, _ = c.current(w.wall(), w.renewsOn)
	}
	for _, u := range c.taken {
		if u.reserved && u.to.After(span.from) {
			u.naiveSpan = span
		}
	}
	c.taken = append(c.taken, &naiveUnits{naiveSpan: span, n: int(update.Used)})
	c.set, c.setAt = span, w.now
	_, _, renewal := c.current(w.wall(), w.renewsOn)
	for i := range 2 + w.r.IntN(2) { // repeating it changes nothing
		update.DryRun = i == 0
		got, err := w.holder.SetUsage(update, w.now)
		if w.must(err); int(got.Before) != before || !got.End.Time().Equal(renewal) {
			w.t.Errorf("%+v: %d were used until %v, want %d until %v", update, got.Before, got.End.Time(), before, renewal)
		}
		if !update.DryRun {
			before = int(update.Used)
		}
	}
	w.note("set", update.Used > 0)
	w.note("set to 0", update.Used == 0)
	w.compareStates()
}

// settleAfterSet counts what a run has used beyond its reservation u, whose count was set since. The
// excess of an earlier period counts only if that has begun again, as after a jump of the clock.
func (w *calendarWorld) settleAfterSet(u *naiveUnits, more int) {
	c, earlier := u.setIn, u.naiveSpan != u.setIn.set
	if c.joinLatest(u); more > 0 && (!earlier || c.unitsIn(u.naiveSpan) > 0) {
		u.n = more
	}
	w.note("more after a set to 0", more > 0 && c.unitsIn(c.set) == more)
	w.note("more after a set in the next period", more > 0 && earlier)
	w.note("more after a set", more > 0)
	w.note("less after a set", more < 0)
}

// states returns what each window of a meter, or of the tier for "", says to a cost.
func (w *calendarWorld) states(meter string, cost int) (states []WindowState) {
	c := w.counts[meter]
	for _, window := range limitsOf(w.tier, meter).Windows() {
		s, limit := WindowState{Window: window}, int(window.Limit)
		used, waitFor := len(c.hits), func(units int) time.Duration { return c.hits[units-1].Add(time.Minute).Sub(w.now) }
		if window.IsCalendar() {
			span, taken, renewal := c.calendars[window.Per].current(w.wall(), w.renewsOn)
			used, waitFor = taken, func(int) time.Duration { return renewal.Sub(w.wall()) }
			s.End = Date(renewal.Unix() / 86400)
			w.noteSpan(c.calendars[window.Per], naiveSpan{span.from, renewal}, used)
		}
		s.Used, s.Remaining = uint32(used), uint32(max(limit-used, 0))
		if used > 0 {
			s.Reset = waitFor(max(used-limit, 0) + 1)
		}
		if missing := used + max(cost, 1) - limit; missing > 0 && cost <= limit {
			s.RetryAfter = waitFor(missing)
		}
		states = append(states, s)
	}
	return states
}

func (w *calendarWorld) noteSpan(c *naiveCalendar, s naiveSpan, used int) {
	if used == 0 {
		return
	}
	today := w.wall()
	w.note("clock behind", today.Before(s.from))
	w.note("leap day", today.Month() == time.February && today.Day() == 29)
	if c.monthly {
		w.note("billing day", s.to.Day() != 1)
		w.note("short month", s.to.Day() < w.renewsOn)
		w.note("extended", s.to.Sub(s.from) > 31*oneDay)
		w.note("the 31st counts the 1st", today.Sub(s.from) > MaxPer)
	}
}

// verdictOf returns whether the windows allow a cost, and the wait if one helps.
func verdictOf(states []WindowState, cost int) (allowed bool, wait time.Duration) {
	allowed = true
	for _, s := range states {
		if cost > int(s.Limit) {
			return false, 0
		}
		allowed, wait = allowed && s.RetryAfter == 0, max(wait, s.RetryAfter)
	}
	return allowed, wait
}

// take counts units in the current periods of tier, and returns them.
func (w *calendarWorld) take(tier *Tier, meter string, units int) (taken []*naiveUnits) {
	c := w.counts[meter]
	for _, window := range limitsOf(tier, meter).Windows() {
		if calendar := c.calendars[window.Per]; calendar != nil {
			span, _, _ := calendar.current(w.wall(), tier.RenewsOn())
			taken = append(taken, &naiveUnits{naiveSpan: span, n: units})
			calendar.taken = append(calendar.taken, taken[len(taken)-1])
		}
	}
	c.hits = append(c.hits, slices.Repeat([]Instant{w.now}, units)...)
	return taken
}

// decide compares the verdict of a call that has costs, and returns whether it is allowed.
func (w *calendarWorld) decide(costs map[string]int, got Decision) bool {
	allowed, hopeless, wait := true, false, time.Duration(0)
	var date Date
	for meter, cost := range costs {
		states := w.states(meter, cost)
		ok, own := verdictOf(states, cost)
		allowed, hopeless, wait = allowed && ok, hopeless || !ok && own == 0, max(wait, own)
		for _, s := range states {
			if s.End != 0 && s.RetryAfter == got.RetryAfter {
				date = s.End
			}
		}
	}
	if hopeless {
		wait = 0
	}
	if got.Allowed != allowed || got.RetryAfter != wait || got.Exactness != Exact || date != 0 && wait > 0 && got.ResetDate != date {
		w.t.Errorf("costs %v: got %+v, want allowed %v after %v, on %v", costs, got, allowed, wait, date.Time())
	}
	w.note("allowed", allowed)
	w.note("denied", wait > 0)
	return allowed
}

func (w *calendarWorld) someCosts() (costs map[string]int, meters Meters) {
	costs = map[string]int{"": 1 + w.r.IntN(12)}
	if w.r.IntN(3) > 0 {
		costs["tokens"] = w.r.IntN(12)
		meters = tokens(Cost(costs["tokens"]))
	}
	return costs, meters
}

func (w *calendarWorld) check() {
	costs, meters := w.someCosts()
	var d Decision
	if meters == nil {
		d = w.holder.Check(calendarKey, w.tier, Cost(costs[""]), w.now)
	} else {
		d = w.holder.CheckMeters(KeyCheck{Key: calendarKey, Tier: w.tier, Cost: Cost(costs[""])}, meters, w.now).Decision
	}
	if w.decide(costs, d) {
		for meter, cost := range costs {
			w.take(w.tier, meter, cost)
		}
		w.compareNumbers("", d)
		if meters != nil {
			w.compareNumbers("tokens", meters[0].Decision)
		}
	}
	w.compareStates()
}

// compareNumbers compares what an allowed call reports with its binding window.
func (w *calendarWorld) compareNumbers(meter string, got Decision) {
	states := w.states(meter, 0)
	want := states[0]
	for _, s := range states {
		if s.Remaining < want.Remaining || s.Remaining == want.Remaining && s.Reset > want.Reset {
			want = s
		}
	}
	if want.Remaining == limitsOf(w.tier, meter).Limit() {
		want.Reset, want.End = 0, 0
	}
	if got.Limit != want.Limit || got.Remaining != want.Remaining || got.Reset != want.Reset || want.End != 0 && got.ResetDate != want.End {
		w.t.Errorf("%q: got %+v, want %+v", meter, got, want)
	}
}

func (w *calendarWorld) compareStates() {
	usage, err := w.holder.Usage(UsageQuery{Key: calendarKey, Tier: w.tier}, w.now)
	w.must(err)
	read := map[string][]WindowState{"": usage.Windows, "tokens": usage.Meters[0]}
	for meter, key := range map[string]Key{"": calendarKey, "tokens": calendarKey.Meter("tokens")} {
		_, got := w.holder.Explain(key, limitsOf(w.tier, meter), 0, w.now)
		want := w.states(meter, 0)
		for i := range want {
			if !want[i].IsCalendar() && want[i].Remaining == 0 { // a history is trimmed to the limits
				want[i].Used = got[i].Used
			}
		}
		if !slices.Equal(got, want) {
			w.t.Errorf("%q:\n got %+v\nwant %+v", meter, got, want)
		}
		for i := range want {
			want[i].RetryAfter = 0 // there is no request
		}
		if !slices.Equal(read[meter], want) {
			w.t.Errorf("usage of %q:\n got %+v\nwant %+v", meter, read[meter], want)
		}
	}
}

func (w *calendarWorld) acquire() {
	costs, meters := w.someCosts()
	w.serial++
	a := Acquisition{Key: calendarKey, Tier: w.tier, Run: RunHash{w.serial, 0}, TTL: MaxTTL, Nonce: w.serial, Cost: new(Cost(costs[""])), NoSlot: true}
	if meters != nil {
		a.Meters = &meters
	}
	g, err := w.holder.Acquire(&a, w.now)
	if w.must(err); w.decide(costs, g.Decision) {
		l := &calendarLease{
			ref:  LeaseRef{Key: calendarKey, Run: a.Run, Nonce: g.Nonce, NoSlot: true},
			tier: w.tier, acquired: w.now, expiry: w.now.Add(MaxTTL), costs: costs, taken: map[string][]*naiveUnits{},
		}
		for meter, cost := range costs {
			l.taken[meter] = w.take(w.tier, meter, cost)
		}
		w.live = append(w.live, l)
	}
	w.compareStates()
}

func (w *calendarWorld) settle() {
	if len(w.live) == 0 {
		return
	}
	i := w.r.IntN(len(w.live))
	l, used := w.live[i], map[string]int{"": w.r.IntN(20), "tokens": w.r.IntN(20)}
	w.live = slices.Delete(w.live, i, i+1)
	_, settled, err := w.holder.SettleMeters(l.ref, new(Cost(used[""])), tokens(Cost(used["tokens"])), w.now)
	if w.must(err); !settled {
		w.t.Errorf("%+v was not settled", l)
	}
	for meter, units := range used {
		reserved, named := l.costs[meter]
		if !named {
			for _, u := range w.take(l.tier, meter, 0) {
				for _, calendar := range w.counts[meter].calendars {
					calendar.joinSet(u, l.acquired)
					calendar.joinLatest(u)
				}
				u.n = units
			}
			w.settleHits(w.counts[meter], l.acquired, units)
			w.seen["not named"]++
			continue
		}
		for _, u := range l.taken[meter] {
			if u.setIn != nil && reserved > 0 {
				w.settleAfterSet(u, units-reserved)
				continue
			}
			for _, calendar := range w.counts[meter].calendars {
				if reserved == 0 {
					calendar.joinSet(u, l.acquired)
				}
				calendar.joinLatest(u)
			}
			u.n = units
			w.note("settled after the boundary", !w.wall().Before(u.to))
		}
		w.settleHits(w.counts[meter], l.acquired, units-reserved)
	}
	w.compareStates()
}

// settleHits corrects the sliding window of c for a lease that used more than it took, or less if that is negative.
func (w *calendarWorld) settleHits(c *naiveCount, acquired Instant, more int) {
	w.note("more", more > 0)
	w.note("less", more < 0)
	if more >= 0 {
		c.hits = append(c.hits, slices.Repeat([]Instant{w.now}, more)...)
	} else if w.now.Sub(acquired) < time.Minute {
		first, _ := slices.BinarySearch(c.hits, acquired)
		c.hits = slices.Delete(c.hits, first, min(first-more, len(c.hits)))
	}
}

// checkAllExpires checks that the tables count their records right, and keep none for ever.
func (w *calendarWorld) checkAllExpires() {
	for _, table := range []*Table{w.holder, w.copy} {
		if table.Keys() != table.KeysOf(0) {
			w.t.Errorf("the table counts %d keys, and has %d", table.Keys(), table.KeysOf(0))
		}
		if table.Sweep(w.now.Add(monthLifetime+time.Hour), 1000); table.Keys() != 0 {
			w.t.Errorf("%d records are left", table.Keys())
		}
	}
}

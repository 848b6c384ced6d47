package policy

import (
	"strconv"
	"time"

	"github.com/overten/sluice/limiter"
)

// windows reads f, which is a list that isn't empty. If it reports a problem, the result must not be used.
func (b *builder) windows(f field) *allowance {
	list := new(allowance)
	items, _ := b.Items(f)
	if len(items) > limiter.MaxWindows {
		b.Report(f, "must have 1 to %d windows, has %d", limiter.MaxWindows, len(items))
		return list
	}
	var others []field // than calendar windows
	for _, item := range items {
		w, kind := b.window(item)
		list.windows = append(list.windows, w)
		if w.IsCalendar() {
			continue
		}
		if others = append(others, item); list.kind.IsSliding() {
			list.kind = kind
		}
	}
	if len(others) > 1 && !list.kind.IsSliding() {
		b.Report(others[1], "a window with burst or fixed can only be combined with calendar_day and calendar_month: "+
			"keep one rate limit here, give each of the others a meter of its own, and add those meters to your routes or calls")
	}
	return list
}

// window reads f, a mapping with a required limit and a per that is a minute if it is absent. f must be
// given. If it reports a problem, the result must not be used.
func (b *builder) window(f field) (limiter.Window, limiter.Kind) {
	w := limiter.Window{Per: defaultPer}
	m, ok := b.Mapping(f, "limit", "per", "burst", "fixed")
	if !ok {
		return w, limiter.Kind{}
	}
	const forNoLimit = "remove this window from a tier that has others. For no limit at all, write unlimited in the place of the whole list"
	before := b.Count()
	switch limit := m.Get("limit"); {
	case !b.Require(limit):
	case wordIn(limit) == unlimitedWord, wordIn(limit) == "-1":
		b.Report(limit, "must be at least 1: "+forNoLimit)
	case wordIn(limit) == noneWord, wordIn(limit) == "0":
		b.Report(limit, "must be at least 1: "+forNoLimit+", or none for a meter that isn't sold")
	default:
		w.Limit = uint32(b.integer(limit, 1, limiter.MaxLimit))
	}
	if per := m.Get("per"); per.Given() {
		w.Per = b.windowPeriod(per)
	}
	burst := uint32(b.integer(b.newerField(m, "burst"), 1, limiter.MaxBurst))
	fixed := b.Bool(b.newerField(m, "fixed"))
	switch {
	case b.Count() > before:
	case burst > 0 && fixed:
		b.Report(m.Get("fixed"), "a window can't be both a token bucket and fixed to the clock: remove burst or fixed")
	case burst > 0:
		return b.bucket(m.Get("burst"), w, burst)
	case fixed:
		b.checkFixedPeriod(m, w)
		return w, limiter.Kind{Fixed: true}
	}
	return w, limiter.Kind{}
}

// bucket returns the window of a token bucket that refills as refill says. f is its field burst.
func (b *builder) bucket(f field, refill limiter.Window, burst uint32) (limiter.Window, limiter.Kind) {
	if refill.IsCalendar() {
		b.Report(f, "a calendar window can't have a burst: remove it, or add a window such as {limit: 2, per: 1s, burst: 40}")
		return refill, limiter.Kind{}
	}
	rate := limiter.Rate{Units: refill.Limit, Per: refill.Per}
	w, units, per := rate.Bucket(burst), int64(rate.Units), rate.Per.Milliseconds()
	switch {
	case w.Per > limiter.MaxFill:
		fix := "raise limit, or shorten per"
		if most := limiter.MaxFill.Milliseconds() * units / per; most > 0 {
			fix += ", or lower burst to " + strconv.FormatInt(most, 10)
		}
		b.Report(f, "an empty bucket must fill within %s: %s", limiter.FormatPeriod(limiter.MaxFill), fix)
	case w.Per < limiter.MinFill:
		b.Report(f, "must be at least %d, which is what the bucket refills in a millisecond", (units+per-1)/per)
	}
	return w, limiter.Kind{Refill: rate}
}

// checkFixedPeriod reports if w, which m describes, can't be fixed to the clock.
func (b *builder) checkFixedPeriod(m mapping, w limiter.Window) {
	const rule = "must divide 12h for a fixed window, is %s: "
	switch per := limiter.FormatPeriod(w.Per); {
	case w.IsCalendar():
		b.Report(m.Get("fixed"), "a calendar window is always fixed to the clock: remove this field")
	case w.Per > limiter.FixedCycle:
		b.Report(m.Get("per"), rule+"for a day or a month, remove fixed and write calendar_day or calendar_month. Other lengths, such as a week, can only slide", per)
	case limiter.FixedCycle%w.Per != 0:
		shorter, longer := nearestFixedPeriods(w.Per)
		b.Report(m.Get("per"), rule+"write %s or %s, or remove fixed", per, limiter.FormatPeriod(shorter), limiter.FormatPeriod(longer))
	}
}

// nearestFixedPeriods returns the valid periods on both sides of per, in the largest unit that per has.
func nearestFixedPeriods(per time.Duration) (shorter, longer time.Duration) {
	unit := time.Millisecond
	for _, larger := range [...]time.Duration{time.Second, time.Minute, time.Hour} {
		if per > larger {
			unit = larger
		}
	}
	shorter = per.Truncate(unit)
	longer = shorter + unit
	for limiter.FixedCycle%shorter != 0 {
		shorter -= unit
	}
	for limiter.FixedCycle%longer != 0 {
		longer += unit
	}
	return shorter, longer
}

package sites

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"
)

// This file is a naive reading of the manual. It shares no code with the product.

const placeholder = 1_000_000_000

// A model remembers every request that it has allowed.
type model struct {
	ofKeys          [][]*count // for each key, its own count and its organization's, if it has them
	ofOrganizations []*count
}

type count struct {
	terms
	renewsOn int
	hits     []hit
}

type hit struct {
	at    time.Time
	units map[string]int
}

// An order is a request, as every way in can send it.
type order struct {
	key, cost int
	meter     string // of which it uses one unit; may be empty
	run       bool
}

func (o order) units() map[string]int {
	if o.meter == "" {
		return map[string]int{requests: o.cost}
	}
	return map[string]int{requests: o.cost, o.meter: 1}
}

func newModel(l *priceList) *model {
	m := new(model)
	for _, o := range l.organizations {
		m.ofOrganizations = append(m.ofOrganizations, &count{terms: l.plans[o.plan].withQuota(o.quota), renewsOn: o.renewsOn})
	}
	for _, k := range l.keys {
		m.ofKeys = append(m.ofKeys, m.countsOf(l, k))
	}
	return m
}

func (m *model) countsOf(l *priceList, k keyAccount) (counts []*count) {
	nothing := &description{plan: -1, organization: -1}
	entry, lookedUp := cmp.Or(k.entry, nothing), cmp.Or(k.lookedUp, nothing)
	own := &count{renewsOn: cmp.Or(entry.renewsOn, lookedUp.renewsOn)}
	for _, side := range []*description{entry, lookedUp} {
		if side.organization >= 0 && counts == nil {
			counts = []*count{m.ofOrganizations[side.organization]}
			own.renewsOn = cmp.Or(own.renewsOn, counts[0].renewsOn)
		}
	}
	switch {
	case entry.plan >= 0:
		own.terms = l.plans[entry.plan]
	case lookedUp.plan >= 0:
		own.terms = l.plans[lookedUp.plan].with(lookedUp.own)
	case counts == nil:
		own.terms = l.plans[0]
	case len(entry.own.allowances) == 0 && entry.own.concurrent == "":
		return counts
	}
	own.terms = own.withQuota(lookedUp.quota).with(entry.own)
	return append([]*count{own}, counts...)
}

// with returns t with what other names.
func (t terms) with(other terms) terms {
	kinds := map[string]string{"1d": "day", "calendar_day": "day", "30d": "month", "calendar_month": "month"}
	all := terms{allowances: map[string]allowance{}, concurrent: cmp.Or(other.concurrent, t.concurrent)}
	maps.Copy(all.allowances, t.allowances)
	for name, own := range other.allowances {
		a := allowance{word: own.word, windows: slices.Clone(own.windows)}
		for _, w := range t.allowances[name].windows {
			if own.word == "" && !slices.ContainsFunc(own.windows, func(o window) bool { return kinds[o.per] == kinds[w.per] }) {
				a.windows = append(a.windows, w)
			}
		}
		all.allowances[name] = a
	}
	return all
}

func (t terms) withQuota(limit int) terms {
	if limit == 0 || !slices.ContainsFunc(t.allowances[requests].windows, func(w window) bool { return w.per == "calendar_month" }) {
		return t
	}
	return t.with(terms{allowances: map[string]allowance{requests: {windows: []window{{limit, "calendar_month"}}}}})
}

// used returns how many units of name count in w at now.
func (c *count) used(name string, w window, now time.Time) (units int) {
	var since time.Time
	switch year, month, day := now.UTC().Date(); w.per {
	case "calendar_day":
		since = time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	case "calendar_month":
		if day < c.renewsOn {
			month--
		}
		since = time.Date(year, month, max(c.renewsOn, 1), 0, 0, 0, 0, time.UTC)
	case "10s", "1m":
		per, _ := time.ParseDuration(w.per)
		since = now.Add(-per)
	}
	for _, h := range c.hits {
		if !h.at.Before(since) {
			units += h.units[name]
		}
	}
	return units
}

// numbers are the limit and the remaining units that a response shows. They are zero if it shows none.
type numbers struct{ limit, left int }

// tightest returns the numbers of the windows with the fewest units left.
func tightest(counts []*count, name string, now time.Time) (all []numbers) {
	for _, c := range counts {
		for _, w := range c.allowances[name].windows {
			if w.limit != placeholder {
				all = append(all, numbers{w.limit, max(0, w.limit-c.used(name, w, now))})
			}
		}
	}
	slices.SortFunc(all, func(a, b numbers) int { return a.left - b.left })
	return slices.DeleteFunc(slices.Clone(all), func(n numbers) bool { return n.left > all[0].left })
}

// decide returns the status of a request, and counts it if that is 200. The response must show one of
// the numbers, if there are any. A run must have ended before the next request.
func (m *model) decide(o order, now time.Time) (status int, shown []numbers) {
	counts := m.ofKeys[o.key]
	for _, c := range counts {
		if c.allowances[o.meter].word == "none" || o.run && c.concurrent == "none" {
			return http.StatusForbidden, nil
		}
		for name, units := range o.units() {
			if left := tightest([]*count{c}, name, now); len(left) > 0 && left[0].left < units {
				shown = append(shown, left...)
			}
		}
	}
	if shown != nil {
		return http.StatusTooManyRequests, shown
	}
	for _, c := range counts {
		c.hits = append(c.hits, hit{now, o.units()})
	}
	for _, name := range []string{requests, o.meter} {
		if shown = tightest(counts, name, now); len(shown) > 0 {
			return http.StatusOK, shown
		}
	}
	return http.StatusOK, []numbers{{}}
}

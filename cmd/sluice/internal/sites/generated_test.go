package sites

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// A priceList is a generated policy, together with what the application says about its keys.
type priceList struct {
	plans         []terms // the first is the default tier
	organizations []description
	keys          []keyAccount
}

// The names of what a request uses.
const requests = "requests"

var soldMeters = []string{"exports", "search"}

// terms are the limits that a plan, a key's entry or a customer's custom limits name.
type terms struct {
	allowances map[string]allowance // by requests or a meter's name
	concurrent string               // "": not named
}

// An allowance is a list of windows, or one of the words unlimited and none.
type allowance struct {
	windows []window
	word    string
}

type window struct {
	limit int
	per   string
}

// A description has what a key or an organization has in the policy or in the application.
type description struct {
	listed   bool // an organization is in the policy, and not only in the application
	plan     int  // -1: not named
	renewsOn int  // 0: not named
	quota    int  // of requests, from the application; 0: none
	own      terms

	organization int // of a key; -1: not named
}

// A keyAccount has at least one of its two sides.
type keyAccount struct{ entry, lookedUp *description }

type generator struct{ *rand.Rand }

func pick[T any](g generator, all ...T) T { return all[g.IntN(len(all))] }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g generator) priceList() priceList {
	var l priceList
	hasConcurrent := !g.oneIn(4)
	for range 3 {
		plan := terms{allowances: map[string]allowance{}}
		if !g.oneIn(5) {
			plan.allowances[requests] = g.allowance(true, "unlimited")
		}
		for _, name := range soldMeters {
			plan.allowances[name] = g.allowance(true, "unlimited", "none")
		}
		if hasConcurrent {
			plan.concurrent = pick(g, "1", "2", "unlimited", "none")
		}
		l.plans = append(l.plans, plan)
	}
	for _, listed := range []bool{true, false} {
		o := description{listed: listed, plan: g.IntN(len(l.plans)), renewsOn: pick(g, 0, 5, 17)}
		if !listed && g.oneIn(2) {
			o.quota = 5 + g.IntN(20)
		}
		l.organizations = append(l.organizations, o)
	}
	for range 6 {
		var k keyAccount
		if sides := g.IntN(3); sides > 0 {
			if k.entry = g.entry(hasConcurrent); sides > 1 {
				k.lookedUp = g.lookedUp()
			}
		} else {
			k.lookedUp = g.lookedUp()
		}
		l.keys = append(l.keys, k)
	}
	return l
}

// allowance returns one of the words, or windows that each have room for any request.
func (g generator) allowance(mayBeCalendar bool, words ...string) (a allowance) {
	if len(words) > 0 && g.oneIn(3) {
		return allowance{word: pick(g, words...)}
	}
	days, months := []string{"1d"}, []string{"30d"}
	if mayBeCalendar {
		days, months = append(days, "calendar_day"), append(months, "calendar_month", "calendar_month")
	}
	for len(a.windows) == 0 {
		if g.oneIn(2) {
			a.windows = append(a.windows, pick(g, window{3 + g.IntN(3), "10s"}, window{3 + g.IntN(8), "1m"}, window{placeholder, "1m"}))
		}
		for _, periods := range [][]string{days, months} {
			if g.oneIn(3) {
				a.windows = append(a.windows, window{4 + g.IntN(20), pick(g, periods...)})
			}
		}
	}
	return a
}

func (g generator) entry(mayHaveConcurrent bool) *description {
	e := &description{plan: pick(g, -1, -1, 0, 1, 2), renewsOn: pick(g, 0, 0, 5, 17), organization: pick(g, -1, 0)}
	e.own.allowances = map[string]allowance{}
	if g.oneIn(2) {
		e.own.allowances[requests] = g.allowance(true, "unlimited")
	}
	if g.oneIn(4) {
		e.own.allowances[pick(g, soldMeters...)] = g.allowance(true, "unlimited", "none")
	}
	if mayHaveConcurrent && g.oneIn(5) {
		e.own.concurrent = pick(g, "1", "unlimited", "none")
	}
	return e
}

func (g generator) lookedUp() *description {
	a := &description{plan: g.IntN(3), renewsOn: pick(g, 0, 0, 9, 17), organization: pick(g, -1, 0, 1)}
	switch {
	case a.organization >= 0 && g.oneIn(2):
		a.plan, a.renewsOn = -1, 0
	case g.oneIn(3):
		a.own.allowances = map[string]allowance{requests: g.allowance(false)}
	case g.oneIn(2):
		a.quota = 5 + g.IntN(20)
	}
	return a
}

// Each way in gets its own copy of all keys and organizations, so that all can get the same requests.

func keyName(way, key int) string { return fmt.Sprintf("sk_live_way%d_key%d", way, key) }

func organizationName(way, organization int) string {
	return fmt.Sprintf("way%d-org%d", way, organization)
}

// policy returns the file for so many ways in.
func (l *priceList) policy(ways int) string {
	var text strings.Builder
	text.WriteString("default_tier: plan0\ncall_limits: {}\nkey_lookup: {url: 'APP'}\ntiers:\n")
	for i, plan := range l.plans {
		fmt.Fprintf(&text, "  plan%d: {%s}\n", i, strings.Join(plan.fields(), ", "))
	}
	text.WriteString("organizations:\n")
	for way := range ways {
		fmt.Fprintf(&text, "  %s: {%s}\n", organizationName(way, 0), strings.Join(l.organizations[0].fields(), ", "))
	}
	var keys []string
	for way := range ways {
		for i, k := range l.keys {
			if k.entry == nil {
				continue
			}
			fields := slices.Concat([]string{"sha256: 'HASH(" + keyName(way, i) + ")'"}, k.entry.fields(), k.entry.own.fields())
			if k.entry.organization >= 0 {
				fields = append(fields, "organization: "+organizationName(way, k.entry.organization))
			}
			keys = append(keys, "\n  {"+strings.Join(fields, ", ")+"}")
		}
	}
	return text.String() + "keys: [" + strings.Join(keys, ",") + "]\n"
}

// fields returns the fields that are the same in YAML and in JSON.
func (a *description) fields() (all []string) {
	if a.plan >= 0 {
		all = append(all, fmt.Sprintf(`"tier": "plan%d"`, a.plan))
	}
	if a.renewsOn > 0 {
		all = append(all, fmt.Sprintf(`"renews_on": %d`, a.renewsOn))
	}
	if a.quota > 0 {
		all = append(all, fmt.Sprintf(`"quota": {"requests": %d}`, a.quota))
	}
	return all
}

func (t terms) fields() (all []string) {
	var meters []string
	for _, name := range slices.Sorted(maps.Keys(t.allowances)) {
		a := t.allowances[name]
		if a.word == "" {
			a.word = "[" + a.join("{limit: %d, per: %s}") + "]"
		}
		if name == requests {
			all = append(all, "windows: "+a.word)
		} else {
			meters = append(meters, name+": "+a.word)
		}
	}
	if meters != nil {
		all = append(all, "meters: {"+strings.Join(meters, ", ")+"}")
	}
	if t.concurrent != "" {
		all = append(all, "concurrent: "+t.concurrent)
	}
	return all
}

func (a allowance) join(format string) string {
	var all []string
	for _, w := range a.windows {
		all = append(all, fmt.Sprintf(format, w.limit, w.per))
	}
	return strings.Join(all, ",")
}

// lookupResponse returns the application's entry for a key of one way in.
func (l *priceList) lookupResponse(way int, a *description) string {
	fields := a.fields()
	if custom, ok := a.own.allowances[requests]; ok {
		fields = append(fields, `"limits": "=`+custom.join("%d/%s")+`"`)
	}
	if a.organization >= 0 {
		described := append(l.organizations[a.organization].fields(), `"id": "`+organizationName(way, a.organization)+`"`)
		fields = append(fields, `"organization": {`+strings.Join(described, ", ")+"}")
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

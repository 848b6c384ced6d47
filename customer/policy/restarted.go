package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/limiter"
)

// RestartedCounts describes each window that has changed from sliding to calendar or back since the policy
// before, as in "tier pro: 30d became calendar_month". The two kinds are counted separately, so the new window
// doesn't start with what the old one has counted.
func (p *Policy) RestartedCounts(before *Policy) (all []string) {
	for t := range p.limits {
		old, ok := before.ByRef(t.Ref())
		if !ok || old.Ref() != t.Ref() { // a key's new limits are compared with nothing
			continue
		}
		from, to := replacedKind(old.Windows(), t.Windows())
		if from == 0 {
			continue
		}
		what := "tier " + t.Name()
		if strings.Contains(t.Ref(), "~") {
			what = "a key of " + what
		}
		if t.MeterName() != "" {
			what += ", meter " + t.MeterName()
		}
		all = append(all, fmt.Sprintf("%s: %s became %s", what, limiter.FormatPeriod(from), limiter.FormatPeriod(to)))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// replacedKind returns the periods of the longest window that is gone and of the longest new one, if only one of
// them is a calendar window. Otherwise it returns zeros.
func replacedKind(before, after []limiter.Window) (from, to time.Duration) {
	gone, added := longestOnlyIn(before, after), longestOnlyIn(after, before)
	if gone.Per == 0 || added.Per == 0 || gone.IsCalendar() == added.IsCalendar() {
		return 0, 0
	}
	return gone.Per, added.Per
}

func longestOnlyIn(windows, others []limiter.Window) (longest limiter.Window) {
	for _, w := range windows {
		if w.Per > longest.Per && !slices.ContainsFunc(others, func(other limiter.Window) bool { return other.Per == w.Per }) {
			longest = w
		}
	}
	return longest
}

package audit

import (
	"slices"
	"time"
)

// JudgeQuotas returns the findings for keys 0 to len(counts)-1, whose window is longer than an hour
// and whose limit is never reached. Nothing may leave the window while the log is written.
//
// No fault excuses that such a key is overcounted, or that it loses what was allowed before the time
// since. The losses apply to all keys.
func JudgeQuotas(tries []Try, counts []Count, since time.Duration, faults Faults) []Finding {
	triesOf := make([][]Try, len(counts))
	for _, t := range tries {
		triesOf[t.Key] = append(triesOf[t.Key], t)
	}
	out := make([]Finding, len(counts))
	for k, n := range counts {
		var allowed, sent uint64
		var recent []Try
		for _, t := range countedOnce(k, triesOf[k], faults) {
			if t.Outcome != Denied {
				sent += uint64(t.Units)
			}
			if t.Outcome != Allowed {
				continue
			}
			allowed += uint64(t.Units)
			if t.Answered > since {
				recent = append(recent, t)
			}
		}
		out[k] = Finding{Key: k, Uncounted: beyond(allowed, n.Used), Overcounted: beyond(n.Used, sent), Excused: faults.forgettable(recent)}
	}
	return out
}

// forgettable returns how many units of one key's allowed tries a quota may forget: those of a
// node's last moments, and those of a split with a second fault. Of the two sides of each cut, only
// one may be forgotten.
func (f Faults) forgettable(allowed []Try) (units uint64) {
	type sides struct{ near, far uint64 }
	cuts := make([]sides, len(f.Split.Cuts))
	for _, t := range allowed {
		covers := func(l Loss) bool { return l.covers(t, l.Starved) }
		if slices.ContainsFunc(f.Losses, covers) {
			units += uint64(t.Units)
			continue
		}
		if f.Split.Loss == nil || !covers(*f.Split.Loss) {
			continue
		}
		units += uint64(t.Units)
		for i, c := range f.Split.Cuts {
			switch {
			case t.Sent < c.From || t.Answered > c.To: // either side may have decided it
			case c.Far[t.Node]:
				cuts[i].far += uint64(t.Units)
			default:
				cuts[i].near += uint64(t.Units)
			}
		}
	}
	for _, c := range cuts {
		units -= min(c.near, c.far)
	}
	return units
}

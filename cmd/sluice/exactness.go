package main

import (
	"time"

	"github.com/overten/sluice/client"
)

// explainExactness returns the text of the row "exactness". name is that of a client.Exactness. warmUp is
// how long decisions stay degraded only because of a first start, or 0.
func explainExactness(name string, warmUp time.Duration, now time.Time) string {
	switch {
	case name == client.Degraded.String() && warmUp > 0:
		return "warming up until " + clockTime(now.Add(warmUp).Round(time.Second), now) +
			". This is normal after a start: only requests from before Sluice started are missing."
	case name == client.Degraded.String():
		return name + ": some requests may not be counted. The usual causes are a node failure or a full key table."
	case name == client.Recovering.String():
		return name + ": a node failed, and the last requests that it allowed may not be counted."
	}
	return name
}

// warmUpOf returns how long the decisions, which must have their windows, stay degraded. It returns 0 if
// one of them is inexact for another reason than a first start.
func warmUpOf(decisions ...client.Decision) (longest time.Duration) {
	for _, d := range decisions {
		var own time.Duration
		add := func(windows []client.WindowState) {
			for _, w := range windows {
				own = max(own, w.WarmUp)
			}
		}
		add(d.Windows)
		for _, m := range d.Meters {
			add(m.Windows)
		}
		if d.Exactness != client.Exact && own == 0 {
			return 0
		}
		longest = max(longest, own)
	}
	return longest
}

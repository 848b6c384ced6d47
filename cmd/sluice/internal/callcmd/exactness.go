package callcmd

import (
	"time"

	"github.com/overten/sluice/client"
)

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

package admin

import (
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// An admission is a number of units that were admitted at the same time.
type admission struct {
	age   time.Duration
	units uint32
}

// historyOf returns the admissions of a key, the oldest first.
func historyOf(st peer.KeyStatus) []admission {
	history := make([]admission, len(st.State.History))
	for i, e := range st.State.History {
		history[i] = admission{st.Age(e.At), e.Units}
	}
	return history
}

// windowProto returns a window as its holder has reported it.
func windowProto(w limiter.WindowState) *adminv1.Window {
	return &adminv1.Window{Limit: w.Limit, PerMs: ceilMillis(w.Per), Used: uint64(w.Used), Remaining: w.Remaining, ResetAfterMs: ceilMillis(w.Reset)}
}

// windowUsage returns how much of w a key has used, and when more becomes free. history has the key's admissions, the oldest
// first. ResetAfterMs is 0 if nothing is used.
func windowUsage(w limiter.Window, history []admission) *adminv1.Window {
	for len(history) > 0 && history[0].age >= w.Per {
		history = history[1:]
	}
	var used uint64
	for _, a := range history {
		used += uint64(a.units)
	}
	out := &adminv1.Window{Limit: w.Limit, PerMs: ceilMillis(w.Per), Used: used}
	// Remaining grows once this many units have expired. That is more than one if more than the limit is used, which
	// happens after the limit was lowered.
	missing := uint64(1)
	if used < uint64(w.Limit) {
		out.Remaining = w.Limit - uint32(used)
	} else {
		missing = used - uint64(w.Limit) + 1
	}
	var expired uint64
	for _, a := range history {
		if expired += uint64(a.units); expired >= missing {
			out.ResetAfterMs = ceilMillis(w.Per - a.age)
			break
		}
	}
	return out
}

package admin

import (
	"context"
	"errors"
	"slices"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	"github.com/overten/sluice/server/admin/health"
)

// windowProto returns a window as its holder has reported it.
func windowProto(w limiter.WindowState) *adminv1.Window {
	out := &adminv1.Window{Limit: w.Limit, PerMs: ceilMillis(w.Per), Used: uint64(w.Used), Remaining: w.Remaining, ResetAfterMs: ceilMillis(w.Reset)}
	out.RefillUnits, out.RefillPerMs, out.Fixed = w.Kind.Refill.Units, ceilMillis(w.Kind.Refill.Per), w.Kind.Fixed
	out.EndsOffset = w.EndAt.Offset
	if w.IsCalendar() {
		out.PerMs, out.Calendar = floorMillis(w.Per), health.Calendar(w.Window)
		out.EndsUnix = w.EndTime().Unix()
	}
	return out
}

var errWindowsUnread = errors.New("the windows can't be read. Either no node can make decisions for them right now, " +
	"or the nodes' policies differ. Run sluice status to see the cause")

// windowsOf returns the windows of a key or a meter, without placeholders that have room. st is what Inspect returned for it, and check.Tier
// must not be nil. Only sliding windows are worked out from the history. For the others it asks the
// holder as a decision would, which blocks.
func (s *service) windowsOf(ctx context.Context, check limiter.KeyCheck, st peer.KeyStatus) (windows []*adminv1.Window, err error) {
	var peeked []limiter.WindowState
	if hasCalendarWindow(check.Tier) || !check.Tier.Kind().IsSliding() {
		peeked = s.Cluster.Peek(ctx, []limiter.KeyCheck{check}, timeoutFor(ctx))[0]
	}
	for _, w := range check.Tier.Windows() {
		if !w.IsCalendar() && check.Tier.Kind().IsSliding() {
			if usage := windowUsage(w, st); !w.IsPlaceholder() || usage.GetRemaining() == 0 {
				windows = append(windows, usage)
			}
			continue
		}
		i := slices.IndexFunc(peeked, func(state limiter.WindowState) bool { return state.Window == w })
		if i < 0 {
			return nil, errWindowsUnread
		}
		if !w.IsPlaceholder() || peeked[i].Remaining == 0 {
			windows = append(windows, windowProto(peeked[i]))
		}
	}
	return windows, nil
}

// hasCalendarWindow reports whether one of the tier's own windows is a calendar window. It ignores meters.
func hasCalendarWindow(tier *limiter.Tier) bool {
	return slices.ContainsFunc(tier.Windows(), limiter.Window.IsCalendar)
}

// windowUsage returns how much of the sliding window w a key has used, and when more becomes free. st is what Inspect
// returned for the key. ResetAfterMs is 0 if nothing is used.
func windowUsage(w limiter.Window, st peer.KeyStatus) *adminv1.Window {
	history := st.State.History // the oldest first
	for len(history) > 0 && st.Age(history[0].At) >= w.Per {
		history = history[1:]
	}
	var used uint64
	for _, a := range history {
		used += uint64(a.Units)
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
		if expired += uint64(a.Units); expired >= missing {
			out.ResetAfterMs = ceilMillis(w.Per - st.Age(a.At))
			break
		}
	}
	return out
}

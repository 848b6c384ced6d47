package cluster

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A forwarded call only names its tier. A node of 0.1.0 would decide it by its own tier of that name,
// which has no calendar windows. So while such a node is in the cluster, calls for tiers with calendar
// windows fail, whichever node holds the key.

// olderNodes tracks the nodes that don't support calendar windows.
type olderNodes struct {
	updating sync.Mutex               // held during an update, so that an earlier list never replaces a later one
	names    atomic.Pointer[[]string] // sorted; nil if there are none
}

// WithoutCalendarWindows returns the sorted names of the other nodes that don't support calendar
// windows. The caller must not change the slice.
func (n *Node) WithoutCalendarWindows() []string {
	if names := n.older.names.Load(); names != nil {
		return *names
	}
	return nil
}

// updateOlderNodes runs when an older node connects, and then at each tick until none is left.
func (n *Node) updateOlderNodes() {
	n.older.updating.Lock()
	defer n.older.updating.Unlock()
	if names := n.transport.WithoutCalendarWindows(); len(names) > 0 {
		n.older.names.Store(&names)
	} else {
		n.older.names.Store(nil)
	}
}

// followOlderNodes notices that older nodes have gone, and logs those that make calls fail.
func (n *Node) followOlderNodes() {
	if n.older.names.Load() == nil {
		return
	}
	n.updateOlderNodes()
	if names := strings.Join(n.blockingCalendars(), ", "); names != "" {
		n.incidents.Report(diagnosis.CalendarsUnsupported, names, "nodes", names)
	}
}

// blockingCalendars returns the older nodes if the policy has calendar windows. The caller owns the slice.
func (n *Node) blockingCalendars() []string {
	if !n.rules.Load().CalendarWindows {
		return nil
	}
	return slices.Clone(n.WithoutCalendarWindows())
}

// mustReject reports whether an older node keeps this tier, which may be nil, from being used.
func (n *Node) mustReject(tier *limiter.Tier) bool {
	return n.older.names.Load() != nil && tier != nil && tier.HasCalendarWindows()
}

// calendarError returns the error for a call that an older node blocks, or nil. Renewals and releases
// pass, because no window decides them.
func (n *Node) calendarError(c *peer.Call) error {
	names := n.WithoutCalendarWindows()
	if names == nil || c.Kind == peer.Renew || c.Kind == peer.Release || !n.mustReject(n.tier(c)) {
		return nil
	}
	return fmt.Errorf("the tier has calendar windows, which not all nodes support, so nothing was decided: upgrade %s", strings.Join(names, ", "))
}

// rejectCalendarCalls answers the calls in pending that have a calendarError, and returns the others.
func (r *request) rejectCalendarCalls(pending []int) (others []int) {
	if r.node.older.names.Load() == nil {
		return pending
	}
	for _, i := range pending {
		if err := r.node.calendarError(r.calls[i]); err != nil {
			r.answer(i, peer.Answer{Err: err})
		} else {
			others = append(others, i)
		}
	}
	return others
}

// rejectAllCalls returns a failure for each of calls if one has a calendarError, and otherwise nil.
func (n *Node) rejectAllCalls(calls []*peer.Call) []peer.Answer {
	for _, c := range calls {
		if err := n.calendarError(c); err != nil {
			return slices.Repeat([]peer.Answer{{Err: err}}, len(calls))
		}
	}
	return nil
}

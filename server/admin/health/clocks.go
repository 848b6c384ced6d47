package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// maxClockDifference is how far the wall clocks of two members may be apart without a warning.
const maxClockDifference = 2 * time.Second

// lead returns how far the clock of a is certainly ahead of that of b, whatever the network's delay was.
func lead(a, b *adminv1.Member) time.Duration {
	ms := a.GetClockOffset().GetMinMs() - b.GetClockOffset().GetMaxMs()
	return time.Duration(ms) * time.Millisecond
}

// checkClocks adds a warning to r if the members' wall clocks differ. It is a problem only with calendar
// windows, because no other limit depends on the time of day.
func (r *Report) checkClocks(answered []*adminv1.Member) {
	difference := clockDifference(answered)
	switch {
	case difference == "":
	case slices.ContainsFunc(answered, (*adminv1.Member).GetCalendarWindows):
		r.ProblemDetails = append(r.ProblemDetails, diagnosis.ClocksDiffer.Message(difference+
			". Calendar windows renew early or late by that amount. Synchronize the clocks with NTP"))
	default:
		r.NoteDetails = append(r.NoteDetails, diagnosis.ClocksDiffer.Message(difference+
			". Sliding windows are not affected. Synchronize the clocks with NTP before you use calendar windows"))
	}
}

// clockDifference says which clocks differ and by how much, or returns "" if none certainly do. It skips
// members that report no time.
func clockDifference(members []*adminv1.Member) string {
	members = slices.DeleteFunc(slices.Clone(members), func(m *adminv1.Member) bool { return m.GetClockOffset() == nil })
	if len(members) == 0 {
		return ""
	}
	first := slices.MaxFunc(members, func(a, b *adminv1.Member) int {
		return cmp.Compare(a.GetClockOffset().GetMinMs(), b.GetClockOffset().GetMinMs())
	})
	last := slices.MinFunc(members, func(a, b *adminv1.Member) int {
		return cmp.Compare(a.GetClockOffset().GetMaxMs(), b.GetClockOffset().GetMaxMs())
	})
	if lead(first, last) <= maxClockDifference {
		return ""
	}
	var ahead, behind []string
	for _, m := range members {
		if lead(first, m) > maxClockDifference {
			behind = append(behind, m.GetName())
		} else if lead(m, last) > maxClockDifference {
			ahead = append(ahead, m.GetName())
		}
	}
	return fmt.Sprintf("the nodes' clocks differ by %s, with %s ahead of %s",
		Wait(lead(first, last).Round(100*time.Millisecond)), strings.Join(ahead, ", "), strings.Join(behind, ", "))
}

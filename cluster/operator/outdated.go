package operator

import (
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/peer"
)

// outdatedAfter is how far a node's files may end before its last known activity. It allows for the
// writes that a power failure loses.
const outdatedAfter = 3 * time.Second

// startMargin is how long before the start of a node's process an activity must be, to count as that of an
// earlier process. It is short, because a clean stop is an activity too.
const startMargin = 250 * time.Millisecond

// reportOutdatedFiles adds a problem to s if the files of another member show that the node was
// active after its own files end, and before its present process started. That happens if only some
// nodes were restored, and if the node's disk was hanging when it stopped. A node that knows why its
// files end early reports that itself.
func reportOutdatedFiles(s *peer.NodeStatus, members []peer.NodeStatus, horizon time.Duration) {
	if s.Stored == nil || s.Stored.Damaged || s.Uptime >= horizon {
		return
	}
	for _, other := range members {
		if other.Stored == nil || other.ClockOffset == nil || s.ClockOffset == nil {
			continue
		}
		// Translate the time to the clock of s.
		active := other.Stored.Active[s.Name]
		earliest := active.Add(s.ClockOffset.Min - other.ClockOffset.Max)
		latest := active.Add(s.ClockOffset.Max - other.ClockOffset.Min)
		if earliest.Sub(s.Stored.AsOf) <= outdatedAfter || latest.After(s.Wall.Add(-s.Uptime-startMargin)) {
			continue
		}
		problem := diagnosis.RestoreFailed.Message(fmt.Sprintf("the node's stored counts are as of %s, but %s has newer ones, which win. "+
			"If you restored a backup on only some nodes, stop all nodes and restore it on each. "+
			"Otherwise the node's disk had stopped working. %s",
			s.Stored.AsOf.UTC().Format(time.DateTime+" UTC"), other.Name, diagnosis.BehindAdvice))
		s.Problems, s.ProblemDetails = append(s.Problems, problem.Text), append(s.ProblemDetails, problem)
		return
	}
}

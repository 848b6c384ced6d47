package cluster

import (
	"fmt"
	"strings"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// This file has the notes about counts that are missing or not exact.

const mayExceedLimits = "so their keys may exceed their limits"

// missingCounts returns a note for each way in which counts are missing, for as long as they would have counted, or
// until an operator accepts the counts.
func (r *Reporter) missingCounts() (all []diagnosis.Message) {
	add := func(kind diagnosis.Kind, format string, args ...any) {
		all = append(all, kind.Message(fmt.Sprintf(format, args...)))
	}
	r.do(func(m *ownership.Machine, now limiter.Instant) {
		if count, missing := m.IncompletePartitions(); len(missing) > 0 {
			add(diagnosis.CountsMissing, "%d partitions started without the counts in the --data-dir of %s, %s. "+
				"Start those nodes to merge their counts. If one is gone for good, run sluice forget with its name", count, strings.Join(missing, ", "), mayExceedLimits)
		}
		addLoss := func(kind diagnosis.Kind, count int, effect string) {
			if count > 0 {
				add(kind, "the counts of %d partitions were lost in a failure, %s. "+
					"This ends when the lost counts would have expired. "+diagnosis.AcceptAdvice, count, effect)
			}
		}
		halved, closed := m.RestrictedPartitions()
		addLoss(diagnosis.LimitsHalved, halved, "so their keys get half of their limits")
		addLoss(diagnosis.LostKeysClosed, closed, "so their keys get no decisions")
		if r.config.Lost == ownership.LostOpen {
			addLoss(diagnosis.CountsMissing, m.UnrecoveredPartitions(), mayExceedLimits)
		}
		if now.Sub(r.losses.lastStored) >= m.LongestWindow {
			return
		}
		late, accepted := r.losses.late, r.losses.acceptedLate // late may be a second behind
		if late.Missed > accepted.Missed {
			add(diagnosis.CountsMissing, "%d partitions may have lost counts, %s. "+
				"A node was forgotten, came back without all of its --data-dir, or runs a version that discards the stored counts. "+diagnosis.AcceptAdvice, late.Missed-accepted.Missed, mayExceedLimits)
		}
		if late.Dropped > accepted.Dropped {
			add(diagnosis.CountsMissing, "the node discarded the stored counts of %d partitions, %s. "+
				"The other nodes had continued without those counts and cannot merge them. "+diagnosis.AcceptAdvice, late.Dropped-accepted.Dropped, mayExceedLimits)
		}
	})
	return all
}

// shortWindow is the longest window for which inexact counts get no note, because they soon expire.
const shortWindow = limiter.ShortHistory

// inexactCounts returns a note for each exactness other than Exact among the partitions that this
// node holds. It reads their doubts, which move with them and are stored on disk. The texts have no
// figures, so that the status shows each one once for all nodes. lossReported leaves out the note
// about degraded counts, because another message already explains them.
func (r *Reporter) inexactCounts(lossReported bool) (all []diagnosis.Message) {
	rules := r.rules.Load()
	if rules.Horizon <= shortWindow {
		return nil
	}
	reach := rules.reach(r.config.Wall())
	found, incomplete := make(map[limiter.Exactness]bool), false
	r.do(func(m *ownership.Machine, now limiter.Instant) {
		for p := range limiter.PartitionID(r.config.Partitions) {
			if m.Route(p).Held {
				found[r.table.Exactness(p, reach, now)] = true
				incomplete = incomplete || r.table.FollowsLoss(p, reach, now)
			}
		}
	})
	const ending = "This ends when those requests would have expired. " + diagnosis.AcceptAdvice
	switch {
	case lossReported:
	case incomplete:
		all = append(all, diagnosis.CountsIncomplete.Message("some counts are marked as not exact (degraded), "+
			"because counts were lost in a failure, or a disk was missing or incomplete when the cluster started. "+
			"Earlier requests may be missing. "+ending))
	case found[limiter.Degraded]:
		all = append(all, diagnosis.CountsDegraded.Message("some counts are marked as not exact (warming up or degraded), "+
			"which is normal in a new cluster. Requests from before a start without saved counts, "+
			"or from before a failure, may be missing. "+ending))
	}
	if found[limiter.Recovering] {
		all = append(all, diagnosis.CountsRecovering.Message("some counts are marked as not exact (recovering). "+
			"The last requests before a failover, or requests that one side of a network partition allowed, "+
			"may be missing. Nobody is charged for them. "+ending))
	}
	return all
}

// acceptLossesLocked ends the reports of the losses so far.
func (r *Reporter) acceptLossesLocked(m *ownership.Machine) {
	r.losses.acceptedLate = m.LateCounts()
	r.disk.accepted.Store(true)
}

package cluster

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// viewChange returns the attributes of the log's line about a new view. old is nil before the first. They are keys and values in
// turn, for slog. A node that has restarted is both in "left" and in "joined".
func viewChange(old, view *ring.View) []any {
	var before []ring.Member
	moved := 0
	if old != nil {
		before = old.Members()
		for p := range view.Partitions() {
			if old.Owner(p) != view.Owner(p) {
				moved++
			}
		}
	}
	joined, left := missingFrom(before, view.Members()), missingFrom(view.Members(), before)
	change := []any{
		"view", viewID(view.ID()), "members", len(view.Members()), "was", len(before), "joined", joined, "left", left, "partitions_moved", moved,
	}
	if aside := asideIn(view); aside != "" {
		change = append(change, "set_aside", aside)
	}
	return change
}

// missingFrom returns the names of the candidates whose processes are not among members.
func missingFrom(members, candidates []ring.Member) (names []string) {
	for _, c := range candidates {
		if !slices.ContainsFunc(members, func(m ring.Member) bool { return m.Name == c.Name && m.Boot == c.Boot }) {
			names = append(names, c.Name)
		}
	}
	return names
}

// losses has how many partitions this node had begun to hold without a handover when it last looked. Node.mu guards it.
type losses struct {
	next   limiter.Instant // when it looks again
	logged [7]uint64

	late       ownership.LateCounts
	lastStored limiter.Instant // when stored counts were last missed or dropped
	overflow   limiter.Instant // the last overflow of the kept changes that was logged

	// The counters when an operator last accepted the counts. The status reports only what came later.
	acceptedLate ownership.LateCounts
}

// lossesEvery lets the partitions of one failure share a line.
const lossesEvery = time.Second

// log logs by how much counts have grown. They are since the node's start: promoted are partitions that continue from this node's
// copies, begun those that began without any count, and lost those of begun that had counts before. It does nothing within
// lossesEvery of the last time that it looked. The caller holds Node.mu.
func (l *losses) log(log *diagnosis.Log, promoted, begun, lost uint64, late ownership.LateCounts, now limiter.Instant) {
	if now < l.next {
		return
	}
	counts := [...]uint64{promoted, begun - lost, lost, late.Awaiting, late.Merged, late.Missed, late.Dropped}
	for i, incident := range [...]diagnosis.Incident{
		diagnosis.Promoted, diagnosis.Begun, diagnosis.Lost, diagnosis.DiskAwaited, diagnosis.DiskMerged, diagnosis.DiskMissed, diagnosis.Bypassed,
	} {
		if counts[i] > l.logged[i] {
			log.Note(incident, "partitions", counts[i]-l.logged[i])
		}
	}
	if late.Missed > l.late.Missed || late.Dropped > l.late.Dropped {
		l.lastStored = now
	}
	l.next, l.logged, l.late = now.Add(lossesEvery), counts, late
}

// overflowEvery limits the lines about kept changes, which overflow partition by partition while a member is missing.
const overflowEvery = time.Hour

// logOverflow logs that the node has given up changes at the instant last, unless it has logged that recently.
func (l *losses) logOverflow(log *diagnosis.Log, last limiter.Instant) {
	if last > 0 && (l.overflow == 0 || last.Sub(l.overflow) >= overflowEvery) {
		l.overflow = last
		log.Note(diagnosis.LogsFull)
	}
}

// partitionLog returns a function that logs each step of a partition, of which there are many. It is nil unless the log has debug
// lines, so that the machine need not describe them.
func (n *Node) partitionLog() func(p limiter.PartitionID, what string) {
	if !n.Log.Enabled(context.Background(), slog.LevelDebug) {
		return nil
	}
	return func(p limiter.PartitionID, what string) {
		n.Log.LogAttrs(context.Background(), slog.LevelDebug, "partition", slog.Int("partition", int(p)), slog.String("turn", what))
	}
}

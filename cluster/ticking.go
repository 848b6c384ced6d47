package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/process/tick"
	"github.com/overten/sluice/limiter"
)

// tick lets time pass for the machine, every ownership.TickInterval until ctx ends, and notices when this process or the whole
// computer was paused. It blocks: Start runs it in one goroutine.
func (n *Node) tick(ctx context.Context) {
	suspends := newSuspendWatch(sleptSinceBoot)
	var recent recentPauses
	copies := copyExpiry{table: n.table, decided: make([]limiter.Instant, n.Partitions)}
	for range tick.Every(ctx, ownership.TickInterval) {
		if paused := n.pauses.tick(n.Clock()); paused > 0 {
			n.Log.Warn("this process was paused", "for", paused.Round(time.Millisecond))
			if recent.add(time.Now()) {
				n.recent.Report(diagnosis.NodePaused, "this process was paused repeatedly, which delays calls. Check whether its CPU is throttled")
			}
		}
		if d := suspends.check(); d > maxTickGap {
			n.Log.Warn("this machine was suspended", "for", d.Round(time.Millisecond))
			n.pauses.refuse(n.Clock())
			n.do((*ownership.Machine).Suspended)
		}
		n.readWallClock()
		n.do(func(m *ownership.Machine, now limiter.Instant) {
			n.tickLocked(m, now)
			copies.tick(m, now)
		})
	}
}

// recentPauses has the times of the pauses within diagnosis.RecentFor.
type recentPauses []time.Time

// add notes a pause, and reports whether there are so many that they are a condition of the machine.
func (all *recentPauses) add(now time.Time) (many bool) {
	const manyPauses = 5
	*all = append(slices.DeleteFunc(*all, func(at time.Time) bool { return now.Sub(at) >= diagnosis.RecentFor }), now)
	return len(*all) >= manyPauses
}

// readWallClock tells the table the time of day, for calendar windows. It reads the wall clock first, so
// that a delay between the two readings can make a period end late, but never early.
func (n *Node) readWallClock() {
	wall := n.Wall()
	n.table.SetWallClock(n.Clock(), wall)
}

// tickLocked is one tick: for the machine, and for answers whose deadline has passed while they waited for the copies. It also
// logs partitions that began without a handoff. Pass it to Node.do, which holds n.mu and sends the answers.
func (n *Node) tickLocked(m *ownership.Machine, now limiter.Instant) {
	m.Tick(now)
	n.reporter.disk.reviewRestoreLocked(m, now)
	rounds := m.Rounds()
	begun := rounds[ownership.Begin].Won - m.RestoredPartitions() // the journal has logged what it read
	n.losses.log(n.incidents, rounds[ownership.Promote].Won, begun, m.LostPartitions(), m.LateCounts(), now)
	n.losses.logOverflow(n.incidents, m.LastLogOverflow())
	for p := range n.uncopied.waiting {
		n.recheckLocked(p)
	}
}

package cluster

import (
	"context"
	"strings"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// tick lets time pass for the machine, every ownership.TickInterval until ctx ends, and notices when this process or the whole
// computer was paused.
func (n *Node) tick(ctx context.Context) {
	ticker := time.NewTicker(ownership.TickInterval)
	defer ticker.Stop()
	asleep := newSuspension()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if paused := n.pauses.tick(n.Clock()); paused > 0 {
				n.Log.Warn("this process was paused", "for", paused.Round(time.Millisecond))
			}
			if d := asleep.since(); d > maxTickGap {
				n.Log.Warn("this machine was suspended", "for", d.Round(time.Millisecond))
				n.pauses.refuse(n.Clock())
				n.do((*ownership.Machine).Suspended)
			}
			n.do(n.tickLocked)
		}
	}
}

// tickLocked is one tick: for the machine, and for answers whose deadline has passed while they waited for the copies.
func (n *Node) tickLocked(m *ownership.Machine, now limiter.Instant) {
	m.RankHistories(n.transport.NoneLacks(peer.RanksHistories))
	n.updateAbilities()
	n.logOlderNodes()
	m.Tick(now)
	rounds := m.Rounds()
	begun := rounds[ownership.Begin].Won - m.RestoredPartitions() // the journal has logged what it read
	n.losses.log(n.Log, rounds[ownership.Promote].Won, begun, m.LostPartitions(), m.BypassedPartitions(), now)
	for p := range n.uncopied.waiting {
		n.recheckLocked(p)
	}
}

// updateAbilities has the table keep costs, and the node take meters, unless a member is known that cannot. One that has not said hello yet, as it
// starts, does not end that: what older nodes cannot read is rewritten for them.
func (n *Node) updateAbilities() {
	n.table.KeepCosts(n.transport.NoneLacks(peer.SettlesCosts))
	if names := n.transport.WhoLacks(peer.CountsMeters); len(names) > 0 {
		n.lackMeters.Store(new(strings.Join(names, ", ")))
	} else {
		n.lackMeters.Store(nil)
	}
}

// logOlderNodes logs which nodes are too old to keep costs, when that changes. n.mu must be locked.
func (n *Node) logOlderNodes() {
	names := strings.Join(n.transport.WhoLacks(peer.SettlesCosts), ", ")
	if names == n.olderNodes {
		return
	}
	if names == "" {
		n.Log.Info("no node of an older version is left: reservations work, and calls for keys of several nodes")
	} else {
		n.Log.Warn("reservations, and calls for keys of several nodes, are refused until these nodes are upgraded", "nodes", names)
	}
	n.olderNodes = names
}

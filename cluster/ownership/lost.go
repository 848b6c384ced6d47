package ownership

import "github.com/overten/sluice/limiter"

// Lost says how a new holder answers for a partition whose state was lost, because its holder and its copy
// failed together. It applies until the lost counts would have expired, or an operator accepts the loss.
type Lost uint8

const (
	LostOpen   Lost = iota // counts from zero, with answers marked as degraded
	LostHalf               // counts from zero with half of each limit, with answers marked as degraded
	LostClosed             // decides nothing
)

// losses is what this node knows of partitions whose counts were lost.
type losses struct {
	closedUntil []limiter.Instant // by partition: nobody may decide before, see LostClosed. Snapshots pass it on
	lostAt      []limiter.Instant // by partition: when this node began it without its counts; 0 if not, or if they are back or accepted
	count       uint64            // how often this node began with no state in place of one that was lost
}

// A firstStartNoter is a Store that can tell a first start from a loss in its answers, as limiter.Table
// does. No decision depends on it.
type firstStartNoter interface {
	NoteFirstStart(p limiter.PartitionID, since limiter.Instant)
	ForgetFirstStart(p limiter.PartitionID)
}

// isClosed reports whether nobody may decide for a partition, as its counts were lost.
func (m *Machine) isClosed(pt *partition) bool { return m.losses.closedUntil[pt.id] > m.now }

// reviewLoss forgets this node's loss of a partition if the history of its latest holder began before that. The counts were
// then on the other side of a split. It reads a heartbeat, because other messages may leave out the history.
func (m *Machine) reviewLoss(p *peer, held *HeldPartition) {
	at := &m.losses.lostAt[held.Partition]
	if *at == 0 || m.parts[held.Partition].latestGen != (Generation{held.Number, p.name, p.boot}) {
		return
	}
	if m.reachesFurther(m.beganAt(p, held.History), *at) {
		*at = 0
	}
}

// UnrecoveredPartitions returns how many of the partitions that LostPartitions counts still lack counts that haven't expired,
// without an operator having accepted that.
func (m *Machine) UnrecoveredPartitions() (count int) {
	for _, at := range m.losses.lostAt {
		if m.reach(at) < m.LongestWindow {
			count++
		}
	}
	return count
}

// beginEmpty makes this node the holder of a partition that no node has a state of. Its decisions are degraded until every window
// has passed, also if there was no generation before: a restart of all nodes looks like a first start. This node must just have
// won the round r to Begin, and the store must have nothing of pt. The caller then calls updatePermit.
func (m *Machine) beginEmpty(pt *partition, r *round) {
	last := pt.latestGen.Number
	m.histories[pt.id].began = m.now
	m.becomeHolder(pt, last+1, Position{}, false, 0)
	anyFiles := m.roundExactness(pt, r) != limiter.Undecided
	if store, ok := m.Store.(firstStartNoter); ok && last == 0 && !anyFiles && !m.FilesUnreadable {
		store.NoteFirstStart(pt.id, m.now)
	}
	switch missing := m.missingDisks(); {
	case !anyFiles && m.Files == nil: // no disk will come
	case last > 0 || !anyFiles: // a loss, which doubtBeginning counts, or a first start
		m.beginSection(pt, nil)
	default:
		if m.beginSection(pt, missing); len(missing) == 0 {
			m.noteMissed(pt, holderAndCopy)
			if m.disk.lastRun.Members != nil {
				m.disk.lateCounts.Unstored++
			}
		}
	}
	m.doubtBeginning(pt, limiter.Degraded, last > 0)
}

// doubtBeginning marks the answers of pt, which this node has just begun and holds, as no more exact than e, and logs that
// change. had says that there was a generation before. lost is true if had is, and e is Degraded: doubtBeginning then counts the
// loss, and halves the limits or closes pt if Config.Lost says so.
func (m *Machine) doubtBeginning(pt *partition, e limiter.Exactness, had bool) (lost bool) {
	lost = had && e == limiter.Degraded
	if e > limiter.Exact {
		m.Store.Doubt(pt.id, e, m.now, lost && m.Lost == LostHalf)
	}
	m.logChanges(pt)
	if lost {
		m.losses.count++
		m.losses.lostAt[pt.id] = m.now
		if m.Lost == LostClosed {
			m.losses.closedUntil[pt.id] = m.now.Add(m.LongestWindow)
		}
	}
	return lost
}

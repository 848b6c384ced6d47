package cluster

import (
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// A copy keeps expired leases for up to ten minutes, because it prolongs them if its holder turns out to
// have failed before they expired. An idle holder sends no changes, so only the ownership protocol knows
// that it is still alive. copyExpiry passes that on to the table, which can then free the leases.
type copyExpiry struct {
	table *limiter.Table
	// decided has the result of Machine.HolderDecided for each partition's last visit. The table gets it
	// only at the next visit, because a holder that resumes after a pause prolongs its leases, and that
	// change may arrive after its first heartbeat.
	decided []limiter.Instant
	next    int             // the partition to visit next
	visited limiter.Instant // when the last visit was
}

// copyExpiryRound is about how long it takes to visit all partitions, and never less.
const copyExpiryRound = 2 * time.Second

// tick visits the partitions whose turn has come. It takes a few at a time, as it runs under Node.mu.
func (e *copyExpiry) tick(m *ownership.Machine, now limiter.Instant) {
	step := copyExpiryRound / time.Duration(len(e.decided))
	visits := min(int(now.Sub(e.visited)/step), len(e.decided)/16+1)
	for range visits {
		p := limiter.PartitionID(e.next)
		decided := m.HolderDecided(p)
		if at := min(e.decided[p], decided); at > 0 {
			e.table.NoteHolderDecided(p, at)
		}
		e.decided[p], e.next, e.visited = decided, (e.next+1)%len(e.decided), now
	}
}

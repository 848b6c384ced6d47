package lookup

import (
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/policy"
)

// moveMemory is how long a cache remembers the organization that a key has left.
const moveMemory = time.Hour

// moves has the last answers of keys before they moved to another organization. A move can displace another.
type moves [1024]atomic.Pointer[move]

type move struct {
	hash   Hash
	before record
	at     instant
}

func (m *moves) slot(hash *Hash) *atomic.Pointer[move] {
	return &m[int(binary.LittleEndian.Uint16(hash[20:]))%len(m)]
}

func (m *moves) add(e *entry, at instant) { m.slot(&e.hash).Store(&move{e.hash, e.record, at}) }

// BeforeMove returns the answer that a key had before it recently joined or left an organization, or the
// zero Answer. Runs that began before the move have their leases under that plan.
func (c *Cache) BeforeMove(p *policy.Policy, hash Hash) (a Answer) {
	if w := c.worker.Load(); w != nil {
		if m := w.table.moves.slot(&hash).Load(); m != nil && m.hash == hash && w.now()-m.at < moveMemory {
			a, _ = m.before.resolve(p) // after an error there is no plan to find a lease under
		}
	}
	return a
}

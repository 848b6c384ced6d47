package ownership

import (
	"slices"
	"time"

	"github.com/overten/sluice/internal/bitset"
	"github.com/overten/sluice/limiter"
)

// ackDelay is the least time between two batches of acknowledgements to a node while no call waits for them. So under
// load one message acknowledges many changes. It is far below maxUnacked, at which the holder would lose its permit.
const ackDelay = 20 * time.Millisecond

// pendingAcks are the acknowledgements that wait for the next replication batch to one node.
type pendingAcks struct {
	partitions []limiter.PartitionID           // each once
	isPending  bitset.Set[limiter.PartitionID] // the same as a set
	urgent     bool                            // the next batch must have them
	lastSent   limiter.Instant
}

// add has a later batch say how far this node's copy of a partition has come. The next Tick sends one at the latest.
func (a *pendingAcks) add(id limiter.PartitionID) {
	if !a.isPending.Has(id) {
		a.isPending.Add(id)
		a.partitions = append(a.partitions, id)
	}
}

// reset empties the list, which was sent now.
func (a *pendingAcks) reset(now limiter.Instant) {
	clear(a.isPending)
	a.partitions, a.urgent, a.lastSent = a.partitions[:0], false, now
}

// RequestAcks asks the copies of a partition to acknowledge at once what they have, because a call waits for that. The driver
// calls it after Replicate and before TakeMessages, which sends the request. It does nothing if this node does not hold the
// partition.
func (m *core) RequestAcks(p limiter.PartitionID) {
	if h := m.parts[p].holding; h != nil {
		for _, c := range h.copies {
			if c.state >= copyInstalling {
				m.outbox.batch(c.name).DelayAcks = false
			}
		}
	}
}

// sendAcksNow has the next message to a peer carry all acknowledgements that wait, if there are any.
func (m *core) sendAcksNow(p *peer) {
	if len(p.acks.partitions) > 0 {
		p.acks.urgent = true
		m.outbox.batch(p.name)
	}
}

// addAcks moves the acknowledgements that wait for a peer, which may be nil, into a batch to it, if they are due. They are due if
// sendAcksNow was called, or ackDelay after the last ones. TakeMessages calls it just before it sends b.
func (m *core) addAcks(p *peer, b *ReplicationBatch) {
	if p == nil || len(p.acks.partitions) == 0 || !p.acks.urgent && m.now.Sub(p.acks.lastSent) < ackDelay {
		return
	}
	b.Acks = slices.Grow(b.Acks, len(p.acks.partitions))
	for _, id := range p.acks.partitions {
		if pt := &m.parts[id]; pt.hasCopy {
			b.Acks = append(b.Acks, Ack{Partition: id, Position: pt.position})
		}
	}
	p.acks.reset(m.now)
}

package cluster

import (
	"bytes"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// handler is the node as its transport sees it: the transport calls its methods with what other nodes send, from many
// goroutines. Decide is in check.go; Status, Inspect, Leases and Reset are for operators.
type handler Node

// HandleFrame handles heartbeats, votes and other messages about who holds what. Large states in them, which are to be merged, are read
// before the machine is locked.
func (h *handler) HandleFrame(from string, boot uint64, f *ownership.Frame) {
	h.ended.heard(from, boot)
	(*Node)(h).collectLarge(from, boot, f)
	(*Node)(h).do(func(m *ownership.Machine, now limiter.Instant) { m.Receive(now, from, boot, f) })
}

// HandleReplication handles states and changes of partitions that this node keeps a copy of. Large ones are decoded before the
// machine is locked.
func (h *handler) HandleReplication(from string, boot uint64, c *ownership.ReplicationBatch) {
	n := (*Node)(h)
	n.decodeLarge(from, boot, c)
	n.do(func(m *ownership.Machine, now limiter.Instant) { m.ReceiveReplication(now, from, boot, c) })
	for i := range c.Snapshots {
		if d := c.Snapshots[i].Decoded; d != nil {
			d.Release() // which does nothing if the machine has used it
		}
	}
}

// decodeAhead is how large a state must be, in bytes, to be read before Node.mu is taken.
const decodeAhead = 64 << 10

// decodeLarge decodes the large states of c and the changes of large merges, while the machine handles other events. What cannot
// be decoded stays encoded, and the machine rejects it. The caller releases the decoded states.
func (n *Node) decodeLarge(from string, boot uint64, c *ownership.ReplicationBatch) {
	for i := range c.Snapshots {
		s := &c.Snapshots[i]
		if len(s.State) < decodeAhead {
			continue
		}
		if d, err := n.table.Decode(s.State, n.clockOffset(from, boot, c.Stamp), n.Clock()); err == nil {
			s.Decoded = d
		}
	}
	for i := range c.Deltas {
		if d := &c.Deltas[i]; len(d.Changes.Bytes) >= decodeAhead {
			changes := bytes.Clone(d.Changes.Bytes) // as c is valid only until it is handled
			d.Incoming = n.table.CollectChanges(changes, n.clockOffset(from, boot, c.Stamp), n.Clock())
		}
	}
}

// clockOffset returns what to add to the instants of a message from another node, which has just arrived.
func (n *Node) clockOffset(from string, boot uint64, stamp limiter.Instant) (offset time.Duration) {
	n.do(func(m *ownership.Machine, now limiter.Instant) { offset = m.ClockOffsetOf(now, from, boot, stamp) })
	return offset
}

// collectLarge reads the large states that f asks this node to merge, while the machine handles other events. A state that cannot be
// read stays as it is, and the machine rejects it.
func (n *Node) collectLarge(from string, boot uint64, f *ownership.Frame) {
	for i := range f.MergeRequests {
		r := &f.MergeRequests[i]
		if len(r.State) < decodeAhead {
			continue
		}
		if g, err := n.table.Collect([]limiter.Piece{{Bytes: r.State}}, n.clockOffset(from, boot, f.Stamp), n.Clock()); err == nil {
			r.Incoming = g
		}
	}
}

// ReplicationRestarted handles that the stream of copies to a node began anew, so that changes may have been lost.
func (h *handler) ReplicationRestarted(name string) {
	(*Node)(h).do(func(m *ownership.Machine, now limiter.Instant) { m.LinkReset(now, name) })
}

// ProcessEnded handles that a node's process has certainly ended.
func (h *handler) ProcessEnded(name string, boot uint64) {
	h.Log.Info("a node's process has ended", "node", name)
	h.ended.add(name, boot)
	h.absences.set(name, absence{ended: true})
	(*Node)(h).do(func(m *ownership.Machine, now limiter.Instant) { m.ProcessEnded(now, name, boot) })
}

// NewerProcess handles that another node knows a process with this node's name and a higher boot number.
func (h *handler) NewerProcess(boot uint64) { (*Node)(h).riseAbove(boot) }

package cluster

import (
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// handler is the node as its transport sees it: the transport calls its methods with what other nodes send, from many
// goroutines. Decide is in check.go. An operator's queries go to a responder instead.
type handler Node

// HandleFrame handles heartbeats, votes and other messages about who holds what.
func (h *handler) HandleFrame(from string, boot uint64, f *ownership.Frame) {
	n := (*Node)(h)
	n.ended.heard(from, boot)
	n.do(func(m *ownership.Machine, now limiter.Instant) { m.Receive(now, from, boot, f) })
}

// HandleReplication handles states and changes of partitions that this node keeps a copy of. b came from the process boot of the
// node from, and may also have acknowledgements. It blocks until the machine has handled all of b, which may take several events.
// It decodes large snapshots itself, and releases them: their Decoded are void afterwards. It locks Node.mu.
func (h *handler) HandleReplication(from string, boot uint64, b *ownership.ReplicationBatch) {
	n := (*Node)(h)
	for i := range b.Snapshots {
		s := &b.Snapshots[i]
		s.Decoded = n.decodeLarge(s.State, from, boot, b.Stamp)
	}
	for i := range b.Deltas {
		n.table.ExpectChanges(b.Deltas[i].Partition, b.Deltas[i].Changes.Bytes)
	}
	for part, rest := *b, b.Deltas; ; part.Snapshots, part.Acks = nil, nil {
		part.Deltas, rest = cutDeltas(rest)
		n.do(func(m *ownership.Machine, now limiter.Instant) { m.ReceiveReplication(now, from, boot, &part) })
		if len(rest) == 0 {
			break
		}
	}
	for i := range b.Snapshots {
		b.Snapshots[i].Decoded.Release()
	}
}

// largeBytes is how much of states or changes takes too long for one event: a millisecond or more.
const largeBytes = 32 << 10

// cutDeltas splits all into the deltas for one event and the rest. first ends with the delta that brings it to largeBytes, so it
// is empty only if all is. Many batches of a merge may come at once, as when they are sent again.
func cutDeltas(all []ownership.Delta) (first, rest []ownership.Delta) {
	n := 0
	for size := 0; n < len(all) && size < largeBytes; n++ {
		size += len(all[n].Changes.Bytes)
	}
	return all[:n], all[n:]
}

// decodeAside calls work, which decodes size bytes: before it returns if size is below largeBytes, else in a new goroutine. done
// does not block, and reports whether work has returned. It serves as ownership.Config.Aside.
func decodeAside(size int, work func()) (done func() bool) {
	var ended atomic.Bool
	run := func() {
		work()
		ended.Store(true)
	}
	if size < largeBytes {
		run()
	} else {
		go run()
	}
	return ended.Load
}

// decodeLarge decodes a large state while the machine handles other events. stamp is that of its message, which has just arrived
// from the process from and boot. The caller releases the result. It is nil for a small state, which the machine decodes, and for
// one that is not valid, which the machine rejects. Small means below largeBytes. It blocks until the state is decoded. The
// caller must not hold n.mu.
func (n *Node) decodeLarge(state []byte, from string, boot uint64, stamp limiter.Instant) *limiter.Decoded {
	if len(state) < largeBytes {
		return nil
	}
	var offset time.Duration
	n.do(func(m *ownership.Machine, now limiter.Instant) { offset = m.ClockOffsetOf(now, from, boot, stamp) })
	d, _ := n.table.Decode(state, nil, offset, n.Clock())
	return d
}

// ReplicationRestarted handles that the stream of copies to a node began anew, so that changes may have been lost.
func (h *handler) ReplicationRestarted(name string) {
	(*Node)(h).do(func(m *ownership.Machine, now limiter.Instant) { m.LinkReset(now, name) })
}

// ProcessEnded handles that a node's process has certainly ended.
func (h *handler) ProcessEnded(name string, boot uint64) {
	h.Log.Info("another node's process has exited", "node", name)
	h.ended.add(name, boot)
	h.absences.set(name, absence{ended: true})
	(*Node)(h).do(func(m *ownership.Machine, now limiter.Instant) { m.ProcessEnded(now, name, boot) })
}

// NewerProcess handles that another node knows a process with this node's name and a higher boot number.
func (h *handler) NewerProcess(boot uint64) { (*Node)(h).riseAbove(boot) }

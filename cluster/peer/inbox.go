package peer

import (
	"bytes"
	"slices"
	"sync"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// An inbox passes the replication batches of one stream to the Handler. A large batch takes long to handle, so a goroutine
// of its own does that. Others overtake it, but for what is about the same partitions: that waits in the queue behind it.
type inbox struct {
	deliver func(boot uint64, b *ownership.ReplicationBatch)

	mu                 sync.Mutex                  // guards what follows
	changed            sync.Cond                   // is signalled when a batch of the queue was handled
	queue              []queuedBatch               // the first one is being handled
	queuedPerPartition map[limiter.PartitionID]int // states and changes in queue
	bytes              int                         // of queue, without large batches
}

// A queuedBatch waits for its turn, and has memory of its own.
type queuedBatch struct {
	*ownership.ReplicationBatch
	boot uint64 // number of the process that sent it
	size int    // in bytes; 0 for a large batch: its sender bounds how many there are
}

// maxInboxBytes is how much may wait behind large batches. When there is more, nothing is read from the stream.
const maxInboxBytes = 4 << 20

// newInbox returns an empty inbox, which passes batches to deliver. Two goroutines may call deliver at a time: the
// one that calls handOver, and one for the queue, which ends when the queue is empty. When the stream has ended, the
// caller must call waitUntilEmpty, which waits for that.
func newInbox(deliver func(uint64, *ownership.ReplicationBatch)) *inbox {
	in := &inbox{deliver: deliver, queuedPerPartition: make(map[limiter.PartitionID]int)}
	in.changed.L = &in.mu
	return in
}

// handOver passes b, which the process with this boot number sent, to the Handler. One goroutine must hand over all
// batches of a stream, in their order.
//
// If b is large, which means that it came in chunks, it must have memory of its own: handOver queues it, keeps it, and returns at
// once. Of any other batch handOver queues copies of what must wait, removes that from b, and returns when the Handler has
// handled the rest: the caller may then use the memory of b again. It blocks while too much is queued. It locks in.mu, but not
// while the Handler runs.
func (in *inbox) handOver(boot uint64, b *ownership.ReplicationBatch, large bool) {
	in.mu.Lock()
	if large {
		in.enqueueLocked(queuedBatch{b, boot, 0})
		in.mu.Unlock()
		return
	}
	if len(in.queuedPerPartition) > 0 {
		in.queueConflictingLocked(boot, b)
	}
	in.mu.Unlock()
	in.deliver(boot, b)
}

// waitUntilEmpty blocks until the Handler has handled all that is queued. handOver must not be called meanwhile. It locks in.mu.
func (in *inbox) waitUntilEmpty() {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.queue) > 0 {
		in.changed.Wait()
	}
}

// queueConflictingLocked moves the states and changes out of b that are about a partition in the queue, and queues
// copies of them. Acknowledgements stay in b. While too much is queued, queueConflictingLocked blocks and releases
// in.mu. The caller must hold in.mu, and deliver what is left in b. boot is the number of the process that sent b.
func (in *inbox) queueConflictingLocked(boot uint64, b *ownership.ReplicationBatch) {
	for in.bytes > maxInboxBytes {
		in.changed.Wait()
	}
	waiting := queuedBatch{&ownership.ReplicationBatch{Stamp: b.Stamp, DelayAcks: b.DelayAcks}, boot, 0}
	b.Snapshots = slices.DeleteFunc(b.Snapshots, func(s ownership.Snapshot) bool {
		waits := in.queuedPerPartition[s.Partition] > 0
		if waits {
			s.State = bytes.Clone(s.State)
			waiting.size += maxSnapshotSize(&s)
			waiting.Snapshots = append(waiting.Snapshots, s)
		}
		return waits
	})
	b.Deltas = slices.DeleteFunc(b.Deltas, func(d ownership.Delta) bool {
		waits := in.queuedPerPartition[d.Partition] > 0
		if waits {
			d.Changes.Bytes = bytes.Clone(d.Changes.Bytes)
			waiting.size += maxDeltaSize(&d)
			waiting.Deltas = append(waiting.Deltas, d)
		}
		return waits
	})
	if waiting.size > 0 {
		in.enqueueLocked(waiting)
	}
}

// enqueueLocked adds a batch, which must have memory of its own, to the queue. It starts the goroutine that empties the queue if
// there is none. The caller must hold in.mu. It does not block, however much is queued.
func (in *inbox) enqueueLocked(b queuedBatch) {
	in.bytes += b.size
	eachPartition(b.ReplicationBatch, func(p limiter.PartitionID) { in.queuedPerPartition[p]++ })
	if in.queue = append(in.queue, b); len(in.queue) == 1 {
		go in.deliverQueued()
	}
}

// deliverQueued passes the queued batches to the Handler, one after the other, and returns when there are none left. Only
// enqueueLocked starts it, with one batch in the queue, so that there is one such goroutine at a time. It locks in.mu, but not
// while the Handler runs.
func (in *inbox) deliverQueued() {
	in.mu.Lock()
	defer in.mu.Unlock()
	for len(in.queue) > 0 {
		b := in.queue[0]
		in.mu.Unlock()
		in.deliver(b.boot, b.ReplicationBatch)
		in.mu.Lock()
		in.bytes -= b.size
		in.queue[0] = queuedBatch{}
		in.queue = in.queue[1:]
		eachPartition(b.ReplicationBatch, func(p limiter.PartitionID) {
			if in.queuedPerPartition[p]--; in.queuedPerPartition[p] == 0 {
				delete(in.queuedPerPartition, p)
			}
		})
		in.changed.Broadcast()
	}
	in.queue = nil
}

package peer

import (
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/internal/wakeup"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// Bounds of a stream of frames or replication batches.
const (
	chunkSize         = 256 << 10 // bytes: what is larger is sent in chunks; envelopes have about as many at most
	maxMessageSize    = 256 << 20 // bytes: what is larger cannot be sent
	maxQueuedBytes    = 64 << 20  // in a messageQueue, beside one message that is larger
	maxQueuedMessages = 16_384    // in a messageQueue
)

var errOverflow = status.Error(codes.Aborted, "messages came faster than they could be sent")

// An outbox holds what is to be sent on one stream of frames or replication batches, until the stream's messageSender
// takes it out. Small messages overtake large ones, but never one about the same partition.
type outbox struct {
	wake wakeup.Signal // for the sender

	mu           sync.Mutex // guards what follows
	small        messageQueue
	large        messageQueue                // the message that is being sent counts for its bytes
	largePending map[limiter.PartitionID]int // how many large messages about a partition are queued or being sent
	dropped      bool                        // a message was dropped since takeSmall was last called
}

// A messageQueue is messages in the order of sending, up to a number and a size.
//
// The mu of its outbox guards it.
type messageQueue struct {
	messages     []message
	bytes        int  // of the messages, but for one that alone is larger than maxQueuedBytes
	hasOversized bool // there is such a message
}

// put appends m and returns true. If there is no room for m, or m is larger than maxMessageSize, it returns false and
// changes nothing. One message may be larger than maxQueuedBytes, and then takes no room from others: otherwise a
// partition with such a large state could never be copied.
func (q *messageQueue) put(m message) bool {
	switch {
	case m.size > maxMessageSize || len(q.messages) >= maxQueuedMessages:
		return false
	case m.size > maxQueuedBytes:
		if q.hasOversized {
			return false
		}
		q.hasOversized = true
	case q.bytes+m.size > maxQueuedBytes:
		return false
	default:
		q.bytes += m.size
	}
	q.messages = append(q.messages, m)
	return true
}

// release frees the room of m. The caller must have taken m out of q.messages. Only large messages need it: takeSmall
// frees the room of small ones.
func (q *messageQueue) release(m message) {
	if m.size > maxQueuedBytes {
		q.hasOversized = false
	} else {
		q.bytes -= m.size
	}
}

// A message is one frame or one replication batch.
type message struct {
	frame *ownership.Frame            // nil: it is a batch
	batch *ownership.ReplicationBatch // nil: it is a frame
	size  int                         // upper bound of its encoded size, in bytes
}

// appendTo appends the encoded message to b, and returns the longer b. It takes long for a large state.
func (m *message) appendTo(b []byte) []byte {
	if m.frame != nil {
		return appendFrame(b, m.frame)
	}
	return appendBatch(b, m.batch)
}

// recycle keeps the memory of the message's frame or batch for NewFrame or NewReplicationBatch. The caller must have
// encoded the message: nobody may use the frame or batch afterwards.
func (m *message) recycle() {
	if m.frame != nil {
		recycleFrame(m.frame)
		return
	}
	recycleBatch(m.batch)
}

// newOutbox returns an empty outbox.
func newOutbox() *outbox {
	return &outbox{wake: wakeup.New(), largePending: make(map[limiter.PartitionID]int)}
}

// addFrame queues f, which belongs to the outbox from then on, and wakes the sender. It never blocks. A
// frame that is larger than a chunk is split, so that a heartbeat does not wait for large merge requests: a late
// heartbeat looks like a failure of this node. If a part is dropped for lack of room, o.dropped tells the sender,
// which logs that.
func (o *outbox) addFrame(f *ownership.Frame) {
	defer o.wake.Raise()
	o.mu.Lock()
	defer o.mu.Unlock()
	m := message{frame: f, size: maxFrameSize(f)}
	if m.size <= chunkSize {
		o.putLocked(&o.small, m)
		return
	}
	head := ownership.Frame{Stamp: f.Stamp, ReceivesNothing: f.ReceivesNothing}
	rest, commits, requests, replies, merges := *f, head, head, head, head
	rest.Commits, rest.PledgeRequests, rest.PledgeReplies, rest.MergeRequests = nil, nil, nil, nil
	commits.Commits = f.Commits
	requests.PledgeRequests, replies.PledgeReplies, merges.MergeRequests = f.PledgeRequests, f.PledgeReplies, f.MergeRequests
	for _, part := range []*ownership.Frame{&rest, &commits, &requests, &replies, &merges} {
		m := message{frame: part, size: maxFrameSize(part)}
		switch {
		case m.size <= itemOverhead: // it is empty
		case m.size <= chunkSize:
			o.putLocked(&o.small, m)
		default:
			o.putLocked(&o.large, m)
		}
	}
}

// addBatch queues b, which belongs to the outbox from then on, and wakes the sender. It never blocks. b
// becomes one small message if possible. Otherwise addBatch splits b. States become large messages, and so does
// a change that is larger than a chunk, or that must not overtake a large message about its partition. The rest
// becomes small messages of up to chunkSize. If a message is dropped for lack of room, o.dropped tells the sender,
// which then ends the stream, as no change may be missing.
func (o *outbox) addBatch(b *ownership.ReplicationBatch) {
	defer o.wake.Raise()
	o.mu.Lock()
	defer o.mu.Unlock()
	if m, ok := o.asOneMessageLocked(b); ok {
		o.putLocked(&o.small, m)
		return
	}
	o.addSnapshotsLocked(b)
	rest := emptyPartOf(b)
	reserve := func(n int) {
		if rest.size+n > chunkSize {
			o.putLocked(&o.small, rest)
			rest = emptyPartOf(b)
		}
		rest.size += n
	}
	for i := range b.Acks {
		reserve(maxAckSize(&b.Acks[i]))
		rest.batch.Acks = append(rest.batch.Acks, b.Acks[i])
	}
	for i := range b.Deltas {
		d := &b.Deltas[i]
		n := maxDeltaSize(d)
		if o.largePending[d.Partition] > 0 || n > chunkSize {
			m := emptyPartOf(b)
			m.batch.Deltas, m.size = b.Deltas[i:i+1:i+1], m.size+n
			o.putLargeLocked(m)
			continue
		}
		reserve(n)
		rest.batch.Deltas = append(rest.batch.Deltas, *d)
	}
	if len(rest.batch.Deltas)+len(rest.batch.Acks) > 0 {
		o.putLocked(&o.small, rest)
	}
}

// emptyPartOf returns a message for a part of b. Its batch has the stamp and the DelayAcks of b, and no items. Whoever
// adds an item to that batch must add the item's size to the message's size.
func emptyPartOf(b *ownership.ReplicationBatch) message {
	return message{batch: &ownership.ReplicationBatch{Stamp: b.Stamp, DelayAcks: b.DelayAcks}, size: itemOverhead}
}

// addSnapshotsLocked queues the states in b as large messages, several in one while they fit into a chunk. It
// drops those that there is no room for, and notes that in o.dropped. It ignores the changes and acknowledgements in b. The
// caller must hold o.mu, and raise o.wake afterwards.
func (o *outbox) addSnapshotsLocked(b *ownership.ReplicationBatch) {
	var next message
	flush := func() {
		if next.batch != nil {
			o.putLargeLocked(next)
		}
		next = message{}
	}
	for i := range b.Snapshots {
		n := maxSnapshotSize(&b.Snapshots[i])
		if next.size+n > chunkSize {
			flush()
		}
		if next.batch == nil {
			next = emptyPartOf(b)
		}
		next.batch.Snapshots = append(next.batch.Snapshots, b.Snapshots[i])
		next.size += n
	}
	flush()
}

// asOneMessageLocked returns b as one small message, and queues nothing. ok is false if b has to be split: it has states, is
// larger than a chunk, or a change in it must wait for a large message about the same partition. ok is also false if b is empty
// and has DelayAcks set: without that, an empty batch asks for acknowledgements at once. The caller must hold o.mu.
func (o *outbox) asOneMessageLocked(b *ownership.ReplicationBatch) (m message, ok bool) {
	m = message{batch: b, size: itemOverhead}
	for i := range b.Acks {
		m.size += maxAckSize(&b.Acks[i])
	}
	for i := range b.Deltas {
		d := &b.Deltas[i]
		if len(o.largePending) > 0 && o.largePending[d.Partition] > 0 {
			return message{}, false
		}
		m.size += maxDeltaSize(d)
	}
	empty := len(b.Deltas)+len(b.Acks) == 0 && b.DelayAcks
	return m, !empty && len(b.Snapshots) == 0 && m.size <= chunkSize
}

// putLargeLocked queues m as a large message. Until finishLarge is called for m, addBatch queues later changes of the same
// partitions behind it. If there is no room, putLargeLocked drops m, and o.dropped tells the sender. The caller must hold o.mu,
// and raise o.wake afterwards.
func (o *outbox) putLargeLocked(m message) {
	if !o.putLocked(&o.large, m) {
		return
	}
	m.partitions(func(p limiter.PartitionID) { o.largePending[p]++ })
}

// partitions calls f for each state and change in the message, with its partition, so perhaps more than once for the
// same one. For a frame it does nothing.
func (m *message) partitions(f func(limiter.PartitionID)) {
	if m.batch != nil {
		eachPartition(m.batch, f)
	}
}

// eachPartition calls f with the partition of each state and each change in b. The same partition may come more
// than once.
func eachPartition(b *ownership.ReplicationBatch, f func(limiter.PartitionID)) {
	for i := range b.Snapshots {
		f(b.Snapshots[i].Partition)
	}
	for i := range b.Deltas {
		f(b.Deltas[i].Partition)
	}
}

// putLocked adds m to q, which is o.small or o.large, and reports whether there was room. If there was none, m is dropped, and
// o.dropped tells the sender. A large batch must go through putLargeLocked, so that others do not overtake it. The caller must
// hold o.mu, and raise o.wake afterwards.
func (o *outbox) putLocked(q *messageQueue, m message) bool {
	ok := q.put(m)
	o.dropped = o.dropped || !ok
	return ok
}

// takeSmall takes all small messages out of the outbox, appends them to dst, and returns the longer dst. dropped reports whether
// any message, small or large, was dropped since the last call. It locks o.mu, and frees the messages' room itself.
func (o *outbox) takeSmall(dst []message) (messages []message, dropped bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	dst = append(dst, o.small.messages...)
	clear(o.small.messages)
	o.small = messageQueue{messages: o.small.messages[:0]}
	dropped, o.dropped = o.dropped, false
	return dst, dropped
}

// takeLarge takes the next large message out of the outbox; ok is false if there is none. The caller must call finishLarge when
// the message has been sent. Until then the message counts against the bounds of the outbox, and later messages about its
// partitions wait. It locks o.mu, and does not wait for a message.
func (o *outbox) takeLarge() (m message, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	q := &o.large
	if len(q.messages) == 0 {
		return message{}, false
	}
	m = q.messages[0]
	q.messages[0] = message{}
	if q.messages = q.messages[1:]; len(q.messages) == 0 {
		q.messages = nil
	}
	return m, true
}

// finishLarge must be called once for each message m that takeLarge has returned, when m has been sent. It makes room for other
// messages, and lets those pass that are about the same partitions. It locks o.mu.
func (o *outbox) finishLarge(m message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.large.release(m)
	m.partitions(func(p limiter.PartitionID) {
		if o.largePending[p]--; o.largePending[p] == 0 {
			delete(o.largePending, p)
		}
	})
}

package ownership

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// A Message is all that one node has to send to another after an event. Either part may be nil.
type Message struct {
	Frame       *Frame
	Replication *ReplicationBatch
}

// An outbox collects what follows from events until the driver takes it: one Message for each receiver, and the
// partitions that waiting calls should look at again.
type outbox struct {
	to        map[string]*Message
	receivers []string // the keys of to
	last      *Message // to[lastTo], or nil. It saves a lookup for each of the many items that go to one node.
	lastTo    string
	newFrame  func() *Frame
	newBatch  func() *ReplicationBatch
	delayAcks bool // no call waits for the changes that the present event sends
	lastHeld  int  // how many partitions the last heartbeat listed

	changedRoutes, replicated []limiter.PartitionID
}

// newOutbox returns an empty outbox. When that needs an empty frame or batch it calls the given function, or
// allocates one if the function is nil.
func newOutbox(newFrame func() *Frame, newBatch func() *ReplicationBatch) outbox {
	if newFrame == nil {
		newFrame = func() *Frame { return new(Frame) }
	}
	if newBatch == nil {
		newBatch = func() *ReplicationBatch { return new(ReplicationBatch) }
	}
	return outbox{to: make(map[string]*Message), newFrame: newFrame, newBatch: newBatch}
}

// message returns what the next TakeMessages sends to a node, and creates it if there is none. Its parts may be nil:
// to add to one of them, call frame or batch instead.
func (o *outbox) message(to string) *Message {
	if o.last != nil && o.lastTo == to {
		return o.last
	}
	msg := o.to[to]
	if msg == nil {
		msg = new(Message)
		o.to[to] = msg
		o.receivers = append(o.receivers, to)
	}
	o.last, o.lastTo = msg, to
	return msg
}

// frame returns the frame that goes to a node with the next message, for the caller to add to. It is created if
// there is none. Nobody may keep it beyond the present event, as TakeMessages gives it away.
func (o *outbox) frame(to string) *Frame {
	msg := o.message(to)
	if msg.Frame == nil {
		msg.Frame = o.newFrame()
	}
	return msg.Frame
}

// batch returns the replication batch that goes to a node with the next message, for the caller to add to. One that
// is created here has DelayAcks set: the caller clears it if a call waits for the acknowledgements. Nobody may keep
// the batch beyond the present event, as TakeMessages gives it away.
func (o *outbox) batch(to string) *ReplicationBatch {
	msg := o.message(to)
	if msg.Replication == nil {
		msg.Replication = o.newBatch()
		msg.Replication.DelayAcks = true
	}
	return msg.Replication
}

// TakeMessages calls send once for each node that there is a message for, in the order of their names, and empties
// the outbox. The message, its frame and its batch belong to send from then on. But send must not change what these
// refer to, such as the heartbeat or the bytes of changes, which the machine or other messages still use. send must
// report no event to the machine.
func (m *core) TakeMessages(send func(to string, msg *Message)) {
	slices.Sort(m.outbox.receivers)
	for _, name := range m.outbox.receivers {
		msg := m.outbox.to[name]
		if msg.Frame != nil {
			msg.Frame.Stamp, msg.Frame.ReceivesNothing = m.now, m.receivesNothingFrom(m.peers[name])
		}
		if msg.Replication != nil {
			msg.Replication.Stamp = m.now
			m.addAcks(m.peers[name], msg.Replication)
		}
		send(name, msg)
		delete(m.outbox.to, name)
	}
	m.outbox.receivers, m.outbox.last = m.outbox.receivers[:0], nil
}

// send puts one of the messages of a Frame, a Snapshot or an Ack into the outbox. The hooks fill in their fields. to names the
// receiver. Pass msg as a value: a pointer, a Heartbeat or a Delta is dropped without an error.
func (m *core) send(to string, msg any) {
	switch o := &m.outbox; msg := msg.(type) {
	case PledgeRequest:
		m.hooks.sending(to, push(&o.frame(to).PledgeRequests, msg))
	case PledgeReply:
		m.hooks.sending(to, push(&o.frame(to).PledgeReplies, msg))
	case VoteRequest:
		m.hooks.sending(to, push(&o.frame(to).VoteRequests, msg))
	case VoteReply:
		m.hooks.sending(to, push(&o.frame(to).VoteReplies, msg))
	case Withdrawal:
		push(&o.frame(to).Withdrawals, msg)
	case HandoffCommit:
		push(&o.frame(to).Commits, msg)
	case CopyRemoval:
		push(&o.frame(to).CopyRemovals, msg)
	case RemovedCopy:
		push(&o.frame(to).RemovedCopies, msg)
	case MergeRequest:
		push(&o.frame(to).MergeRequests, msg)
	case MergeReply:
		push(&o.frame(to).MergeReplies, msg)
	case Snapshot:
		o.batch(to).DelayAcks = false
		m.hooks.sending(to, push(&o.batch(to).Snapshots, msg))
	case Ack:
		push(&o.batch(to).Acks, msg)
	}
}

// push appends a message to a list, and returns it there.
func push[M any](list *[]M, msg M) *M {
	*list = append(*list, msg)
	return &(*list)[len(*list)-1]
}

// sendDeltas puts segments of the log of a partition that this node holds into the outbox. The caller updates the copy's
// progress.
func (m *core) sendDeltas(to string, pt *partition, segments []LogSegment) {
	batch := m.outbox.batch(to)
	batch.DelayAcks = batch.DelayAcks && m.outbox.delayAcks
	for _, s := range segments {
		batch.Deltas = append(batch.Deltas, Delta{
			Partition: pt.id, Number: pt.gen.Number, Changes: s.Changes, Merged: s.Merged, UnlistedUntil: s.UnlistedUntil,
		})
	}
}

// broadcast puts a heartbeat for every known node into the outbox.
func (m *core) broadcast(h *Heartbeat) {
	m.hooks.sending("", h)
	m.outbox.lastHeld = len(h.Held)
	for name := range m.peers {
		m.outbox.frame(name).Heartbeat = h
	}
}

// markRouteChanged has the next TakeChangedRoutes report the partition.
func (m *core) markRouteChanged(pt *partition) {
	if !pt.routeChanged {
		pt.routeChanged = true
		m.outbox.changedRoutes = append(m.outbox.changedRoutes, pt.id)
	}
}

// markReplicated has the next TakeReplicated report the partition.
func (m *core) markReplicated(pt *partition) {
	if !pt.replicatedMore {
		pt.replicatedMore = true
		m.outbox.replicated = append(m.outbox.replicated, pt.id)
	}
}

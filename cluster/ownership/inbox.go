package ownership

import "github.com/overten/sluice/limiter"

// A partitionMessage points to a message that is about one partition.
type partitionMessage[M any] interface {
	*M
	partition() limiter.PartitionID
}

// each calls handle for each message of p that is about a partition that exists, and that the hooks let pass. A node with a
// different configuration may name other partitions. handle gets a pointer into messages. The hooks may change the partition
// before it runs.
func each[M any, P partitionMessage[M]](m *core, p *peer, messages []M, handle func(*partition, *peer, P)) {
	for i := range messages {
		msg := P(&messages[i])
		id := int(msg.partition())
		if id >= len(m.parts) {
			continue
		}
		m.disturb(&m.parts[id])
		if m.hooks.receiving(p, msg) {
			handle(&m.parts[id], p, msg)
		}
	}
}

// eachNew is each for the messages that a steady partition gets again and again. It leaves out those that
// repeat has handled.
func eachNew[M any, P partitionMessage[M]](m *core, p *peer, messages []M, repeat func(*peer, P) bool, handle func(*partition, *peer, P)) {
	for i := range messages {
		if !repeat(p, &messages[i]) {
			each(m, p, messages[i:i+1], handle)
		}
	}
}

// decode returns the state in a snapshot of p, which the driver may have decoded already.
func (m *core) decode(p *peer, s *Snapshot) (*limiter.Decoded, error) {
	if s.Decoded != nil {
		return s.Decoded, nil
	}
	s.Encode()
	return m.Store.Decode(s.State, nil, p.clockOffset.upperBound(), m.now)
}

func (h *HeldPartition) partition() limiter.PartitionID { return h.Partition }
func (r *PledgeRequest) partition() limiter.PartitionID { return r.Partition }
func (r *PledgeReply) partition() limiter.PartitionID   { return r.Partition }
func (r *VoteRequest) partition() limiter.PartitionID   { return r.Partition }
func (r *VoteReply) partition() limiter.PartitionID     { return r.Partition }
func (w *Withdrawal) partition() limiter.PartitionID    { return w.Partition }
func (c *HandoffCommit) partition() limiter.PartitionID { return c.Partition }
func (r *CopyRemoval) partition() limiter.PartitionID   { return r.Partition }
func (r *RemovedCopy) partition() limiter.PartitionID   { return r.Partition }
func (r *MergeRequest) partition() limiter.PartitionID  { return r.Partition }
func (r *MergeReply) partition() limiter.PartitionID    { return r.Partition }
func (s *Snapshot) partition() limiter.PartitionID      { return s.Partition }
func (d *Delta) partition() limiter.PartitionID         { return d.Partition }
func (a *Ack) partition() limiter.PartitionID           { return a.Partition }

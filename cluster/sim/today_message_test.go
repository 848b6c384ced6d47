package sim

import (
	"slices"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// todayReceiver returns the machine of a node of this version, and what its clock shows.
func todayReceiver(n *node) (*todayMachine, limiter.Instant) {
	return n.machine.(*todayMachine), limiter.Instant(n.local())
}

// todayFrame is a frame.
type todayFrame struct{ *ownership.Frame }

func (*todayVersion) decodeFrame(b []byte) (frame, error) {
	f, err := peer.DecodeFrame(b)
	return todayFrame{f}, err
}

func (f todayFrame) encode() ([]byte, error) { return peer.EncodeFrame(f.Frame) }

func (f todayFrame) prepare(process, *node) {
	for i := range f.MergeRequests {
		f.MergeRequests[i].Encode()
	}
}

func (f todayFrame) deliver(from process, to *node) {
	m, now := todayReceiver(to)
	m.Receive(now, from.name, from.boot, f.Frame)
}

func (f todayFrame) recycle(to version) {
	f.Reset()
	to.(*todayVersion).frames.put(f.Frame)
}

func (f todayFrame) takeMerges() frame {
	if len(f.MergeRequests) == 0 {
		return nil
	}
	merges := &ownership.Frame{Stamp: f.Stamp, ReceivesNothing: f.ReceivesNothing, MergeRequests: f.MergeRequests}
	f.MergeRequests = nil
	return todayFrame{merges}
}

// todayBatch is a batch.
type todayBatch struct{ *ownership.ReplicationBatch }

func (*todayVersion) decodeBatch(b []byte) (batch, error) {
	read, err := peer.DecodeBatch(b)
	return todayBatch{read}, err
}

func (b todayBatch) encode() ([]byte, error) { return peer.EncodeBatch(b.ReplicationBatch) }

func (b todayBatch) prepare(from process, to *node) {
	m, now := todayReceiver(to)
	for i := range b.Snapshots {
		s := &b.Snapshots[i]
		if s.Encode(); m.table != nil {
			s.Decoded, _ = m.table.Decode(s.State, nil, m.ClockOffsetOf(now, from.name, from.boot, b.Stamp), now)
		}
	}
}

func (b todayBatch) deliver(from process, to *node) {
	m, now := todayReceiver(to)
	m.ReceiveReplication(now, from.name, from.boot, b.ReplicationBatch)
}

func (b todayBatch) recycle(to version) {
	b.Reset()
	to.(*todayVersion).batches.put(b.ReplicationBatch)
}

func (b todayBatch) takeSnapshots(each func(partitionID, batch)) {
	for _, s := range b.Snapshots {
		one := &ownership.ReplicationBatch{Stamp: b.Stamp, Snapshots: []ownership.Snapshot{s}, DelayAcks: b.DelayAcks}
		each(partitionID(s.Partition), todayBatch{one})
	}
	b.Snapshots = nil
}

func (b todayBatch) takeDeltas(of func(partitionID) bool, each func(partitionID, batch)) {
	b.Deltas = slices.DeleteFunc(b.Deltas, func(d ownership.Delta) bool {
		taken := of(partitionID(d.Partition))
		if taken {
			one := &ownership.ReplicationBatch{Stamp: b.Stamp, Deltas: []ownership.Delta{d}, DelayAcks: b.DelayAcks}
			each(partitionID(d.Partition), todayBatch{one})
		}
		return taken
	})
}

package peer

import (
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// appendBatch appends the encoded replication batch to b, and returns the longer b. It takes long for a large state. It encodes
// captured states itself, and does not change batch.
func appendBatch(b []byte, batch *ownership.ReplicationBatch) []byte {
	e := encoders.Get().(*encoder)
	defer e.release()
	var m peerv1.ReplicationBatch
	m.Stamp, m.DelayAcks = int64(batch.Stamp), batch.DelayAcks
	m.Snapshots = toMessages(nil, batch.Snapshots, func(m *peerv1.Snapshot, s *ownership.Snapshot) {
		encoded := *s
		encoded.Encode()
		m.Partition, m.Position, m.Versions = uint32(s.Partition), e.position(&s.Position), toMessages(nil, s.Versions, e.setPosition)
		m.State, m.ClosedForNs, m.RestoredMs = encoded.State, int64(s.ClosedFor), uint64(s.Restored)
		m.UnlistedUntil = int64(s.UnlistedUntil)
	})
	e.deltas = toMessages(e.deltas, batch.Deltas, func(m *peerv1.Delta, d *ownership.Delta) {
		m.Partition, m.Number, m.Changes, m.Merged = uint32(d.Partition), d.Number, e.changesToProto(&d.Changes), e.position(&d.Merged)
		m.UnlistedUntil = int64(d.UnlistedUntil)
	})
	e.acks = toMessages(e.acks, batch.Acks, func(m *peerv1.Ack, a *ownership.Ack) {
		m.Partition, m.Position, m.Gap = uint32(a.Partition), e.position(&a.Position), a.Gap
	})
	m.Deltas, m.Acks, m.Processes = e.deltas, e.acks, e.processList()
	return appendMessage(b, m.SizeVT(), m.MarshalToSizedBufferVT)
}

// changesToProto returns the message for c, which refers to the bytes in it.
func (e *encoder) changesToProto(c *limiter.Changes) *peerv1.Changes {
	m := extend(&e.changes)
	m.First, m.Last, m.SinceAt, m.Data = c.First, c.Last, int64(c.Since), c.Bytes
	return m
}

// changesOf returns the changes that m has, and refers to the bytes in it. m may be nil.
func changesOf(m *peerv1.Changes) limiter.Changes {
	return limiter.Changes{First: m.GetFirst(), Last: m.GetLast(), Since: limiter.Instant(m.GetSinceAt()), Bytes: clip(m.GetData())}
}

// clip returns the bytes of a decoded field without the memory behind them, which belongs to others; nil if there are none.
func clip(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return slices.Clip(b)
}

// A batchDecoder decodes the replication batches of one stream, one after the other, into the same memory: under load they
// would be most of what a node allocates.
type batchDecoder struct {
	itemDecoder
	batch ownership.ReplicationBatch
}

// decode returns the batch that is encoded in b. The next call overwrites the batch. States and changes in it are parts of b. So
// b must not change while they are in use. If b is not valid, decode returns nil and an error.
func (d *batchDecoder) decode(b []byte) (*ownership.ReplicationBatch, error) {
	m := peerv1.ReplicationBatchFromVTPool()
	if len(b) <= chunkSize { // the pool is not to keep more
		defer m.ReturnToVTPool()
	}
	if d.err = m.UnmarshalVTUnsafe(b); d.err == nil {
		d.begin(m.Processes)
		d.setBatch(m)
	}
	if d.err != nil {
		return nil, fmt.Errorf("batch: %w", d.err)
	}
	return &d.batch, nil
}

// setBatch overwrites d.batch with what m has. States and changes share their bytes with m. d.begin must have been called with
// m.Processes. The caller must check d.err afterwards.
func (d *batchDecoder) setBatch(m *peerv1.ReplicationBatch) {
	b := &d.batch
	b.Stamp, b.DelayAcks = limiter.Instant(m.Stamp), m.DelayAcks
	b.Snapshots = fromMessages(nil, m.Snapshots, func(s *ownership.Snapshot, m *peerv1.Snapshot) {
		s.Partition, s.Position, s.Versions = d.partition(m.Partition), d.position(m.Position), d.positions(m.Versions)
		s.State, s.ClosedFor, s.Restored = clip(m.State), time.Duration(m.ClosedForNs), ownership.HistoryAge(m.RestoredMs)
		s.UnlistedUntil = limiter.Instant(m.UnlistedUntil)
	})
	b.Deltas = fromMessages(b.Deltas, m.Deltas, func(c *ownership.Delta, m *peerv1.Delta) {
		c.Partition, c.Number, c.Changes, c.Merged = d.partition(m.Partition), m.Number, changesOf(m.Changes), d.position(m.Merged)
		c.UnlistedUntil = limiter.Instant(m.UnlistedUntil)
	})
	b.Acks = fromMessages(b.Acks, m.Acks, func(a *ownership.Ack, m *peerv1.Ack) {
		a.Partition, a.Position, a.Gap = d.partition(m.Partition), d.position(m.Position), m.Gap
	})
}

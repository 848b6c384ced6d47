package ownership

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// A holder waits longer for the acknowledgement of a large snapshot than of a small one. Otherwise it would
// send one of 80 MiB again and again.
func TestLargeSnapshotHasTimeToArrive(t *testing.T) {
	m := New(Config{Name: "a", Partitions: 1})
	m.peers["b"] = &peer{name: "b"}
	for bytes, timeout := range map[int]time.Duration{1 << 10: installTimeout, 80 << 20: 22 * time.Second} {
		m.now = limiter.Instant(time.Hour)
		c := &copyProgress{name: "b", state: copyInstalling, snapshotBytes: bytes, lastProgress: m.now}
		pt := &m.parts[0]
		pt.holding = &holding{copies: []*copyProgress{c}}
		m.now = m.now.Add(timeout - time.Millisecond)
		if m.sendToCopies(pt); c.state != copyInstalling {
			t.Errorf("the holder gives up a snapshot of %d bytes within %v", bytes, timeout)
		}
		m.now = m.now.Add(time.Second)
		if m.sendToCopies(pt); c.state != copyUnknown {
			t.Errorf("the holder still waits for a snapshot of %d bytes after %v", bytes, timeout)
		}
	}
}

// A batch that is reused after Reset shows nothing of its earlier content, also not beyond the length of its
// lists.
func TestResetBatchIsEmpty(t *testing.T) {
	b := new(ReplicationBatch)
	for range 3 {
		if b.Stamp != 0 || b.DelayAcks || len(b.Deltas)+len(b.Acks)+len(b.Snapshots) > 0 {
			t.Fatalf("an empty batch has %+v", b)
		}
		for _, d := range b.Deltas[:cap(b.Deltas)] {
			if d.Changes.Bytes != nil || d.Merged != (Position{}) {
				t.Fatalf("an empty batch keeps %+v in memory", d)
			}
		}
		for i := range 20 {
			b.Deltas = append(b.Deltas, Delta{
				Partition: limiter.PartitionID(i), Changes: limiter.Changes{Bytes: []byte{1}}, Merged: Position{Seq: 1},
			})
			b.Acks = append(b.Acks, Ack{Partition: limiter.PartitionID(i), Gap: true})
		}
		b.Stamp, b.DelayAcks = 7, true
		b.Reset()
	}
}

// However many changes of a partition arrive, one acknowledgement of it waits.
func TestQueueAckOncePerPartition(t *testing.T) {
	var a pendingAcks
	for range 3 {
		for _, id := range []limiter.PartitionID{1020, 0, 63, 64} {
			a.add(id)
		}
	}
	if len(a.partitions) != 4 || a.partitions[0] != 1020 || a.partitions[3] != 64 {
		t.Errorf("acknowledgements of %v wait", a.partitions)
	}
	a.reset(0)
	a.add(0)
	if len(a.partitions) != 1 || a.partitions[0] != 0 {
		t.Errorf("after reset and one more, acknowledgements of %v wait", a.partitions)
	}
}

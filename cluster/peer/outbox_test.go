package peer

import (
	"testing"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// No message is larger than a chunk, however many acknowledgements are sent at a time, and they keep their
// order.
func TestManyAcksAreSplit(t *testing.T) {
	const acks = 40_000
	c := &ownership.ReplicationBatch{Stamp: 7, DelayAcks: true}
	for i := range acks {
		c.Acks = append(c.Acks, ownership.Ack{Partition: limiter.PartitionID(i), Position: ownership.Position{Gen: gen(), Seq: uint64(i)}})
	}
	o := newOutbox()
	o.addBatch(c)
	messages, dropped := o.takeSmall(nil)
	if dropped || len(messages) < 2 {
		t.Fatalf("%d messages, dropped: %v", len(messages), dropped)
	}
	next := 0
	for i := range messages {
		b := messages[i].appendTo(nil)
		if len(b) > chunkSize {
			t.Fatalf("message %d has %d bytes", i, len(b))
		}
		got, err := decodeBatch(b)
		if err != nil || got.Stamp != c.Stamp || !got.DelayAcks {
			t.Fatalf("message %d: %+v, %v", i, got, err)
		}
		for _, a := range got.Acks {
			if a != c.Acks[next] {
				t.Fatalf("acknowledgement %d is %+v, want %+v", next, a, c.Acks[next])
			}
			next++
		}
	}
	if next != acks {
		t.Errorf("%d acknowledgements of %d were sent", next, acks)
	}
}

// A state that alone is larger than maxQueuedBytes leaves room for the changes after it. Otherwise the next
// change would be dropped and the stream would begin anew, again and again.
func TestChangesFollowOversizedState(t *testing.T) {
	const p = limiter.PartitionID(5)
	state := make([]byte, maxQueuedBytes+1<<20)
	huge := func(p limiter.PartitionID) *ownership.ReplicationBatch {
		return &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: p, Position: ownership.Position{Gen: gen(), Seq: 1}, State: state}}}
	}
	delta := func(seq uint64) *ownership.ReplicationBatch {
		return &ownership.ReplicationBatch{Deltas: []ownership.Delta{{Partition: p, Changes: limiter.Changes{First: seq, Last: seq, Bytes: []byte("hit")}}}}
	}
	o := newOutbox()
	o.addBatch(huge(p))
	for seq := range uint64(3) {
		o.addBatch(delta(seq))
	}
	if messages, dropped := o.takeSmall(nil); dropped || len(messages) > 0 {
		t.Fatalf("%d messages overtake the state, dropped: %v", len(messages), dropped)
	}
	first, _ := o.takeLarge()
	o.addBatch(delta(3)) // while the state is being sent
	if len(first.batch.Snapshots) != 1 {
		t.Fatalf("first comes %+v", first.batch)
	}
	o.finishLarge(first)
	for seq := range uint64(4) {
		l, ok := o.takeLarge()
		if !ok || len(l.batch.Deltas) != 1 || l.batch.Deltas[0].Changes.First != seq {
			t.Fatalf("change %d: %+v, %v", seq, l.batch, ok)
		}
		o.finishLarge(l)
	}
	if o.large.bytes != 0 || o.large.hasOversized || len(o.largePending) > 0 {
		t.Errorf("something is left of what was written: %+v, %v", o.large, o.largePending)
	}
	o.addBatch(huge(p))
	o.addBatch(huge(p + 1))
	if _, dropped := o.takeSmall(nil); !dropped {
		t.Error("two states are queued that are larger than maxQueuedBytes")
	}
}

// On a slow link, a heartbeat that waits for large merge requests in the same frame would come so late that its
// sender seems to have failed.
func TestHeartbeatDoesNotWaitForMergeRequests(t *testing.T) {
	o := newOutbox()
	f := &ownership.Frame{
		Stamp: 7, Heartbeat: &ownership.Heartbeat{View: 1}, MergeReplies: []ownership.MergeReply{{Partition: 2}},
		MergeRequests: []ownership.MergeRequest{{Partition: 3, State: make([]byte, chunkSize)}},
	}
	for range 1021 {
		f.PledgeRequests = append(f.PledgeRequests, ownership.PledgeRequest{Parent: ownership.Position{Gen: gen()}})
		f.PledgeReplies = append(f.PledgeReplies, ownership.PledgeReply{Latest: gen()})
	}
	o.addFrame(f)
	messages, _ := o.takeSmall(nil)
	if len(messages) != 3 || messages[0].frame.Heartbeat == nil || len(messages[0].frame.MergeReplies) != 1 ||
		len(messages[1].frame.PledgeRequests) != 1021 || len(messages[2].frame.PledgeReplies) != 1021 {
		t.Fatalf("what goes first: %+v", messages)
	}
	for _, l := range messages {
		if l.frame.Stamp != 7 || len(l.frame.MergeRequests) > 0 {
			t.Errorf("what goes first: %+v", l.frame)
		}
	}
	l, ok := o.takeLarge()
	if !ok || l.frame.Stamp != 7 || l.frame.Heartbeat != nil || len(l.frame.MergeRequests) != 1 {
		t.Errorf("what goes then: %+v, %v", l, ok)
	}
}

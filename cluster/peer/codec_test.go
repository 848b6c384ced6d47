package peer

import (
	"bytes"
	"flag"
	"math"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

var update = flag.Bool("update", false, "write the golden files that are missing")

// normalize changes v so that it stays the same when it is encoded and decoded: empty lists become nil,
// purposes get a valid value, states are encoded already, and offers have only their own fields.
func normalize(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		switch v.Type() {
		case reflect.TypeFor[*limiter.Capture](), reflect.TypeFor[*limiter.Decoded]():
			v.SetZero()
		}
		if !v.IsNil() {
			normalize(v.Elem())
		}
	case reflect.Struct:
		if r, ok := v.Addr().Interface().(*ownership.MergeRequest); ok && r.Offer != nil {
			*r = ownership.MergeRequest{Partition: r.Partition, State: r.State, Offer: r.Offer}
		}
		if s, ok := v.Addr().Interface().(*ownership.LogSegment); ok {
			s.UnlistedUntil = 0 // only a Delta carries it
		}
		for _, field := range v.Fields() {
			if field.CanSet() {
				normalize(field)
			}
		}
	case reflect.Slice:
		if v.Len() == 0 {
			v.SetZero()
		}
		for i := range v.Len() {
			normalize(v.Index(i))
		}
	case reflect.Uint8:
		if v.Type() == reflect.TypeFor[ownership.Purpose]() {
			v.SetUint(v.Uint()%3 + 1)
		}
	}
}

func TestMessagesSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.Make[ownership.Frame]().Draw(t, "frame")
		normalize(reflect.ValueOf(&f))
		b, err := EncodeFrame(&f)
		if err != nil {
			t.Fatal(err)
		}
		if len(b) > maxFrameSize(&f) {
			t.Fatalf("%d bytes, expected at most %d", len(b), maxFrameSize(&f))
		}
		if back, err := decodeFrame(b); err != nil || !reflect.DeepEqual(*back, f) {
			t.Fatalf("%v\n%+v\nbecame\n%+v", err, f, back)
		}
		c := rapid.Make[ownership.ReplicationBatch]().Draw(t, "copying")
		normalize(reflect.ValueOf(&c))
		if b, err = EncodeBatch(&c); err != nil {
			t.Fatal(err)
		}
		most := itemOverhead
		for i := range c.Snapshots {
			most += maxSnapshotSize(&c.Snapshots[i])
		}
		for i := range c.Deltas {
			most += maxDeltaSize(&c.Deltas[i])
		}
		for i := range c.Acks {
			most += maxAckSize(&c.Acks[i])
		}
		if len(b) > most {
			t.Fatalf("%d bytes, expected at most %d", len(b), most)
		}
		if back, err := decodeBatch(b); err != nil || !reflect.DeepEqual(*back, c) {
			t.Fatalf("%v\n%+v\nbecame\n%+v", err, c, back)
		}
	})
}

func TestEmptyStateIsNotMissing(t *testing.T) {
	b, err := EncodeFrame(&ownership.Frame{MergeRequests: []ownership.MergeRequest{{State: []byte{}}, {}}})
	if err != nil {
		t.Fatal(err)
	}
	f, err := decodeFrame(b)
	if err != nil || f.MergeRequests[0].State == nil || f.MergeRequests[1].State != nil {
		t.Errorf("%+v, %v", f, err)
	}
}

func gen() ownership.Generation { return ownership.Generation{Number: 5, Name: "n1", Boot: 0x1122} }

// goldenFrame has something of every kind.
func goldenFrame() *ownership.Frame {
	at := ownership.Position{Gen: gen(), Seq: 300}
	other := ownership.Position{Gen: ownership.Generation{Number: 4, Name: "n2", Boot: 0x3344}, Seq: 7}
	return &ownership.Frame{
		Stamp: 123_456_789,
		Heartbeat: &ownership.Heartbeat{View: 0xabcdef, JustStarted: true, Draining: true, Held: []ownership.HeldPartition{
			{Partition: 3, Number: 5, Permitted: true}, {Partition: 4, Number: 300}, {Partition: 65535, Number: 1, Permitted: true},
		}},
		PledgeRequests: []ownership.PledgeRequest{{Partition: 3, Number: 5, Parent: other, HandedOver: true, Copy: true}},
		PledgeReplies:  []ownership.PledgeReply{{Partition: 3, Asked: 99, Number: 5, Granted: true, Complete: true, Seq: 300, Latest: gen()}},
		VoteRequests:   []ownership.VoteRequest{{Partition: 3, Round: 2, Purpose: ownership.Promote, Position: at, View: 9}, {Purpose: ownership.Drop}, {Purpose: ownership.Begin}},
		VoteReplies:    []ownership.VoteReply{{Partition: 3, Round: 2, Granted: true, Latest: gen()}},
		Withdrawals:    []ownership.Withdrawal{{Partition: 3, Round: 2}},
		Commits:        []ownership.HandoffCommit{{Partition: 3, Position: at, Copies: []string{"n1", "n3"}, Pledged: 77}},
		CopyRemovals:   []ownership.CopyRemoval{{Partition: 3, Number: 5}},
		RemovedCopies:  []ownership.RemovedCopy{{Partition: 3, Number: 5}},
		MergeRequests: []ownership.MergeRequest{
			{Partition: 3, Gen: gen(), First: 2, Last: 3, Changes: []ownership.LogSegment{
				{First: 2, Last: 3, Since: 77, Bytes: []byte("ch"), Merged: other},
			}},
			{Partition: 4, Gen: gen(), Last: 3, Versions: []ownership.Position{other}, State: []byte("st")},
		},
		MergeReplies: []ownership.MergeReply{{Partition: 3, Gen: gen(), First: 2, Last: 3, NeedsMore: true}},
	}
}

// historiesFrame says how long ago states began with nothing.
func historiesFrame() *ownership.Frame {
	at := ownership.Position{Gen: gen(), Seq: 300}
	return &ownership.Frame{
		Heartbeat: &ownership.Heartbeat{View: 0xabcdef, Held: []ownership.HeldPartition{
			{Partition: 3, Number: 5, History: 2000}, {Partition: 4, Number: 5}, {Partition: 5, Number: 5, History: 3_600_000},
		}},
		PledgeRequests: []ownership.PledgeRequest{{Partition: 3, Number: 5, History: 2000}},
		PledgeReplies: []ownership.PledgeReply{
			{Partition: 3, Number: 5, Latest: gen(), LatestHistory: 2000}, {Partition: 4, Number: 5, Outranked: true},
		},
		VoteRequests: []ownership.VoteRequest{
			{Partition: 3, Round: 2, Purpose: ownership.Promote, Position: at, View: 9, History: 2000, DecidedLately: true},
		},
		VoteReplies: []ownership.VoteReply{{Partition: 3, Round: 2, Latest: gen(), LatestHistory: 2000}},
	}
}

// idleFrame says which generations have decided nothing during a split.
func idleFrame() *ownership.Frame {
	return &ownership.Frame{
		Heartbeat: &ownership.Heartbeat{View: 0xabcdef, Held: []ownership.HeldPartition{
			{Partition: 3, Number: 5, Permitted: true}, {Partition: 4, Number: 5, Permitted: true, Idle: true},
		}},
		PledgeReplies: []ownership.PledgeReply{{Partition: 3, Number: 5, Latest: gen(), LatestIdle: true}},
		Commits:       []ownership.HandoffCommit{{Partition: 3, Position: ownership.Position{Gen: gen(), Seq: 300}, Idle: true}},
	}
}

// costsFrame offers a state that has the real cost of another side's lease.
func costsFrame() *ownership.Frame {
	return &ownership.Frame{MergeRequests: []ownership.MergeRequest{
		{Partition: 4, State: []byte("st"), Offer: &ownership.Offer{HasForeignCosts: true}},
	}}
}

// storedFrame says what nodes have on disk.
func storedFrame() *ownership.Frame {
	at := ownership.Position{Gen: gen(), Seq: 300}
	return &ownership.Frame{
		Heartbeat:    &ownership.Heartbeat{View: 0xabcdef, HasFiles: true},
		VoteRequests: []ownership.VoteRequest{{Partition: 3, Round: 2, Purpose: ownership.Begin, View: 9, Stored: ownership.Stored{Written: 29_000_000, Position: at}}},
		VoteReplies:  []ownership.VoteReply{{Partition: 3, Round: 2, Granted: true, Stored: limiter.Recovering}},
	}
}

func offersFrame() *ownership.Frame {
	offer := &ownership.Offer{Position: ownership.Position{Gen: gen(), Seq: 300}, HasHits: true, Whole: true}
	return &ownership.Frame{
		Heartbeat:     &ownership.Heartbeat{View: 0xabcdef, HasFiles: true},
		MergeRequests: []ownership.MergeRequest{{Partition: 3, State: []byte("st"), Offer: offer}},
		MergeReplies:  []ownership.MergeReply{{Partition: 3, Verdict: ownership.Wanted}},
	}
}

func overlapFrame() *ownership.Frame {
	at := ownership.Position{Gen: gen(), Seq: 9}
	logs := []ownership.GenerationLog{{
		Gen: gen(), Parent: at, First: 2, Last: 3, Shift: -5,
		Changes: []ownership.LogSegment{{First: 2, Last: 3, Bytes: []byte("ch"), Merged: at, Replaces: true}},
	}}
	return &ownership.Frame{
		Commits: []ownership.HandoffCommit{{Partition: 3, Position: at, Away: []string{"n3"}, Logs: logs}},
		MergeRequests: []ownership.MergeRequest{
			{Partition: 3, Gen: gen(), First: 2, Last: 3, State: []byte("st"), Whole: []byte("wh"), HasUnlisted: true},
			{Partition: 5, Gen: gen(), First: 1, Earlier: logs},
			{Partition: 4, State: []byte("st"), Offer: &ownership.Offer{HasHits: true, HasLastingHits: true}},
		},
		MergeReplies: []ownership.MergeReply{{Partition: 3, Gen: gen(), First: 2, Last: 3, NeedsWhole: true}},
	}
}

func unlistedBatch() *ownership.ReplicationBatch {
	batch := goldenBatch()
	batch.Snapshots[0].UnlistedUntil, batch.Deltas[0].UnlistedUntil = 88, 99
	return batch
}

func goldenBatch() *ownership.ReplicationBatch {
	at := ownership.Position{Gen: gen(), Seq: 300}
	return &ownership.ReplicationBatch{
		Stamp:     123_456_789,
		Snapshots: []ownership.Snapshot{{Partition: 3, Position: at, Versions: []ownership.Position{at}, State: []byte("st")}},
		Deltas:    []ownership.Delta{{Partition: 3, Number: 5, Changes: limiter.Changes{First: 2, Last: 3, Since: 77, Bytes: []byte("ch")}, Merged: at}},
		Acks:      []ownership.Ack{{Partition: 3, Position: at, Gap: true}},
	}
}

func TestNumbersOutOfRangeAreRefused(t *testing.T) {
	for name, m := range map[string]proto.Message{
		"frame: partition":                   &peerv1.Frame{CopyRemovals: []*peerv1.CopyRemoval{{Partition: 65536}}},
		"frame: process":                     &peerv1.Frame{VoteReplies: []*peerv1.VoteReply{{Latest: &peerv1.Generation{Process: 0}}}},
		"frame: purpose":                     &peerv1.Frame{VoteRequests: []*peerv1.VoteRequest{{Purpose: 257}}},
		"frame: numbers":                     &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Held: []int32{1}}},
		"frame: idle":                        &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Idle: []uint32{0}}},
		"frame: not permitted":               &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{NotPermitted: []uint32{0}}},
		"frame: held":                        &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Held: []int32{math.MaxInt32}, Numbers: []uint64{1}}},
		"batch: snapshot's partition":        &peerv1.ReplicationBatch{Snapshots: []*peerv1.Snapshot{{Partition: 65536}}},
		"batch: delta's partition":           &peerv1.ReplicationBatch{Deltas: []*peerv1.Delta{{Partition: 65536}}},
		"batch: acknowledgement's partition": &peerv1.ReplicationBatch{Acks: []*peerv1.Ack{{Partition: 65536}}},
		"batch: process":                     &peerv1.ReplicationBatch{Acks: []*peerv1.Ack{{Position: &peerv1.Position{Number: 1}}}},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		kind, _, _ := strings.Cut(name, " ")
		if _, err = decodeFrame(b); kind == "batch:" {
			_, err = decodeBatch(b)
		}
		if err == nil || !strings.HasPrefix(err.Error(), kind) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// envelopeOf returns an encoded envelope with messages and the last chunk of another one.
func envelopeOf(messages ...[]byte) []byte {
	return encoded(&peerv1.Envelope{Messages: messages, Chunk: &peerv1.Chunk{Data: []byte("part"), Last: true}})
}

func FuzzEnvelope(f *testing.F) {
	f.Add(withHello(envelopeOf([]byte("one"))))
	f.Fuzz(func(t *testing.T, b []byte) {
		original := bytes.Clone(b)
		_ = new(envelope).UnmarshalVTUnsafe(b)
		_, _, _ = decodeHello(b)
		if !bytes.Equal(b, original) {
			t.Fatal("parsing has changed its input")
		}
	})
}

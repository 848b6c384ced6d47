package peer

import (
	"bytes"
	"errors"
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
// purposes get a valid value, and states are encoded already.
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
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				normalize(v.Field(i))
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
		b, err := appendFrame(nil, &f)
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
		if b, err = appendBatch(nil, &c); err != nil {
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
	b, err := appendFrame(nil, &ownership.Frame{MergeRequests: []ownership.MergeRequest{{State: []byte{}}, {}}})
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
				{Changes: limiter.Changes{First: 2, Last: 3, Since: 77, Bytes: []byte("ch")}, Merged: other},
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

// storedFrame says what nodes have on disk.
func storedFrame() *ownership.Frame {
	at := ownership.Position{Gen: gen(), Seq: 300}
	return &ownership.Frame{
		Heartbeat:    &ownership.Heartbeat{View: 0xabcdef, HasFiles: true},
		VoteRequests: []ownership.VoteRequest{{Partition: 3, Round: 2, Purpose: ownership.Begin, View: 9, Stored: ownership.Stored{Written: 29_000_000, Position: at}}},
		VoteReplies:  []ownership.VoteReply{{Partition: 3, Round: 2, Granted: true, Stored: limiter.Recovering}},
	}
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
		"frame: partition":                     &peerv1.Frame{Leaves: []*peerv1.Leave{{Partition: 65536}}},
		"frame: life":                          &peerv1.Frame{Votes: []*peerv1.Vote{{Known: &peerv1.Generation{Life: 0}}}},
		"frame: purpose":                       &peerv1.Frame{Stands: []*peerv1.Stand{{Purpose: 257}}},
		"frame: numbers":                       &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Held: []int32{1}}},
		"frame: waiting":                       &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Waiting: []uint32{0}}},
		"frame: held":                          &peerv1.Frame{Heartbeat: &peerv1.Heartbeat{Held: []int32{math.MaxInt32}, Numbers: []uint64{1}}},
		"copying: snapshot's partition":        &peerv1.Copying{Snapshots: []*peerv1.Snapshot{{Partition: 65536}}},
		"copying: delta's partition":           &peerv1.Copying{Deltas: []*peerv1.Delta{{Partition: 65536}}},
		"copying: acknowledgement's partition": &peerv1.Copying{Acks: []*peerv1.Ack{{Partition: 65536}}},
		"copying: life":                        &peerv1.Copying{Acks: []*peerv1.Ack{{At: &peerv1.Position{Number: 1}}}},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		kind, _, _ := strings.Cut(name, " ")
		if _, err = decodeFrame(b); kind == "copying:" {
			_, err = decodeBatch(b)
		}
		if err == nil || !strings.HasPrefix(err.Error(), kind) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A field may come before or after any other, and more than once: the last counts.
func TestFieldsComeInAnyOrder(t *testing.T) {
	changes := appendBytes(appendUint(appendUint(appendUint(nil, 3, 300), 2, 7), 1, 5), 4, []byte("changes"))
	place := appendUint(appendUint(appendUint(nil, 3, 9), 2, 0), 1, 4)
	delta := appendUint(appendBytes(appendBytes(appendUint(appendUint(nil, 2, 400), 1, 8), 4, place), 3, changes), 1, 1000)
	ack := appendUint(appendBytes(appendBool(nil, 3, true), 2, place), 1, 1001)
	process := appendFixed(appendString(nil, 1, "n"), 2, 3)
	b := appendBytes(appendBytes(appendBytes(appendUint(nil, 1, 2), 5, ack), 4, delta), 2, process)
	got, err := decodeBatch(b)
	if err != nil {
		t.Fatal(err)
	}
	at := ownership.Position{Gen: ownership.Generation{Number: 4, Name: "n", Boot: 3}, Seq: 9}
	want := ownership.Delta{Partition: 1000, Number: 400, Merged: at, Changes: limiter.Changes{
		First: 5, Last: 7, Since: 300, Bytes: []byte("changes"),
	}}
	if got.Stamp != 2 || len(got.Deltas) != 1 || !reflect.DeepEqual(got.Deltas[0], want) {
		t.Errorf("%+v, want %+v", got.Deltas, want)
	}
	if len(got.Acks) != 1 || got.Acks[0] != (ownership.Ack{Partition: 1001, Position: at, Gap: true}) {
		t.Errorf("%+v", got.Acks)
	}
	for n := range delta { // a number that is cut
		if _, err := decodeBatch(appendBytes(nil, 4, delta[:n])); err == nil && n > 0 && delta[n-1] >= 1<<7 {
			t.Errorf("of a delta %d bytes were taken for one", n)
		}
	}
}

// An envelope is what peer.proto specifies, and both of its messages have the same fields.
func TestEnvelopeIsAsSpecified(t *testing.T) {
	e := envelope{messages: [][]byte{nil, nil}, chunk: []byte("part"), hasChunk: true, lastChunk: true}
	want := &peerv1.FramesResponse{Frames: []*peerv1.Frame{{}, {}}, Part: &peerv1.Part{Data: []byte("part"), Last: true}}
	frames, batches := new(peerv1.FramesResponse), new(peerv1.CopiesResponse)
	if err := proto.Unmarshal(e.appendTo(nil), frames); err != nil || !proto.Equal(frames, want) {
		t.Errorf("%v: %v, want %v", err, frames, want)
	}
	if err := proto.Unmarshal(e.appendTo(nil), batches); err != nil || len(batches.GetLetters()) != 2 || !batches.GetPart().GetLast() {
		t.Errorf("%v: %v", err, batches)
	}
	canonical, err := proto.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var back envelope
	if err := back.parse(canonical); err != nil || len(back.messages) != 2 || string(back.chunk) != "part" || !back.lastChunk {
		t.Errorf("%v: %+v", err, back)
	}
}

// Earlier builds write lengths in three bytes, however short they are.
func TestEnvelopeOfEarlierBuildIsRead(t *testing.T) {
	var earlier, current envelope
	if err := errors.Join(earlier.parse(goldenBytes(t, "padded/post")), current.parse(goldenBytes(t, "post"))); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(earlier, current) {
		t.Errorf("%+v, want %+v", earlier, current)
	}
}

func FuzzEnvelope(f *testing.F) {
	e := envelope{messages: [][]byte{[]byte("one")}, chunk: []byte("part"), hasChunk: true}
	f.Add(withHello(e.appendTo(nil)))
	f.Fuzz(func(t *testing.T, b []byte) {
		original := bytes.Clone(b)
		_ = new(envelope).parse(b)
		_, _, _ = decodeHello(b)
		if !bytes.Equal(b, original) {
			t.Fatal("parsing has changed its input")
		}
	})
}

package peer

import (
	"reflect"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/overten/sluice/cluster/ownership"
	peerv1 "github.com/overten/sluice/proto/sluice/peer/v1"
)

// fullFlatPledges returns a frame whose pledges have every field set that isn't a message. So it has any new field too.
func fullFlatPledges() *peerv1.Frame {
	request, reply := new(peerv1.PledgeRequest), new(peerv1.PledgeReply)
	for _, m := range []protoreflect.Message{request.ProtoReflect(), reply.ProtoReflect()} {
		for i := range m.Descriptor().Fields().Len() {
			switch field := m.Descriptor().Fields().Get(i); field.Kind() {
			case protoreflect.BoolKind:
				m.Set(field, protoreflect.ValueOf(true))
			case protoreflect.Uint32Kind:
				m.Set(field, protoreflect.ValueOf(uint32(1000+i)))
			case protoreflect.Int64Kind:
				m.Set(field, protoreflect.ValueOf(int64(-i)))
			case protoreflect.Uint64Kind:
				m.Set(field, protoreflect.ValueOf(uint64(1<<63)+uint64(i)))
			}
		}
	}
	return &peerv1.Frame{Stamp: 7, PledgeRequests: []*peerv1.PledgeRequest{request, {}}, PledgeReplies: []*peerv1.PledgeReply{{}, reply}}
}

func TestFlatPledgesKeepEveryField(t *testing.T) {
	want, got := fullFlatPledges(), new(peerv1.Frame)
	b, _ := want.MarshalVT()
	if _, ok := cutFlatPledges(b, new(ownership.Frame)); !ok {
		t.Error("the pledges were left to the generated code")
	}
	f, err := new(frameDecoder).decode(b)
	if err != nil {
		t.Fatal(err)
	}
	if err := proto.Unmarshal(appendFrame(nil, f), got); err != nil || !proto.Equal(got, want) {
		t.Errorf("got %v, %v\nwant %v", got, err, want)
	}
}

// The oracle is the generated code.
func FuzzFlatPledges(f *testing.F) {
	full, _ := fullFlatPledges().MarshalVT()
	f.Add(full)
	f.Add(full[:len(full)-1])
	f.Add(appendFrame(nil, goldenFrame()))
	f.Add([]byte{0x22, 4, 0x08, 0x80, 0x80, 0x04}) // partition 65536
	f.Add([]byte{0x22, 2, 0x18, 1})                // a number as the parent
	f.Fuzz(func(t *testing.T, b []byte) {
		got, err := new(frameDecoder).decode(b)
		var oracle frameDecoder
		if want := oracle.decodeGenerated(b); (err == nil) != (want == nil) {
			t.Fatalf("got the error %v, want %v", err, want)
		}
		if err == nil && !reflect.DeepEqual(appendFrame(nil, got), appendFrame(nil, &oracle.frame)) {
			t.Fatalf("got %+v\nwant %+v", got, oracle.frame)
		}
	})
}

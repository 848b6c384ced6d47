package peer

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// decodeFrame is the inverse of appendFrame.
func decodeFrame(b []byte) (*ownership.Frame, error) { return new(frameDecoder).decode(b) }

func TestProcessNamesAreUTF8(t *testing.T) {
	good, err := EncodeFrame(&ownership.Frame{PledgeReplies: []ownership.PledgeReply{{Latest: gen()}}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodeFrame(bytes.Replace(good, []byte("n1"), []byte("n\xff"), 1)); !errors.Is(err, errProcessName) {
		t.Errorf("read: %v", err)
	}
}

// The stream uses the memory of a message again as soon as the frame is handled, and the machine keeps names and merge requests.
func TestFramesDoNotReferToTheirBytes(t *testing.T) {
	b := appendFrame(nil, goldenFrame())
	f, err := decodeFrame(b)
	clear(b)
	if err != nil || !reflect.DeepEqual(f, goldenFrame()) {
		t.Errorf("%+v, %v", f, err)
	}
}

// A frame whose memory is used again is empty, whatever was in it.
func TestSentFramesComeBackEmpty(t *testing.T) {
	f := goldenFrame()
	f.Reset()
	if b, err := EncodeFrame(f); err != nil || len(b) > 0 {
		t.Errorf("%+v is encoded as %x, %v", f, b, err)
	}
	if cap(f.PledgeRequests) == 0 || cap(f.PledgeReplies) == 0 {
		t.Error("the memory is gone")
	}
}

// What can be decoded is encoded and decoded as the same again, also after another frame.
func FuzzFrame(f *testing.F) {
	golden, err := EncodeFrame(goldenFrame())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden)
	f.Fuzz(func(t *testing.T, b []byte) {
		if frame, err := decodeFrame(b); err == nil {
			again, err := EncodeFrame(frame)
			if err != nil {
				t.Fatal(err)
			}
			if back, err := decodeFrame(again); err != nil || !reflect.DeepEqual(back, frame) {
				t.Fatalf("%v\n%+v\nbecame\n%+v", err, frame, back)
			}
			var s frameDecoder
			if _, err := s.decode(golden); err != nil {
				t.Fatal(err)
			}
			second, err := s.decode(b)
			if err != nil {
				t.Fatal(err)
			}
			if b, _ := EncodeFrame(second); !bytes.Equal(b, again) {
				t.Fatalf("%+v\nread after another is\n%+v", frame, second)
			}
		}
	})
}

// BenchmarkFrame encodes and decodes a frame as a node sends it that holds 340 partitions, in a cluster of
// three.
func BenchmarkFrame(b *testing.B) {
	f := &ownership.Frame{Stamp: 1 << 40, Heartbeat: &ownership.Heartbeat{View: 1 << 60}}
	for i := range limiter.PartitionID(340) {
		f.Heartbeat.Held = append(f.Heartbeat.Held, ownership.HeldPartition{Partition: 3 * i, Number: 4, Permitted: true})
		if i%2 == 0 {
			f.PledgeRequests = append(f.PledgeRequests, ownership.PledgeRequest{Partition: 3 * i, Number: 4, Copy: true})
			f.PledgeReplies = append(f.PledgeReplies, ownership.PledgeReply{Partition: 3*i + 1, Asked: 1 << 40, Number: 4, Granted: true, Complete: true, Seq: 1000})
		}
	}
	var s frameDecoder
	var wire []byte
	b.ReportAllocs()
	for b.Loop() {
		wire = appendFrame(wire[:0], f)
		if _, err := s.decode(wire); err != nil {
			b.Fatal(err)
		}
	}
}

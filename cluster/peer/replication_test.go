package peer

import (
	"bytes"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// decodeBatch is the inverse of appendBatch. States and changes in the result are parts of b.
func decodeBatch(b []byte) (*ownership.ReplicationBatch, error) { return new(batchDecoder).decode(b) }

func TestCapturedStatesAreEncoded(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := rapid.Make[ownership.ReplicationBatch]().Draw(t, "copying")
		normalize(reflect.ValueOf(&c))
		got := appendBatch(nil, &c)
		for i := range c.Snapshots { // as package ownership returns them
			c.Snapshots[i].Captured, c.Snapshots[i].State = limiter.CaptureOf(c.Snapshots[i].State), nil
		}
		if captured, err := EncodeBatch(&c); err != nil || !bytes.Equal(captured, got) {
			t.Fatalf("with states that are not encoded yet it is %x, %v, want %x", captured, err, got)
		}
	})
}

// A zero position in the versions of a state refers to a process too, which must be in the list.
func TestZeroPositionsAreEncodedWithTheirProcess(t *testing.T) {
	c := &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Versions: make([]ownership.Position, 1)}}}
	b, err := EncodeBatch(c)
	if err != nil {
		t.Fatal(err)
	}
	back, err := decodeBatch(b)
	if err != nil || !reflect.DeepEqual(back, c) {
		t.Errorf("%+v came back as %+v: %v", c, back, err)
	}
}

// Batches share pools of messages. Nothing of one gets into the next, and a receiver cannot write behind the bytes that it gets.
func TestBatchesShareNoMemory(t *testing.T) {
	var d batchDecoder
	full, err := d.decode(appendBatch(nil, goldenBatch()))
	if err != nil || cap(full.Deltas[0].Changes.Bytes) != len("ch") || cap(full.Snapshots[0].State) != len("st") {
		t.Fatalf("%+v, %v", full, err)
	}
	empty, err := d.decode(appendBatch(nil, &ownership.ReplicationBatch{Deltas: make([]ownership.Delta, 1)}))
	if err != nil || len(empty.Snapshots)+len(empty.Acks) > 0 || !reflect.DeepEqual(empty.Deltas, make([]ownership.Delta, 1)) {
		t.Errorf("%+v, %v", empty, err)
	}
}

// What can be decoded is encoded and decoded as the same again, also after another batch.
func FuzzCopying(f *testing.F) {
	golden, err := EncodeBatch(goldenBatch())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(golden)
	f.Fuzz(func(t *testing.T, b []byte) {
		if c, err := decodeBatch(b); err == nil {
			again, err := EncodeBatch(c)
			var s batchDecoder
			if _, err := s.decode(golden); err != nil {
				t.Fatal(err)
			}
			second, readErr := s.decode(b)
			if readErr != nil {
				t.Fatal(readErr)
			}
			if b, _ := EncodeBatch(second); !bytes.Equal(b, again) {
				t.Fatalf("%+v\nread after another is\n%+v", c, second)
			}
			if err != nil {
				t.Fatal(err)
			}
			if back, err := decodeBatch(again); err != nil || !reflect.DeepEqual(back, c) {
				t.Fatalf("%v\n%+v\nbecame\n%+v", err, c, back)
			}
		}
	})
}

// BenchmarkCopying encodes and decodes one change in each of 200 partitions, and their acknowledgements.
func BenchmarkCopying(b *testing.B) {
	c := new(ownership.ReplicationBatch)
	for i := range 200 {
		c.Deltas = append(c.Deltas, ownership.Delta{
			Partition: limiter.PartitionID(i), Number: 3,
			Changes: limiter.Changes{First: uint64(1000 + i), Last: uint64(1000 + i), Since: 1 << 40, Bytes: make([]byte, 32)},
		})
		c.Acks = append(c.Acks, ownership.Ack{Partition: limiter.PartitionID(i), Position: ownership.Position{Gen: gen(), Seq: uint64(i)}})
	}
	var d batchDecoder
	var wire []byte
	b.ReportAllocs()
	for b.Loop() {
		wire = appendBatch(wire[:0], c)
		if _, err := d.decode(wire); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/200, "ns/hit")
}

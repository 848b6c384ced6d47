package ownership_test

import (
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// The machine reports all data that the store refuses, with the node that sent it. Once it dropped such data
// silently, and the data came again without end.
func TestRejectedDataIsReported(t *testing.T) {
	m := newMesh(t)
	var reports []string
	var partition limiter.PartitionID // of the last report
	m.onRejected = func(p limiter.PartitionID, from string, err error) {
		partition = p
		reports = append(reports, from+": "+err.Error())
	}
	m.start("a")
	m.start("b")
	m.run(5 * time.Second)
	var p limiter.PartitionID // a holds it, and b has a copy
	for !m.up["a"].Route(p).Held {
		p++
	}
	if copies := m.up["a"].RegisteredCopies(p); len(reports) > 0 || len(copies) != 1 {
		t.Fatalf("before the test there are reports %q, and copies of partition %d at %v", reports, p, copies)
	}
	garbled := []byte{0xff}
	gen := m.up["a"].Route(p).Gen
	next := ownership.Generation{Number: gen.Number + 1, Name: "a", Boot: 1}
	requestMerge := func(r ownership.MergeRequest) {
		r.Partition, r.Gen, r.Last = p, ownership.Generation{Number: 1, Name: "b", Boot: 1}, 9
		m.up["a"].Receive(m.now, "b", 1, &ownership.Frame{Stamp: m.now, MergeRequests: []ownership.MergeRequest{r}})
	}
	replicate := func(b ownership.ReplicationBatch) {
		b.Stamp = m.now
		m.up["b"].ReceiveReplication(m.now, "a", 1, &b)
	}
	for _, c := range []struct {
		what, want string
		send       func()
	}{
		{"a snapshot", "a: snapshot: the format", func() {
			position := ownership.Position{Gen: next, Seq: 1}
			replicate(ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: p, Position: position, State: garbled}}})
		}},
		{"changes", "a: changes: the format", func() {
			changes := limiter.Changes{First: 1, Last: 1 << 40, Bytes: garbled}
			replicate(ownership.ReplicationBatch{Deltas: []ownership.Delta{{Partition: p, Number: gen.Number, Changes: changes}}})
		}},
		{"a state to merge", "b: snapshot: the format", func() { requestMerge(ownership.MergeRequest{State: garbled}) }},
		{"changes to merge", "b: changes: the format", func() {
			// For older changes, the holder would ask for the whole state before it reads them.
			changes := limiter.Changes{First: 1, Last: 9, Since: m.now, Bytes: garbled}
			requestMerge(ownership.MergeRequest{Changes: []ownership.LogSegment{{Changes: changes}}})
		}},
	} {
		reports = nil
		c.send()
		if len(reports) != 1 || partition != p || !strings.Contains(reports[0], c.want) {
			t.Errorf("%s: reports %q of partition %d, want %q of %d", c.what, reports, partition, c.want, p)
		}
	}
}

// A node whose store refused a change has no state any more, and claims none when it asks for votes: otherwise it would
// outrank a node with an older copy, and all counts would be lost.
func TestRejectedCopyClaimsNoPosition(t *testing.T) {
	c := newCluster(t, 7, 1, "a", "b", "c")
	var p limiter.PartitionID // a holds it
	for !c.up["a"].Route(p).Held {
		p++
	}
	copies := c.up["a"].RegisteredCopies(p)
	if len(copies) != 1 {
		t.Fatalf("copies at %v", copies)
	}
	garbled := limiter.Changes{First: 1, Last: 1 << 40, Bytes: []byte{0xff}}
	c.up[copies[0]].ReceiveReplication(c.now, "a", 1, &ownership.ReplicationBatch{
		Stamp: c.now, Deltas: []ownership.Delta{{Partition: p, Number: c.up["a"].Route(p).Gen.Number, Changes: garbled}},
	})
	requests := 0
	c.delay = func(f *ownership.Frame) time.Duration {
		for _, r := range f.VoteRequests {
			if r.Partition == p {
				requests++
				if r.Position != (ownership.Position{}) {
					t.Errorf("claims %v without a state", r.Position)
				}
			}
		}
		return 0
	}
	c.kill("a")
	c.run(3 * time.Second)
	if requests == 0 {
		t.Error("no node has asked for votes")
	}
}

package peer

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// While a large batch is being handled, others overtake it, but for what is about the same partitions. What
// waits keeps its content, though the stream uses its memory again.
func TestOthersOvertakeLargeBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex // guards got
		var got []string
		taken := make(chan struct{})
		in := newInbox(func(boot uint64, c *ownership.ReplicationBatch) {
			if len(c.Snapshots) > 0 && c.Snapshots[0].Partition == 1 {
				<-taken
			}
			mu.Lock()
			defer mu.Unlock()
			for _, s := range c.Snapshots {
				got = append(got, fmt.Sprintf("state of %d of process %d", s.Partition, boot))
			}
			for _, d := range c.Deltas {
				got = append(got, fmt.Sprintf("%s of %d", d.Changes.Bytes, d.Partition))
			}
			for _, a := range c.Acks {
				got = append(got, fmt.Sprintf("ack of %d", a.Partition))
			}
		})
		expect := func(want ...string) {
			t.Helper()
			synctest.Wait()
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
			got = nil
		}
		memory := []byte("-----")
		change := func(what string, ps ...limiter.PartitionID) *ownership.ReplicationBatch {
			copy(memory, what)
			c := &ownership.ReplicationBatch{Acks: []ownership.Ack{{Partition: 1}}}
			for _, p := range ps {
				c.Deltas = append(c.Deltas, ownership.Delta{Partition: p, Changes: limiter.Changes{Bytes: memory}})
			}
			return c
		}
		in.handOver(7, &ownership.ReplicationBatch{Snapshots: []ownership.Snapshot{{Partition: 1}}}, true)
		in.handOver(7, change("first", 1, 2), false)
		in.handOver(7, change("other", 3), false)
		expect("first of 2", "ack of 1", "other of 3", "ack of 1")
		in.handOver(7, change("later", 1), false)
		expect("ack of 1")
		close(taken)
		in.waitUntilEmpty()
		expect("state of 1 of process 7", "first of 1", "later of 1")
		in.handOver(7, change("final", 1), false)
		expect("final of 1", "ack of 1")
	})
}

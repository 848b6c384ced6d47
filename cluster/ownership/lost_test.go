package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/internal/testkit/shorttest"
)

// With LostClosed nobody decides for a partition whose counts were lost until they would have expired. That
// holds for each later holder too: the one that the partition is handed to, and the copy that replaces it.
// Once it was forgotten with the first holder, which besides could not hand the partition over.
func TestClosedPartitionStaysClosedAtLaterHolders(t *testing.T) {
	m := newMesh(t)
	for _, name := range []string{"a", "b", "c"} {
		m.start(name)
	}
	m.run(5 * time.Second)
	m.kill("a", "b")
	m.run(3 * time.Second)
	held, permitted := m.counts("c")
	closed := held - permitted
	if held != meshPartitions || closed == 0 {
		t.Fatalf("c holds %d of %d partitions, %d of them closed", held, meshPartitions, closed)
	}
	m.start("d")
	m.run(10 * time.Second)
	if held, _ := m.counts("d"); held == 0 {
		t.Error("nothing was handed over to d")
	}
	m.kill("c")
	m.run(3 * time.Second)
	if held, permitted := m.counts("d"); held != meshPartitions || held-permitted != closed {
		t.Errorf("d holds %d partitions, %d of them closed, want %d and %d", held, held-permitted, meshPartitions, closed)
	}
	m.run(time.Minute)
	if _, permitted := m.counts("d"); permitted != meshPartitions {
		t.Errorf("after the longest window d may decide for %d of %d partitions", permitted, meshPartitions)
	}
}

func TestALossIsReportedOnlyWhileCountsAreMissing(t *testing.T) {
	shorttest.Skip(t)
	unrecovered := func(c *cluster) (sum int) {
		for _, m := range c.up {
			sum += m.UnrecoveredPartitions()
		}
		return sum
	}
	c := newCluster(t, 30, 1, "a", "b", "c")
	c.move("c", 1)
	c.run(5 * time.Second)
	if unrecovered(c) == 0 {
		t.Fatal("c began no partition without counts")
	}
	c.move("c", 0)
	c.run(5 * time.Second)
	if got := unrecovered(c); got != 0 {
		t.Errorf("after the split has ended, %d partitions count as lost", got)
	}

	c.kill("a")
	c.kill("b")
	c.run(5 * time.Second)
	lost := unrecovered(c)
	c.start("d")
	c.run(5 * time.Second)
	if got := unrecovered(c); lost == 0 || got != lost {
		t.Errorf("%d partitions were lost, and %d count as lost after some have moved", lost, got)
	}
	c.run(c.up["c"].LongestWindow)
	if got := unrecovered(c); got != 0 {
		t.Errorf("after the longest window, %d partitions count as lost", got)
	}
}

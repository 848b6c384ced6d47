package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/limiter"
)

// onDisk is a state that a node has written before a clean stop.
type onDisk struct {
	holder      string // of the generation
	number, seq uint64
	written     int64
	units       uint32
}

// startFrom starts a cluster of one partition, whose nodes have these states and name the given members.
func startFrom(t *testing.T, states map[string]onDisk, members map[string][]string) (*cluster, *limiter.Tier) {
	t.Helper()
	c, tier := newCluster(t, 1, 1), tierOf(t, 20)
	c.files = make(map[string]*memoryFiles)
	for name, s := range states {
		f := filesOf(newTable(t, 1, tier, s.units, c.now), 1, 0, members[name]...)
		gen := ownership.Generation{Number: s.number, Name: s.holder, Boot: 1}
		f.lastRun.Clean, f.stored = true, ownership.Stored{Written: s.written, Position: ownership.Position{Gen: gen, Seq: s.seq}}
		c.files[name] = f
	}
	c.start("a", "b")
	c.run(5 * time.Second)
	return c, tier
}

func TestWhichStoredStateBeginsAPartition(t *testing.T) {
	const now, days = 1_000_000, 3 * 24 * 60
	newest := onDisk{"x", 6, 5, now, 15}
	for name, outdated := range map[string]onDisk{
		"an earlier generation":                    {"y", 5, 9, now - 30, 3},
		"an earlier generation, by a clock ahead":  {"y", 5, 9, now + days, 3},
		"an earlier change, by a clock ahead":      {"x", 6, 4, now + days, 3},
		"the other side of a split, written first": {"y", 6, 9, now - 1, 3},
	} {
		for _, states := range []map[string]onDisk{{"a": outdated, "b": newest}, {"a": newest, "b": outdated}} {
			c, tier := startFrom(t, states, map[string][]string{"a": {"a", "b"}, "b": {"a", "b"}})
			if d := c.tables[c.holder(0, 0)].Check(keyIn(0), tier, 0, c.now); d.Remaining != 5 || d.Exactness != limiter.Exact {
				t.Errorf("%s: %+v, want exactly 5 units left of %v", name, d, states)
			}
		}
	}
}

// b has begun without a, and has never heard of a's generation: that does not include what b has counted.
func TestFilesFromBeforeTheOthersRanAloneAreDegraded(t *testing.T) {
	c, tier := startFrom(t, map[string]onDisk{"a": {"a", 9, 5, 1000, 3}, "b": {"b", 2, 5, 2000, 15}}, map[string][]string{"a": {"a", "b"}, "b": {"b"}})
	if d := c.tables[c.holder(0, 0)].Check(keyIn(0), tier, 0, c.now); d.Exactness != limiter.Degraded {
		t.Errorf("it begins with %+v, want degraded answers", d)
	}
}

// A young cluster has begun without a node's files. If they stayed, they would win at the next start by their number.
func TestFilesWithAHigherNumberThanTheLivingAreForgottenAtOnce(t *testing.T) {
	for number, want := range map[uint64]bool{99: true, 0: false} {
		c, tier := newCluster(t, 1, 1, "a", "b"), tierOf(t, 20)
		c.run(5 * time.Second)
		f := filesOf(newTable(t, 1, tier, 11, c.now), 1, number, "c")
		c.files = map[string]*memoryFiles{"c": f}
		c.start("c")
		c.run(100 * time.Millisecond)
		if f.forgotten[0] != want || (c.up["c"].LateCounts().Dropped == 1) != want {
			t.Errorf("files of generation %d are forgotten: %v", number, f.forgotten[0])
		}
	}
}

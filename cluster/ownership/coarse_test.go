package ownership_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// dayTick is the tick of a large limit for a day.
const dayTick = 24 * time.Hour / 1000

// dayTier returns a tier with one window of a day.
func dayTier(t *testing.T, limit uint32) *limiter.Tier {
	t.Helper()
	tier, err := limiter.NewTier(limiter.TierSpec{Name: "t", Windows: []limiter.Window{{Limit: limit, Per: 24 * time.Hour}}})
	if err != nil {
		t.Fatal(err)
	}
	return tier
}

// runToNextTick lets time pass until the next dayTick has just begun.
func (c *cluster) runToNextTick() {
	c.run(dayTick - time.Duration(c.now)%dayTick + clusterStep)
}

// A side of a split that begins from a disk later sends what it has admitted since, by whole ticks. The units on the
// disk are not among them, even if their tick had not ended then.
func TestASideFromADiskRepeatsNothing(t *testing.T) {
	const partitions, earlier, sameTick = 7, 1, 2
	for name, test := range map[string]struct {
		limit uint32
		wait  bool
	}{
		"ticks of a millisecond": {limit: 400},
		"the tick has ended":     {limit: 1_000_000_000, wait: true},
		"the tick has not ended": {limit: 1_000_000_000},
	} {
		t.Run(name, func(t *testing.T) {
			tier := dayTier(t, test.limit)
			c := newCluster(t, partitions, 1, "a")
			admit := func(node string, n int) {
				for p := range limiter.PartitionID(partitions) {
					c.admit(node, p, tier, n)
				}
			}
			admit("a", earlier)
			c.runToNextTick()
			admit("a", sameTick)
			c.files = map[string]*memoryFiles{"b": filesOf(c.tables["a"].Table, partitions, 1, "b")}
			if c.run(time.Second); test.wait {
				c.runToNextTick()
			}
			c.side["b"] = 1
			c.start("b")
			c.run(5 * time.Second)
			admit("a", 4)
			admit("b", 8)
			c.move("b", 0)
			c.run(5 * time.Second)
			for p := range limiter.PartitionID(partitions) {
				if used, want := test.limit-c.remaining(p, tier), uint32(earlier+sameTick+4+8); used != want {
					t.Errorf("partition %d counts %d units, want %d", p, used, want)
				}
			}
		})
	}
}

// A holder that admits more in a split than its log keeps can't say which units the other side lacks. The higher
// count then stays.
func TestABusySplitCountsNothingTwice(t *testing.T) {
	const limit, earlier, sameTick = 1_000_000_000, 1, 2
	for name, test := range map[string]struct {
		otherKeys uint64
		forgotten uint32
	}{
		"the log has all changes": {},
		"the log is too short":    {otherKeys: 11_000, forgotten: 4},
	} {
		t.Run(name, func(t *testing.T) {
			tier := dayTier(t, limit)
			c := newCluster(t, 7, 1, "a", "b")
			p := c.partitionOf("a", "b")
			c.admit("a", p, tier, earlier)
			c.runToNextTick()
			c.admit("a", p, tier, sameTick)
			c.run(time.Second)
			c.move("b", 1)
			c.run(5 * time.Second)
			c.admit("a", p, tier, 4)
			c.admit("b", p, tier, 8)
			for i := range test.otherKeys {
				c.tables["a"].Check(limiter.Key{Partition: p, ID: limiter.IdentityOf(i+1, i*0x9e3779b97f4a7c15)}, tier, 1, c.now)
			}
			c.run(time.Second)
			c.move("b", 0)
			c.run(5 * time.Second)
			if used, want := limit-c.remaining(p, tier), earlier+sameTick+4+8-test.forgotten; used != want {
				t.Errorf("%d units count, want %d", used, want)
			}
		})
	}
}

// The partition moves within the side that will yield. That side's requests are added all the same.
func TestAMoveDuringASplitLosesNothing(t *testing.T) {
	const limit = 400
	tier := dayTier(t, limit)
	c := newCluster(t, 31, 1, "a", "b", "c", "z")
	p := c.partitionOf("a", "z")
	c.admit("a", p, tier, 1)
	c.run(time.Second)
	c.move("z", 1)
	c.run(5 * time.Second)
	c.admit("a", p, tier, 2)
	c.admit("z", p, tier, 4)
	c.draining["a"] = true
	c.updateViews()
	c.run(5 * time.Second)
	c.admit(c.holder(p, 0), p, tier, 8)
	c.move("z", 0)
	c.run(5 * time.Second)
	if used := limit - c.remaining(p, tier); used != 1+2+4+8 {
		t.Errorf("%d units count, want 15", used)
	}
}

package ownership_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/overten/sluice/limiter"
)

// Two sides have admitted one request of each of many keys. The merge takes so many batches that its request comes again.
func TestAMergeInBatches(t *testing.T) {
	const keys = 300
	key := func(i uint64) limiter.Key { return limiter.Key{ID: limiter.IdentityOf(i+1, i*0x9e3779b97f4a7c15)} }
	for name, test := range map[string]struct {
		meanwhile func(c *cluster, holder string)
		compared  bool // the next holder may have some of the requests, so it keeps the higher counts
	}{
		"nothing happens":   {func(*cluster, string) {}, false},
		"the holder drains": {func(c *cluster, holder string) { c.draining[holder] = true; c.updateViews() }, false},
		"the holder dies":   {(*cluster).kill, true},
	} {
		t.Run(name, func(t *testing.T) {
			c, tier := newCluster(t, 1, 1, "a", "b", "c"), tierOf(t, 10)
			apart := c.up[c.holder(0, 0)].RegisteredCopies(0)[0]
			c.move(apart, 1)
			c.run(5 * time.Second)
			for side := range 2 {
				for i := range uint64(keys) {
					c.tables[c.holder(0, side)].Check(key(i), tier, 1, c.now)
				}
			}
			for _, table := range c.tables {
				table.budget = 1
			}
			c.move(apart, 0)
			c.run(1500 * time.Millisecond)
			holder := c.holder(0, 0)
			merged := c.tables[holder].merges
			if merged == 0 || !c.up[holder].IsMerging() {
				t.Fatalf("%s is in no merge, after %d batches", holder, merged)
			}
			if c.up[holder].Replicate(c.now); c.tables[holder].merges != merged {
				t.Error("Replicate, which any waiting call may ask for, has merged a batch")
			}
			test.meanwhile(c, holder)
			c.run(15 * time.Second)
			got, want := map[uint32]int{}, map[uint32]int{2: keys} // how many keys have so many units
			for i := range uint64(keys) {
				got[10-c.tables[c.holder(0, 0)].Check(key(i), tier, 0, c.now).Remaining]++
			}
			if test.compared {
				want = map[uint32]int{1: keys - merged, 2: merged}
			}
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("keys by their units: %v, want %v", got, want)
			}
		})
	}
}

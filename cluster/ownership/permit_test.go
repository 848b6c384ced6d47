package ownership_test

import (
	"testing"
	"time"
)

// A holder needs no copy when all other members drain. The pledge of either of them then lets it decide, without a gap when
// one falls silent.
func TestWithoutACopyThePledgeOfAnyNodeWillDo(t *testing.T) {
	for _, silent := range []string{"b", "c"} {
		c := newCluster(t, 7, 1, "a", "b", "c")
		c.draining["b"], c.draining["c"] = true, true
		c.updateViews()
		c.run(3 * time.Second)
		if copies := c.up["a"].RegisteredCopies(0); copies != nil {
			t.Fatalf("there are copies at %v", copies)
		}
		c.side[silent] = 1 // without new views
		for range 200 {
			if c.run(clusterStep); !c.mayDecide("a", 0) {
				t.Fatalf("while %s is silent, a may not decide", silent)
			}
		}
		c.side["b"], c.side["c"] = 1, 1
		if c.run(time.Second); c.mayDecide("a", 0) {
			t.Error("a decides without any pledge")
		}
	}
}

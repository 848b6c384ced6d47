package server_test

import (
	"fmt"
	"testing"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A denial says what is left now, also if the node that is asked does not hold the key.
func TestDenialOfAnotherNodeIsOutdatedByWhatItAllowed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		c.start("a")
		b := c.start("b")
		for i := range 20 { // about half of them are decided by the other node
			key := fmt.Sprint("key-", i)
			for _, tt := range []struct {
				cost, left uint32
				allowed    bool
			}{{1, 9, true}, {10, 9, false}, {9, 0, true}, {10, 0, false}, {10, 0, false}, {10, 0, false}} {
				res, err := b.rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: key, Tier: "ten", Cost: new(tt.cost)})
				if d := res.GetDecision(); err != nil || d.GetAllowed() != tt.allowed || d.GetRemaining() != tt.left || len(d.GetWindows()) > 0 {
					t.Errorf("%s: cost %d: %v, %v; want allowed %v with %d left", key, tt.cost, d, err, tt.allowed, tt.left)
				}
			}
		}
	})
}

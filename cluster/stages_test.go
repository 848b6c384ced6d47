package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A key that is over its limit takes nothing from the key that it shares with others, not even for a
// moment. An organization is protected from the first denial on, and any other key from the second.
func TestADeniedKeyTakesNothingFromASharedOne(t *testing.T) {
	for _, isOrganization := range []bool{true, false} {
		t.Run(fmt.Sprint("organization ", isOrganization), func(t *testing.T) {
			inBubble(t, func(t *testing.T, nw gossip.Network) {
				c := startComparison(t, nw, limiter.Open)
				for _, n := range c.nodes {
					own, shared := c.newKey().Key, c.newKey().Key
					for n.route(own.Partition).Holder == n.route(shared.Partition).Holder {
						shared = c.newKey().Key
					}
					check := func(k limiter.Key, cost uint32) *peer.Call {
						tier := c.tiers[0]
						return &peer.Call{
							Kind: peer.Check, Key: k, Tier: tier.Ref(), Of: tier, Cost: cost, Deadline: n.Clock().Add(time.Second),
							IsOrganization: isOrganization && k == shared,
						}
					}
					n.Ask(t.Context(), []*peer.Call{check(own, 6)})
					if !isOrganization {
						n.AskAll(t.Context(), []*peer.Call{check(shared, 1), check(own, 1)})
						synctest.Wait()
					}
					try := n.begin(t.Context(), []*peer.Call{check(shared, 1), check(own, 1)})
					if left := try.answers[0].Grant.Decision.Remaining; try.outcome != denied || try.hasTaken(0) || left != 6 {
						t.Errorf("asked at %s: outcome %d, and the shared key has %d of 6 left", n.Name, try.outcome, left)
					}
				}
			})
		})
	}
}

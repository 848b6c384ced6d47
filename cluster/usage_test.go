package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A holder that is cut off sets a count that its copy never gets. The operator sets it again at the new holder.
func TestACountThatIsSetAgainAfterAFailoverCountsOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		l := startLinked(t, nw, 1)
		holder, other := l.nodes[0], l.nodes[1]
		key := limiter.Key{Partition: l.heldBy(holder)[0], ID: limiter.IdentityOf(1, 1)}
		update := []limiter.UsageUpdate{{Key: key, Per: limiter.CalendarMonth, RenewsOn: 1, Used: 42}}
		l.net.shutPort(holder.Name)
		if r := newResponder(holder).SetUsage(t.Context(), update)[0]; !errors.Is(r.Err, peer.ErrUnconfirmed) {
			t.Fatalf("without an acknowledgement: %+v", r)
		}
		l.eventually("another node takes over", func() bool {
			return newResponder(other).SetUsage(t.Context(), update)[0].Err == nil || newResponder(l.nodes[2]).SetUsage(t.Context(), update)[0].Err == nil
		})
		l.net.heal()
		time.Sleep(10 * time.Second)
		l.settle()
		monthly, _ := limiter.NewTier(limiter.TierSpec{Name: "m", Windows: []limiter.Window{{Limit: 100, Per: limiter.CalendarMonth}}})
		if r := other.Operator().Usage(t.Context(), []limiter.UsageQuery{{Key: key, Tier: monthly}})[0]; r.Err != nil || r.Value.Windows[0].Used != 42 {
			t.Errorf("%+v", r)
		}
	})
}

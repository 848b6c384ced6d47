package cluster

import (
	"reflect"
	"testing"

	"github.com/overten/sluice/cluster/gossip"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Whatever a call can read in a route is what the machine says, also after changes were copied.
func TestARouteHasNothingStale(t *testing.T) {
	inBubble(t, func(t *testing.T, nw gossip.Network) {
		h := startStoppedHolder(t, nw)
		p := h.held[0]
		run := &peer.Call{Kind: peer.Acquire, Key: limiter.Key{Partition: p}, Of: h.tier, RunID: "r", TTL: limiter.MaxTTL, Deadline: h.Clock().Add(limiter.MaxTTL)}
		if a := h.Ask(t.Context(), []*peer.Call{run})[0]; !a.Grant.Granted {
			t.Fatalf("got %+v", a)
		}
		h.do(func(m *ownership.Machine, _ limiter.Instant) {
			published := reflect.ValueOf(*h.route(p))
			for field, want := range reflect.ValueOf(m.Route(p)).Fields() {
				if got := published.FieldByName(field.Name); got.IsValid() && !got.Equal(want) {
					t.Errorf("%s is %v, the machine has %v", field.Name, got, want)
				}
			}
		})
	})
}

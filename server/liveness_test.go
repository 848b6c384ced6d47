package server_test

import (
	"testing"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

func wantWorthWaiting(t *testing.T, m *member, want bool) {
	t.Helper()
	res, err := sluicev1.NewLivenessServiceClient(dialGRPC(t, m.Addr())).Ping(t.Context(), &sluicev1.PingRequest{})
	if err != nil || res.GetWorthWaiting() != want {
		t.Errorf("got %v, %v; want %v", res, err, want)
	}
}

func TestCallersDoNotWaitWhileAMemberIgnoresIdempotencyKeys(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nodes := newNodes(t)
		a := nodes.start("a")
		nodes.start("b")
		wantWorthWaiting(t, a, true)
		nodes.start("old", func(c *server.Config) {
			c.Cluster.Abilities = []string{"ranks-histories", "settles-costs", "meters", "calendar-windows"}
		})
		wantWorthWaiting(t, a, false)
	})
}

func TestCallersDoNotWaitForTooFewMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nodes := newNodes(t)
		nodes.min = 2
		a := nodes.launch("a")
		wantWorthWaiting(t, a, false)
		nodes.start("b")
		wantWorthWaiting(t, a, true)
	})
}

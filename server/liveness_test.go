package server_test

import (
	"testing"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func wantWorthWaiting(t *testing.T, m *member, want bool) {
	t.Helper()
	res, err := sluicev1.NewLivenessServiceClient(dialGRPC(t, m.Addr())).Ping(t.Context(), &sluicev1.PingRequest{})
	if err != nil || res.GetWorthWaiting() != want {
		t.Errorf("got %v, %v; want %v", res, err, want)
	}
}

func TestCallersWaitForAHealthyCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		nodes := newNodes(t)
		a := nodes.start("a")
		nodes.start("b")
		wantWorthWaiting(t, a, true)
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

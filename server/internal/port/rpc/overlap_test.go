package rpc

import (
	"context"
	"testing"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func TestOnlyRunsWithAnAttemptShareTheirNonce(t *testing.T) {
	c, r := newConfig(t, small, limiter.Config{MaxKeys: 1000})
	shares := make(chan [2]bool, 1)
	c.Cluster = others(func(_ context.Context, calls []*peer.Call) {
		shares <- [2]bool{calls[0].SharesNonce, calls[1].SharesNonce}
	})
	r.serve(t, c)
	_, err := r.AcquireAll(t.Context(), &sluicev1.AcquireAllRequest{Runs: []*sluicev1.AcquireRequest{
		{Key: "a", RunId: "run", TtlMs: 1000, Attempt: 7},
		{Key: "b", RunId: "run", TtlMs: 1000},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if got := <-shares; got != [2]bool{true, false} {
		t.Errorf("SharesNonce with and without an attempt: %v", got)
	}
}

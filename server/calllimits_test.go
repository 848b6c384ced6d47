package server_test

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// allowCallLimits has a node's policy let calls bring limits.
func allowCallLimits(t *testing.T) func(*server.Config) {
	return func(c *server.Config) { c.Policy = parsed(t, clusterPolicy+"call_limits: {limit: 100}\n") }
}

// Policies change one node after the other. The node that is asked judges the limits of a call, and the key's holder
// decides by them, also if its own policy allows none.
func TestLimitsInTheCallOverTheCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		allowing, refusing := c.start("allowing", allowCallLimits(t)), c.start("refusing")
		batch := new(sluicev1.CheckBatchRequest)
		for i := range 60 { // some of them are held by each node
			batch.Checks = append(batch.Checks, &sluicev1.CheckRequest{Key: key(i), Tier: "=2/10m;1"})
		}
		for used, remaining := range []uint32{1, 0, 0} {
			resp, err := allowing.rpc.CheckBatch(t.Context(), batch)
			if err != nil {
				t.Fatal(err)
			}
			for i, r := range resp.Results {
				if d := r.GetDecision(); d.GetAllowed() != (used < 2) || d.GetLimit() != 2 || d.GetRemaining() != remaining {
					t.Fatalf("%s, %d of 2 used: %v", key(i), used, r)
				}
			}
		}
		for i := range 60 {
			run := &sluicev1.AcquireRequest{Key: key(i), Tier: "=2/10m;1", RunId: "r", TtlMs: 60_000}
			if resp, err := allowing.rpc.Acquire(t.Context(), run); err != nil || !resp.GetGranted() || resp.GetLimit() != 1 {
				t.Fatalf("a run of %s: %v, %v", key(i), resp, err)
			}
			if _, err := refusing.rpc.Check(t.Context(), batch.Checks[i]); status.Code(err) != codes.InvalidArgument {
				t.Fatalf("the other node, asked for %s: %v", key(i), err)
			}
		}
	})
}

// After a crash a lease whose tier was limits is taken up again only if its renewal says them, as no policy has them.
func TestLeaseWithLimitsIsTakenUpAgain(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		m := c.start("a", allowCallLimits(t))
		var lost []*sluicev1.LeaseRenewal
		for _, limits := range []string{"=2/10m;1", ""} {
			resp, err := m.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "k" + limits, Tier: "=2/10m;1", RunId: "r", TtlMs: 60_000})
			if err != nil || !resp.GetGranted() {
				t.Fatalf("%v, %v", resp, err)
			}
			lost = append(lost, &sluicev1.LeaseRenewal{LeaseId: resp.GetLeaseId(), TtlMs: 60_000, Limits: limits})
		}
		delete(c.by, "a")
		m.end(t)
		c.seeds = nil
		m = c.start("a", allowCallLimits(t))
		resp, err := m.rpc.Renew(t.Context(), &sluicev1.RenewRequest{Leases: lost})
		if err != nil {
			t.Fatal(err)
		}
		if r := resp.GetResults()[0]; r.GetExpiresInMs() != 60_000 {
			t.Errorf("with its limits: %v", r)
		}
		if r := resp.GetResults()[1]; codes.Code(r.GetError().GetCode()) != codes.FailedPrecondition {
			t.Errorf("without them: %v", r)
		}
		again, err := m.rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "k=2/10m;1", Tier: "=2/10m;1", RunId: "r", TtlMs: 60_000})
		if err != nil || again.GetLeaseId() != lost[0].GetLeaseId() {
			t.Errorf("the run has another lease now: %v, %v", again, err)
		}
	})
}

package rpc

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// runsOf returns an acquisition of the run id for each of the keys, which takes one unit of each too.
func runsOf(id string, keys ...string) *sluicev1.AcquireAllRequest {
	req := new(sluicev1.AcquireAllRequest)
	for _, key := range keys {
		tier := ""
		if key == "org" {
			tier = "two"
		}
		req.Runs = append(req.Runs, &sluicev1.AcquireRequest{Key: key, Tier: tier, RunId: id, TtlMs: 30_000, RequestCost: proto.Uint32(1), Attempt: 7})
	}
	return req
}

// acquireAll asks for runs of several keys, which must not fail.
func (r *rig) acquireAll(t testing.TB, req *sluicev1.AcquireAllRequest) *sluicev1.AcquireAllResponse {
	t.Helper()
	resp, err := r.AcquireAll(t.Context(), req)
	if err != nil {
		t.Fatalf("AcquireAll: %v", err)
	}
	if len(resp.GetResults()) != len(req.GetRuns()) {
		t.Fatalf("%d results for %d runs", len(resp.GetResults()), len(req.GetRuns()))
	}
	return resp
}

// All keys give their slot and units, or none does. A retry gets the same leases.
func TestAcquireAll(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	first := r.acquireAll(t, runsOf("first", "secret-key", "org"))
	leases := map[string]bool{}
	for i, g := range first.GetResults() {
		if !first.GetGranted() || first.RetryAfterMs != nil || !g.GetGranted() || g.GetJoined() || g.GetDecision().GetRemaining() != []uint32{2, 4}[i] {
			t.Errorf("run %d: %v", i, g)
		}
		leases[g.GetLeaseId()] = true
	}
	if again := r.acquireAll(t, runsOf("first", "secret-key", "org")); !proto.Equal(again, first) || len(leases) != 2 {
		t.Errorf("a retry got %v, want %v", again, first)
	}

	denied := r.acquireAll(t, runsOf("second", "org", "other", "secret-key"))
	d := denied.GetResults()
	if denied.GetGranted() || !d[0].GetGranted() || !d[1].GetGranted() || d[2].GetGranted() || d[2].GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED ||
		denied.GetRetryAfterMs() != d[2].GetRetryAfterMs() || denied.GetRetryAfterMs() < 1000 {
		t.Errorf("one key has no slot: %v", denied)
	}
	for i, g := range d {
		if g.GetLeaseId() != "" || g.GetExpiresInMs() != 0 || i < 2 && g.GetReason() != sluicev1.Reason_REASON_UNSPECIFIED {
			t.Errorf("run %d of a call that was denied: %v", i, g)
		}
	}
	r.expect(t, "call=AcquireAll tier=small reason=REASON_CONCURRENCY_LIMITED retry_after=.* run_id=second denials=1")
	if org, other := r.left(t, "org", "two"), r.left(t, "other", ""); org != 4 || other != 3 {
		t.Errorf("left are %d and %d units, want 4 and 3", org, other)
	}
	for id := range leases {
		if !r.release(t, id) {
			t.Error("a lease was not live")
		}
	}
	if g := r.acquireAll(t, runsOf("second", "org", "other", "secret-key")); !g.GetGranted() || g.GetResults()[0].GetInUse() != 1 {
		t.Errorf("after the release: %v", g)
	}
}

// The error for a run that has a lease with another task names the run, and the others take nothing.
func TestAcquireAllInConflict(t *testing.T) {
	r := serve(t, small)
	r.acquire(t, &sluicev1.AcquireRequest{Key: "k", RunId: "r", TaskId: "a", TtlMs: 30_000})
	_, err := r.AcquireAll(t.Context(), runsOf("r", "org", "k"))
	want := conflict
	want.pointer, want.path = "/runs/1/run_id", "runs[1].run_id"
	want.check(t, err)
	if left := r.left(t, "org", "two"); left != 5 {
		t.Errorf("%d units are left, want 5", left)
	}
}

// If the policy refuses a key, the others say whether they would have let the run start.
func TestAcquireAllOfARefusedKey(t *testing.T) {
	r := serve(t, directory(false))
	a := r.acquireAll(t, runsOf("r", "org", "suspended"))
	if d := a.GetResults(); a.GetGranted() || a.RetryAfterMs != nil || !d[0].GetGranted() || d[0].GetLeaseId() != "" || d[1].GetReason() != sluicev1.Reason_REASON_KEY_SUSPENDED {
		t.Errorf("got %v", a)
	}
	r.untouched(t)
}

// One call may take a slot of one key and only units of another.
func TestAcquireAllOfRunsAndReservations(t *testing.T) {
	r := serve(t, small)
	r.clock.add(time.Hour)
	req := runsOf("r", "k", "org")
	req.Runs[1].Tier, req.Runs[1].WithoutSlot, req.Runs[1].RequestCost = "none", true, proto.Uint32(3)
	a := r.acquireAll(t, req)
	if d := a.GetResults(); !a.GetGranted() || d[0].GetInUse() != 1 || d[1].GetInUse() != 0 || d[1].GetDecision().GetRemaining() != 0 {
		t.Errorf("got %v", a)
	}
	if _, err := r.Release(t.Context(), &sluicev1.ReleaseRequest{LeaseId: a.GetResults()[1].GetLeaseId(), Cost: proto.Uint32(1)}); err != nil {
		t.Error(err)
	}
	if left := r.left(t, "org", "none"); left != 2 {
		t.Errorf("%d units are left, want 2", left)
	}
}

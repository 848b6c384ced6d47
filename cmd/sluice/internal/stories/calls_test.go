package stories

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// This file has the ways in which a program calls the sluice.v1 API without a client library.

func openGRPC(w *world, node int) sender { return program{w, w.GRPCCaller(w.Nodes[node])}.send }

func openJSON(w *world, node int) sender { return program{w, w.JSONCaller(w.Nodes[node])}.send }

// settleWith releases a lease with its real cost, which may be nil, and its real tokens.
func settleWith(call stacktest.Caller, lease string, cost *uint32, tokens uint32) error {
	var res sluicev1.ReleaseResponse
	err := call(context.Background(), "Release", &sluicev1.ReleaseRequest{LeaseId: lease, Cost: cost, Meters: map[string]uint32{meter: tokens}}, &res)
	if err == nil && (res.GetSettled() != (cost != nil) || !res.GetMetersSettled()) {
		return fmt.Errorf("Release returned %v", &res)
	}
	return err
}

// A program is an API that calls a node itself.
type program struct {
	*world
	call stacktest.Caller
}

func (p program) send(ctx context.Context, r request) (response, error) {
	decide := p.acquire
	if r.kind == plain {
		decide = p.check
	}
	res, err := decide(ctx, r, p.byKey[r.key].namedOrganization())
	if err != nil {
		return res, err
	}
	return p.runAPI(r, res)
}

func (p program) check(ctx context.Context, r request, organization string) (response, error) {
	key := &sluicev1.CheckRequest{Key: r.key, IdempotencyKey: r.idempotencyKey, RequestId: r.header.Get("X-Request-Id")}
	if organization == "" {
		var res sluicev1.CheckResponse
		err := p.call(ctx, "Check", key, &res)
		return response{visible: showCheck(res.GetDecision())}, err
	}
	var res sluicev1.CheckAllResponse
	req := &sluicev1.CheckAllRequest{Checks: []*sluicev1.CheckRequest{
		key, {Key: organization, Tier: policy.OrganizationTier, IdempotencyKey: r.idempotencyKey},
	}}
	if err := p.call(ctx, "CheckAll", req, &res); err != nil {
		return response{}, err
	}
	return response{visible: strictest(showCheck(res.GetDecisions()[0]), showCheck(res.GetDecisions()[1]))}, nil
}

func (p program) acquire(ctx context.Context, r request, organization string) (response, error) {
	attempt := rand.Uint64() | 1
	run := func(key, tier string) *sluicev1.AcquireRequest {
		return &sluicev1.AcquireRequest{
			Key: key, Tier: tier, RunId: r.runID, Attempt: attempt, TtlMs: leaseTTLMillis, WithoutSlot: r.kind != job,
			RequestCost: new(uint32(1)), Meters: map[string]uint32{meter: reservedTokens},
		}
	}
	runs := []*sluicev1.AcquireRequest{run(r.key, "")}
	if organization != "" {
		runs = append(runs, run(organization, policy.OrganizationTier))
	}
	timed, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	res, err := p.acquireRuns(timed, runs)
	if timed.Err() != nil {
		return response{status: http.StatusServiceUnavailable}, cmp.Or(p.giveBack(runs), ctx.Err())
	}
	return res, err
}

func (p program) acquireRuns(ctx context.Context, runs []*sluicev1.AcquireRequest) (response, error) {
	if len(runs) == 1 {
		var res sluicev1.AcquireResponse
		err := cmp.Or(p.call(ctx, "Acquire", runs[0], &res), p.losses.deliver(ctx, runs[0], &res))
		return response{showRun(&res), res.GetLeaseId()}, err
	}
	var res sluicev1.AcquireAllResponse
	req := &sluicev1.AcquireAllRequest{Runs: runs}
	if err := cmp.Or(p.call(ctx, "AcquireAll", req, &res), p.losses.deliver(ctx, req, &res)); err != nil {
		return response{}, err
	}
	key, organization := res.GetResults()[0], res.GetResults()[1]
	return response{strictest(showRun(key), showRun(organization)), cmp.Or(organization.GetPairedLeaseId(), key.GetLeaseId())}, nil
}

// giveBack does what the client libraries do after a lost response: it asks for each run by itself,
// which returns its lease, and releases that.
func (p program) giveBack(runs []*sluicev1.AcquireRequest) error {
	for _, run := range runs {
		var res sluicev1.AcquireResponse
		if err := p.call(context.Background(), "Acquire", run, &res); err != nil {
			return fmt.Errorf("looking for a lost lease: %w", err)
		}
		if err := settleWith(p.call, res.GetLeaseId(), new(uint32(0)), 0); err != nil {
			return err
		}
	}
	return nil
}

func showCheck(d *sluicev1.Decision) visible {
	return show(d, d.GetReason(), d.GetSubject(), d.GetRetryAfterMs(), false)
}

func showRun(r *sluicev1.AcquireResponse) visible {
	return show(r.GetDecision(), r.GetReason(), r.GetSubject(), r.GetRetryAfterMs(), true)
}

// show returns the response that a program makes of a decision.
func show(d *sluicev1.Decision, reason sluicev1.Reason, subject sluicev1.Subject, waitMillis uint32, run bool) visible {
	v := visible{
		status: http.StatusOK, limit: int(d.GetLimit()), left: int(d.GetRemaining()), reset: d.GetResetUnix(),
		tokensLeft: int(d.GetMeters()[meter].GetRemaining()),
	}
	if m := d.GetMeters()[d.GetDeniedBy()]; m != nil { // the plain headers describe the limit that has denied
		v.limit, v.left, v.reset = int(m.GetLimit()), int(m.GetRemaining()), m.GetResetUnix()
	}
	if reason == sluicev1.Reason_REASON_UNSPECIFIED {
		return v
	}
	waitMillis = cmp.Or(d.GetEarlyRetryAfterMs(), waitMillis)
	wait := time.Duration(waitMillis) * time.Millisecond
	cause := contract.Cause{Reason: reason.String(), Subject: contract.Subject(subject), DeniedBy: d.GetDeniedBy(), Run: run, RetryAfter: wait}
	if d.GetDeniedCalendar() == sluicev1.Calendar_CALENDAR_MONTH && d.EarlyRetryAfterMs == nil {
		cause.Quota = contract.Quota{Period: contract.Monthly, Renewal: time.Unix(d.GetResetUnix(), 0), Remaining: d.GetRemaining()}
		if m, ok := d.GetMeters()[d.GetDeniedBy()]; ok {
			cause.Quota.Renewal, cause.Quota.Remaining = time.Unix(m.GetResetUnix(), 0), m.GetRemaining()
		}
	}
	e := contract.Explain(cause)
	v.status, v.code, v.message = e.Status(), e.Code, e.Body().Message
	v.retryAfter, v.noRetry = int((waitMillis+999)/1000), contract.IsLongWait(wait)
	return v
}

// strictest returns a denial if there is one, and otherwise the response with the fewest requests
// left. Among equals it prefers the later reset.
func strictest(all ...visible) visible {
	return slices.MinFunc(all, func(a, b visible) int {
		return cmp.Or(b.status-a.status, b.retryAfter-a.retryAfter, a.left-b.left, cmp.Compare(b.reset, a.reset))
	})
}

// Package api converts the requests of sluice.v1 into the items of package decide, and its results
// into responses. gRPC and JSON share it. Each function that takes a call decides by it, and blocks
// as that does.
package api

import (
	"math"
	"time"

	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server/internal/decide"
)

// CheckItem returns a check as an item. Package rpc parses the same fields by hand.
func CheckItem(req *sluicev1.CheckRequest) decide.Item {
	item := decide.Item{
		Key: req.GetKey(), Tier: req.GetTier(), Cost: req.GetCost(), HasCost: req != nil && req.Cost != nil, Explain: req.GetExplain(),
		RequestID: req.GetRequestId(), Meters: Meters(req.GetMeters()), Organization: req.GetOrganization(), Quota: req.GetQuota(),
		CustomersOnly:  req.GetCustomersOnly(),
		IdempotencyKey: req.GetIdempotencyKey(),
	}
	item.UseScopeOfCall(req.GetScope())
	return item
}

// Decision returns the verdict, windows and meters of r as a new message. r.Err must be nil. Package rpc encodes the same fields
// by hand.
func Decision(r *decide.Result) *sluicev1.Decision {
	d := &sluicev1.Decision{
		Allowed: r.Allowed, Limit: r.Limit, Remaining: r.Remaining, ResetUnix: r.ResetUnix, ResetAfterMs: Millis(r.Reset),
		RetryAfterMs: wait(r.RetryAfter), Reason: sluicev1.Reason(r.Reason), Exactness: sluicev1.Exactness(r.Exactness),
		Windows: windows(r.Windows), DeniedBy: r.DeniedBy(), CalendarReset: r.ResetDate != 0, ResetOffset: offset(r.ResetAt),
		Subject: sluicev1.Subject(r.Subject), FullRetryAfterMs: wait(r.FullRetryAfter), DeniedCalendar: r.DeniedCalendar,
		WouldDeny: WouldDeny(r), Partition: route(r), EarlyRetryAfterMs: wait(r.EarlyRetryAfter),
	}
	if len(r.TierMeters) > 0 {
		d.TierMeters = &sluicev1.MeterNames{Names: r.TierMeters}
	}
	if r.NotACustomer {
		d.NotACustomer = new(true)
	}
	if r.MaxBody > 0 {
		d.MaxBody = new(r.MaxBody)
	}
	if r.Shadow {
		d.Shadow = new(true)
	}
	if len(r.Meters) > 0 {
		d.Meters = make(map[string]*sluicev1.MeterState, len(r.Meters))
	}
	for i := range r.Meters {
		d.Meters[r.Meters[i].Name] = meterState(r, &r.Meters[i])
	}
	return d
}

// route returns the partition that the caller should learn, or nil.
func route(r *decide.Result) *uint32 {
	if !r.HasRoute {
		return nil
	}
	return new(uint32(r.Route))
}

// WouldDeny returns r.WouldDeny as a new message, or nil if r has none.
func WouldDeny(r *decide.Result) *sluicev1.WouldDeny {
	w := r.WouldDeny
	if w == nil {
		return nil
	}
	m := &sluicev1.WouldDeny{Reason: sluicev1.Reason(w.Reason), Subject: sluicev1.Subject(w.Subject)}
	if len(w.Meters) > 0 {
		m.Meters = make(map[string]*sluicev1.MeterState, len(w.Meters))
	}
	for i := range w.Meters {
		m.Meters[w.Meters[i].Name] = meterState(r, &w.Meters[i])
	}
	return m
}

// meterState returns m, one of the meters of r, as a message. If m has no limit, that has at most a reason.
func meterState(r *decide.Result, m *limiter.Meter) *sluicev1.MeterState {
	if m.Limit == 0 {
		return &sluicev1.MeterState{Reason: sluicev1.Reason(m.Reason)}
	}
	state := &sluicev1.MeterState{
		Limit: m.Limit, Remaining: m.Remaining, ResetUnix: r.ResetUnixOf(m), ResetAfterMs: Millis(m.Reset), RetryAfterMs: wait(m.RetryAfter),
		Reason: sluicev1.Reason(m.Reason), Reserved: m.Reserved, Windows: windows(m.Windows), CalendarReset: m.ResetDate != 0,
		FullRetryAfterMs: wait(m.FullRetryAfter), ResetOffset: offset(m.ResetAt),
	}
	if m.Fitted {
		state.Fitted = new(uint32(m.Cost))
	}
	return state
}

// Meters returns the costs of meters by their names as decide.Item has them. Their order is random. Of those beyond
// contract.MaxMeters it keeps only one, so that validation fails.
func Meters(costs map[string]uint32) (meters limiter.Meters) {
	for name, cost := range costs {
		if meters = append(meters, limiter.Meter{Name: name, Cost: limiter.Cost(cost)}); len(meters) > contract.MaxMeters {
			break
		}
	}
	return meters
}

// CheckBatch decides each check by itself. The results are in the order of the checks, and a single check's failure is its
// result. After an error the response must not be used. It blocks until all are decided. The caller begins c with
// metrics.CheckBatch, and ends it.
func CheckBatch(c *decide.Call, req *sluicev1.CheckBatchRequest) (*sluicev1.CheckBatchResponse, error) {
	if req.GetSkipLookupWait() {
		c.SetLookupWait(decide.DeferLookups)
	}
	results, err := decideList(req.GetChecks(), CheckItem, c.Each)
	resp := new(sluicev1.CheckBatchResponse)
	for i := range results {
		one := new(sluicev1.CheckResult)
		if r := &results[i]; r.Err != nil {
			one.Result = &sluicev1.CheckResult_Error{Error: status.Convert(r.Err).Proto()}
		} else {
			one.Result = &sluicev1.CheckResult_Decision{Decision: Decision(r)}
		}
		resp.Results = append(resp.Results, one)
	}
	return resp, err
}

// CheckAll counts all checks or none. A denial is no error. Each decision says what its own key allows, so it may be allowed
// though nothing was counted. After an error the response is not nil, but must not be used. It blocks until they are decided. The
// caller begins c with metrics.CheckAll, and ends it.
func CheckAll(c *decide.Call, req *sluicev1.CheckAllRequest) (*sluicev1.CheckAllResponse, error) {
	results, err := decideList(req.GetChecks(), CheckItem, c.Together)
	allowed, longest := decide.VerdictOfAll(results)
	resp := &sluicev1.CheckAllResponse{Allowed: allowed, RetryAfterMs: wait(longest), Decisions: make([]*sluicev1.Decision, len(results))}
	for i := range results {
		resp.Decisions[i] = Decision(&results[i])
	}
	return resp, err
}

// RunItem returns an acquisition as an item.
func RunItem(req *sluicev1.AcquireRequest) decide.Item {
	item := decide.Item{
		Key: req.GetKey(), Tier: req.GetTier(), Cost: req.GetRequestCost(), HasCost: req != nil && req.RequestCost != nil, Meters: runMeters(req),
		Organization: req.GetOrganization(), Quota: req.GetQuota(), CustomersOnly: req.GetCustomersOnly(), KeyOnly: req.GetKeyOnly(),
		Explain: req.GetExplain(),
		Run: &decide.Run{
			ID: req.GetRunId(), TaskID: req.GetTaskId(), TTL: duration(req.GetTtlMs()),
			Attempt: req.GetAttempt(), MayOverlap: req.GetAttempt() != 0, WithoutSlot: req.GetWithoutSlot(),
			SeeksLostLease: req.GetSeekLostLease(), Estimates: estimates(req),
		},
	}
	item.UseScopeOfCall(req.GetScope())
	return item
}

// estimates returns the names of an acquisition's estimates, or nil if it leaves them to the default.
func estimates(req *sluicev1.AcquireRequest) *[]string {
	if list := req.GetEstimates(); list != nil {
		return &list.Names
	}
	return nil
}

// runMeters returns the meters of an acquisition, with their minimums.
func runMeters(req *sluicev1.AcquireRequest) limiter.Meters {
	meters := Meters(req.GetMeters())
	for i := range meters {
		if least, ok := req.GetMinMeters()[meters[i].Name]; ok {
			meters[i].MinCost, meters[i].HasMinCost = min(limiter.Cost(least), meters[i].Cost), true
		}
	}
	return meters
}

// Grant returns the answer to req, whose result is r. r must have a Lease and no error. The answer has a Decision only if req has
// a cost or meters.
func Grant(req *sluicev1.AcquireRequest, r *decide.Result) *sluicev1.AcquireResponse {
	l := r.Lease
	resp := &sluicev1.AcquireResponse{
		Granted: l.Granted, InUse: l.InUse, Limit: l.Limit, Reason: sluicev1.Reason(l.Reason), Exactness: sluicev1.Exactness(l.Exactness),
		LeaseId: l.ID, ExpiresInMs: Millis(l.ExpiresIn), Joined: l.Joined, RetryAfterMs: wait(l.RetryAfter),
		Subject: sluicev1.Subject(r.Subject), PairedLeaseId: l.PairedID, WouldDeny: WouldDeny(r), Partition: route(r),
	}
	if req.RequestCost != nil || len(r.Meters) > 0 {
		resp.Decision = Decision(r)
	}
	return resp
}

// Acquire takes a slot for a run, or makes a reservation.
func Acquire(c *decide.Call, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	r, err := c.One(RunItem(req))
	if err != nil {
		return nil, err
	}
	return Grant(req, &r), nil
}

// AcquireAll gives all runs their leases, or none. A denial is no error. Each result says what its own key allows, but has a
// lease id only if all are granted. After an error the response is not nil, but must not be used. It blocks until they are
// decided. The caller begins c with metrics.AcquireAll, and ends it.
func AcquireAll(c *decide.Call, req *sluicev1.AcquireAllRequest) (*sluicev1.AcquireAllResponse, error) {
	results, err := decideList(req.GetRuns(), RunItem, c.Together)
	granted, longest := decide.VerdictOfAll(results)
	resp := &sluicev1.AcquireAllResponse{Granted: granted, RetryAfterMs: wait(longest)}
	for i := range results {
		resp.Results = append(resp.Results, Grant(req.GetRuns()[i], &results[i]))
	}
	return resp, err
}

// Renew extends each lease by itself. The results are in the order of the leases, and a single renewal's failure is its result.
// After an error the response must not be used. It blocks until all are answered. The caller begins c with metrics.Renew, and
// ends it.
func Renew(c *decide.Call, req *sluicev1.RenewRequest) (*sluicev1.RenewResponse, error) {
	results, err := decideList(req.GetLeases(), func(l *sluicev1.LeaseRenewal) decide.Renewal {
		return decide.Renewal{LeaseID: l.GetLeaseId(), TTL: duration(l.GetTtlMs()), Limits: l.GetLimits()}
	}, c.Renew)
	resp := new(sluicev1.RenewResponse)
	for i := range results {
		one := new(sluicev1.LeaseRenewalResult)
		if r := &results[i]; r.Err != nil {
			one.Result = &sluicev1.LeaseRenewalResult_Error{Error: status.Convert(r.Err).Proto()}
		} else {
			one.Result = &sluicev1.LeaseRenewalResult_ExpiresInMs{ExpiresInMs: Millis(r.Lease.ExpiresIn)}
		}
		resp.Results = append(resp.Results, one)
	}
	return resp, err
}

// Release ends a lease.
func Release(c *decide.Call, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	l, err := c.Release(req.GetLeaseId(), req.Cost, Meters(req.GetMeters()))
	if err != nil {
		return nil, err
	}
	return &sluicev1.ReleaseResponse{Released: l.Released, Settled: l.Settled, MetersSettled: l.MetersSettled}, nil
}

// decideList turns each message of list into an item by translate, and has method, such as Call.Each, decide them all at once. It
// returns a result for each message, in their order, or nil and the error of method.
func decideList[M, I any](list []M, translate func(M) I, method func([]I, []decide.Result) error) ([]decide.Result, error) {
	items, results := make([]I, len(list)), make([]decide.Result, len(list))
	for i, m := range list {
		items[i] = translate(m)
	}
	if err := method(items, results); err != nil {
		return nil, err
	}
	return results, nil
}

// Millis returns a duration in milliseconds. The engine has only whole ones. A wait of more than 49 days, for a month that a
// new renewal day has extended, is cut short.
func Millis(d time.Duration) uint32 { return uint32(min(d/time.Millisecond, math.MaxUint32)) }

func duration(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

// wait returns a wait in milliseconds, nil if it is 0.
func wait(d time.Duration) *uint32 {
	if d == 0 {
		return nil
	}
	return new(Millis(d))
}

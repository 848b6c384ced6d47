package fakelimiter

import (
	"cmp"
	"context"
	"math"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// CheckAll decides several checks together: all of them are counted, or none is. If one is denied, each decision still says
// what its own key would have answered. Other calls may see the units of a denied group before they are given back. An
// invalid check fails the whole call. A denial is no error. It locks f.mu.
func (f *Limiter) CheckAll(ctx context.Context, req *sluicev1.CheckAllRequest) (*sluicev1.CheckAllResponse, error) {
	for i, check := range req.GetChecks() {
		if err := validateCheck(check, rpcerror.Field{List: "checks", Index: i}); err != nil {
			return nil, err
		}
	}
	res := &sluicev1.CheckAllResponse{Allowed: true}
	for _, check := range req.GetChecks() {
		one, err := f.Check(ctx, check)
		if err != nil {
			return nil, err
		}
		res.Decisions = append(res.Decisions, one.GetDecision())
		res.Allowed = res.GetAllowed() && one.GetDecision().GetAllowed()
	}
	if res.GetAllowed() {
		return res, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	var waits allWaits
	for i, d := range res.GetDecisions() {
		if check := req.GetChecks()[i]; d.GetAllowed() {
			f.returnLocked(CountedKey(check), int64(costOf(check)))
			d.Remaining += costOf(check)
			for name, m := range d.GetMeters() {
				f.countMeterLocked(CountedKey(check), name, -int64(check.GetMeters()[name]))
				m.Remaining = min(m.GetRemaining()+check.GetMeters()[name], m.GetLimit())
			}
		} else {
			waits.add(d.RetryAfterMs, d)
			setSubject(check, d, namesOrganization(req.GetChecks()))
		}
	}
	waits.alignEarlyRetries()
	res.RetryAfterMs = waits.longest()
	return res, nil
}

// AcquireAll grants all leases or none. If one is denied, each result still says whether its own key would have granted it,
// and has no lease id. An invalid run fails the whole call. A denial is no error. It locks f.mu for each run by itself, so other
// calls may see the leases of a denied group.
func (f *Limiter) AcquireAll(ctx context.Context, req *sluicev1.AcquireAllRequest) (*sluicev1.AcquireAllResponse, error) {
	for i, run := range req.GetRuns() {
		if err := validateAcquire(run, rpcerror.Field{List: "runs", Index: i}); err != nil {
			return nil, err
		}
	}
	res := &sluicev1.AcquireAllResponse{Granted: true}
	for _, run := range req.GetRuns() {
		one, err := f.Acquire(ctx, run)
		if err != nil {
			return nil, err
		}
		res.Results = append(res.Results, one)
		res.Granted = res.GetGranted() && one.GetGranted()
	}
	if res.GetGranted() {
		f.pairLeases(req, res)
		return res, nil
	}
	var waits allWaits
	for i, one := range res.GetResults() {
		if !one.GetGranted() {
			waits.add(one.RetryAfterMs, one.GetDecision())
			setRunSubject(req.GetRuns()[i], one, namesOrganization(req.GetRuns()))
			continue
		}
		if !one.GetJoined() {
			_, _ = f.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: one.GetLeaseId(), Cost: proto.Uint32(0), Meters: zeroed(req.GetRuns()[i].GetMeters())})
		}
		one.LeaseId = ""
	}
	waits.alignEarlyRetries()
	res.RetryAfterMs = waits.longest()
	return res, nil
}

// returnLocked gives units back that were counted for a key, or counts more if units is negative. f.mu must be locked.
func (f *Limiter) returnLocked(key string, units int64) {
	if f.Return != nil {
		f.Return(key, units)
		return
	}
	f.used = AddUnits(f.used, -units)
}

// AddUnits returns count plus units, which may be negative. The result stops at 0 and at the largest uint32.
func AddUnits(count uint32, units int64) uint32 {
	return uint32(min(max(int64(count)+units, 0), math.MaxUint32))
}

// allWaits finds the longest wait of several denials.
type allWaits struct {
	ms    uint32
	never bool // no wait helps one of them

	earliest uint32               // when all keys may have room, if estimates come back
	early    []*sluicev1.Decision // the denials that suggest an early retry
}

// add adds the wait of a denial, in milliseconds; nil: no wait helps. d may be nil.
func (w *allWaits) add(ms *uint32, d *sluicev1.Decision) {
	if ms == nil {
		w.never = true
		return
	}
	w.ms, w.earliest = max(w.ms, *ms), max(w.earliest, cmp.Or(d.GetEarlyRetryAfterMs(), *ms))
	if d.GetEarlyRetryAfterMs() > 0 {
		w.early = append(w.early, d)
	}
}

// alignEarlyRetries delays each early retry until all keys may have room, and drops it if it is
// then no shorter than the exact wait.
func (w *allWaits) alignEarlyRetries() {
	for _, d := range w.early {
		d.EarlyRetryAfterMs = nil
		if !w.never && w.earliest < d.GetRetryAfterMs() {
			d.EarlyRetryAfterMs = new(w.earliest)
		}
	}
}

// longest returns the longest wait, or nil if no wait helps all of them.
func (w *allWaits) longest() *uint32 {
	if w.never || w.ms == 0 {
		return nil
	}
	return &w.ms
}

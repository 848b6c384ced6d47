package fakelimiter

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A meterID names one meter of one key.
type meterID struct{ key, name string }

// A meter is what was counted of one meter of one key.
type meter struct {
	limit uint32 // that LimitMeter has set; 0: that of Limiter.Meters
	used  uint32

	excluded bool // the key's plan doesn't include the meter
}

// ExcludeMeter denies each request of key that names the meter, as a plan does in which it is none.
func (f *Limiter) ExcludeMeter(key, name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.meters[meterID{key, name}] = meter{excluded: true}
}

// LimitMeter gives one key a limit of its own for a meter, and forgets what the key has used of it.
func (f *Limiter) LimitMeter(key, name string, units uint32) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.meters[meterID{key, name}] = meter{limit: units}
}

// UnlimitMeters takes back each LimitMeter and ExcludeMeter of key. What the key has used stays counted. It locks f.mu.
func (f *Limiter) UnlimitMeters(key string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, m := range f.meters {
		if id.key == key {
			f.meters[id] = meter{used: m.used}
		}
	}
}

// MeterUsed returns how many units of a meter are counted for key, reserved ones too, whether it has a limit or not.
func (f *Limiter) MeterUsed(key, name string) uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.meters[meterID{key, name}].used
}

// countMeterLocked counts units of a meter. Negative units are given back. f.mu must be locked.
func (f *Limiter) countMeterLocked(key, name string, units int64) {
	m := f.meters[meterID{key, name}]
	m.used = AddUnits(m.used, units)
	f.meters[meterID{key, name}] = m
}

// addMetersLocked adds the meters of req to d, the decision of the windows about it. counted says that the windows have
// counted req. Then the meters count it too; or one of them denies it, and the windows get their units back. A meter that
// denies makes d a denial. If counted is false, nothing is counted or given back. Without meters it only lists the windows for explain.
// It does nothing if Limiter.Decide has set the meters. minimums are the request's min_meters. f.mu must be locked.
func (f *Limiter) addMetersLocked(req *sluicev1.CheckRequest, minimums map[string]uint32, d *sluicev1.Decision, counted bool) {
	meters := req.GetMeters()
	if len(meters) == 0 && req.GetExplain() && f.Decide == nil {
		f.explainLocked(CountedKey(req), d)
	}
	if len(meters) == 0 || d.Meters != nil {
		return
	}
	d.Meters = map[string]*sluicev1.MeterState{}
	if isLimit(d.GetReason()) {
		d.DeniedBy = contract.Requests
	}
	refused := !d.GetAllowed() && d.GetDeniedBy() == "" && d.GetReason() != sluicev1.Reason_REASON_CONCURRENCY_LIMITED
	onlyEstimates := d.GetDeniedBy() == "" // whether nothing else is in the way
	for _, name := range slices.Sorted(maps.Keys(meters)) {
		least, flexible := minimums[name]
		if !flexible || least > meters[name] {
			least = meters[name]
		}
		m := new(sluicev1.MeterState)
		if !refused {
			m = f.meterStateLocked(CountedKey(req), name, meters[name], least, flexible)
		}
		if m.GetReason() != 0 {
			used := f.meters[meterID{CountedKey(req), name}].used
			onlyEstimates = onlyEstimates && used-min(used, m.GetReserved())+max(least, 1) <= m.GetLimit()
		}
		d.Meters[name] = m
		longer := d.RetryAfterMs != nil && (m.RetryAfterMs == nil || m.GetRetryAfterMs() > d.GetRetryAfterMs())
		if m.GetReason() != 0 && (d.GetDeniedBy() == "" || longer || m.GetReason() == sluicev1.Reason_REASON_NOT_IN_PLAN) {
			d.Allowed, d.Reason, d.RetryAfterMs, d.DeniedBy = false, m.GetReason(), m.RetryAfterMs, name
		}
	}
	if onlyEstimates && d.GetRetryAfterMs() > earlyRetry {
		d.EarlyRetryAfterMs = proto.Uint32(earlyRetry)
	}
	switch {
	case counted && d.GetAllowed():
		for name, units := range fittedMeters(meters, d) {
			f.countMeterLocked(CountedKey(req), name, int64(units))
			if m := d.Meters[name]; m.GetLimit() > 0 && units > 0 {
				m.Remaining, m.ResetAfterMs = m.GetRemaining()-units, minute
			}
		}
	case counted:
		f.returnLocked(CountedKey(req), int64(costOf(req)))
		if d.Remaining = min(d.GetRemaining()+costOf(req), d.GetLimit()); d.GetRemaining() == d.GetLimit() {
			d.ResetAfterMs = 0
		}
	}
	if req.GetExplain() || d.GetDeniedBy() != "" {
		f.explainLocked(CountedKey(req), d)
	}
}

// isLimit reports whether a window denies for this reason.
func isLimit(r sluicev1.Reason) bool {
	return r == sluicev1.Reason_REASON_RATE_LIMITED || r == sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT
}

// minute is the period of all windows, in milliseconds.
const minute = 60_000

// earlyRetry is the wait in milliseconds if only estimates are in the way. A node chooses 10 to 20 s
// at random.
const earlyRetry = 15_000

// fittedMeters returns the amounts that d, the decision about meters, is about.
func fittedMeters(meters map[string]uint32, d *sluicev1.Decision) map[string]uint32 {
	fitted := make(map[string]uint32, len(meters))
	for name, units := range meters {
		fitted[name] = cmp.Or(d.GetMeters()[name].GetFitted(), units)
	}
	return fitted
}

// meterStateLocked returns the state of a meter of key, with a Reason if units more do not fit; 0 units need room for one. A
// meter without a limit has Limit 0 and never denies. Nothing is counted, and Remaining does not take units into account.
// A flexible amount is lowered as far as least, by the rule of AcquireRequest.min_meters. f.mu must be locked.
func (f *Limiter) meterStateLocked(key, name string, units, least uint32, flexible bool) *sluicev1.MeterState {
	m := f.meters[meterID{key, name}]
	if m.excluded {
		return &sluicev1.MeterState{Reason: sluicev1.Reason_REASON_NOT_IN_PLAN}
	}
	limit := cmp.Or(m.limit, f.Meters[name])
	s := &sluicev1.MeterState{Limit: limit, Remaining: limit - min(m.used, limit)}
	if s.GetRemaining() < limit {
		s.ResetAfterMs = minute
	}
	var reserved uint32
	for _, l := range f.liveOfLocked(key) {
		if l.estimates == nil || slices.Contains(l.estimates.GetNames(), name) {
			reserved += l.meters[name]
		}
	}
	if flexible && limit > 0 && units > 0 {
		units = min(units, least+limit/2, limit)
		if reserved == 0 {
			units = min(units, s.GetRemaining())
		}
		units = max(units, least, 1)
		s.Fitted = new(units)
	}
	switch {
	case limit == 0 || max(units, 1) <= s.GetRemaining():
		return s
	case units > limit:
		s.Reason = sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT
	default:
		ms := uint32(f.Wait.Milliseconds())
		s.Reason, s.ResetAfterMs, s.RetryAfterMs = sluicev1.Reason_REASON_RATE_LIMITED, ms, new(ms)
	}
	s.Reserved = reserved
	return s
}

// explainLocked fills in the Windows of d, a decision about key: one window of a minute, made of d's own numbers, unless d
// has windows or no limit. Each meter of d that has a limit gets one such window too. f.mu must be locked.
func (f *Limiter) explainLocked(key string, d *sluicev1.Decision) {
	if len(d.GetWindows()) == 0 && d.GetLimit() > 0 {
		d.Windows = []*sluicev1.WindowState{{
			Limit: d.GetLimit(), PerMs: minute, Used: d.GetLimit() - d.GetRemaining(), Remaining: d.GetRemaining(), ResetAfterMs: d.GetResetAfterMs(),
		}}
		if d.GetDeniedBy() == contract.Requests || d.Meters == nil {
			d.Windows[0].RetryAfterMs = d.RetryAfterMs
		}
	}
	for name, m := range d.GetMeters() {
		if m.GetLimit() > 0 {
			m.Windows = []*sluicev1.WindowState{{
				Limit: m.GetLimit(), PerMs: minute, Used: f.meters[meterID{key, name}].used, Remaining: m.GetRemaining(),
				ResetAfterMs: m.GetResetAfterMs(), RetryAfterMs: m.RetryAfterMs,
			}}
		}
	}
}

// addMetersToRunLocked adds the meters of req to res, the answer about its slot and its units. If res is granted, it counts
// the meters; or one of them denies, res becomes a denial, and the units are given back. It does nothing if res has no
// Decision. Call it before the lease is made. f.mu must be locked.
func (f *Limiter) addMetersToRunLocked(req *sluicev1.AcquireRequest, res *sluicev1.AcquireResponse) {
	d := res.GetDecision()
	if d == nil {
		return
	}
	f.addMetersLocked(checkOf(req, req.GetRequestCost()), req.GetMinMeters(), d, res.GetGranted())
	if d.GetDeniedBy() == "" {
		return
	}
	if res.GetGranted() {
		res.Granted, res.InUse = false, res.GetInUse()-1
	}
	res.Reason, res.RetryAfterMs = d.GetReason(), d.RetryAfterMs
}

// checkOf returns the check for cost units and the meters of a run.
func checkOf(req *sluicev1.AcquireRequest, cost uint32) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{
		Key: req.GetKey(), Tier: req.GetTier(), Organization: req.GetOrganization(), Cost: &cost, Meters: req.GetMeters(), Explain: req.GetExplain(),
	}
}

// costOf returns the units that a check takes of the windows: 1 if it does not say.
func costOf(req *sluicev1.CheckRequest) uint32 {
	if req.Cost == nil {
		return 1
	}
	return req.GetCost()
}

// zeroed returns the same meters with 0 units each.
func zeroed(meters map[string]uint32) map[string]uint32 {
	none := map[string]uint32{}
	for name := range meters {
		none[name] = 0
	}
	return none
}

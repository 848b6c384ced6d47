package fakelimiter

import (
	"context"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A lease is the lease of one run. Expired ones stay until liveLocked removes them.
type lease struct {
	attempt  uint64 // number of the call to which it was granted
	key, run string
	limit    uint32 // of the key's runs
	expires  time.Time
	units    uint32            // that it took
	meters   map[string]uint32 // that it reserved
	slotless bool              // it is a reservation

	estimates *sluicev1.MeterNames // which of the meters are estimates; nil: all

	organization bool   // key is the name of an organization, and not an API key of the same name
	owner        string // the key that the request has named, within which run is unique
	pairedID     string // stands for this lease and an organization's; "": none
}

// Held returns the ids of all runs that have a slot now, sorted.
func (f *Limiter) Held() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return runsOf(f.liveLocked())
}

// HeldBy returns the ids of the key's runs that have a slot now, sorted.
func (f *Limiter) HeldBy(key string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return runsOf(f.liveOfLocked(key))
}

// runsOf returns the run ids of leases, sorted.
func runsOf(leases map[string]*lease) []string {
	runs := []string{}
	for _, l := range leases {
		runs = append(runs, l.run)
	}
	slices.Sort(runs)
	return runs
}

// Expires returns when the lease with this id expires if it is not renewed, or the zero time if it has ended. It locks f.mu.
func (f *Limiter) Expires(id string) time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	first, _ := splitPair(id)
	if l := f.liveLocked()[first]; l != nil {
		return l.expires
	}
	return time.Time{}
}

// End ends the lease with this id, as an operator can. It returns false if the lease had ended before. It locks f.mu. Units and
// meters stay counted.
func (f *Limiter) End(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	first, second := splitPair(id)
	_, held := f.liveLocked()[first]
	delete(f.leases, first)
	delete(f.leases, second)
	return held
}

// EndRunsOf ends all live leases of key, also reservations, and returns their lease ids in no order, with those of the
// pairs that end with them. Units and meters stay counted. It locks f.mu.
func (f *Limiter) EndRunsOf(key string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var ids []string
	for id, l := range f.liveOfLocked(key) {
		delete(f.leases, id)
		if ids = append(ids, id); l.pairedID != "" {
			ids = append(ids, l.pairedID)
		}
	}
	return ids
}

// Acquire grants a lease if a slot is free, or none is asked for, and the units and meters fit; it then counts them. A run
// that has a lease gets the same again, and takes nothing more. A denial is no error; an invalid request is. It locks f.mu.
func (f *Limiter) Acquire(_ context.Context, req *sluicev1.AcquireRequest) (*sluicev1.AcquireResponse, error) {
	if err := validateAcquire(req, rpcerror.Field{}); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if req.RequestCost == nil && len(req.GetMeters()) > 0 {
		req = proto.CloneOf(req)
		req.RequestCost = proto.Uint32(0) // which means the same beside meters
	}
	live := f.liveOfLocked(CountedKey(req))
	organization := isOrganization(req) || req.GetOrganization() != ""
	maps.DeleteFunc(live, func(_ string, l *lease) bool {
		return l.slotless != req.GetWithoutSlot() || l.organization != organization
	})
	for id, l := range live {
		if l.run == req.GetRunId() && l.owner == req.GetKey() {
			return &sluicev1.AcquireResponse{
				Granted: true, LeaseId: id, ExpiresInMs: uint32(time.Until(l.expires).Milliseconds()),
				InUse: uint32(len(live)), Limit: l.limit, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
				Joined: l.attempt != req.GetAttempt(), Decision: f.peekLocked(req),
			}, nil
		}
	}
	grant := f.grantLocked
	if f.Grant != nil {
		grant = f.Grant
	}
	inUse := len(live)
	if req.GetWithoutSlot() {
		inUse = 0
	}
	res := grant(req, inUse)
	f.addMetersToRunLocked(req, res)
	setRunSubject(req, res, false)
	if res.GetGranted() {
		res.LeaseId, res.ExpiresInMs = rand.Text(), req.GetTtlMs()
		f.leases[res.GetLeaseId()] = &lease{
			key: CountedKey(req), owner: req.GetKey(), run: req.GetRunId(), attempt: req.GetAttempt(), limit: res.GetLimit(),
			expires: time.Now().Add(time.Duration(req.GetTtlMs()) * time.Millisecond),
			units:   req.GetRequestCost(), meters: fittedMeters(req.GetMeters(), res.GetDecision()), estimates: req.GetEstimates(),
			slotless: req.GetWithoutSlot(), organization: organization,
		}
	}
	return res, nil
}

// grantLocked decides whether a run gets a slot and its units while its key has inUse others. The caller makes the lease.
// The units of a granted run are counted; its meters are left to the caller. f.mu must be locked.
func (f *Limiter) grantLocked(req *sluicev1.AcquireRequest, inUse int) *sluicev1.AcquireResponse {
	res := &sluicev1.AcquireResponse{Limit: uint32(f.Slots), InUse: uint32(inUse), Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	if inUse >= f.Slots && !req.GetWithoutSlot() {
		res.Reason, res.RetryAfterMs = sluicev1.Reason_REASON_CONCURRENCY_LIMITED, proto.Uint32(4_200)
		if req.RequestCost != nil {
			res.Decision = &sluicev1.Decision{Allowed: true, Limit: f.Units, Remaining: f.Units - min(f.used, f.Units), Exactness: res.Exactness}
		}
		return res
	}
	if req.RequestCost != nil || f.Deny != 0 {
		d := f.decideLocked(checkOf(req, req.GetRequestCost()))
		res.Decision = d
		if !d.Allowed {
			res.Reason, res.RetryAfterMs = d.Reason, d.RetryAfterMs
			return res
		}
	}
	res.Granted, res.InUse = true, res.InUse+1
	return res
}

// peekLocked returns the decision about units for a run that has its slot already, which takes none. It returns nil if req
// does not ask for units. The decision always allows, and has the present numbers. f.mu must be locked.
func (f *Limiter) peekLocked(req *sluicev1.AcquireRequest) *sluicev1.Decision {
	if req.RequestCost == nil {
		return nil
	}
	peek := checkOf(req, 0)
	peek.Meters = zeroed(peek.GetMeters())
	d := f.decideLocked(peek)
	f.addMetersLocked(peek, nil, d, false)
	d.Allowed, d.Reason, d.RetryAfterMs, d.EarlyRetryAfterMs, d.DeniedBy = true, 0, nil, nil, ""
	return d
}

// Renew makes each lease live for its time to live from now on. For a lease that has ended the result is
// FAILED_PRECONDITION. For a time to live out of range it is INVALID_ARGUMENT. The returned error is always nil. Renew locks
// f.mu.
func (f *Limiter) Renew(_ context.Context, req *sluicev1.RenewRequest) (*sluicev1.RenewResponse, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	res := &sluicev1.RenewResponse{}
	for _, r := range req.GetLeases() {
		one := &sluicev1.LeaseRenewalResult{Result: &sluicev1.LeaseRenewalResult_ExpiresInMs{ExpiresInMs: r.GetTtlMs()}}
		first, second := splitPair(r.GetLeaseId())
		l, err := f.liveLocked()[first], validateTTL(r.GetTtlMs(), rpcerror.Field{})
		switch {
		case l == nil:
			st := status.New(codes.FailedPrecondition, "the lease is over")
			one.Result = &sluicev1.LeaseRenewalResult_Error{Error: st.Proto()}
		case err != nil:
			one.Result = &sluicev1.LeaseRenewalResult_Error{Error: status.Convert(err).Proto()}
		default:
			l.expires = time.Now().Add(time.Duration(r.GetTtlMs()) * time.Millisecond)
			if other := f.leases[second]; other != nil {
				other.expires = l.expires
			}
		}
		res.Results = append(res.Results, one)
	}
	return res, nil
}

// Release frees the slot of a lease, and settles its cost and meters if they are given. It succeeds also if the lease has ended.
// The response says what was done. The only error is a cost above maxCost: the lease then stays. It locks f.mu.
func (f *Limiter) Release(_ context.Context, req *sluicev1.ReleaseRequest) (*sluicev1.ReleaseResponse, error) {
	if req.GetCost() > maxCost {
		return nil, rpcerror.Field{Name: "cost"}.OutOfRange("is out of range")
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	first, second := splitPair(req.GetLeaseId())
	f.releaseLocked(second, req)
	return f.releaseLocked(first, req), nil
}

func (f *Limiter) releaseLocked(id string, req *sluicev1.ReleaseRequest) *sluicev1.ReleaseResponse {
	l, held := f.liveLocked()[id]
	delete(f.leases, id)
	settled := held && req.Cost != nil
	if settled {
		f.returnLocked(l.key, int64(l.units)-int64(req.GetCost()))
	}
	metersSettled := held && len(req.GetMeters()) > 0
	if metersSettled {
		for name, units := range req.GetMeters() {
			f.countMeterLocked(l.key, name, int64(units)-int64(l.meters[name]))
		}
	}
	return &sluicev1.ReleaseResponse{Released: held, Settled: settled, MetersSettled: metersSettled}
}

// Renewals returns the times at which renewals of the lease with this id have arrived. It locks f.mu.
func (f *Limiter) Renewals(id string) []time.Time {
	var at []time.Time
	for _, c := range f.Calls("Renew") {
		for _, l := range c.Request.(*sluicev1.RenewRequest).GetLeases() {
			if l.GetLeaseId() == id {
				at = append(at, c.Time)
			}
		}
	}
	return at
}

// liveLocked removes expired leases and returns the others: the map itself, not a copy. Its keys are lease ids. f.mu must be
// locked while the caller uses it.
func (f *Limiter) liveLocked() map[string]*lease {
	now := time.Now()
	for id, l := range f.leases {
		if !now.Before(l.expires) {
			delete(f.leases, id)
		}
	}
	return f.leases
}

// liveOfLocked returns the leases of a key that have not expired, in a map of its own. Its keys are lease ids. f.mu must be
// locked.
func (f *Limiter) liveOfLocked(key string) map[string]*lease {
	leases := maps.Clone(f.liveLocked())
	maps.DeleteFunc(leases, func(_ string, l *lease) bool { return l.key != key && l.owner != key })
	return leases
}

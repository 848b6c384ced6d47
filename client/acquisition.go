package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An acquisition is a call of Acquire or AcquireAll that is under way. Its slices have one element for each request.
type acquisition struct {
	client   *Client
	given    []AcquireRequest // the caller's
	reqs     []AcquireRequest // the same without the costs that the middleware has counted
	together bool             // they are sent by AcquireAll; false: the only one is sent by Acquire
	runs     []*sluicev1.AcquireRequest
	locks    []*runLock
}

// acquire does the work of Acquire and AcquireAll, and returns what AcquireAll returns. together says which method of the
// limiter is called: AcquireAll, or for a single request Acquire. It blocks for twice the call's timeout at most. It notifies the
// observers, once for each request. If together is false, reqs must have exactly one element.
func (c *Client) acquire(ctx context.Context, reqs []AcquireRequest, together bool) (AllGrant, error) {
	asked := time.Now()
	count, unpaid := c.claimCount(ctx, reqs)
	a := acquisition{client: c, given: reqs, reqs: unpaid, together: together}
	g, err := a.decide(ctx, asked)
	if count != nil && !g.Granted {
		count.GiveBack()
	}
	for i := 0; len(c.observers) > 0 && i < len(reqs); i++ {
		one := g.grant(i)
		c.observers.acquired(ctx, asked, &reqs[i], &one, err)
	}
	return g, err
}

// decide returns the answer of the limiter, or else a remembered denial or what the fail policy says. asked is the present
// time. It waits for other calls for the same runs for the call's timeout at most, and as long again for the limiter.
func (a *acquisition) decide(ctx context.Context, asked time.Time) (AllGrant, error) {
	if e := a.prepare(); e != nil {
		return AllGrant{}, e
	}
	g := a.group()
	if e := a.lockRuns(ctx, asked); e != nil {
		return a.client.failGroup(ctx, g, asked, e)
	}
	defer a.unlockRuns()
	// A node grants a run that is going on already, or whose answer was lost, even if its key has nothing left.
	mayJoin := slices.ContainsFunc(a.reqs, func(r AcquireRequest) bool { return r.RunID != "" && !r.NoJoin })
	retries := slices.ContainsFunc(a.locks, func(l *runLock) bool { return l.lost != nil })
	g.repeatable = g.refusal == nil && !mayJoin && !retries
	answer, err := a.client.decideGroup(ctx, g, asked, func(r route) (AllGrant, *Error) { return a.ask(ctx, r) })
	if answer.Granted && !answer.Decided() {
		for _, l := range a.locks {
			l.failedOpen = l.lost != nil
		}
	}
	return answer, err
}

// group returns what the runs need of their keys' limits.
func (a *acquisition) group() *group {
	g := &group{
		checks: make([]CheckRequest, len(a.reqs)), takes: make([]taking, len(a.reqs)),
		runs: a.reqs, refusal: a.firstError((*AcquireRequest).refusal),
	}
	for i := range a.reqs {
		r := &a.reqs[i]
		g.checks[i] = CheckRequest{
			Key: r.Key, Tier: r.Tier, Limits: r.Limits, Organization: r.Organization, Cost: cmp.Or(r.RequestCost, Cost(0)), Meters: r.Meters,
			Quota: r.Quota, Explain: r.Explain,
		}
		switch {
		case r.WithoutSlot:
			g.takes[i] = reservation
		case r.RequestCost == nil && r.Meters.isNone():
			g.takes[i] = slotOnly
		default:
			g.takes[i] = slotAndUnits
		}
	}
	return g
}

// firstError returns the first error that check has for a request, or nil. Its message names the field as nodes do.
func (a *acquisition) firstError(check func(*AcquireRequest) *Error) *Error {
	if a.together {
		return firstInList("runs", a.reqs, check)
	}
	return check(&a.reqs[0])
}

// prepare sets a.runs, the message of each request, and returns nil. It returns an error if the requests must not be sent:
// validate refuses one, a key is there twice, or there are not 1 to 8. Call it once, before lockRuns.
func (a *acquisition) prepare() *Error {
	if e := a.firstError((*AcquireRequest).validate); e != nil {
		return e
	}
	keys := make([]namedKey, 0, maxTogether)
	for i := range a.reqs {
		a.runs, keys = append(a.runs, a.reqs[i].proto()), append(keys, namedKeyOf(a.reqs[i].Key, a.reqs[i].Tier))
	}
	return checkTogether("runs", keys)
}

// lockRuns takes the lock of each run, and sets its Attempt. Call prepare before, and after a success
// unlockRuns. lockRuns blocks until the call's timeout has passed since asked, for all locks together, or until ctx
// ends. After an error no run is locked. The error is ErrUndecided; but it is ErrRunning if the run that lockRuns waited for
// has NoJoin and the caller has not abandoned the call. All calls take locks in the order of the keys, so there is no
// deadlock.
func (a *acquisition) lockRuns(ctx context.Context, asked time.Time) *Error {
	order := make([]int, 0, maxTogether)
	for i := range a.runs {
		order = append(order, i)
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(runKeyOf(a.runs[i]).key, runKeyOf(a.runs[j]).key) })
	a.locks = make([]*runLock, len(a.runs))
	for _, i := range order {
		l := a.client.runLocks.use(runKeyOf(a.runs[i]))
		if err := l.lock(ctx, asked.Add(a.client.timeoutOf(ctx))); err != nil {
			l.endUse()
			a.unlockRuns()
			const message = "another call for this run is under way"
			if a.reqs[i].NoJoin && !isAbandoned(ctx, asked) {
				return errRunning(message)
			}
			return &Error{Code: contract.ServiceUnavailable, GRPC: codes.DeadlineExceeded, Message: message, RequestID: RequestID(ctx), cause: err}
		}
		a.locks[i], a.runs[i].Attempt = l, l.nextAttempt()
	}
	return nil
}

// unlockRuns unlocks each run that lockRuns has locked, and calls endUse of its lock.
func (a *acquisition) unlockRuns() {
	for _, l := range a.locks {
		if l != nil {
			l.unlock()
			l.endUse()
		}
	}
}

// ask returns the limiter's answer, with Leases if all runs are granted. A denial is no error. The runs must be
// locked. If the answer is lost, or the client is closed meanwhile, the slots are freed in the background, and Close waits
// for that.
func (a *acquisition) ask(ctx context.Context, r route) (AllGrant, *Error) {
	c := a.client
	if !c.beginAcquire() {
		return AllGrant{}, errClosed()
	}
	defer c.acquires.Done()
	sent := time.Now()
	r.tellOvertook, r.abort = new(bool), c.releasing.Done()
	res, e := a.send(ctx, r)
	g := AllGrant{Granted: res.GetGranted(), RetryAfter: millis(res.GetRetryAfterMs()), Each: make([]Grant, len(a.runs))}
	if e == nil {
		for i, result := range res.GetResults() {
			g.Each[i] = readGrant(result)
		}
		// Another try may have been granted, even for a single key: room can come free between the two decisions.
		if *r.tellOvertook && !g.Granted {
			a.freeLostRuns(ctx)
		}
		g.extendWait()
		return a.keepSlots(ctx, g, res.GetResults(), sent)
	}
	if undecided(e.GRPC) && e.sent || e.unanswered {
		a.freeLostRuns(ctx)
	}
	return AllGrant{}, e
}

func (a *acquisition) freeLostRuns(ctx context.Context) {
	for i, run := range a.runs {
		a.client.freeLostRun(ctx, a.locks[i], run)
	}
}

// send sends a.runs, to further nodes if need be, within the time limit of r. The runs
// must be locked. Without an error the answer has a result for each run, in their order, and the caller must pass granted
// slots to keepSlots. After an error ignore res; the runs may have slots all the same.
func (a *acquisition) send(ctx context.Context, r route) (res *sluicev1.AcquireAllResponse, e *Error) {
	c := a.client
	method := "AcquireAll"
	if a.together {
		res, e = invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.AcquireAll, &sluicev1.AcquireAllRequest{Runs: a.runs})
	} else {
		var one *sluicev1.AcquireResponse
		one, e = invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.Acquire, a.runs[0])
		method, res = "Acquire", &sluicev1.AcquireAllResponse{
			Granted: one.GetGranted(), RetryAfterMs: new(one.GetRetryAfterMs()), Results: []*sluicev1.AcquireResponse{one},
		}
	}
	if e == nil && !isComplete(res, len(a.runs)) {
		e = errIncomplete(method)
	}
	if e == nil {
		for i, result := range res.GetResults() {
			c.noteRoute(countedKeyOfRun(a.runs[i]), result.Partition)
		}
	}
	return res, e
}

// keepSlots returns g with a Lease for each run if all are granted, and has the client renew them. It returns a denial
// unchanged. g was read from results, the answers to a call that began at sent. If a request with NoJoin has joined a run,
// the error is ErrRunning, and what the other requests have taken is given back in the background. If the client is closed,
// the Leases are lost already, and their slots are freed. The runs must be locked, and stay so.
func (a *acquisition) keepSlots(ctx context.Context, g AllGrant, results []*sluicev1.AcquireResponse, sent time.Time) (AllGrant, *Error) {
	c := a.client
	running := false
	for i := range a.reqs {
		running = running || a.reqs[i].NoJoin && g.Each[i].Joined
	}
	paired := 0 // the index of the run whose lease is paired with the first
	if !running {
		paired = a.runToPair(g)
	}
	for i := 0; g.Granted && i < len(a.runs); i++ {
		run, ttl := a.runs[i], millis(a.runs[i].GetTtlMs())
		a.locks[i].takeOver()
		s := c.newSlot(run, results[i].GetLeaseId())
		if run.RequestCost == nil { // the middleware may have counted it
			s.reserved = copyOf(a.given[i].RequestCost)
		}
		if i == 0 && paired > 0 {
			s.id, s.pairedKey = g.Each[paired].PairedLeaseID, c.denials.hash(countedKeyOfRun(a.runs[paired]))
		}
		switch {
		case i > 0 && i == paired: // the first Lease stands for it
		case !running:
			g.Each[i].Lease = c.renewals.addAcquired(newLease(s, ttl), sent.Add(millis(results[i].GetExpiresInMs())))
			if errors.Is(g.Each[i].Lease.Err(), ErrClosed) {
				c.releaseSlot(ctx, s, ttl)
			}
		case !g.Each[i].Joined:
			s.cost, s.used = Cost(0), unused(run.GetMeters())
			c.releaseSlot(ctx, s, ttl)
		}
	}
	if running {
		return AllGrant{}, errRunning("the run is going on already")
	}
	return g, nil
}

// runToPair returns the index of the first request that asks for PairLease and can have it, or 0.
func (a *acquisition) runToPair(g AllGrant) int {
	for i := 1; i < len(a.reqs); i++ {
		if a.reqs[i].PairLease && g.Each[i].PairedLeaseID != "" {
			return i
		}
	}
	return 0
}

// errRunning returns an error that is ErrRunning (errors.Is). message says why the call must not join the run.
func errRunning(message string) *Error {
	return &Error{Code: contract.Conflict, GRPC: codes.AlreadyExists, Field: "/run_id", Message: "/run_id: " + message}
}

// readGrant returns res as a Grant without a Lease. If the run is granted the caller must add the Lease. For a nil res it returns
// the zero Grant.
func readGrant(res *sluicev1.AcquireResponse) Grant {
	g := Grant{
		Granted:    res.GetGranted(),
		Joined:     res.GetJoined(),
		InUse:      res.GetInUse(),
		Limit:      res.GetLimit(),
		RetryAfter: millis(res.GetRetryAfterMs()),
		Reason:     Reason(res.GetReason()),
		Exactness:  Exactness(res.GetExactness()),
		Decision:   readDecision(res.GetDecision()),

		Subject:       Subject(res.GetSubject()),
		PairedLeaseID: res.GetPairedLeaseId(),
		WouldDeny:     readWouldDeny(res.GetWouldDeny()),
	}
	if g.RetryAfter == longestWait {
		g.RetryAfter = max(g.RetryAfter, g.Decision.RetryAfter)
	}
	return g
}

// isComplete reports whether res has n results, each with an exactness and, if all are granted, a lease id. res may be nil.
func isComplete(res *sluicev1.AcquireAllResponse, n int) bool {
	if len(res.GetResults()) != n {
		return false
	}
	for _, one := range res.GetResults() {
		if one.GetExactness() == 0 || res.GetGranted() && one.GetLeaseId() == "" {
			return false
		}
	}
	return true
}

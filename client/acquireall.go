package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An AllGrant is the answer to AcquireAll.
type AllGrant struct {
	// Granted says whether the work may begin. If not, nothing was taken from any key.
	Granted bool
	// RetryAfter is how long to wait before asking again: the longest wait of the keys that refuse. 0 does not mean now:
	// all was granted, or no wait is known to help one of them.
	RetryAfter time.Duration
	// Each has one Grant for each request, in their order, with a Lease if all were granted. If Granted is false, each
	// says whether its own key would have granted the request.
	Each []Grant
}

// Decided reports whether the limiter decided this. If not, Granted is what the fail policy says.
func (g AllGrant) Decided() bool { return len(g.Each) > 0 && g.Each[0].Decided() }

// Tightest returns the Grant that the client of an API should see: of the key that refuses for longest, or if all was
// granted of the one that has the fewest units left. Each meter of its Decision is the tightest among all keys.
func (g AllGrant) Tightest() Grant {
	tightest := tightestOf(g.Each)
	tightest.Decision.Meters = nil
	for i := range g.Each {
		tightest.Decision.Meters = addTighter(tightest.Decision.Meters, g.Each[i].Decision.Meters)
	}
	return tightest
}

// standing returns what g is compared by.
func (g Grant) standing() standing {
	s := standing{g.Granted, g.Final(), g.RetryAfter, g.Decision.Remaining, g.Decision.Reset}
	if !g.Decision.Decided() { // the run asked for no units
		s.remaining = math.MaxUint32
	}
	return s
}

// Release releases all leases, as [Lease.Release] does: what was taken of the windows stays counted. It blocks for the
// client's timeout at most.
func (g AllGrant) Release(ctx context.Context) error {
	return g.SettleMeters(ctx, nil, Meters{})
}

// Settle releases all leases and says what the work really cost, as [Lease.Settle] does for one. The cost counts for
// the first key. It also counts for each further key, unless its RequestCost was another than that of the first: such a
// key keeps its own, as one that counts requests beside one for tokens, or one without a RequestCost that only holds a
// slot. To settle different costs, call Settle of each Lease.
func (g AllGrant) Settle(ctx context.Context, cost uint32) error {
	return g.SettleMeters(ctx, &cost, Meters{})
}

// SettleMeters releases all leases and says what the work really used of meters, as [Lease.SettleMeters] does for one.
// used counts for all keys. cost, unless it is nil, counts for those that [AllGrant.Settle] names.
func (g AllGrant) SettleMeters(ctx context.Context, cost *uint32, used Meters) error {
	var calls []*lastCall
	var errs []error
	var first *slot
	for _, one := range g.Each {
		if one.Lease.isNone() {
			continue
		}
		first = cmp.Or(first, one.Lease.slot)
		itsCost := cost
		if one.Lease.slot.hasOwnCost(first) {
			itsCost = nil
		}
		if !one.Lease.noteUsage(itsCost, used) {
			errs = append(errs, errTooLate())
		}
		if call, _ := one.Lease.letGo(ctx, leaseReleased); call != nil {
			calls = append(calls, call)
		}
	}
	if first == nil {
		return nil
	}
	timeout := make(chan time.Time)
	defer time.AfterFunc(first.client.timeoutOf(ctx), func() { close(timeout) }).Stop()
	for _, call := range calls {
		errs = append(errs, call.await(timeout))
	}
	return errors.Join(errs...)
}

// AcquireAll asks for a lease of each of several keys, such as those of an API key and of its organization. Either all
// are granted, each with its slot and units, or nothing is taken from any key. There may be 1 to 8 requests, each for
// another key. Pass the result to Settle or Release when the work ends.
//
// It blocks as long as [Client.Acquire], and its errors are the same. If the limiter does not decide, the client's
// [Policy] does so for all keys together. Nodes that are older than AcquireAll refuse it.
func (c *Client) AcquireAll(ctx context.Context, reqs ...AcquireRequest) (AllGrant, error) {
	asked := time.Now()
	reqs = slices.Clone(reqs)
	g, err := c.acquireAll(ctx, reqs, asked)
	if len(c.observers) > 0 {
		for i := range reqs {
			var one Grant
			if i < len(g.Each) {
				one = g.Each[i]
			}
			c.observers.acquired(ctx, asked, &reqs[i], &one, err)
		}
	}
	return g, err
}

// acquireAll does the work of AcquireAll, and returns what AcquireAll returns. It does not notify the observers:
// AcquireAll does. It sets the missing run ids in reqs. asked is the present time.
func (c *Client) acquireAll(ctx context.Context, reqs []AcquireRequest, asked time.Time) (AllGrant, error) {
	message := &sluicev1.AcquireAllRequest{Runs: make([]*sluicev1.AcquireRequest, len(reqs))}
	keys := make([]countedKey, len(reqs))
	for i := range reqs {
		reqs[i].RunID = cmp.Or(reqs[i].RunID, rand.Text())
		run, e := reqs[i].proto()
		if e != nil {
			e.Message = fmt.Sprintf("/runs/%d%s", i, e.Message)
			return AllGrant{}, e
		}
		message.Runs[i], keys[i] = run, countedKeyOf(reqs[i].Key, reqs[i].Tier)
	}
	if e := checkTogether("runs", keys); e != nil {
		return AllGrant{}, e
	}
	timeout := c.timeoutOf(ctx)
	calls, e := c.lockRuns(ctx, reqs, asked, asked.Add(timeout))
	if e == nil {
		for i, call := range calls {
			message.Runs[i].Attempt = call.attempt()
		}
		var g AllGrant
		g, e = c.askForAll(ctx, calls, message, reqs, timeout)
		for i := range reqs {
			if takesUnits(message.Runs[i]) && (g.Granted || e != nil && e.sent) {
				c.denials.noteCounted(reqs[i].Key, asked)
			}
		}
		if c.noteOutcome(ctx, asked, e); e == nil {
			return g, nil
		}
	}
	if !c.passes(ctx, asked, e) {
		return AllGrant{}, e
	}
	g := AllGrant{Granted: true, Each: make([]Grant, len(reqs))}
	for i := range g.Each {
		g.Each[i].Granted = true
	}
	return g, nil
}

// lockRuns takes the locks of all runs, and returns a call for each, in the order of reqs. It waits for all of
// them together, up to until. After an error none is locked. Calls for the same runs take the locks in the same order,
// so there is no deadlock.
func (c *Client) lockRuns(ctx context.Context, reqs []AcquireRequest, asked, until time.Time) ([]*runCall, *Error) {
	order := make([]int, len(reqs))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int {
		return cmp.Compare(countedKeyOf(reqs[a].Key, reqs[a].Tier), countedKeyOf(reqs[b].Key, reqs[b].Tier))
	})
	calls := make([]*runCall, len(reqs))
	for _, i := range order {
		call, e := c.runLocks.lock(ctx, &reqs[i], asked, until)
		if e != nil {
			for _, locked := range calls {
				if locked != nil {
					locked.unlockAndEnd()
				}
			}
			return nil, e
		}
		calls[i] = call
	}
	return calls, nil
}

// askForAll sends message, in which each Attempt must be set, and returns the limiter's answer, with Leases if all are
// granted. It blocks for timeout at most. The caller must pass the error, or nil, to noteOutcome, and apply the fail
// policy. reqs are what message was made of.
//
// calls must hold the locks of their runs. askForAll gives them up and ends the calls. If the answer is lost, or the
// client is closed meanwhile, what was taken is given back in the background.
func (c *Client) askForAll(ctx context.Context, calls []*runCall, message *sluicev1.AcquireAllRequest, reqs []AcquireRequest, timeout time.Duration) (AllGrant, *Error) {
	if !c.beginAcquire() {
		for _, call := range calls {
			call.unlockAndEnd()
		}
		return AllGrant{}, errClosed()
	}
	defer c.acquires.Done()
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.releasing, cancel)()
	sent := time.Now()
	r := route{partition: c.topology.Load().partition(reqs[0].Key), timeout: timeout}
	res, e := invoke(asking, c, r, sluicev1.RateLimiterServiceClient.AcquireAll, message)
	if e == nil && !isComplete(res, len(reqs)) {
		e = errIncomplete("AcquireAll")
	}
	g := AllGrant{Granted: res.GetGranted(), RetryAfter: millis(res.GetRetryAfterMs()), Each: make([]Grant, len(reqs))}
	joined := false
	for i := 0; e == nil && i < len(reqs); i++ {
		g.Each[i] = readGrant(res.GetResults()[i])
		joined = joined || g.Each[i].Joined && reqs[i].NoJoin
		e = reqs[i].Meters.checkAnswer(&g.Each[i].Decision, g.Granted)
	}
	if e != nil {
		if asking.Err() != nil && ctx.Err() == nil {
			e = e.closed()
		}
		for i, call := range calls {
			c.endFailed(ctx, call, message.Runs[i], e)
		}
		return AllGrant{}, e
	}
	for i, one := range res.GetResults() {
		if g.Granted {
			calls[i].own()
			s := &slot{
				client: c, id: one.GetLeaseId(), runID: reqs[i].RunID, partition: c.topology.Load().partition(reqs[i].Key),
				key: c.denials.hash(reqs[i].Key), limits: limitsOf(tierText(reqs[i].Tier, reqs[i].Limits)), reserved: message.Runs[i].RequestCost,
			}
			ttl := millis(message.Runs[i].GetTtlMs())
			switch {
			case !joined:
				g.Each[i].Lease = c.keepSlot(ctx, s, ttl, sent.Add(millis(one.GetExpiresInMs())))
			case !one.GetJoined():
				s.cost, s.used = Cost(0), unused(message.Runs[i].GetMeters())
				c.releaseSlot(ctx, s, time.Now().Add(ttl))
			}
		}
		calls[i].unlockAndEnd()
	}
	if joined {
		return AllGrant{}, errRunning("a run is going on already")
	}
	return g, nil
}

// isComplete reports whether res has all that the API promises for n runs.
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

package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// DefaultTTL is how long a lease lives after its last renewal unless its request says otherwise.
const DefaultTTL = 30 * time.Second

// An AcquireRequest asks for a slot for one run. It has more choices than [RunRequest], which suits most programs.
type AcquireRequest struct {
	// Key, Tier and Limits as in CheckRequest.
	Key, Tier string
	Limits    Limits `json:",omitzero"`
	// RunID names the run, uniquely within its key: up to 256 bytes. Empty: the client makes an id. A call with the id
	// of a run that has its slot joins that run, whichever client acquired it: the call takes no further slot and no
	// units. See NoJoin and Grant.Joined. After the run has ended the same id starts another.
	RunID string
	// NoJoin refuses a run that is going on already, with an error that is ErrRunning. Set it if API clients choose the
	// id, as by an Idempotency-Key header: otherwise a client that repeats one id has any number of requests served for
	// one slot and one unit.
	NoJoin bool
	// TaskID is shown to operators with the run, in lists and logs: up to 256 bytes, or empty.
	TaskID string
	// TTL is how long the lease lives after its last renewal, and so how long the slot stays taken if this process
	// dies: 1 s to 10 min. 0: DefaultTTL.
	TTL time.Duration
	// RequestCost is how many units the run takes, in the same step as the slot. nil: none, and the run starts even if
	// the key has no units left. Cost(0): the run starts only if a cost of 1 would be allowed, and takes no units.
	// Beside Meters, Cost(0) is the same as nil.
	RequestCost *uint32
	// Meters are the units that the run reserves of the key's meters, in the same step. Lease.SettleMeters says later
	// what it really used.
	Meters Meters `json:",omitzero"`
	// WithoutSlot asks for a reservation: for RequestCost units or Meters, one of which is required, and no slot, so
	// that the tier may have no runs. Lease.Settle says later what the work really cost. Older nodes refuse it.
	WithoutSlot bool
}

// A Grant is the answer to an AcquireRequest or a RunRequest.
type Grant struct {
	// Granted says whether the run may start.
	Granted bool
	// Joined says that the run was going on already, and that nothing more was taken. If this client acquired the run,
	// Lease is the same as before. If another client did, Lease is a new one of the same slot. Either way its release
	// can free the slot while somebody else still works on the run. A call that is repeated because its answer was
	// lost has not joined. Nodes older than this field never report it.
	Joined bool
	// Lease of the run's slot, which must be released. nil if the run was denied, and also if the fail policy let it
	// pass without a decision: the methods of a nil *Lease do nothing.
	Lease *Lease
	// InUse is how many runs the key has now, and Limit how many its tier allows.
	InUse, Limit uint32
	// RetryAfter is how long to wait before asking again. 0 does not mean now: the run was granted, or no wait is known
	// to help (see Final). For ConcurrencyLimited it is a guess, as a run may end at any time.
	RetryAfter time.Duration
	// Reason of a denial.
	Reason Reason
	// Exactness says how sure the answer is.
	Exactness Exactness
	// Decision about the units, if RequestCost or Meters were given; otherwise zero.
	Decision Decision
}

// Decided reports whether the limiter decided this. If not, Granted is what the fail policy says.
func (g Grant) Decided() bool { return g.Exactness != Undecided }

// Final reports whether the run was denied and no wait is known to help, as when its tier allows no runs.
func (g Grant) Final() bool { return g.Decided() && !g.Granted && g.RetryAfter <= 0 }

// proto returns the request as a message. Set r.RunID before, and the message's Attempt after. The error names the
// field that cannot be sent.
func (r *AcquireRequest) proto() (*sluicev1.AcquireRequest, *Error) {
	fields := [...]struct {
		pointer, text string
		maxBytes      int
	}{
		{"/key", r.Key, maxText}, {"/run_id", r.RunID, maxText}, {"/task_id", r.TaskID, maxText},
	}
	for _, f := range fields {
		if e := checkText(f.pointer, f.text, f.maxBytes); e != nil {
			return nil, e
		}
	}
	if e := checkTier(r.Tier, r.Limits); e != nil {
		return nil, e
	}
	if e := r.Meters.validate(); e != nil {
		return nil, e
	}
	ms, e := ttlMillis(cmp.Or(r.TTL, DefaultTTL))
	if e != nil {
		return nil, e
	}
	return &sluicev1.AcquireRequest{
		Key: r.Key, Tier: tierText(r.Tier, r.Limits), RunId: r.RunID, TaskId: r.TaskID,
		TtlMs: ms, RequestCost: copyOf(r.RequestCost), Meters: r.Meters.proto(), WithoutSlot: r.WithoutSlot,
	}, nil
}

// ttlMillis returns a lease's time to live in milliseconds. The error is for a time below 1 ms or too long for a
// uint32. The limiter checks the API's bounds, 1 s to 10 min.
func ttlMillis(ttl time.Duration) (uint32, *Error) {
	ms := ttl.Milliseconds()
	if ms <= 0 || ms > math.MaxUint32 {
		return 0, errField(contract.ValidationError, "/ttl_ms", fmt.Sprintf("is %v, must be from 1s to 10m", ttl))
	}
	return uint32(ms), nil
}

// Acquire asks for a slot, and for units if RequestCost or Meters are given: it gets all or nothing. The client renews
// the granted Lease until you release or detach it, or it is lost.
//
// A denial is a Grant that is not Granted, and no error. The error is ErrRunning (errors.Is) if the run is going on
// already and NoJoin is set, or if it is going on with another Tier, Limits or TaskID. It is ErrUndecided if the limiter did
// not decide and the client's [Policy] does not let the run start. With any other error the request was wrong, or the
// limiter refuses this client's certificate or token.
//
// Acquire blocks for the client's timeout ([WithTimeout]) at most, and for up to twice as long while another call for
// the same run is under way.
//
// If the answer is lost, the run may have a slot that nobody knows of. The client then finds out in the background and
// frees the slot. The units of RequestCost stay taken, and those of Meters are given back.
// If you call Acquire with the same RunID before the slot is free, the new call
// gets that slot and takes no further units. A later call takes units again.
func (c *Client) Acquire(ctx context.Context, req AcquireRequest) (Grant, error) {
	asked := time.Now()
	g, err := c.acquire(ctx, req, asked)
	if len(c.observers) > 0 {
		c.observers.acquired(ctx, asked, &req, &g, err)
	}
	return g, err
}

// acquire does the work of Acquire, and returns what Acquire returns. It does not notify the observers: Acquire does.
// asked is the present time.
func (c *Client) acquire(ctx context.Context, req AcquireRequest, asked time.Time) (Grant, error) {
	if req.WithoutSlot { // older nodes would take a slot, but they refuse AcquireAll
		g, err := c.acquireAll(ctx, []AcquireRequest{req}, asked)
		if len(g.Each) == 0 {
			return Grant{}, err
		}
		return g.Each[0], err
	}
	if req.RunID == "" {
		req.RunID = rand.Text()
	}
	message, e := req.proto()
	if e != nil {
		return Grant{}, e
	}
	timeout := c.timeoutOf(ctx)
	call, e := c.runLocks.lock(ctx, &req, asked, asked.Add(timeout))
	if e != nil {
		return c.grantByPolicy(ctx, asked, e)
	}
	message.Attempt = call.attempt()
	g, e := c.askForSlot(ctx, call, message, &req, timeout)
	if takesUnits(message) && (g.Granted || e != nil && e.sent) {
		c.denials.noteCounted(req.Key, asked)
	}
	if c.noteOutcome(ctx, asked, e); e != nil {
		return c.grantByPolicy(ctx, asked, e)
	}
	return g, nil
}

// takesUnits reports whether a run may take units of its key's windows or meters.
func takesUnits(req *sluicev1.AcquireRequest) bool {
	return req.GetRequestCost() > 0 || len(req.GetMeters()) > 0
}

// askForSlot sends req, whose Attempt must be set, and returns the limiter's answer, with a Lease if it is granted. It
// blocks for timeout at most. req was made of from: with its NoJoin the error is ErrRunning if the run had its slot
// already. The caller must pass the error, or nil, to noteOutcome, and apply the fail policy.
//
// call must hold its run's lock. askForSlot gives up the lock and ends call: do not use call afterwards. If the answer
// is lost, or the client is closed meanwhile, the slot is freed in the background. Close waits for that.
func (c *Client) askForSlot(ctx context.Context, call *runCall, req *sluicev1.AcquireRequest, from *AcquireRequest, timeout time.Duration) (Grant, *Error) {
	if !c.beginAcquire() {
		call.unlockAndEnd()
		return Grant{}, errClosed()
	}
	defer c.acquires.Done()
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.releasing, cancel)()
	sent := time.Now()
	partition := c.topology.Load().partition(req.GetKey())
	res, e := invoke(asking, c, route{partition: partition, timeout: timeout}, sluicev1.RateLimiterServiceClient.Acquire, req)
	if e == nil && (res.GetExactness() == 0 || res.GetGranted() && res.GetLeaseId() == "") {
		e = errIncomplete("Acquire")
	}
	g := readGrant(res)
	if e == nil {
		e = from.Meters.checkAnswer(&g.Decision, g.Granted)
	}
	if e != nil {
		if asking.Err() != nil && ctx.Err() == nil {
			e = e.closed()
		}
		c.endFailed(ctx, call, req, e)
		return Grant{}, e
	}
	defer call.unlockAndEnd()
	if from.NoJoin && res.GetJoined() {
		return Grant{}, errRunning("the run is going on already")
	}
	if g.Granted {
		call.own()
		s := &slot{
			client: c, id: res.GetLeaseId(), runID: req.GetRunId(), partition: partition, key: c.denials.hash(req.GetKey()), limits: limitsOf(req.GetTier()),
			reserved: req.RequestCost,
		}
		g.Lease = c.keepSlot(ctx, s, millis(req.GetTtlMs()), sent.Add(millis(res.GetExpiresInMs())))
	}
	return g, nil
}

// endFailed ends call, whose request has failed with e. If req may have taken a slot nonetheless, the slot is freed in
// the background. call must hold its run's lock.
func (c *Client) endFailed(ctx context.Context, call *runCall, req *sluicev1.AcquireRequest, e *Error) {
	if undecided(e.GRPC) && e.sent || e.unanswered {
		c.settle(ctx, call, req)
	} else {
		call.unlockAndEnd()
	}
}

// keepSlot has the client renew s, which was just granted until expires, and returns its Lease. ttl is the time to live
// that each renewal asks for. If this client acquired the same run before and still holds it, keepSlot returns the
// Lease from then. If the client was closed meanwhile, the Lease is lost, and the slot is freed in the background.
func (c *Client) keepSlot(ctx context.Context, s *slot, ttl time.Duration, expires time.Time) *Lease {
	l := c.renewals.addAcquired(newLease(s, ttl), expires)
	if errors.Is(l.Err(), ErrClosed) {
		c.releaseSlot(ctx, s, time.Now().Add(ttl))
	}
	return l
}

// errRunning returns an error that is ErrRunning (errors.Is). message says why the call must not join the run.
func errRunning(message string) *Error {
	return &Error{Code: contract.Conflict, GRPC: codes.AlreadyExists, Message: "/run_id: " + message}
}

// grantByPolicy returns what Acquire returns for a call that was made at asked and failed with e, which must not be
// nil. If the fail policy lets the run start, that is an undecided Grant without a Lease, and no error. Otherwise it is
// the error e.
func (c *Client) grantByPolicy(ctx context.Context, asked time.Time, e *Error) (Grant, error) {
	if c.passes(ctx, asked, e) {
		return Grant{Granted: true}, nil
	}
	return Grant{}, e
}

// readGrant returns res as a Grant without a Lease. If the run is granted the caller must add the Lease.
func readGrant(res *sluicev1.AcquireResponse) Grant {
	return Grant{
		Granted:    res.GetGranted(),
		Joined:     res.GetJoined(),
		InUse:      res.GetInUse(),
		Limit:      res.GetLimit(),
		RetryAfter: millis(res.GetRetryAfterMs()),
		Reason:     Reason(res.GetReason()),
		Exactness:  Exactness(res.GetExactness()),
		Decision:   readDecision(res.GetDecision()),
	}
}

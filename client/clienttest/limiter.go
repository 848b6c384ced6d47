package clienttest

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	// answerTimeout is how long clients wait for an answer: a busy machine must not look like an outage.
	answerTimeout = 10 * time.Second
	// maxWait is the longest wait that an answer of the API can have.
	maxWait = 30 * 24 * time.Hour
	// beyondTTL is longer than the time to live of any lease.
	beyondTTL = 24 * time.Hour
	// maxMetadata is how many bytes of metadata nodes take with a call.
	maxMetadata = 16 << 10
)

// A Limiter gives its clients the answers that the test chooses. Its methods may be called from many goroutines, and
// take effect at once. If one is called wrongly, the test fails, and nothing changes.
type Limiter struct {
	t    testing.TB
	fake *fakelimiter.Limiter

	mu       sync.Mutex // guards the rest
	keys     map[string]*rules
	clients  []*client.Client
	requests []Request
	down     bool
	delay    time.Duration
}

// New returns a Limiter that allows everything. It is stopped when the test ends.
func New(t testing.TB) *Limiter {
	t.Helper()
	l := &Limiter{t: t, fake: fakelimiter.Start(t, grpc.MaxHeaderListSize(maxMetadata)), keys: map[string]*rules{}}
	l.fake.Decide, l.fake.Grant, l.fake.Return = l.decide, l.grant, l.giveBack
	l.fake.Report = l.report
	l.fake.Wait = time.Minute                                           // of meters
	l.fake.Before("CheckStream", fakelimiter.Fail(codes.Unimplemented)) // so that no check waits for others
	for _, method := range []string{"Check", "CheckAll", "Acquire", "AcquireAll", "Usage"} {
		l.fake.Before(method, l.receive)
	}
	l.fake.Before("Renew", l.failIfDown)
	l.fake.Before("Release", l.failIfDown)
	t.Cleanup(l.logUnusedKeys)
	return l
}

// logUnusedKeys logs each key for which the test has set something and that no client used, as it may be misspelled. If
// the test has not failed it does nothing. It locks l.mu.
func (l *Limiter) logUnusedKeys() {
	if !l.t.Failed() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for key := range l.keys {
		if !slices.ContainsFunc(l.requests, func(r Request) bool { return r.Key == key || r.Organization == key }) {
			l.t.Logf("clienttest: the test said what becomes of the key %q, and none of its %d requests had that key", key, len(l.requests))
		}
	}
}

// Client returns a new client of the limiter. It is closed when the test ends. Unless opts say otherwise, it waits up
// to 10 seconds for an answer, so that no test fails on a busy machine, it writes its log to the test's output, and it
// remembers no denials, so that changes take effect at once.
func (l *Limiter) Client(opts ...client.Option) *client.Client {
	l.t.Helper()
	if i := slices.IndexFunc(opts, func(o client.Option) bool { return o == nil }); i >= 0 {
		l.t.Fatalf("clienttest: option %d of Client is nil", i+1) // client.New would also count those below
	}
	c, err := client.New(fakelimiter.Target, append([]client.Option{
		client.WithTimeout(answerTimeout), client.WithoutDenyCache(),
		client.WithLogger(slog.New(slog.NewTextHandler(l.t.Output(), nil))),
		client.WithDialOptions(l.fake.DialOption()),
	}, opts...)...)
	if err != nil {
		l.t.Fatalf("clienttest: %v", err)
	}
	l.t.Cleanup(func() { _ = c.Close() })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clients = append(l.clients, c)
	return c
}

// Allow allows all requests and runs of key again: it takes back Deny, Refuse, Limit, LimitMeter, ExcludeMeter and LimitRuns.
func (l *Limiter) Allow(key string) {
	l.t.Helper()
	l.change(key, func(r *rules) { *r = rules{} })
	l.fake.UnlimitMeters(key)
}

// Deny denies all requests and runs of key, because of its rate, until Allow is called. Each denial has this wait as
// RetryAfter: 1 ms to 30 days.
func (l *Limiter) Deny(key string, wait time.Duration) {
	l.t.Helper()
	if wait < time.Millisecond || wait > maxWait {
		l.t.Errorf("clienttest: a denial has a wait of 1 ms to 30 days, not of %v; Refuse denies without one", wait)
		return
	}
	l.change(key, func(r *rules) { r.reason, r.wait = client.RateLimited, wait })
}

// Refuse denies all requests and runs of key until Allow is called, for a reason that no wait can help, such as
// client.KeySuspended.
//
// client.LookupPending is accepted too, and has a wait of one second, as it does on a node.
func (l *Limiter) Refuse(key string, reason client.Reason) {
	l.t.Helper()
	switch reason {
	case client.NotDenied, client.RateLimited, client.ConcurrencyLimited:
		l.t.Errorf("clienttest: %v is no reason to refuse a key: see Allow, Deny and LimitRuns", reason)
		return
	case client.NotInPlan:
		l.t.Errorf("clienttest: %v denies a meter, not a key: see ExcludeMeter", reason)
		return
	}
	var wait time.Duration
	if reason == client.LookupPending {
		wait = contract.LookupRetryAfter
	}
	l.change(key, func(r *rules) { r.reason, r.wait = reason, wait })
}

// Limit lets this many units of key pass from now on, at least 1. Further requests are denied with a RetryAfter of a
// minute, however much time passes, and a request that costs more than units without one. After Deny or Refuse call
// Allow first: otherwise everything stays denied.
func (l *Limiter) Limit(key string, units uint32) {
	l.t.Helper()
	if units == 0 {
		l.t.Error("clienttest: a limit is at least 1 unit; Deny denies everything")
		return
	}
	l.change(key, func(r *rules) { r.units, r.counted = &units, 0 })
}

// LimitMeter lets this many units of a meter of key pass from now on, at least 1, as Limit does for the cost. Without it
// a meter of any name has no limit. Units that were counted before no longer count.
func (l *Limiter) LimitMeter(key, meter string, units uint32) {
	l.t.Helper()
	switch err := contract.CheckMeterName(meter); {
	case err != nil:
		l.t.Errorf("clienttest: %v", err)
	case units == 0:
		l.t.Error("clienttest: a limit is at least 1 unit; Deny denies everything")
	default:
		l.change(key, func(*rules) {}) // for logUnusedKeys
		l.fake.LimitMeter(key, meter, units)
	}
}

// ExcludeMeter denies each request of key that names the meter with client.NotInPlan, as if the meter were none in the
// key's plan. Other requests still pass.
func (l *Limiter) ExcludeMeter(key, meter string) {
	l.t.Helper()
	if err := contract.CheckMeterName(meter); err != nil {
		l.t.Errorf("clienttest: %v", err)
		return
	}
	l.change(key, func(*rules) {}) // for logUnusedKeys
	l.fake.ExcludeMeter(key, meter)
}

// MeterUsed returns how many units of a meter are counted for key since the test began, or since LimitMeter: what
// requests took, what leases have reserved, and for those that are settled what they really used.
func (l *Limiter) MeterUsed(key, meter string) uint32 { return l.fake.MeterUsed(key, meter) }

// LimitRuns lets key have this many runs at the same time. 0: its tier allows no runs.
func (l *Limiter) LimitRuns(key string, runs uint32) {
	l.t.Helper()
	l.change(key, func(r *rules) { r.runs = &runs })
}

// change calls f with the rules of a key, for f to change them. It locks l.mu meanwhile, so neither the caller nor f may. An
// empty key fails the test, and f is not called.
func (l *Limiter) change(key string, f func(*rules)) {
	l.t.Helper()
	if key == "" {
		l.t.Error("clienttest: the key is empty, and no request has such a key")
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	f(l.rulesLocked(key))
}

// rulesLocked returns the rules of a key, for the caller to read or change. If the key has none, it stores new ones that
// allow everything. l.mu must be locked.
func (l *Limiter) rulesLocked(key string) *rules {
	r := l.keys[key]
	if r == nil {
		r = new(rules)
		l.keys[key] = r
	}
	return r
}

// rulesOfLocked returns the rules that decide about a request. They are those of its Organization, if it
// has one, unless the test has denied or refused the key itself.
func (l *Limiter) rulesOfLocked(req fakelimiter.Item) *rules {
	if own := l.rulesLocked(req.GetKey()); own.reason != client.NotDenied {
		return own
	}
	return l.rulesLocked(fakelimiter.CountedKey(req))
}

// Lose ends a lease, as if it had not been renewed in time. It blocks until all clients that hold the lease have lost
// it (client.Lease.Lost). The slot is free then. The test fails if lease is nil or over already, or if the limiter is down.
func (l *Limiter) Lose(lease *client.Lease) {
	l.t.Helper()
	switch {
	case lease == nil:
		l.t.Error("clienttest: there is no lease to lose: the run was denied, or passed without a decision")
	case l.isDown():
		l.t.Error(downMessage)
	case !l.fake.End(lease.ID()):
		l.t.Error("clienttest: this limiter has no such lease: it is over already, or another limiter's")
	default:
		l.waitForLoss(lease.ID())
	}
}

// LoseRuns ends the leases of all runs that key has now, as Lose does for one. Use it if the test cannot get at a lease,
// such as that of a request which is served behind package httplimit. The test fails if key has no runs, or if the limiter is
// down. It blocks until all clients have lost these leases.
func (l *Limiter) LoseRuns(key string) {
	l.t.Helper()
	if l.isDown() {
		l.t.Error(downMessage)
		return
	}
	ids := l.fake.EndRunsOf(key)
	if len(ids) == 0 {
		l.t.Errorf("clienttest: the key %q has no runs to lose: see Runs", key)
	}
	for _, id := range ids {
		l.waitForLoss(id)
	}
}

const downMessage = "clienttest: while the limiter is down no client learns that its lease is lost"

func (l *Limiter) isDown() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.down
}

// waitForLoss makes each client renew the lease with this id, and blocks until all have learned that it has ended. The lease
// must have ended, and the limiter must not be down. It locks l.mu.
func (l *Limiter) waitForLoss(id string) {
	l.mu.Lock()
	clients := slices.Clone(l.clients)
	l.mu.Unlock()
	for _, c := range clients {
		// Attaching the lease with a longer time to live makes the client renew it at once, and so learn that it has
		// ended.
		<-c.Attach(id, beyondTTL).Lost()
	}
}

// SetDown begins an outage, or ends it. During an outage every call fails at once, so the fail policy of each client
// says what becomes of requests and runs.
func (l *Limiter) SetDown(down bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = down
}

// SetDelay sets how long the answer to each request and run takes from now on. If that is longer than the client's
// timeout, see [client.WithTimeout], the client gets no answer.
func (l *Limiter) SetDelay(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = d
}

// A Request is a request or a run about which a client has asked.
type Request struct {
	Key, Tier string
	Cost      uint32 // in units
	RunID     string // empty: it is not a run
	TaskID    string // of a run
	RequestID string // see client.WithRequestID; empty: there was none
	Meters    client.Meters

	Organization string // see client.CheckRequest
}

// Requests returns all requests and runs about which clients have asked so far, in order, whatever the answer was.
func (l *Limiter) Requests() []Request {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.requests)
}

// Runs returns the ids of the runs of key that have a slot now, in alphabetical order.
func (l *Limiter) Runs(key string) []string { return l.fake.HeldBy(key) }

// receive is the hook that runs before a message is decided. It records each request in req for Requests, and waits for the
// delay that the test has set. It returns an error, which is then the call's answer, if ctx ends before or the limiter is
// down. It locks l.mu.
func (l *Limiter) receive(ctx context.Context, req proto.Message) error {
	id := strings.Join(metadata.ValueFromIncomingContext(ctx, "x-request-id"), ",")
	l.mu.Lock()
	for _, r := range requestsIn(req) {
		r.RequestID = id
		l.requests = append(l.requests, r)
	}
	delay := l.delay
	l.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-ctx.Done():
		return ctx.Err()
	}
	return l.failIfDown(ctx, req)
}

// requestsIn returns what a message asks for, without the request id: one request for each key. For a message that is no
// check and no acquisition it returns nil.
func requestsIn(message proto.Message) (all []Request) {
	switch m := message.(type) {
	case *sluicev1.CheckRequest:
		return []Request{{
			Key: m.GetKey(), Tier: m.GetTier(), Cost: costOf(m), Meters: client.MetersOf(m.GetMeters()), Organization: m.GetOrganization(),
		}}
	case *sluicev1.AcquireRequest:
		return []Request{{
			Key: m.GetKey(), Tier: m.GetTier(), Cost: m.GetRequestCost(), Meters: client.MetersOf(m.GetMeters()), RunID: m.GetRunId(), TaskID: m.GetTaskId(),
			Organization: m.GetOrganization(),
		}}
	case *sluicev1.CheckAllRequest:
		for _, one := range m.GetChecks() {
			all = append(all, requestsIn(one)...)
		}
	case *sluicev1.AcquireAllRequest:
		for _, one := range m.GetRuns() {
			all = append(all, requestsIn(one)...)
		}
	}
	return all
}

// failIfDown is a hook: it returns a status error if SetDown has begun an outage, else nil. It locks l.mu.
func (l *Limiter) failIfDown(context.Context, proto.Message) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return status.Error(codes.Aborted, "the test has set the limiter down") // a status after which clients do not try again
	}
	return nil
}

// decide decides a request by the rules of its key. It counts the cost if it is allowed, leaves meters to the caller, and locks
// l.mu.
func (l *Limiter) decide(req *sluicev1.CheckRequest) *sluicev1.Decision {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rulesOfLocked(req).decide(req, false)
}

// grant decides whether a run may start while its key has inUse others. It counts the units if so, and locks l.mu.
func (l *Limiter) grant(req *sluicev1.AcquireRequest, inUse int) *sluicev1.AcquireResponse {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rulesOfLocked(req).grant(req, uint32(inUse))
}

// giveBack gives units of key back that decide or grant has counted, or counts more if units is negative. It locks l.mu.
func (l *Limiter) giveBack(key string, units int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r := l.rulesLocked(key); r.units != nil {
		r.counted = fakelimiter.AddUnits(r.counted, -units)
	}
}

// Package fakelimiter is a fake Sluice node for the tests of package client and of packages that
// use it. A [Limiter] is served over connections in memory, which work in a testing/synctest
// bubble, and a [Cluster] has several nodes, in memory or over loopback.
//
// All keys together share one count of units, and each key has the same number of slots, and meters of its own. A
// test sees every call, and can make calls of each method fail, take longer, or get no answer.
//
// It does not use the engine, with which each user of package clienttest would compile a node, and get answers that
// depend on the time. A test of clienttest compares its answers with those of a real node.
package fakelimiter

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Target is the target of a client for a Limiter. The client also needs the option that DialOption returns.
const Target = "passthrough:///limiter"

// A Limiter allows Units in all, and Slots for each key. Set its fields before the first call.
type Limiter struct {
	sluicev1.UnimplementedRateLimiterServiceServer

	Units uint32
	Slots int // of each key
	// Meters are the limits of each key's meters, by name. Other meters are counted and not limited.
	Meters map[string]uint32
	// Wait is the RetryAfter of denials. The units do not come back after it.
	Wait time.Duration
	// Deny, if set, is the reason why everything is denied.
	Deny sluicev1.Reason
	// Decide, if set, decides all checks, and whether a run gets its units. It must not call methods of the Limiter,
	// which is locked meanwhile.
	Decide func(*sluicev1.CheckRequest) *sluicev1.Decision
	// Grant, if set, decides whether a run gets a slot while its key has inUse others. It need not set the lease in
	// its answer. It must not call methods of the Limiter, which is locked meanwhile.
	Grant func(req *sluicev1.AcquireRequest, inUse int) *sluicev1.AcquireResponse

	// Return, if set, gives units back that Decide or Grant has counted for a key. If more were used than counted, units
	// is negative. It must not call methods of the Limiter, which is locked meanwhile.
	Return func(key string, units int64)
	// Report, if set, returns the usage of an organization. Otherwise Usage is UNIMPLEMENTED.
	Report func(*sluicev1.Organization) *sluicev1.UsageResult
	// Turns, if set, limits by its capacity how many messages of streams are decided at a time. With a capacity of 1 they
	// are decided in the order of their arrival, and their checks don't interleave.
	Turns chan struct{}

	// WorthWaiting is the response to pings, and Pings counts them. They have no hooks and aren't in Calls.
	WorthWaiting atomic.Bool
	Pings        atomic.Int32

	listener *bufconn.Listener // nil in a Cluster

	mu     sync.Mutex // guards the rest
	used   uint32
	leases map[string]*lease // by id
	meters map[meterID]meter
	calls  []Call
	before map[string]Hook // by method
	after  map[string]Hook // by method
}

// A Hook is a function of the test that runs while a call is served. If it returns an error, that is the call's answer.
type Hook func(ctx context.Context, req proto.Message) error

// A Call is a call that has arrived.
type Call struct {
	Method    string // Check, CheckAll, CheckBatch, Acquire, AcquireAll, Renew, Release or Usage
	Stream    bool   // it came by CheckStream
	Sequence  uint64 // of the stream's message
	Node      int    // index in Cluster.Nodes of the node to which it came
	Time      time.Time
	RequestID string
	Request   proto.Message
}

// Start returns a Limiter with 10 units and 2 slots, and serves it until the test ends.
func Start(t testing.TB, opts ...grpc.ServerOption) *Limiter {
	t.Helper()
	f, stop := Serve(opts...)
	t.Cleanup(stop)
	return f
}

// Serve returns a Limiter with 10 units and 2 slots, and serves it until stop is called.
func Serve(opts ...grpc.ServerOption) (f *Limiter, stop func()) {
	f = newLimiter()
	f.listener = bufconn.Listen(1 << 20)
	n := newNode(f, 0, opts...)
	n.serve(f.listener)
	return f, n.Stop
}

// newLimiter returns a Limiter that is not served yet.
func newLimiter() *Limiter {
	return &Limiter{
		Units: 10, Slots: 2, Wait: 42_500 * time.Millisecond,
		leases: map[string]*lease{}, meters: map[meterID]meter{}, before: map[string]Hook{}, after: map[string]Hook{},
	}
}

// DialOption returns the option that a client with Target needs.
func (f *Limiter) DialOption() grpc.DialOption {
	return grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return f.Dial(ctx) })
}

// Dial returns a new connection to the Limiter. It must not be part of a Cluster.
func (f *Limiter) Dial(ctx context.Context) (net.Conn, error) { return f.listener.DialContext(ctx) }

// Before sets the Hook that runs before calls of method take effect; nil: none. The methods are those of Call.Method,
// and CheckStream for a new stream.
func (f *Limiter) Before(method string, h Hook) { f.set(f.before, method, h) }

// After sets the Hook that runs after calls of method have taken effect and before they are answered; nil: none.
func (f *Limiter) After(method string, h Hook) { f.set(f.after, method, h) }

func (f *Limiter) set(hooks map[string]Hook, method string, h Hook) {
	f.mu.Lock()
	defer f.mu.Unlock()
	hooks[method] = h
}

// Fail returns a Hook that makes calls fail with code.
func Fail(code codes.Code) Hook {
	return func(context.Context, proto.Message) error { return status.Error(code, "fails in this test") }
}

// Lose is a Hook that waits until the caller has given up: the caller gets no answer.
func Lose(ctx context.Context, _ proto.Message) error {
	<-ctx.Done()
	return ctx.Err()
}

// Calls returns the calls of method that have arrived so far, in order.
func (f *Limiter) Calls(method string) []Call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.calls), func(c Call) bool { return c.Method != method })
}

// Used returns how many units were counted so far.
func (f *Limiter) Used() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used
}

// record stores a call with the time, for Calls.
func (f *Limiter) record(call Call) {
	call.Time = time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, call)
}

// serve runs the Before hook of call.Method, then handle, then the After hook. It stops at the first error and returns it:
// ignore the answer then. What handle did stays done if the After hook fails. serve does not record the call. f.mu must not
// be locked.
func (f *Limiter) serve(ctx context.Context, call Call, handle func() (any, error)) (any, error) {
	if err := f.runBefore(ctx, call.Method, call.Request); err != nil {
		return nil, err
	}
	res, err := handle()
	f.mu.Lock()
	after := f.after[call.Method]
	f.mu.Unlock()
	if err == nil && after != nil {
		err = after(ctx, call.Request)
	}
	return res, err
}

// runBefore runs the Hook that Before has set for method, if there is one, and returns its error. It blocks as long as the
// hook does. f.mu must not be locked.
func (f *Limiter) runBefore(ctx context.Context, method string, req proto.Message) error {
	f.mu.Lock()
	before := f.before[method]
	f.mu.Unlock()
	if before == nil {
		return nil
	}
	return before(ctx, req)
}

// decideLocked decides about the cost of a request, and counts it if it is allowed. It leaves the meters to the caller. If
// f.Decide is set, that does all of this instead. f.mu must be locked.
func (f *Limiter) decideLocked(req *sluicev1.CheckRequest) *sluicev1.Decision {
	if f.Decide != nil {
		return proto.CloneOf(f.Decide(req)) // callers complete it, and a test may return one value to all
	}
	cost := costOf(req)
	d := &sluicev1.Decision{Limit: f.Units, Remaining: f.Units - min(f.used, f.Units), Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	switch {
	case f.Deny != 0:
		d.Reason = f.Deny
	case cost == 0 && len(req.GetMeters()) > 0:
		d.Allowed = true
	case cost > f.Units:
		d.Reason = sluicev1.Reason_REASON_COST_EXCEEDS_LIMIT
	case max(cost, 1) > d.Remaining:
		d.Reason = sluicev1.Reason_REASON_RATE_LIMITED
		ms := uint32(f.Wait.Milliseconds())
		d.ResetAfterMs, d.RetryAfterMs = ms, &ms
	default:
		d.Allowed = true
		d.ResetAfterMs = 60_000
		f.used += cost
		d.Remaining -= cost
	}
	return d
}

// Check decides one request, and counts its cost and meters if it is allowed. A denial is no error; an invalid request is.
// Check itself runs no hooks and records no call. It locks f.mu.
func (f *Limiter) Check(_ context.Context, req *sluicev1.CheckRequest) (*sluicev1.CheckResponse, error) {
	if err := validateCheck(req, rpcerror.Field{}); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	d := f.decideLocked(req)
	f.addMetersLocked(req, nil, d, d.GetAllowed())
	setSubject(req, d, false)
	return &sluicev1.CheckResponse{Decision: d}, nil
}

// CheckBatch serves the empty batch with which the client tests a connection.
func (f *Limiter) CheckBatch(context.Context, *sluicev1.CheckBatchRequest) (*sluicev1.CheckBatchResponse, error) {
	return &sluicev1.CheckBatchResponse{}, nil
}

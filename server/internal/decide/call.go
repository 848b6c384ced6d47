package decide

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"log/slog"
	"math"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/topkeys"
	"github.com/overten/sluice/server/metrics"
)

// A Call is one request to a port, or one batch of a stream. It decides once, by one of its methods. One goroutine uses it at a time.
type Call struct {
	service  *Service
	ctx      context.Context
	method   metrics.Method
	list     string // the field with its items, for errors; "" if the method has one item
	id       string // the request id; "" if there is none yet
	rules    *rules // of the policy when it began: it goes by them to its end
	began    limiter.Instant
	now      limiter.Instant // when it began, or stopped waiting for admission or lookups
	wall     time.Time       // the same by the wall clock
	deadline limiter.Instant // 0 until it is needed
	followUp bool            // see followup.go
	// ofOneRequest says that the items are decided one by one, but any of them denies the request.
	ofOneRequest bool
	// reportsRoutes says that the caller can use the partitions of forwarded items.
	reportsRoutes bool

	request   *admission.Request // nil: the call needs no admission
	rejection error              // nil unless it was rejected, wholly or in part

	resolver resolver
	deferred []deferred    // items that the cluster is to decide
	pooled   *deferredList // the memory of deferred; nil until it is needed
	permits  permits       // of the decisions of this node

	span     Span        // nil: the call is not traced
	spanName *peer.Trace // see trace
	stripe   metrics.Stripe
	tally    metrics.Tally
	denied   topkeys.Picker // for sluice top, as busy
	busy     topkeys.Picker
	tier     *limiter.Tier // the one counted last, and
	counters tierCounters  // its counters
	items    int           // in its list
	failures int           // of these
	failure  codes.Code    // of the first that failed
}

// Begin begins a call, which metrics and traces know by method. The caller must call End. ctx has the caller's deadline, and its trace as
// incoming gRPC metadata. requestID is the caller's; if that is not valid, or contains an API key, the call gets one of its own.
func (s *Service) Begin(ctx context.Context, method metrics.Method, requestID string) Call {
	c := s.BeginInStream(ctx, method, requestID)
	if s.Tracer != nil {
		c.span = s.Tracer.Begin(ctx, method.String())
	}
	return c
}

// BeginInStream is Begin for a batch or a call in a stream. It has no span, because the trace in ctx
// is that of the stream.
func (s *Service) BeginInStream(ctx context.Context, method metrics.Method, requestID string) Call {
	c := Call{service: s, ctx: ctx, method: method, rules: s.rules.Load(), stripe: metrics.AnyStripe(), permits: permits{until: math.MaxInt64}}
	c.list, _, _ = listOf(method)
	c.resolver = resolver{service: s, rules: c.rules, ctx: ctx, method: method, list: c.list}
	c.began, c.wall = s.Clock()
	c.now = c.began
	if requestID != "" && contract.ValidRequestID(requestID) {
		c.id = requestID
	}
	return c
}

// End counts the call with its result *err, logs an error, and ends the span. If it is deferred, it also turns a panic into an
// error in *err. Call it once, as defer c.End(&err). err must not be nil.
func (c *Call) End(err *error) {
	if p := recover(); p != nil {
		*err = Panicked(c.service.Log, c.method.String(), c.RequestID(), p)
	}
	c.releaseDeferred()
	code := status.Code(*err)
	// The port logs the error that ends a stream, and Service.reject logs rejections.
	if *err != nil && c.method != metrics.CheckStream && !c.Rejected() {
		LogFailure(c.ctx, c.service.Log, "call failed", c.method.String(), c.RequestID(), *err)
	}
	if c.span != nil {
		c.span.End(code)
	}
	if rest := c.items - c.failures; rest > 0 {
		c.service.Metrics.Part(c.stripe, c.method, code).Add(uint64(rest))
	}
	c.tally.Flush()
	if code == codes.OK {
		code = c.failure
	}
	if code == codes.Internal {
		c.service.ReportBug()
	}
	if c.request != nil {
		c.request.End(code == codes.OK)
	}
	if c.rejection != nil {
		c.service.Metrics.CalledUntimed(c.stripe, c.method, code)
		return
	}
	now, _ := c.service.Clock()
	c.service.Metrics.Called(c.stripe, c.method, code, now.Sub(c.began))
}

// Panicked logs the panic p of a call with its stack, and returns the error for its caller. Call it from the function that has recovered.
func Panicked(log *slog.Logger, method, requestID string, p any) error {
	log.Error("panic", "method", method, "request_id", requestID, "panic", p, "stack", string(debug.Stack()))
	return rpcerror.Internal(requestID)
}

// RequestID returns the id under which the log has the call.
func (c *Call) RequestID() string {
	if c.id == "" {
		c.id = NewRequestID()
	}
	return c.id
}

// NewRequestID returns a random request id.
func NewRequestID() string {
	var id [16]byte
	binary.LittleEndian.PutUint64(id[:8], rand.Uint64()) // an id is no secret, and crypto/rand is slower
	binary.LittleEndian.PutUint64(id[8:], rand.Uint64())
	return string(hex.AppendEncode(make([]byte, 0, 2*len(id)), id[:]))
}

// ReportRoutes makes the result of each forwarded item name its partition, so that the caller can send
// the key's next requests straight to the leader. Call it before the call decides.
func (c *Call) ReportRoutes() { c.reportsRoutes = true }

// How long a call waits for its decision.
const (
	defaultWait = admission.DefaultTimeout // if its caller gave no deadline
	longestWait = time.Hour                // as nodes send each other no later deadline
)

// Deadline returns until when the call is to be decided, by the node's clock. Unless SetTimeout was called, the first call fixes
// it: a little before the deadline of the context, or defaultWait after the call's beginning if that has none.
func (c *Call) Deadline() limiter.Instant {
	if c.deadline == 0 {
		wait := defaultWait
		if _, ok := c.ctx.Deadline(); ok {
			wait = longestWait
		}
		c.SetTimeout(wait)
	}
	return c.deadline
}

// SetTimeout says for how long after the call's beginning its caller waits, unless its context ends earlier. The Deadline is a little before
// the caller gives up, so that it gets the answer, or the error with the cause.
func (c *Call) SetTimeout(wait time.Duration) {
	if at, ok := c.ctx.Deadline(); ok {
		wait = min(wait, time.Until(at))
	}
	c.deadline = c.began.Add(wait - min(wait/20, 50*time.Millisecond))
}

// setLength validates and notes how many items the call has.
func (c *Call) setLength(items int) error {
	err := CheckLength(c.method, items)
	if err == nil && c.list != "" {
		c.items = items
	}
	return err
}

// field returns the place of item i in the request, for errors.
func (c *Call) field(i int) rpcerror.Field { return rpcerror.Field{List: c.list, Index: i} }

// LogFailure logs err, the result of a call or of one of its items. What callers do wrong is logged at debug, so that it does not fill an
// operator's log.
func LogFailure(ctx context.Context, log *slog.Logger, message, method, requestID string, err error) {
	level := slog.LevelDebug
	if status.Code(err) == codes.Internal {
		level = slog.LevelError
	}
	log.LogAttrs(ctx, level, message, slog.String("method", method), slog.String("request_id", requestID),
		slog.String("code", status.Code(err).String()), slog.String("error", status.Convert(err).Message()))
}

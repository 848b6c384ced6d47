package decide

import (
	"context"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A Tracer makes spans of the calls that their callers trace. Its methods, and those of its spans, must not block.
//
// Streams are not traced. A stream lives longer than the requests that its batches and calls are for,
// and the trace in its metadata is the stream's.
type Tracer interface {
	// Begin begins the span of a call. It returns nil if the incoming metadata of ctx has no trace.
	Begin(ctx context.Context, method string) Span
}

// A Span is a call in a trace. One goroutine uses it.
type Span interface {
	// Trace returns the name of the span, for its children.
	Trace() *peer.Trace
	// Decided adds a decision. A batch has many.
	Decided(Outcome)
	// Forwarded notes that another node did a part of the call.
	Forwarded()
	// End ends the span with the call's result.
	End(codes.Code)
}

// An Outcome is a decision as traces have it. It does not say which key it is for.
type Outcome struct {
	Tier      string
	Allowed   bool
	Reason    limiter.Reason
	Exactness limiter.Exactness
	Cost      limiter.Cost
	Forwarded bool // another node decided
}

// trace returns the name of the call's span, nil if it has none. It is always the same pointer, by which
// the cluster finds the calls that share a span.
func (c *Call) trace() *peer.Trace {
	if c.span != nil && c.spanName == nil {
		c.spanName = c.span.Trace()
	}
	return c.spanName
}

// outcomeOf returns the result of an item as an Outcome. forwarded says that another node decided. r must have no error. it.tier
// may be nil.
func outcomeOf(it *resolved, r *Result, forwarded bool) Outcome {
	o := Outcome{Exactness: r.Exactness, Cost: it.cost, Forwarded: forwarded}
	o.Allowed, o.Reason, _ = r.Verdict()
	if r.Lease != nil {
		o.Exactness = r.Lease.Exactness
	}
	if it.tier != nil {
		o.Tier = policy.TierLabel(it.tier.Name())
	}
	return o
}

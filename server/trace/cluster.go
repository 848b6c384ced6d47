package trace

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	otelcodes "go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
)

// kinds are the names of calls in spans.
var kinds = map[peer.Kind]string{peer.Check: "Check", peer.Acquire: "Acquire", peer.Renew: "Renew", peer.Release: "Release"}

// Forward starts the span of a call that this node forwards to the node with the name to. The results are those of
// begin.
func (t *Tracer) Forward(c *peer.Call, to string) (*peer.Trace, func(peer.Answer)) {
	return t.begin(c, "Forward ", trace.SpanKindClient, attribute.String("sluice.to", to))
}

// Decide starts the span of a call that another node forwarded to this one. The results are those of begin.
func (t *Tracer) Decide(c *peer.Call) (*peer.Trace, func(peer.Answer)) {
	return t.begin(c, "Decide ", trace.SpanKindServer, attribute.Int("sluice.hops", c.Hops))
}

// begin starts a span whose parent is c.Trace. It returns the span's own context, to send along with the call, and a function
// that ends the span with the answer. Both are nil if the parent is not valid or not sampled. c.Trace must not be nil. The span's
// name is what, which ends in a space, and the kind of the call; more is its first attribute.
func (t *Tracer) begin(c *peer.Call, what string, kind trace.SpanKind, more attribute.KeyValue) (*peer.Trace, func(peer.Answer)) {
	parent := decodeSpan(c.Trace)
	if !parent.IsValid() || !parent.IsSampled() {
		return nil, nil
	}
	_, s := t.tracer.Start(trace.ContextWithRemoteSpanContext(context.Background(), parent), what+kinds[c.Kind],
		trace.WithSpanKind(kind), trace.WithAttributes(more))
	// Copy what the end of the span needs: the caller may reuse c as soon as the call is answered.
	asked := decide.Outcome{Tier: policy.TierLabel(c.Tier), Cost: limiter.Cost(c.Cost)}
	return encodeSpan(s.SpanContext()), func(a peer.Answer) {
		s.SetAttributes(answerAttributes(c.Kind, &a, asked)...)
		if a.Unknown || a.Undecided {
			s.SetStatus(otelcodes.Error, "")
		}
		s.End()
	}
}

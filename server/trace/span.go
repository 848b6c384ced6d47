package trace

import (
	"context"

	"go.opentelemetry.io/otel/attribute"
	otelcodes "go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	rpccode "google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/server/internal/decide"
)

// The names of the W3C trace context in gRPC metadata.
const (
	traceparent = "traceparent"
	tracestate  = "tracestate"
)

// service is the first part of the names of spans, as in gRPC's full method names.
const service = "sluice.v1.RateLimiterService/"

// Begin starts the span of a call. It returns nil unless the call's metadata has exactly one valid traceparent with the sampled
// flag. method is the bare name of the gRPC method, such as "Check". The caller must End the span.
func (t *Tracer) Begin(ctx context.Context, method string) decide.Span {
	parents := metadata.ValueFromIncomingContext(ctx, traceparent)
	if len(parents) != 1 {
		return nil
	}
	carrier := propagation.MapCarrier{traceparent: parents[0]}
	if states := metadata.ValueFromIncomingContext(ctx, tracestate); len(states) == 1 {
		carrier[tracestate] = states[0]
	}
	parent := trace.SpanContextFromContext(propagation.TraceContext{}.Extract(context.Background(), carrier))
	if !parent.IsSampled() {
		return nil
	}
	_, s := t.tracer.Start(trace.ContextWithRemoteSpanContext(context.Background(), parent), service+method,
		trace.WithSpanKind(trace.SpanKindServer))
	return &span{of: s}
}

// A span is the span of one call. It is for one goroutine.
type span struct {
	of        trace.Span
	first     decide.Outcome
	decided   int
	denied    int
	forwarded bool
}

// Trace returns the span's context, to send to other nodes.
func (s *span) Trace() *peer.Trace { return encodeSpan(s.of.SpanContext()) }

// Decided records one decision of the call. A batch has many. It sends nothing: End puts the decisions into the span.
func (s *span) Decided(o decide.Outcome) {
	if s.decided++; s.decided == 1 {
		s.first = o
	}
	if !o.Allowed {
		s.denied++
	}
	s.forwarded = s.forwarded || o.Forwarded
}

// Forwarded records that another node handled a part of the call.
func (s *span) Forwarded() { s.forwarded = true }

// End ends the span with the code of the call. A single decision is recorded in full; of several only their number and
// that of the denials. Call it once. It does not block.
func (s *span) End(code codes.Code) {
	switch s.decided {
	case 0:
	case 1:
		s.of.SetAttributes(decisionAttributes(&s.first)...)
	default:
		s.of.SetAttributes(attribute.Int("sluice.checks", s.decided), attribute.Int("sluice.denials", s.denied))
	}
	s.of.SetAttributes(attribute.Bool("sluice.forwarded", s.forwarded), attribute.String("rpc.system.name", "grpc"),
		attribute.String("rpc.response.status_code", rpccode.Code(code).String()))
	if isServerError(code) {
		s.of.SetStatus(otelcodes.Error, "")
	}
	s.of.End()
}

// encodeSpan encodes a span's context for messages between nodes: 16 bytes trace id, 8 bytes span id, 1 byte flags.
func encodeSpan(c trace.SpanContext) *peer.Trace {
	name := new(peer.Trace)
	id, span := c.TraceID(), c.SpanID()
	copy(name[:16], id[:])
	copy(name[16:24], span[:])
	name[24] = byte(c.TraceFlags())
	return name
}

// decodeSpan decodes what encodeSpan returned on another node. The result may be invalid, as the bytes come from the network.
func decodeSpan(name *peer.Trace) trace.SpanContext {
	return trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: trace.TraceID(name[:16]), SpanID: trace.SpanID(name[16:24]), TraceFlags: trace.TraceFlags(name[24]), Remote: true,
	})
}

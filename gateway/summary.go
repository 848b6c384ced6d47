package gateway

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/limiter/contract"
)

// A summary is a request that has ended and is settled, for the metrics and the logs.
type summary struct {
	in       *request
	match    *match
	decision *decision
	receipt  *receipt
	out      *responder
	delivery delivery
	aborted  bool // the response is incomplete
}

// record counts and logs the request.
func (s *summary) record() {
	g := s.in.gateway
	g.metrics.Ended(s.outcome(), s.codeLabel())
	if g.log.Enabled(s.in.http.Context(), slog.LevelDebug) {
		g.log.LogAttrs(s.in.http.Context(), slog.LevelDebug, "request", s.debugAttrs()...)
	}
	if g.accessLog != nil {
		g.accessLog.Add(s.accessLine())
	}
}

func (s *summary) outcome() metrics.Outcome {
	switch code, upstreamStatus := s.out.errorCode, s.delivery.upstreamStatus; {
	case s.aborted && s.delivery.clientLeft:
		return metrics.Canceled
	case s.aborted, upstreamStatus >= http.StatusInternalServerError,
		code == contract.UpstreamError, code == contract.SyncTimeoutUpgradeAsync:
		return metrics.UpstreamError
	case s.match.rule.Respond != nil && code == "":
		return metrics.Passed
	case upstreamStatus == 0:
		return metrics.RefusedByCode
	case s.decision.undecided:
		return metrics.Undecided
	}
	return metrics.Passed
}

// codeLabel returns the error's code for the metrics. A pending lookup has a label of its own, so
// that a flood of random keys doesn't look like an outage of the nodes.
func (s *summary) codeLabel() string {
	if s.out.errorCode == contract.ServiceUnavailable && s.out.awaitsLookup {
		return client.LookupPending.String()
	}
	return string(s.out.errorCode)
}

// loggedPath returns the route's pattern if paths have keys, because a mistyped one may have a key anywhere.
func (s *summary) loggedPath() string {
	if s.in.rules.KeyFrom.Has(keysource.Path) {
		return s.match.rule.Pattern
	}
	return s.in.redact(s.in.http.URL.Path)
}

// debugAttrs describes the request without API keys.
func (s *summary) debugAttrs() []slog.Attr {
	in := s.in
	attrs := []slog.Attr{
		slog.String("request_id", in.id),
		slog.String("method", in.redact(in.http.Method)),
		slog.String("path", s.loggedPath()),
		slog.Int("status", s.out.status),
		slog.Int("upstream_status", s.delivery.upstreamStatus),
		slog.Duration("took", time.Since(in.begun)),
	}
	if s.out.errorCode != "" {
		attrs = append(attrs, slog.String("refusal", string(s.out.errorCode)))
	}
	if s.match.caller.Anonymous {
		attrs = append(attrs, slog.String("client", s.match.caller.Key))
	}
	if s.aborted {
		attrs = append(attrs, slog.Bool("aborted", true))
	}
	return attrs
}

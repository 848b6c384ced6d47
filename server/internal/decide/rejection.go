package decide

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/proto/rpcerror"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/metrics"
)

// errRejected is the error of a rejected call. It is made once, because that takes longer than a check.
var errRejected = rpcerror.OverloadedWithoutDelay()

// IsRejection reports whether a call failed with err because a node is overloaded. It is much faster
// than reading the error's details.
func IsRejection(err error) bool {
	return err == errRejected //nolint:errorlint // errors.Is would compare the details
}

// reject turns a rejection into its metrics, its log line and the caller's error. The log names a client
// now and then. On an overloaded node, that is most often the one that sends too much.
func (s *Service) reject(ctx context.Context, method metrics.Method, cause admission.Outcome, now time.Time) error {
	s.Metrics.Rejected(method, cause)
	if cause == admission.Paused {
		return Stale()
	}
	if cause == admission.Leader {
		return errRejected // the leader reports its overload itself
	}
	what := "calls"
	if method == metrics.CheckBatch || method == metrics.CheckStream {
		what = "batches"
	}
	s.Metrics.Refused(method)
	if events := s.refusalLines.Count(now, refusalEvery); events > 0 {
		attrs := []slog.Attr{slog.String("cause", cause.String()), slog.String("call", method.String())}
		if client, ok := grpcpeer.FromContext(ctx); ok {
			attrs = append(attrs, slog.String("client", client.Addr.String()))
		}
		s.Log.LogAttrs(ctx, slog.LevelWarn, "rejecting "+what+" because the responses would arrive too late: "+
			"run sluice status to see whether a node is slow or overloaded",
			append(attrs, slog.Int64("more", events-1))...)
	}
	return errRejected
}

// Reject counts a call that a port rejects before it begins, and returns the error for its caller.
func (s *Service) Reject(ctx context.Context, method metrics.Method, now time.Time) error {
	stripe := metrics.AnyStripe()
	s.Metrics.CalledUntimed(stripe, method, codes.Unavailable)
	if list, _, _ := listOf(method); list != "" {
		s.Metrics.Part(stripe, method, codes.Unavailable).Add(1) // it has at least one item
	}
	return s.reject(ctx, method, causeOf(admission.Claim(ctx)), now)
}

// RejectEarly reports whether a port should respond to a rejected single call for key without parsing
// it, and counts the rejection. Otherwise the call's handler must run as usual.
func (s *Service) RejectEarly(r *admission.Request, method metrics.Method, key string) bool {
	if r.Outcome() == admission.Paused || s.MustDecide(r, key) {
		return false
	}
	_ = s.Reject(r, method, s.Now())
	return true
}

// causeOf returns why a call is rejected. If admission hasn't rejected it, it has run out of time.
func causeOf(r *admission.Request) admission.Outcome {
	if r == nil || r.Outcome() == admission.Admitted {
		return admission.Deadline
	}
	return r.Outcome()
}

// Reject counts a call of so many items that Await has rejected, and returns the error for its caller.
// It does not end the call.
func (c *Call) Reject(items int) error {
	if c.list != "" {
		c.items = items
	}
	return c.reject(causeOf(c.request))
}

// reject counts the call once, however many of its items are rejected.
func (c *Call) reject(cause admission.Outcome) error {
	if c.rejection == nil {
		c.rejection = c.service.reject(c.ctx, c.method, cause, c.wall)
	}
	return c.rejection
}

// Rejected reports whether the call was rejected, wholly or in part, because a node is overloaded.
func (c *Call) Rejected() bool { return IsRejection(c.rejection) }

// whyLate returns the cause of rejection for a call that runs out of time with nothing counted, or Admitted
// if that isn't a rejection. Callers would otherwise take an overload for an outage, and retry.
func (c *Call) whyLate() admission.Outcome {
	if c.request == nil {
		return admission.Admitted
	}
	cause := c.service.Admission.WhyLate()
	if cause == admission.Deadline && c.request.Err() != nil && !c.request.IsStale() {
		return admission.Canceled
	}
	return cause
}

// rejectionIn returns why the cluster has rejected a check, or Admitted if it hasn't. late is the cause for
// one that has run out of time.
func rejectionIn(a *peer.Answer, late admission.Outcome) admission.Outcome {
	switch {
	case a.Undecided:
		return late
	case errors.Is(a.Err, peer.ErrOverloaded):
		return admission.Leader
	}
	return admission.Admitted
}

// withRetryDelay returns the error of a rejection as the callers of batches and of Usage get it.
func withRetryDelay(err error) error {
	if IsRejection(err) {
		return rpcerror.Overloaded()
	}
	return err
}

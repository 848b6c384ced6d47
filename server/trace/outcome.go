package trace

import (
	"errors"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/metrics"
)

// decisionAttributes returns the attributes of a decision. Their values are the same as those of the metrics' labels.
func decisionAttributes(o *decide.Outcome) []attribute.KeyValue {
	name, _, _ := strings.Cut(o.Tier, "~") // without the variant, which may be a single key's
	return []attribute.KeyValue{
		attribute.String("sluice.tier", name),
		attribute.Bool("sluice.allowed", o.Allowed),
		attribute.String("sluice.reason", o.Reason.String()),
		attribute.String("sluice.exactness", metrics.ExactnessName(o.Exactness)),
		attribute.Int64("sluice.cost", int64(o.Cost)),
	}
}

// answerAttributes returns the attributes of the answer to a call of this kind. asked has the tier and the cost of the call.
// Those of a decision are there only for a check or an acquisition that was decided.
func answerAttributes(kind peer.Kind, a *peer.Answer, asked decide.Outcome) []attribute.KeyValue {
	result := "decided"
	switch {
	case a.Undecided:
		result = "undecided"
	case a.Unknown:
		result = "unknown"
	case errors.Is(a.Err, limiter.ErrConflict):
		result = "conflict"
	case errors.Is(a.Err, limiter.ErrGone):
		result = "gone"
	case a.Err != nil:
		result = "failed"
	}
	all := []attribute.KeyValue{attribute.String("sluice.outcome", result)}
	if result != "decided" {
		return all
	}
	switch kind {
	case peer.Check:
		asked.Allowed, asked.Reason, asked.Exactness = a.Decision.Allowed, a.Decision.Reason, a.Decision.Exactness
	case peer.Acquire:
		asked.Allowed, asked.Reason, asked.Exactness = a.Grant.Granted, a.Grant.Reason, a.Grant.Exactness
	default:
		return all
	}
	return append(all, decisionAttributes(&asked)...)
}

// isServerError reports whether a call with this code counts as an error of the server, and not of its caller.
func isServerError(c codes.Code) bool {
	switch c {
	case codes.Unknown, codes.DeadlineExceeded, codes.Unimplemented, codes.Internal, codes.Unavailable, codes.DataLoss:
		return true
	}
	return false
}

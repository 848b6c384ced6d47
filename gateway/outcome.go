package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway/metrics"
	"github.com/overten/sluice/limiter/contract"
)

// Metrics returns the gateway's counts.
func (g *Gateway) Metrics() *metrics.Gateway { return g.metrics }

// outcome returns how the exchange ended, for the metrics. aborted says that the response is incomplete. Call it when the
// response is over. It counts nothing itself.
func (x *exchange) outcome(aborted bool) metrics.Outcome {
	switch {
	case aborted && x.clientLeft():
		return metrics.Canceled
	case aborted, x.upstreamStatus >= http.StatusInternalServerError,
		x.refusal == contract.UpstreamError, x.refusal == contract.SyncTimeoutUpgradeAsync:
		return metrics.UpstreamError
	case x.route.ShowUsage && x.refusal == "":
		return metrics.Passed
	case x.upstreamStatus == 0:
		return metrics.RefusedByCode
	case x.undecided:
		return metrics.Undecided
	}
	return metrics.Passed
}

// codeLabel returns the error's code for the metrics. A pending lookup has a label of its own, so
// that a flood of random keys doesn't look like an outage of the nodes.
func (x *exchange) codeLabel() string {
	if x.refusal == contract.ServiceUnavailable && x.caller.awaitsLookup() {
		return client.LookupPending.String()
	}
	return string(x.refusal)
}

// clientLeft reports whether the exchange ended because the client closed its connection, or because the gateway cut
// the connection off at its end.
func (x *exchange) clientLeft() bool {
	return x.request.Context().Err() != nil && (x.ctx == nil || errors.Is(context.Cause(x.ctx), context.Canceled))
}

package gateway

import (
	"net/http"

	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/grpcreply"
)

// This file finds the status by which the setting charge judges a request.

// judgeResponse must be called when the upstream's response begins. A lease that only charge needs is
// settled at once, so that a stream or WebSocket doesn't keep a reservation open. The status of a gRPC
// call may come only in its trailer.
func (x *exchange) judgeResponse(res *http.Response) {
	x.noteGRPCStatus(res.Header)
	if x.ticket.IsOnlyForCharge() && x.grpc == grpcreply.None && x.inspector == nil {
		x.settle()
	}
}

// noteGRPCStatus must be called with the header and the trailer of the upstream's response.
func (x *exchange) noteGRPCStatus(h http.Header) {
	x.grpcFailed = x.grpcFailed || x.grpc != grpcreply.None && grpcreply.IsFailure(h)
}

// applyCharge gives back the meters of a request whose response is free. The upstream's own status
// counts, even if the gateway has replaced it.
func (x *exchange) applyCharge(ticket *admit.Ticket) {
	switch {
	case x.rules.Charge == nil:
	case x.grpcDeadlinePassed(), x.upstreamStatus == 0 && x.clientLeft():
		// The client has chosen not to wait, and pays for the work that it has started.
	case x.grpcFailed:
		ticket.Judge(http.StatusInternalServerError)
	case x.upstreamStatus != 0:
		ticket.Judge(x.upstreamStatus)
	default:
		ticket.Judge(x.status)
	}
}

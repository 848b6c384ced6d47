package gateway

import (
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/limiter/contract"
)

// writeError writes e to w, and returns the status that it has written. On a plain route that is the
// status of e, even if a gRPC call gets 200, and status is ignored. The caller sets Retry-After and x.status.
func (x *exchange) writeError(w http.ResponseWriter, e contract.Error, status int) int {
	if x.api != nil {
		return x.api.writeError(w, e, status)
	}
	if x.grpc != grpcreply.None {
		x.writeGRPCError(w, e)
	} else {
		x.rules.writeError(w, e)
	}
	return e.Status()
}

// writeError writes the status and the body for e to w, with the message or body of the configuration if there is one for e.Code.
// The caller sets Retry-After and the rate-limit headers before.
func (r *rules) writeError(w http.ResponseWriter, e contract.Error) {
	own := r.Refusals[e.Code]
	if own.Body != "" {
		contract.WriteErrorBody(w, e, own.MediaType(), []byte(own.Body))
		return
	}
	if own.Message != "" {
		e.Message = own.Message
	}
	if body, ok := usualDenials[e.Body()]; ok {
		contract.WriteErrorBody(w, e, "application/json", body)
		return
	}
	contract.WriteError(w, e)
}

// usualDenials has the bodies that answer a flood, so that they are encoded only once.
var usualDenials = func() map[contract.Body][]byte {
	all := map[contract.Body][]byte{}
	for _, subject := range []contract.Subject{contract.NoSubject, contract.KeySubject, contract.OrganizationSubject} {
		body := contract.Explain(contract.Cause{Reason: client.RateLimited.String(), Subject: subject}).Body()
		all[body] = body.Encode()
	}
	return all
}()

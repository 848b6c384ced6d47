package gateway

import (
	"cmp"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/grpcreply"
	"github.com/overten/sluice/gateway/internal/template"
	"github.com/overten/sluice/limiter/contract"
)

// writeError writes e to w in the route's format, or as a template has it, and returns the error's usual
// status. On a plain route that is the status of e, even if a gRPC call gets 200, and status is ignored.
// The caller sets out.errorCode and Retry-After before, and applies out.templateStatus.
func (out *responder) writeError(w http.ResponseWriter, e contract.Error, status int) int {
	var facts template.Facts
	var content template.Content
	if templates := out.in.rules.Responses; len(templates) > 0 {
		facts = out.facts(status)
		content = templates.Content(&facts)
	}
	message := messageOf(content, &facts)
	switch {
	case out.match.api != nil:
		return out.match.api.writeError(w, e, status, message, out.awaitsLookup)
	case out.in.grpc != grpcreply.None:
		out.in.grpc.WriteError(w, grpcError(e, message))
		return e.Status()
	}
	out.templateStatus = content.Status
	contentType, body := errorBody(e, content, &facts)
	contract.WriteErrorBody(w, e, contentType, body)
	return e.Status()
}

// messageOf returns the message that a template has for an error, or "".
func messageOf(content template.Content, facts *template.Facts) (message string) {
	if content.Message != nil {
		message, _ = content.Message.Render(facts)
	}
	return message
}

// errorBody returns the body for e on a plain route. The caller must not change it.
func errorBody(e contract.Error, content template.Content, facts *template.Facts) (contentType string, body []byte) {
	if content.Body != nil {
		body, _ = content.Body.Append(nil, facts)
		return content.Body.Type, body
	}
	e.Message = cmp.Or(messageOf(content, facts), e.Message)
	body, ok := usualDenials[e.Body()]
	if !ok {
		body = e.Body().Encode()
	}
	return "application/json", body
}

// usualDenials has the encoded bodies of the common 429 responses, so that a flood doesn't encode them
// for every request.
var usualDenials = func() map[contract.Body][]byte {
	all := map[contract.Body][]byte{}
	for _, subject := range []contract.Subject{contract.NoSubject, contract.KeySubject, contract.OrganizationSubject} {
		body := contract.Explain(contract.Cause{Reason: client.RateLimited.String(), Subject: subject}).Body()
		all[body] = body.Encode()
	}
	return all
}()

// fitChallenge gives h the header WWW-Authenticate if a template has chosen the status 401, for which
// HTTP requires it, and removes it for any other status.
func (r *rules) fitChallenge(h http.Header, status int) {
	if status == http.StatusUnauthorized {
		r.KeyFrom.SetChallenge(h)
	} else {
		h.Del("WWW-Authenticate")
	}
}

// withStatus writes its own status in place of the one that it is given.
type withStatus struct {
	http.ResponseWriter
	status int
}

func (w withStatus) WriteHeader(int) { w.ResponseWriter.WriteHeader(w.status) }

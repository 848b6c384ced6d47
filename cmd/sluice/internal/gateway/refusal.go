package gateway

import (
	"encoding/json"
	"fmt"
	"mime"
	"net/http"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/admit/grpcreply"
	"github.com/overten/sluice/internal/yamlfile"
	"github.com/overten/sluice/limiter/contract"
)

// A Refusal is what clients get in place of the contract's text for an error.
type Refusal struct {
	// Message replaces the message in the contract's body.
	Message string
	// Body replaces the whole body. It has at most 64 KiB, and cannot be used with Message.
	Body string
	// Type is the media type of Body. Empty: application/json if it is JSON, else plain text.
	Type string
}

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
		contract.WriteErrorBody(w, e, own.mediaType(), []byte(own.Body))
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

// mediaType returns the value of Content-Type for Body: Type, or without one JSON if Body is that, else plain text.
func (f Refusal) mediaType() string {
	switch {
	case f.Type != "":
		return f.Type
	case json.Valid([]byte(f.Body)):
		return "application/json"
	}
	return "text/plain; charset=utf-8"
}

// refusalProblems returns the problems of c.Refusals, or nil: an unknown code, neither or both of message and body, a body that
// is too long, or a type that is wrong or has no body.
func (c *Config) refusalProblems() []problem {
	var found []problem
	report := func(field, format string, args ...any) {
		found = append(found, problem{Field: field, Text: fmt.Sprintf(format, args...)})
	}
	known := 0
	for _, entry := range contract.Catalogue() {
		own, ok := c.Refusals[entry.Code]
		if !ok {
			continue
		}
		known++
		at := yamlfile.Join("refusals", string(entry.Code))
		switch {
		case own.Message == "" && own.Body == "":
			report(at, "must have either a message, or a body that replaces the default error body")
		case own.Message != "" && own.Body != "":
			report(at, "cannot have both message and body: put the message in the body, and remove message")
		case own.Type != "" && own.Body == "":
			report(at+".type", "sets the media type of body, but body is missing")
		case len(own.Body) > maxErrorBody:
			report(at+".body", "must be at most %d bytes, is %d", maxErrorBody, len(own.Body))
		}
		if own.Type == "" {
			continue
		}
		if _, _, err := mime.ParseMediaType(own.Type); err != nil {
			report(at+".type", "must be a media type such as application/problem+json, is %q", own.Type)
		}
	}
	if known < len(c.Refusals) {
		report("refusals", "has an unknown error code")
	}
	return found
}

package httpauth

import (
	"log/slog"
	"net/http"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/secure"
)

// TokenHeader is the header with the token of a trusted caller.
const TokenHeader = "X-Sluice-Token" //nolint:gosec // the name of a header

// trusted reports whether the request has one of the configured tokens.
func (s *Server) trusted(r *http.Request) bool {
	return s.Tokens != nil && s.Tokens.Knows(valueOf(r.Header, TokenHeader))
}

// refuseToken counts and logs a caller that lacks a valid token where one is required, and writes the whole answer: 401. The
// caller has checked the token.
func (s *Server) refuseToken(w http.ResponseWriter, r *http.Request) {
	e := contract.Error{Code: contract.InvalidAPIKey, Message: "A token is required in " + TokenHeader + "."}
	if r.Header.Get(TokenHeader) != "" {
		e.Message = "The token in " + TokenHeader + " is not valid."
	}
	s.reportToken(r, "rejected a caller", e.Message)
	contract.WriteError(w, e)
}

// ignoreHeaders counts and logs why the request's tier and cost headers are ignored, if it has either. It does not change the
// request. Call it only for callers without a valid token. The log line helps to find a gateway with an old token, all of whose
// keys get the default tier.
func (s *Server) ignoreHeaders(r *http.Request) {
	if valueOf(r.Header, TierHeader) == "" && valueOf(r.Header, CostHeader) == "" {
		return
	}
	why := "the caller's " + TokenHeader + " is not in --http-token-file"
	switch {
	case s.Tokens == nil:
		why = "the node has no --http-token-file"
	case r.Header.Get(TokenHeader) == "":
		why = "the caller sent no " + TokenHeader
	}
	s.reportToken(r, TierHeader+" and "+CostHeader+" from a caller are ignored", why)
}

// reportToken counts and logs a caller without a valid token. what is the log message, why its reason. Without a Guard it does
// nothing. It does not answer the request.
func (s *Server) reportToken(r *http.Request, what, why string) {
	cause := secure.WrongToken
	if r.Header.Get(TokenHeader) == "" {
		cause = secure.NoToken
	}
	if s.Guard != nil {
		s.Guard.Refuse(cause, r.RemoteAddr, what, slog.String("reason", why))
	}
}

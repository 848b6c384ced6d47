package httpauth

import (
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net/http"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/internal/web/probes"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/autherror"
	"github.com/overten/sluice/server/internal/decide"
)

// TokenHeader is the header with the port's token. Authorization can't carry it, because on /v1/auth
// that header has the API key of the gateway's client.
const TokenHeader = "X-Sluice-Token" //nolint:gosec // the name of a header

// requireToken passes on health checks, and the requests that have one of s.Tokens.
func (s *Server) requireToken(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.acceptsToken(valueOf(r.Header, TokenHeader)) && !probes.IsCheck(r.URL.Path) {
			s.refuseToken(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) acceptsToken(token string) bool { return s.Tokens == nil || s.Tokens.Knows(token) }

// refuseToken counts, logs and responds to a caller that lacks a valid token.
func (s *Server) refuseToken(w http.ResponseWriter, r *http.Request) {
	cause, reason := secure.NoToken, "the caller sent no "+TokenHeader
	message := "A token is required in " + TokenHeader + "."
	if valueOf(r.Header, TokenHeader) != "" {
		cause, reason = secure.WrongToken, "the caller's "+TokenHeader+" is not in --http-token-file"
		message = "The token in " + TokenHeader + " is not valid."
	}
	if s.Guard != nil {
		s.Guard.Refuse(cause, r.RemoteAddr, "rejected a caller", slog.String("reason", reason))
	}
	if isAuthPath(r.URL.Path) {
		s.refuseGateway(w, r)
		return
	}
	contract.WriteError(w, contract.Error{Code: contract.InvalidAPIKey, Message: message})
}

// refuseCertificate responds to a caller that lacks a valid certificate. err says why.
func (s *Server) refuseCertificate(w http.ResponseWriter, r *http.Request, err error) {
	if isAuthPath(r.URL.Path) {
		s.refuseGateway(w, r)
		return
	}
	autherror.Write(w, r, err)
}

// refuseGateway denies a request for /v1/auth whose gateway failed to authenticate. The gateway's
// client gets 503, because a 401 would blame its API key. With deny_status the response is a denial and
// not a failure, or a gateway that fails open would serve everyone unchecked for as long as its
// credentials are wrong.
func (s *Server) refuseGateway(w http.ResponseWriter, r *http.Request) {
	var a authRequest
	_ = a.readQuery(r.URL.Query()) // only deny_status matters, which is read first
	contract.SetRetryAfter(w.Header(), contract.UnavailableRetryAfter(mathrand.Float64()))
	a.writeError(w, contract.Error{Code: contract.ServiceUnavailable})
}

// checkTrust returns an error if a port without tokens gets a tier or a cost of 0, which a gateway's
// client may have sent to escape its limit. Any other cost can only hurt its sender.
//
// The error is a denial with status 400, so no gateway takes it for an outage and fails open.
func (s *Server) checkTrust(item *decide.Item) error {
	var what string
	switch {
	case s.Tokens != nil:
		return nil
	case item.Tier != "":
		what = TierHeader + ": a tier"
	case item.Cost == 0:
		what = CostHeader + ": a cost of 0"
	default:
		return nil
	}
	return fmt.Errorf("%s needs a token: start the nodes with --http-token-file, and make the gateway send %s", what, TokenHeader)
}

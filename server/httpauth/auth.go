package httpauth

import (
	"bytes"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/contract"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Headers of /v1/auth that are not part of the API contract.
const (
	TierHeader   = "X-Sluice-Tier"      // request of a trusted caller: the key's tier
	CostHeader   = "X-Sluice-Cost"      // request of a trusted caller: units that the request costs
	LeaseHeader  = "X-RateLimit-Lease"  // answer: id of the run's lease
	BodyHeader   = "X-RateLimit-Body"   // answer with deny_status: the denial's real body, on one line
	StatusHeader = "X-RateLimit-Status" // answer with deny_status: the denial's real status
)

// defaultTTL is how long a lease lives if the query has no ttl.
const defaultTTL = 30 * time.Second

// minWait is the shortest time for a decision that the query may set. decideTime is the longest, and the default.
const minWait = 10 * time.Millisecond

// An authRequest has the parameters of a request for /v1/auth.
type authRequest struct {
	key, tier  string
	cost       *uint32
	lease      bool          // the request is a run, and needs a lease
	ttl        time.Duration // of the lease
	wait       time.Duration // how long the decision may take
	denyStatus int           // HTTP status of all denials; 0: each has its own
}

// auth serves /v1/auth. It decides a request of the gateway's client by the headers that the gateway passes on.
func (s *Server) auth(w http.ResponseWriter, r *http.Request) {
	a, err := s.readRequest(r, w.(*exchange).key)
	if err != nil {
		s.setDefaults(w.Header())
		a.writeError(w, contract.Error{Code: contract.InvalidRequest, Message: err.Error()})
		return
	}
	if a.key == "" {
		s.setDefaults(w.Header())
		a.writeError(w, contract.Error{Code: contract.InvalidAPIKey})
		return
	}
	ctx := r.Context()
	if a.lease || s.Fields || valueOf(r.Header, "Traceparent") != "" { // for all others the request id below is enough
		ctx = limiterContext(w, r)
	}
	if a.lease {
		s.authRun(ctx, w, a)
		return
	}
	timed := &timeout{Context: ctx, deadline: time.Now().Add(a.wait)}
	defer timed.cancel()
	resp, err := s.Limiter.Check(timed, &sluicev1.CheckRequest{
		Key: a.key, Tier: a.tier, Cost: a.cost, Explain: s.Fields, RequestId: valueOf(w.Header(), contract.HeaderRequestID),
	})
	if err != nil {
		s.writeFailure(w, a, err)
		return
	}
	d := resp.GetDecision()
	s.setAuthHeaders(w, d)
	if !d.GetAllowed() {
		a.writeDenial(w, contract.Denial(d.GetReason().String()))
		return
	}
	w.WriteHeader(http.StatusOK)
}

// readRequest returns the parameters in the headers and the query. key is the API key. The error is one line for the caller. Even then the result
// is not nil, and has the parameters that were valid.
func (s *Server) readRequest(r *http.Request, key string) (*authRequest, error) {
	a := &authRequest{key: key, ttl: defaultTTL}
	var query url.Values
	if r.URL.RawQuery != "" {
		query = s.parseQuery(r)
	}
	a.wait = s.readWait(r, query.Get("wait"))
	if err := a.readQuery(query); err != nil {
		return a, err
	}
	if !s.trusted(r) {
		s.ignoreHeaders(r)
		return a, nil
	}
	a.tier = r.Header.Get(TierHeader)
	if cost := r.Header.Get(CostHeader); cost != "" {
		n, err := strconv.ParseUint(cost, 10, 32)
		if err != nil {
			return a, fmt.Errorf("%s: must be a whole number", CostHeader)
		}
		units := uint32(n)
		a.cost = &units
	}
	return a, nil
}

// apiKeyOf returns the API key in the headers, "" if there is no valid one.
func apiKeyOf(h http.Header) string {
	var authorization, apiKey []string
	for name, values := range h {
		switch {
		case isNamed(name, "Authorization"):
			authorization = both(authorization, values)
		case isNamed(name, "X-Api-Key"):
			apiKey = both(apiKey, values)
		}
	}
	return contract.APIKey(strings.Join(authorization, ","), strings.Join(apiKey, ",")) // so that two keys in one request are no valid key
}

// both returns the values of a and b, and changes neither.
func both(a, b []string) []string {
	if a == nil {
		return b
	}
	return slices.Concat(a, b)
}

// isNamed reports whether a header has a name, but for case. Underscores count as hyphens: a CGI application behind the gateway sees no
// difference between them, and might take the key that was not counted.
func isNamed(header, name string) bool {
	return len(header) == len(name) && strings.EqualFold(strings.ReplaceAll(header, "_", "-"), name)
}

// writeDenial answers a request that was denied. If the reason is that no node can decide, it also sets Retry-After.
func (a *authRequest) writeDenial(w http.ResponseWriter, e contract.Error) {
	if e.Code == contract.ServiceUnavailable {
		contract.SetRetryAfter(w.Header(), contract.UnavailableRetryAfter(mathrand.Float64()))
	}
	a.writeError(w, e)
}

// writeFailure answers a request for which the limiter returned err. If there was no decision, the answer keeps its own status
// even with deny_status: then the gateway's own policy for failures applies.
func (s *Server) writeFailure(w http.ResponseWriter, a *authRequest, err error) {
	e := s.contractError(w, err)
	decided := e.Code != contract.ServiceUnavailable && e.Code != contract.InternalError
	if decided || a.denyStatus == 0 { // with deny_status nginx may let the request pass, and add these headers as if it had been counted
		s.setDefaults(w.Header())
	}
	if !decided {
		contract.WriteError(w, e)
		return
	}
	a.writeError(w, e)
}

// writeError answers with e. With deny_status it uses that status, and puts the real status and body into headers. Gateways
// such as nginx can pass on only certain statuses.
func (a *authRequest) writeError(w http.ResponseWriter, e contract.Error) {
	if a.denyStatus == 0 {
		contract.WriteError(w, e)
		return
	}
	if e.Status() == http.StatusUnauthorized || a.denyStatus == http.StatusUnauthorized {
		contract.SetChallenge(w.Header())
	}
	w.Header().Set(BodyHeader, string(bytes.TrimSpace(e.Body().Encode())))
	w.Header().Set(StatusHeader, strconv.Itoa(e.Status()))
	w.Header().Set("Content-Length", "0")
	w.WriteHeader(a.denyStatus)
}

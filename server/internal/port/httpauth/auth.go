package httpauth

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
	"github.com/overten/sluice/server/internal/admission"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
	"github.com/overten/sluice/server/internal/port/api"
	"github.com/overten/sluice/server/metrics"
)

// Headers of /v1/auth that are not part of the API contract.
const (
	TierHeader   = "X-Sluice-Tier"      // request of a trusted caller: the key's tier
	CostHeader   = "X-Sluice-Cost"      // request: units that the request costs, as 1 or 1;tokens=2000
	ScopeHeader  = "X-Sluice-Scope"     // request with the query scoped=1: the scope that the gateway appended to the key
	LeaseHeader  = "X-RateLimit-Lease"  // answer: id of the run's lease
	BodyHeader   = "X-RateLimit-Body"   // answer with deny_status: the denial's real body, on one line
	StatusHeader = "X-RateLimit-Status" // answer with deny_status: the denial's real status
)

// OverloadedHeader has the value 1 in a 503 response if the node rejected the request because of
// overload. The request was not counted.
const OverloadedHeader = "X-Sluice-Overloaded"

// WouldDenyHeader is in a 200 response if the request passes only because of a shadow tier. It is for
// the proxy's access log, and not for its client. See [answer.WouldDeny] for the value.
const WouldDenyHeader = "X-Sluice-Would-Deny"

// DryRunHeader has the value 1 in a 200 response if all limits that it shows belong to shadow tiers.
// It tells the proxy to prefer the API's own rate limit headers, and is not for the proxy's client.
const DryRunHeader = "X-Sluice-Dry-Run"

// defaultTTL is how long a lease lives if the query has no ttl.
const defaultTTL = 30 * time.Second

// minWait is the shortest time for a decision that the query may set. decideTime is the longest, and the default.
const minWait = 10 * time.Millisecond

// An authRequest has the parameters of a request for /v1/auth.
type authRequest struct {
	item       decide.Item   // without its run
	lease      bool          // the request is a run, and needs a lease
	ttl        time.Duration // of the lease
	wait       time.Duration // how long the decision may take
	denyStatus int           // HTTP status of all denials; 0: each has its own

	// The contexts of the decision. They are here to save two allocations.
	arrival admission.Request
	timed   timeout
}

// auth serves /v1/auth. It decides a request of the gateway's client by the headers that the gateway passes on. w must be the
// *exchange that wrap makes. It blocks for the decision, and always writes the answer: 200 lets the request pass.
func (s *Server) auth(w http.ResponseWriter, r *http.Request) {
	ctx := noteParsed(r)
	a, err := s.readRequest(r, w.(*exchange).key)
	if err != nil {
		a.writeError(w, contract.Error{Code: contract.InvalidRequest, Message: err.Error()})
		return
	}
	if a.item.Key == "" {
		a.writeError(w, contract.Error{Code: contract.InvalidAPIKey})
		return
	}
	if a.item.Scope != "" {
		identify(w, r, a.item.Key) // the request id may hold the key without its scope
	}
	var result decide.Result
	if ctx == nil {
		a.arrival = s.arrival(r, a.item.Key, a.wait)
		ctx = &a.arrival
	} else {
		ctx.Context = withTrace(r)
	}
	deadline, _ := ctx.Deadline()
	if a.lease {
		result, err = s.admitRun(ctx, deadline, w, a)
	} else {
		a.timed = timeout{Context: ctx, deadline: deadline}
		defer a.timed.cancel()
		result, err = s.decideItem(&a.timed, valueOf(w.Header(), contract.HeaderRequestID), a.item)
	}
	s.holdBack(r, ctx)
	if err != nil {
		s.writeFailure(w, a, err)
		return
	}
	w.Header()["Date"] = s.date.at(s.Decider.Now())
	headers, denial := s.headers.ForClient(make([]answer.Header, 0, 8), &result)
	if answer.Set(w.Header(), headers); denial.Code != "" {
		a.writeError(w, denial)
		return
	}
	if result.Lease != nil {
		w.Header().Set(LeaseHeader, result.Lease.ID)
	}
	if result.IsDryRun() {
		w.Header().Set(DryRunHeader, "1")
	}
	if result.WouldDeny != nil {
		w.Header().Set(WouldDenyHeader, answer.WouldDeny(result.WouldDeny))
	}
	w.WriteHeader(http.StatusOK)
}

// decideItem decides a check, or with item.Run an acquisition, for the key and its organization. It blocks until about the
// deadline of ctx at most. A denial is a result. Errors are those of package rpcerror.
func (s *Server) decideItem(ctx context.Context, requestID string, item decide.Item) (_ decide.Result, err error) {
	method := metrics.Check
	if item.Run != nil {
		method = metrics.Acquire
	}
	c := s.Decider.Begin(ctx, method, requestID)
	defer c.End(&err)
	if err := checkUTF8(item.Tier); err != nil {
		return decide.Result{}, err
	}
	c.ForProxy()
	return c.One(item)
}

// readRequest returns the parameters in the headers and the query. key is the API key. The error is one line for the caller. Even
// then the result is not nil, and has the parameters that were valid.
func (s *Server) readRequest(r *http.Request, key string) (*authRequest, error) {
	a := &authRequest{item: decide.Item{Key: key, Cost: 1, HasCost: true, Explain: s.Fields}, ttl: defaultTTL}
	a.item.IdempotencyKey = idempotencyKeyOf(r)
	var query url.Values
	if r.URL.RawQuery != "" {
		query = s.parseQuery(r)
	}
	a.wait = s.readWait(r, query.Get("wait"))
	if err := a.readQuery(query); err != nil {
		return a, err
	}
	// Only the query may turn scopes on: some gateways pass on all headers, and their clients could
	// choose a new count for every request.
	if query.Get("scoped") == "1" {
		a.item.Key, a.item.Scope = decide.CutScope(key, valueOf(r.Header, ScopeHeader))
	}
	if keyname.IsAddress(key) {
		a.item.Key = keyOfAddress(a.item.Key, query.Get("address") == "1")
	}
	err := a.readUnits(r.Header)
	if err == nil {
		err = s.checkTrust(&a.item)
	}
	if err != nil { // only the gateway's clients see the response
		s.warn(r, &s.badUnits, "rejecting /v1/auth requests: "+err.Error())
	}
	return a, err
}

// readUnits sets the tier, the cost and the meters that the headers name.
func (a *authRequest) readUnits(h http.Header) error {
	for _, name := range [...]string{TierHeader, CostHeader} {
		if len(h[name]) > 1 { // one may be the client's
			return fmt.Errorf("%s: must not be repeated: make the gateway replace its client's header", name)
		}
	}
	a.item.Tier = valueOf(h, TierHeader)
	if cost := valueOf(h, CostHeader); cost != "" {
		units, meters, err := contract.ParseCost(cost)
		if err != nil {
			return fmt.Errorf("%s: %w", CostHeader, err)
		}
		a.item.Cost, a.item.Meters = units, api.Meters(meters)
	}
	return nil
}

// apiKeyOf returns the API key in a request's headers, or "" if there is no valid one. It reads
// Authorization: Bearer and X-Api-Key. The latter may have underscores: see isNamed.
func apiKeyOf(h http.Header) string {
	var apiKey []string
	for _, name := range [...]string{"X-Api-Key", "X-Api_key", "X_api-Key", "X_api_key"} { // as net/http spells them
		apiKey = both(apiKey, h[name])
	}
	return contract.APIKey(strings.Join(h["Authorization"], ","), strings.Join(apiKey, ",")) // two keys in one request are no valid key
}

// both returns the values of a and b, and changes neither.
func both(a, b []string) []string {
	if a == nil {
		return b
	}
	return append(slices.Clip(a), b...)
}

// isNamed reports whether a header has a name, but for case. Underscores count as hyphens: a CGI application behind the gateway sees no
// difference between them, and might take the key that was not counted.
func isNamed(header, name string) bool {
	return len(header) == len(name) && strings.EqualFold(strings.ReplaceAll(header, "_", "-"), name)
}

// writeFailure answers a request for which the limiter returned err, which must not be nil. It writes the whole answer.
// a is the result of readRequest. If there was no decision, the answer
// keeps its own status even with deny_status: then the gateway's own policy for failures applies.
func (s *Server) writeFailure(w http.ResponseWriter, a *authRequest, err error) {
	e := s.contractError(w, err)
	if e.Code == contract.ServiceUnavailable || e.Code == contract.InternalError {
		contract.WriteError(w, e)
		return
	}
	a.writeError(w, e)
}

// writeError answers with e. With deny_status it uses that status, and puts the real status and body into headers. Gateways
// such as nginx can pass on only certain statuses. The answer is complete afterwards, so the caller sets other headers before.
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

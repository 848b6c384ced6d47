package stories

import (
	"context"
	"maps"
	"net/http"
)

// A way is one way into Sluice.
type way struct {
	name string
	open func(*world) sender // starts what the way needs, until the test ends
}

// A sender sends a customer's request, and plays the API's part if the request is allowed.
type sender func(context.Context, request) (response, error)

var (
	viaGRPC           = &way{"gRPC", retrying(openGRPC)}
	viaJSON           = &way{"HTTP JSON", retrying(openJSON)}
	viaAuth           = &way{"/v1/auth", openAuth}
	viaIdempotentAuth = &way{"/v1/idempotent-auth", retrying(openIdempotentAuth)}
	viaExtAuthz       = &way{"Envoy ext_authz", retrying(openExtAuthz)}
	viaRateLimit      = &way{"Envoy rate limit service", openRateLimit}
	viaGateway        = &way{"sluice gateway", openGateway}
	viaHTTPLimit      = &way{"httplimit", openHTTPLimit}

	ways = []*way{viaGRPC, viaJSON, viaAuth, viaIdempotentAuth, viaExtAuthz, viaRateLimit, viaGateway, viaHTTPLimit}
)

// A feature is something that not every protocol has.
type feature int

const (
	leases      feature = 1 << iota // slots, and tokens that are reserved and settled
	recovery                        // the caller gives back what a call took whose response was lost
	runIDs                          // the caller names its runs
	twoLimits                       // a request counts for a key and for its organization
	safeRetries                     // the caller can send an idempotency key
)

// gaps lists every combination that is left out, and why.
var gaps = []struct {
	way    *way
	lacks  feature
	reason string
}{
	{viaRateLimit, leases, "The protocol only adds hits. It has no lease ID to pass to the API."},
	{viaRateLimit, twoLimits, "Each descriptor is decided by itself, so a key's own limits are counted without its organization."},
	{viaRateLimit, safeRetries, "The protocol has no field for an idempotency key, so the samples don't retry a call that may have been counted."},
	{viaAuth, safeRetries, "A proxy may pass on its client's headers and query. One that retries calls /v1/idempotent-auth."},
	{viaIdempotentAuth, recovery | runIDs, "As with /v1/auth."},
	{viaAuth, recovery, "A proxy never calls again about a request that it has given up, and may have failed open."},
	{viaExtAuthz, recovery, "Envoy never calls again about a request that it has given up, and may have failed open."},
	{viaAuth, runIDs, "The node gives each request a new run ID."},
	{viaGateway, runIDs, "The gateway gives each request a new run ID."},
}

func (w *way) supports(s *story, shape shape) bool {
	needs := s.needs
	if shape == member {
		needs |= twoLimits
	}
	for _, gap := range gaps {
		if gap.way == w && gap.lacks&needs != 0 {
			return false
		}
	}
	return true
}

// status returns what the way shows in place of the usual status. repeated says that the request's
// run is already running. These are the only differences between the ways' responses.
func (w *way) status(usual int, repeated bool) int {
	switch {
	case w == viaRateLimit: // the protocol has only OK and OVER_LIMIT
		return http.StatusTooManyRequests
	case w == viaHTTPLimit && repeated: // the handler must not start the job twice
		return http.StatusConflict
	}
	return usual
}

// A request is what a customer sends to the API.
type request struct {
	kind       kind
	key, runID string
	query      string
	header     http.Header // further headers; usually nil

	// idempotencyKey is not the customer's. It is for the callers that the tests play.
	idempotencyKey string
}

// headerWith returns the customer's further headers, with those of own in their place or next to them.
func (r request) headerWith(own http.Header) http.Header {
	h := http.Header{}
	maps.Copy(h, r.header)
	maps.Copy(h, own)
	return h
}

// A kind of request. Each costs one unit.
type kind int

const (
	plain      kind = iota
	completion      // reserves tokens, and has used some of them when the API responds
	job             // takes a slot and reserves tokens; the API responds with 202, and a worker goes on
)

const (
	meter                      = "tokens"
	reservedTokens, usedTokens = 100, 42
	leaseTTLMillis             = 30_000 // the default of all ways
)

// status returns that of the API's response.
func (k kind) status() int {
	if k == job {
		return http.StatusAccepted
	}
	return http.StatusOK
}

// runAPI plays the API behind a way that only decides. res is that way's response, with the lease ID
// if there is one.
func (w *world) runAPI(r request, res response) (response, error) {
	if res.status != http.StatusOK {
		return res, nil
	}
	res.status = r.kind.status()
	if r.kind == completion {
		return res, settleWith(w.worker, res.lease, nil, usedTokens)
	}
	return res, nil
}

package envoy

import (
	"cmp"
	"context"
	"crypto/rand"
	"net/http"
	"strconv"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/decide"
	"github.com/overten/sluice/server/metrics"
)

const (
	leaseHeader = "X-RateLimit-Lease" // has the id of a run's lease, in the request that the API gets
	defaultTTL  = 30 * time.Second    // of that lease
)

// authz implements ext_authz.
type authz struct{ Config }

// A route is what Envoy's configuration sets for one of its routes, in context extensions.
type route struct {
	tier  string
	cost  uint32
	lease bool          // the route's requests are runs, and need a lease
	ttl   time.Duration // of a lease
}

// check decides the HTTP request that req describes. A denial is a result. The error is for an invalid configuration of
// Envoy, or if no decision is possible.
func (s *authz) check(ctx context.Context, req *authzRequest) (*authv3.CheckResponse, error) {
	rt, err := routeOf(req.extensions)
	if err != nil {
		return nil, s.reportInvalid(ctx, err)
	}
	headers := req.headers
	key := contract.APIKey(joinedHeader(headers, "authorization"), joinedHeader(headers, "x-api-key"))
	id, changed := headers["x-request-id"], false
	if !contract.ValidRequestID(id) || contract.TellsKey(id, key) {
		id, changed = rand.Text(), true
	}
	r := unknownKey
	if key != "" {
		if r, err = s.decideRequest(withTrace(ctx, headers), id, rt.item(key, req.id, s.Fields)); err != nil {
			return nil, err
		}
	}
	toClient, denial := s.forClient(&r)
	toClient.Set(contract.HeaderRequestID, id)
	if denial.Code != "" {
		return denyResponse(denial, toClient), nil
	}
	toAPI := make(http.Header)
	if r.Lease != nil {
		toAPI.Set(leaseHeader, r.Lease.ID)
	}
	if changed {
		toAPI.Set(contract.HeaderRequestID, id)
	}
	return &authv3.CheckResponse{
		Status: &spb.Status{Code: int32(codes.OK)},
		HttpResponse: &authv3.CheckResponse_OkResponse{OkResponse: &authv3.OkHttpResponse{
			Headers: headerOptions(toAPI), ResponseHeadersToAdd: headerOptions(toClient),
		}},
	}, nil
}

// routeOf reads the context extensions of a route. The error names the extension that is not valid.
func routeOf(extensions map[string]string) (route, error) {
	r := route{tier: extensions["tier"], cost: 1, ttl: defaultTTL}
	if v, ok := extensions["cost"]; ok {
		n, err := strconv.ParseUint(v, 10, 32)
		if err != nil {
			return r, invalid("attributes.context_extensions.cost", "must be a whole number")
		}
		r.cost = uint32(n)
	}
	switch extensions["lease"] {
	case "", "0":
	case "1":
		r.lease = true
	default:
		return r, invalid("attributes.context_extensions.lease", "must be 0 or 1")
	}
	if v, ok := extensions["ttl"]; ok {
		ttl, err := time.ParseDuration(v)
		if err != nil || ttl < time.Second || ttl > 10*time.Minute {
			return r, invalid("attributes.context_extensions.ttl", "must be a duration from 1s to 10m")
		}
		r.ttl = ttl
	}
	return r, nil
}

// item returns a request of the route as an item. envoyID is Envoy's id for the request, or "". It is the same if Envoy repeats the call, so a
// run never takes two slots.
func (r route) item(key, envoyID string, explain bool) decide.Item {
	item := decide.Item{Key: key, Tier: r.tier, Cost: r.cost, HasCost: true, Explain: explain}
	if r.lease {
		item.Run = &decide.Run{ID: cmp.Or(envoyID, rand.Text()), TTL: r.ttl}
	}
	return item
}

// decideRequest decides the item of a client's request with that id.
func (s *authz) decideRequest(ctx context.Context, id string, item decide.Item) (_ decide.Result, err error) {
	method := metrics.Check
	if item.Run != nil {
		method = metrics.Acquire
	}
	c := s.Decider.Begin(ctx, method, id)
	defer sendRequestID(ctx, &c, false, &err) // else the answer has it
	defer c.End(&err)
	return c.One(item)
}

// withTrace returns a context with the trace context of the client's request, if that has one, in place of that of Envoy's call.
func withTrace(ctx context.Context, headers map[string]string) context.Context {
	parent := headers["traceparent"]
	if parent == "" {
		return ctx
	}
	md := metadata.Pairs("traceparent", parent)
	if state := headers["tracestate"]; state != "" {
		md.Set("tracestate", state)
	}
	return metadata.NewIncomingContext(ctx, md)
}

// denyResponse returns the answer with which Envoy denies a request.
func denyResponse(e contract.Error, h http.Header) *authv3.CheckResponse {
	if e.Status() == http.StatusUnauthorized {
		contract.SetChallenge(h)
	}
	return &authv3.CheckResponse{
		Status: &spb.Status{Code: int32(codeOf(e.Code))},
		HttpResponse: &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status: &typev3.HttpStatus{Code: typev3.StatusCode(e.Status())}, Headers: headerOptions(h), Body: string(e.Body().Encode()),
		}},
	}
}

// codeOf returns the gRPC code for a denial. Envoy distinguishes only OK from all others.
func codeOf(c contract.Code) codes.Code {
	switch c {
	case contract.InvalidAPIKey:
		return codes.Unauthenticated
	case contract.RateLimitExceeded:
		return codes.ResourceExhausted
	case contract.ServiceUnavailable:
		return codes.Unavailable
	}
	return codes.PermissionDenied
}

// joinedHeader returns all values of a header, separated by commas. So two keys in one request are no valid key.
//
// Underscores in a header's name count as hyphens. A CGI application behind Envoy sees no difference between them, and
// might take the key that was not counted.
func joinedHeader(headers map[string]string, name string) string {
	var all []string
	for n, value := range headers {
		if len(n) == len(name) && strings.EqualFold(strings.ReplaceAll(n, "_", "-"), name) {
			all = append(all, value)
		}
	}
	return strings.Join(all, ",")
}

// headersIn returns the headers of a request by their names in lower case. Envoy sends them in one of two forms, by its
// configuration.
func headersIn(r *authv3.AttributeContext_HttpRequest) map[string]string {
	if r.GetHeaderMap() == nil {
		return r.GetHeaders()
	}
	headers := make(map[string]string)
	for _, h := range r.GetHeaderMap().GetHeaders() {
		value := h.GetValue()
		if value == "" {
			value = string(h.GetRawValue())
		}
		name := strings.ToLower(h.GetKey())
		if before, ok := headers[name]; ok {
			value = before + "," + value // in the other form Envoy does the same
		}
		headers[name] = value
	}
	return headers
}

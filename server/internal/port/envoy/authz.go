package envoy

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
	"github.com/overten/sluice/server/internal/port/api"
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
	tier   string
	cost   uint32
	meters map[string]uint32
	lease  bool          // the route's requests are runs, and need a lease
	ttl    time.Duration // of a lease
}

// handle reads a CheckRequest with decode, decides it, and returns the encoded CheckResponse. A denial is no error. It blocks for
// the decision. It fails if the request cannot be read, its route's settings are invalid, or no decision is possible.
func (s *authz) handle(ctx context.Context, decode func(any) error) ([]byte, error) {
	req := new(authzRequest)
	if err := decode(req); err != nil {
		return nil, err
	}
	resp, err := s.check(ctx, req.GetAttributes())
	if err != nil {
		return nil, err
	}
	return resp.MarshalVT()
}

// check decides the HTTP request that req describes. It counts the request's cost or takes its lease, and blocks until then. A
// denial is a result, also for a missing key. The error is for an invalid configuration of Envoy, or if no decision is possible.
func (s *authz) check(ctx context.Context, req *envoyv1.Attributes) (*envoyv1.CheckResponse, error) {
	rt, err := routeOf(req.GetContextExtensions())
	if err != nil {
		return nil, s.reportInvalid(ctx, err)
	}
	request := req.GetRequest().GetHttp()
	headers := headersOf(request)
	key := contract.APIKey(joinedHeader(headers, "authorization"), joinedHeader(headers, "x-api-key"))
	id, changed := headers["x-request-id"], false
	if !contract.ValidRequestID(id) || contract.TellsKey(id, key) {
		id, changed = rand.Text(), true
	}
	r := unknownKey
	if key != "" && !keyname.IsAddress(key) { // a client must not use up an address's limit
		item := rt.item(key, request.GetId(), s.Fields)
		if isIdempotent(ctx) {
			item.IdempotencyKey = text(request.GetId())
		}
		if ctx := withTrace(ctx, headers); item.Run != nil {
			r, err = s.decideRun(ctx, id, item)
		} else {
			r, err = s.decideRequest(ctx, id, item)
		}
		if err != nil {
			return nil, err
		}
	}
	requestID := answer.Header{Name: contract.HeaderRequestID, Value: id}
	toClient, denial := s.forClient([]answer.Header{requestID}, &r)
	if denial.Code != "" {
		return denyResponse(denial, toClient), nil
	}
	var toAPI []answer.Header
	if r.Lease != nil {
		toAPI = append(toAPI, answer.Header{Name: http.CanonicalHeaderKey(leaseHeader), Value: r.Lease.ID})
	}
	if changed {
		toAPI = append(toAPI, requestID)
	}
	options := headerOptions(toClient, privateOptions...)
	if r.IsDryRun() {
		yieldToAPI(options[:len(toClient)])
	}
	return &envoyv1.CheckResponse{
		Status:          &envoyv1.Status{Code: int32(codes.OK)},
		OkResponse:      &envoyv1.OkResponse{Headers: headerOptions(toAPI), ResponseHeadersToAdd: options},
		DynamicMetadata: shadowMetadata(r.IsDryRun(), r.WouldDeny),
	}, nil
}

// idempotentMetadata is the gRPC metadata with which a proxy's configuration says that the ID in
// attributes.request.http.id is safe as an idempotency key. Envoy puts a random stream ID there. But
// the protocol also allows a proxy to use X-Request-Id, which a customer could repeat.
const idempotentMetadata = "x-sluice-idempotent"

func isIdempotent(ctx context.Context) bool {
	return slices.Equal(metadata.ValueFromIncomingContext(ctx, idempotentMetadata), []string{"1"})
}

// routeOf reads the context extensions of a route. Without them the cost is 1, there is no lease, and the ttl is defaultTTL. The
// gRPC error names the extension that is not valid.
func routeOf(entries []*envoyv1.Entry) (route, error) {
	extensions := make(map[string]string)
	for _, e := range entries {
		extensions[text(e.GetKey())] = text(e.GetValue())
	}
	r := route{tier: extensions["tier"], cost: 1, ttl: defaultTTL}
	if v, ok := extensions["cost"]; ok {
		var err error
		if r.cost, r.meters, err = contract.ParseCost(v); err != nil {
			return r, invalid("attributes.context_extensions.cost", err.Error())
		}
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

// item returns a request of the route as an item. envoyID is Envoy's id for the request, or empty. It is the same if Envoy
// repeats the call, so a run never takes two slots. explain asks for the state of each window in the result.
func (r route) item(key string, envoyID []byte, explain bool) decide.Item {
	item := decide.Item{Key: key, Tier: r.tier, Cost: r.cost, HasCost: true, Meters: api.Meters(r.meters), Explain: explain}
	if r.lease {
		item.Run = &decide.Run{ID: text(envoyID), TTL: r.ttl, Attempt: mathrand.Uint64()}
		if item.Run.ID == "" {
			item.Run.ID = rand.Text()
		}
	}
	return item
}

// decideRequest decides item, as an acquisition if it has a Run and else as a check, and blocks until then. id is the request id;
// it is sent to Envoy in the trailer. A denial is a result, and no error. It begins and ends the decide.Call itself.
func (s *authz) decideRequest(ctx context.Context, id string, item decide.Item) (_ decide.Result, err error) {
	method := metrics.Check
	if item.Run != nil {
		method = metrics.Acquire
	}
	c := s.Decider.Begin(ctx, method, id)
	defer sendRequestID(ctx, &c, true, &err)
	defer c.End(&err)
	c.LimitLookupWait(maxLookupWait)
	c.ForProxy()
	return c.One(item)
}

// withTrace returns a context with the trace context of the client's request, if that has one, in place of that of Envoy's call.
// headers is the result of headersOf. The new context has no other incoming metadata.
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

// denyResponse returns the answer with which Envoy denies a request. e gives the status and the body, and h the headers for the
// client. It may reorder h. For status 401 it adds Www-Authenticate itself.
func denyResponse(e contract.Error, h []answer.Header) *envoyv1.CheckResponse {
	if e.Status() == http.StatusUnauthorized {
		h = append(h, answer.Header{Name: "Www-Authenticate", Value: contract.Challenge})
	}
	return &envoyv1.CheckResponse{
		Status:         &envoyv1.Status{Code: int32(codeOf(e.Code))},
		DeniedResponse: &envoyv1.DeniedResponse{Status: &envoyv1.Status{Code: int32(e.Status())}, Headers: headerOptions(h), Body: e.Body().Encode()},
	}
}

// headerOptions returns the headers sorted by name. Each replaces a header of the same name. It sorts h in place.
// The options in more follow as they are.
func headerOptions(h []answer.Header, more ...*envoyv1.HeaderOption) []*envoyv1.HeaderOption {
	options, values := make([]*envoyv1.HeaderOption, len(h), len(h)+len(more)), make([]envoyv1.HeaderOption, len(h))
	for i, header := range new(headerList).set(h) {
		values[i] = envoyv1.HeaderOption{Header: header, AppendAction: int32(corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD)}
		options[i] = &values[i]
	}
	return append(options, more...)
}

// yieldToAPI makes Envoy keep the API's own rate limit headers, which describe the limit that is enforced.
func yieldToAPI(options []*envoyv1.HeaderOption) {
	for _, o := range options {
		if o.GetHeader().GetKey() != contract.HeaderRequestID {
			o.AppendAction = int32(corev3.HeaderValueOption_ADD_IF_ABSENT)
		}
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
// Underscores in a header's name count as hyphens. A CGI application behind Envoy sees no difference between them, and might take
// the key that was not counted. name must be written with hyphens. The result is "" if the header is absent.
func joinedHeader(headers map[string]string, name string) string {
	var all []string
	for n, value := range headers {
		if len(n) == len(name) && strings.EqualFold(strings.ReplaceAll(n, "_", "-"), name) {
			all = append(all, value)
		}
	}
	return strings.Join(all, ",")
}

// headersOf returns the headers of a request by their names in lower case. It may leave out those that are not needed. Envoy sends them
// in one of two forms, by its configuration. Repeated headers are joined by commas. r may be nil; the result never is.
func headersOf(r *envoyv1.HttpRequest) map[string]string {
	headers := make(map[string]string)
	if r.GetHeaderMap() == nil {
		for _, h := range r.GetHeaders() {
			if isNeeded(h.GetKey()) {
				headers[text(h.GetKey())] = text(h.GetValue())
			}
		}
		return headers
	}
	var repeated map[string][]string
	for _, h := range r.GetHeaderMap().GetHeaders() {
		value := text(h.GetValue())
		if value == "" {
			value = string(h.GetRawValue())
		}
		name := strings.ToLower(text(h.GetKey()))
		if _, seen := headers[name]; !seen {
			headers[name] = value
			continue
		}
		if repeated == nil {
			repeated = make(map[string][]string)
		}
		repeated[name] = append(repeated[name], value)
	}
	for name, values := range repeated {
		headers[name] += "," + strings.Join(values, ",") // in the other form Envoy does the same
	}
	return headers
}

// isNeeded reports whether a header may have the request's id, its trace or a key. For keys the length decides, as joinedHeader takes
// several spellings.
func isNeeded(name []byte) bool {
	switch string(name) {
	case "x-request-id", "traceparent", "tracestate":
		return true
	}
	return len(name) == len("authorization") || len(name) == len("x-api-key")
}

package envoy

import (
	"context"
	"net/http"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/internal/rpcerror"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/server/answer"
	"github.com/overten/sluice/server/decide"
	"github.com/overten/sluice/server/metrics"
)

// Config is the configuration of Envoy's services. Decider is required.
type Config struct {
	Decider   *decide.Service
	RateLimit bool // serve envoy.service.ratelimit.v3
	Authz     bool // serve envoy.service.auth.v3
	Fields    bool // add the headers RateLimit and RateLimit-Policy of the IETF draft to the X-RateLimit headers
	// Rules returns the configuration of envoyproxy/ratelimit that requests go by whose domain it has; nil if there is none. nil: there
	// never is one.
	Rules func() *Ruleset
	// Uncounted counts descriptors without an API key, of domains that no Ruleset has. nil: they are not counted.
	Uncounted *metrics.Domain
	// Invalid is called when Envoy's configuration makes a call invalid. Envoy may then let requests pass without a limit, so
	// an operator must learn of it. from is Envoy's address. nil: such calls are not reported.
	Invalid func(from string, err error)
}

// reportInvalid calls Invalid, if it is set, and returns err.
func (c *Config) reportInvalid(ctx context.Context, err error) error {
	if c.Invalid != nil {
		from := ""
		if p, ok := peer.FromContext(ctx); ok {
			from = p.Addr.String()
		}
		c.Invalid(from, err)
	}
	return err
}

// Register adds the services that c enables to a gRPC server. Call it before the server starts to serve.
func Register(to grpc.ServiceRegistrar, c Config) {
	if c.RateLimit {
		to.RegisterService(describeRateLimit(), &rateLimit{Config: c})
	}
	if c.Authz {
		to.RegisterService(describeAuthz(), &authz{Config: c})
	}
}

// unknownKey is the decision about a missing or malformed key. It is a denial and not an error: clients choose what
// they send as a key, and Envoy may let a request pass if the call fails.
var unknownKey = decide.Result{Decision: limiter.Decision{Reason: limiter.ReasonKeyUnknown}}

// forClient returns the headers that Envoy's client gets with a result, and its error, which has no Code if the request may pass.
func (c *Config) forClient(r *decide.Result) (http.Header, contract.Error) {
	h := make(http.Header)
	denial := c.headers().ForClient(h, r)
	if denial.Code != "" {
		h.Set("Content-Type", "application/json")
		h.Set("Cache-Control", "no-store")
	}
	return h, denial
}

func (c *Config) headers() answer.Headers {
	return answer.Headers{Service: c.Decider, Fields: c.Fields}
}

const requestIDKey = "x-request-id"

// requestIDOf returns the request id in the metadata of a call, "" if there is none.
func requestIDOf(ctx context.Context) string {
	if ids := metadata.ValueFromIncomingContext(ctx, requestIDKey); len(ids) > 0 {
		return ids[0]
	}
	return ""
}

// sendRequestID tells Envoy the request id of a call that has failed, or that came with one. It is in the trailer: Envoy can retry an error
// only if that is in the first header of the answer, and gRPC puts it there only if no other metadata was sent. Defer it before c.End.
func sendRequestID(ctx context.Context, c *decide.Call, sent bool, err *error) {
	if sent || *err != nil {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(requestIDKey, c.RequestID()))
	}
}

// decideEach decides items by themselves, in a call of its own. The first item that has no decision is the error of all: item is its index
// then, and otherwise -1.
func (c *Config) decideEach(ctx context.Context, method metrics.Method, items []decide.Item, results []decide.Result) (item int, err error) {
	id := requestIDOf(ctx)
	call := c.Decider.Begin(ctx, method, id)
	defer sendRequestID(ctx, &call, id != "", &err)
	defer call.End(&err)
	if err := call.Each(items, results); err != nil {
		return -1, err
	}
	if item = slices.IndexFunc(results, func(r decide.Result) bool { return r.Err != nil }); item >= 0 {
		return item, results[item].Err
	}
	return -1, nil
}

// headerOptions returns headers in Envoy's form, sorted by name. Each replaces a header of the same name.
func headerOptions(h http.Header) []*corev3.HeaderValueOption {
	all := make([]*corev3.HeaderValueOption, 0, len(h))
	options, values := make([]corev3.HeaderValueOption, len(h)), make([]corev3.HeaderValue, len(h))
	for name, v := range h {
		i := len(all)
		values[i].Key, values[i].Value = name, v[0]
		options[i].Header, options[i].AppendAction = &values[i], corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD
		all = append(all, &options[i])
	}
	slices.SortFunc(all, func(a, b *corev3.HeaderValueOption) int {
		return strings.Compare(a.GetHeader().GetKey(), b.GetHeader().GetKey())
	})
	return all
}

// invalid returns the error for a request with an invalid field. field is its path with dots.
func invalid(field, what string) error {
	return rpcerror.BadRequest(contract.InvalidRequest, field, field, what)
}

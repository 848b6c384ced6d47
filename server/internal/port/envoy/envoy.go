package envoy

import (
	"context"
	"slices"
	"strings"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/proto/rpcerror"
	envoyv1 "github.com/overten/sluice/proto/sluice/envoy/v1"
	"github.com/overten/sluice/server/internal/decide"
	"github.com/overten/sluice/server/internal/port/answer"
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
	// NoRules is set if the rules come by xDS, and returns why there are none yet. Calls of the rate limit service fail until there are.
	NoRules   func() string
	RulesOnly bool // requests of domains that Rules lacks pass, and do not go by keys
	Shadow    bool // all rules are in shadow mode
	// Uncounted counts descriptors without an API key, of domains that no Ruleset has. nil: they are not counted.
	Uncounted *metrics.Domain
	// Invalid is called when Envoy's configuration makes a call invalid. Envoy may then let requests pass without a limit, so
	// an operator must learn of it. from is Envoy's address. nil: such calls are not reported.
	Invalid func(from string, err error)
}

// reportInvalid passes err, the error for a request that Envoy's configuration makes invalid, to c.Invalid if that is set, with
// Envoy's address from ctx. It returns err unchanged.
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
		to.RegisterService(describe(ratelimitv3.RateLimitService_ServiceDesc), &rateLimit{Config: c})
	}
	if c.Authz {
		to.RegisterService(describe(authv3.Authorization_ServiceDesc), &authz{Config: c})
	}
}

// A service has one method. handle gets the request from decode, and returns the encoded answer.
type service interface {
	handle(ctx context.Context, decode func(any) error) ([]byte, error)
}

// describe returns Envoy's description of a service with our handler. So health checks know the service by Envoy's name, and
// reflection shows Envoy's whole messages. It keeps only the first method of d. The handler needs a value that implements
// service, and calls no interceptor.
func describe(d grpc.ServiceDesc) *grpc.ServiceDesc {
	d.HandlerType = (*service)(nil)
	d.Methods = []grpc.MethodDesc{{
		MethodName: d.Methods[0].MethodName,
		Handler: func(srv any, ctx context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			encoded, err := srv.(service).handle(ctx, decode)
			return mem.SliceBuffer(encoded), err
		},
	}}
	return &d
}

// unknownKey is the decision about a missing or malformed key. It is a denial and not an error: clients choose what
// they send as a key, and Envoy may let a request pass if the call fails.
var unknownKey = decide.Result{Reason: limiter.ReasonKeyUnknown}

// forClient appends the headers that Envoy's client gets with a result. It also returns the client's error, which has no Code if the request
// may pass.
func (c *Config) forClient(to []answer.Header, r *decide.Result) ([]answer.Header, contract.Error) {
	to, denial := c.headers().ForClient(to, r)
	if denial.Code != "" {
		to = append(to, answer.Header{Name: "Content-Type", Value: "application/json"}, answer.Header{Name: "Cache-Control", Value: "no-store"})
	}
	return to, denial
}

func (c *Config) headers() answer.Headers {
	return answer.Headers{Service: c.Decider, Fields: c.Fields}
}

// maxLookupWait limits how long a call waits for the lookup of a new key. A proxy may announce only
// the deadline for all its tries together. If each try waited for that long, the proxy would give up
// on all and fail open. The sample configuration has 300 ms for a try.
const maxLookupWait = 220 * time.Millisecond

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
	if sent || *err != nil && !c.Rejected() {
		_ = grpc.SetTrailer(ctx, metadata.Pairs(requestIDKey, c.RequestID()))
	}
}

// decideItems decides items in one call, each by itself or all together, and blocks until then. It writes to results, which must
// be as long as items. method labels the call in metrics and traces; metrics.Check takes one item. The first item without a
// decision gives the error, though others may have counted. failed is its index, or 0 if the whole call failed; without an error
// it means nothing.
func (c *Config) decideItems(ctx context.Context, method metrics.Method, together bool, items []decide.Item, results []decide.Result) (failed int, err error) {
	id := requestIDOf(ctx)
	call := c.Decider.Begin(ctx, method, id)
	call.LimitLookupWait(maxLookupWait)
	defer sendRequestID(ctx, &call, id != "", &err)
	err = func() (err error) { // the call ends here, so that the error of one item in a batch is not counted for the others
		defer call.End(&err)
		switch {
		case together:
			return call.Together(items, results)
		case method == metrics.Check:
			results[0], err = call.One(items[0])
			return err
		}
		return call.EachOfRequest(items, results)
	}()
	for i := 0; err == nil && i < len(results); i++ {
		failed, err = i, results[i].Err
		if rpcerror.IsOverloaded(err) && slices.ContainsFunc(results, func(r decide.Result) bool { return !rpcerror.IsOverloaded(r.Err) }) {
			err = rpcerror.Unavailable("another node had no time for one descriptor; the others may have been counted")
		}
	}
	return failed, err
}

// A headerList turns headers into Envoy's messages. Each list reuses the memory of the one before.
type headerList struct {
	headers []envoyv1.Header
	sorted  []*envoyv1.Header
}

// set sorts headers by name, and returns them as messages.
func (l *headerList) set(headers []answer.Header) []*envoyv1.Header {
	slices.SortFunc(headers, func(a, b answer.Header) int { return strings.Compare(a.Name, b.Name) })
	l.headers, l.sorted = resize(l.headers, len(headers)), resize(l.sorted, len(headers))
	for i, h := range headers {
		l.headers[i].Key, l.headers[i].Value, l.sorted[i] = h.Name, h.Value, &l.headers[i]
	}
	return l.sorted
}

// invalid returns the error for a request with an invalid field. field is its path with dots.
func invalid(field, what string) error {
	return rpcerror.BadRequest(contract.InvalidRequest, field, field, what)
}

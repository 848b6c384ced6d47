package httplimit

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/client/admit/reply"
	"github.com/overten/sluice/client/internal/counted"
	"github.com/overten/sluice/internal/logging/throttle"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

// A Limiter decides about requests and runs. *client.Client is one.
type Limiter interface {
	Check(context.Context, client.CheckRequest) (client.Decision, error)
	Acquire(context.Context, client.AcquireRequest) (client.Grant, error)
}

// maxKey is the longest key that the limiter accepts, in bytes.
const maxKey = 256

// New returns the middleware: a function that wraps a handler, so that only requests which limiter allows reach it. You
// can wrap several handlers. nil stands for http.DefaultServeMux. The error names the field of cfg that is wrong, or
// says that limiter is nil.
func New(limiter Limiter, cfg Config) (func(http.Handler) http.Handler, error) {
	if c, ok := limiter.(*client.Client); limiter == nil || ok && c == nil {
		return nil, errors.New("httplimit: the limiter is nil: did client.New return an error?")
	}
	m, err := newMiddleware(limiter, cfg)
	if err != nil {
		return nil, err
	}
	if _, ok := limiter.(admit.GroupLimiter); cfg.Also != nil && !ok {
		return nil, errors.New("httplimit: Config.Also needs a limiter that has the methods CheckAll and AcquireAll, such as *client.Client")
	}
	return func(next http.Handler) http.Handler {
		if next == nil {
			next = http.DefaultServeMux
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.serve(w, r, next) })
	}, nil
}

func newMiddleware(limiter Limiter, cfg Config) (*middleware, error) {
	keys, keysErr := newKeyFinder(&cfg)
	lockout, lockoutErr := newLockout(cfg.OnDenial)
	charge, chargeErr := cfg.Charge.rule()
	if err := cmp.Or(keysErr, cfg.complete(), lockoutErr, chargeErr); err != nil {
		return nil, err
	}
	if cfg.Key == nil {
		cfg.Key = keys.key
	}
	return &middleware{Config: cfg, limiter: limiter, keys: keys, vary: keys.sources.Vary(), lockout: lockout, charge: charge}, nil
}

type middleware struct {
	Config
	limiter   Limiter
	keys      *keyFinder
	vary      string // the headers that may have the key
	lockout   admit.Lockout
	charge    *admit.ChargeRule
	shutdowns reply.Shutdowns
	prompts   promptReader
	failures  throttle.Set // by kind
	reachable atomic.Bool  // a handler has found its settlement in a context, or the log says that none did
	timedOut  atomic.Bool  // the log has mentioned a run that may have timed out
}

// serve has next answer the request if it may pass, and rejects it otherwise.
func (m *middleware) serve(out http.ResponseWriter, original *http.Request, next http.Handler) {
	r := EnsureRequestID(out, original)
	key, tier, err := m.Key(r)
	if id := client.RequestID(r.Context()); contract.TellsKey(id, key) || m.keys.reveals(id, r) { // IDs are logged
		r.Header.Del(contract.HeaderRequestID)
		r = EnsureRequestID(out, r)
	}
	defer copyParsed(original, r)
	w := &response{Writer: *reply.NewWriter(out, r)}
	w.KeepReadable()
	defer w.CompleteHeaders() // for a handler that writes nothing
	if err == nil && (key == "" || len(key) > maxKey || !utf8.ValidString(key)) {
		err = contract.Error{Code: contract.InvalidAPIKey}
	}
	if err != nil {
		m.refuseKey(&w.Writer, r, err)
		return
	}
	m.admit(limiterContext(original, r), w, r, next, m.classify(r, key, tier))
}

// A request is what Config says about an HTTP request.
type request struct {
	admit.Request
	model *modelapi.Request // nil: Config.Usage names no meter
}

// countsOnlyAddresses reports whether the request needs no API key, so that its response may be for everyone.
func (r *request) countsOnlyAddresses() bool {
	isOther := func(c client.CheckRequest) bool { return !keyname.IsAddress(c.Key) }
	return keyname.IsAddress(r.Key) && !slices.ContainsFunc(r.Also, isOther)
}

// classify calls the functions of Config. It copies their strings, because the limiter's client may
// keep them, and Fiber reuses their memory for the next request.
func (m *middleware) classify(r *http.Request, key, tier string) request {
	req := request{Key: strings.Clone(key), Tier: strings.Clone(tier), Cost: 1, TTL: m.RunTTL}
	req.Lockout, req.Charge = m.lockout, m.charge
	req.Run = m.Run != nil && m.Run(r)
	if m.Cost != nil {
		req.Cost = m.Cost(r)
	}
	req.Meters = m.metersOf(r)
	req.Reserve = m.Reserve != nil && m.Reserve(r)
	// A request that reserves meters and keeps the default cost of 1 reserves only those.
	req.EstimatedCost = req.Reserve && (m.Cost != nil || req.Meters == client.Meters{})
	if req.Reserve {
		req.EstimatedMeters = req.Meters
	}
	if m.Also != nil {
		req.Also = cloneChecks(m.Also(r))
	}
	if m.Usage != nil {
		if meter := m.Usage(r); meter != "" {
			req.model = m.prompts.read(r)
			req.Tokens = &admit.Tokens{Meter: meter, Need: req.model.Need(m.MaxAnswerReservation)}
		}
	}
	if m.RunID != nil && (req.Run || req.Reserve || req.Tokens != nil) { // a lease for Charge is no run
		req.RunID = strings.Clone(m.RunID(r))
	}
	return req
}

// admit calls the limiter with ctx, sets the rate-limit headers, and then calls next or rejects the request.
// It changes r in place to save an allocation, so r must be the copy that EnsureRequestID has made.
func (m *middleware) admit(ctx context.Context, w *response, r *http.Request, next http.Handler, req request) {
	if req.model != nil && req.model.Deferred {
		setRefusalHeaders(&w.Writer, admit.Limits{})
		m.refuse(&w.Writer, r, contract.Error{Code: contract.InvalidRequest, Message: modelapi.DeferredMessage}, 0)
		return
	}
	verdict, ticket := admit.Admit(ctx, m.limiter, req.Request)
	if verdict.WouldDeny != nil && m.WouldDeny != nil {
		next = m.reporting(verdict.WouldDeny, next)
	}
	e, wait, refused := verdict.Refusal()
	if !refused && (!req.countsOnlyAddresses() || len(contract.Credentials(r.Header)) > 0) {
		w.KeepPrivate(m.vary)
	}
	handlerCtx := r.Context()
	if !refused && verdict.Decided && req.Cost > 0 {
		handlerCtx = m.withCount(handlerCtx, &req)
	}
	switch {
	case refused:
		if e.Code == contract.InternalError && verdict.Err != nil {
			m.warn(r, "the limiter rejected the call with an error", withoutKey(verdict.Err, req.Key), "tier", tiersToLog(r, req.Tier, req.Also))
		}
		setRefusalHeaders(&w.Writer, verdict.Limits())
		m.refuse(&w.Writer, r, e, wait)
	case ticket != nil:
		s := &settlement{middleware: m, writer: &w.Writer, request: req, verdict: verdict, ticket: ticket, httpRequest: r, outer: settlementOf(r.Context())}
		*r = *r.WithContext(w.show(handlerCtx, verdict.Limits(), s))
		s.serve(next)
	default:
		*r = *r.WithContext(w.show(handlerCtx, verdict.Limits(), nil))
		next.ServeHTTP(w.ForHandler(), r)
	}
}

// withCount returns a context in which a run doesn't count req again.
func (m *middleware) withCount(ctx context.Context, req *request) context.Context {
	var also []counted.Key
	for _, c := range req.Also {
		if c.Cost == nil || *c.Cost > 0 {
			also = append(also, counted.Key{Name: c.Key, Tier: cmp.Or(c.Tier, c.Limits.String())})
		}
	}
	return counted.With(ctx, m.limiter, counted.Key{Name: req.Key, Tier: req.Tier}, also)
}

// reporting returns a handler that calls Config.WouldDeny and then next. As part of the handler, a
// panic in that function can't keep the request's leases from being released.
func (m *middleware) reporting(denial *client.WouldDeny, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		m.WouldDeny(r, *denial)
		next.ServeHTTP(w, r)
	})
}

func setRefusalHeaders(w *reply.Writer, limits admit.Limits) {
	w.KeepHeaders(limits.Set(w.Header(), time.Now()))
}

// serve has next serve a request that holds a slot or a reservation, and settles it when next
// calls Settle, returns or panics. That is before the end of a short response is sent, so a client
// that then starts its next run finds the slot free.
func (s *settlement) serve(next http.Handler) {
	r, ticket := s.httpRequest, s.ticket
	ctx := context.WithValue(r.Context(), settlementContextKey{}, s)
	if s.request.Run || ticket.Lease() != nil && !ticket.IsOnlyForCharge() {
		ctx = context.WithValue(ctx, leaseContextKey{}, ticket.Lease())
	}
	inner, panicked := r.WithContext(ctx), true
	defer copyParsed(r, inner)
	defer func() { s.handlerEnded(panicked) }()
	next.ServeHTTP(s.writer.ForHandler(), inner)
	panicked = false
}

// failuresEvery is the least time between two log lines about the same kind of failure.
const failuresEvery = 10 * time.Second

// warn logs a failure of r, unless one of the same kind was logged less than 10 seconds ago: then it only counts it for the
// next line. The kind is message, which must be constant, with the gRPC code of err. err may be nil. attrs are as for
// slog.Logger.Warn. Neither may have an API key in it.
func (m *middleware) warn(r *http.Request, message string, err error, attrs ...any) {
	kind := message
	if e, ok := errors.AsType[*client.Error](err); ok {
		kind += e.GRPC.String()
	}
	times := m.failures.Count(kind, "", time.Now(), failuresEvery)
	if times == 0 {
		return
	}
	attrs = append([]any{"times", times, "request_id", client.RequestID(r.Context())}, attrs...)
	if err != nil {
		attrs = append(attrs, "error", err)
	}
	m.Log.WarnContext(r.Context(), message, attrs...)
}

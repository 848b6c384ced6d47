package httplimit

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/internal/throttle"
	"github.com/overten/sluice/limiter/contract"
)

// A Limiter decides about requests and runs. *client.Client is one.
type Limiter interface {
	Check(context.Context, client.CheckRequest) (client.Decision, error)
	Acquire(context.Context, client.AcquireRequest) (client.Grant, error)
}

// Bounds that the limiter's API sets.
const (
	maxKey  = 256 // bytes
	maxCost = 1_000_000_000
)

// lastKnownKeys is how many keys the headers of the last decision are remembered for. That takes a few megabytes.
const lastKnownKeys = 50_000

// Config says how a handler is limited. Only Key is required.
type Config struct {
	// Key returns the key whose limits apply to a request, and its tier: "" for the limiter's default, or limits as text,
	// such as client.PerMinute(60).String(). [Bearer] returns a function that suits most APIs.
	//
	// If the request has no key, return contract.Error{Code: contract.InvalidAPIKey}. The client gets any contract.Error
	// that Key returns, so return contract.Error{Code: contract.ServiceUnavailable} while the database of keys is down.
	// For any other error the client gets invalid_api_key, and the types of the error are logged. Its text is not, as it
	// may have the key.
	Key func(*http.Request) (key, tier string, err error)

	// Refuse writes the response to a request that may not pass, for APIs with an error body of their own. All headers
	// of the contract are set before, and e has a message for the client. If Refuse writes no status, that of e is
	// used; if it writes nothing at all, or is nil, the body is the contract's.
	Refuse func(w http.ResponseWriter, r *http.Request, e contract.Error)

	// Run reports whether a request is a run, which holds one of its key's slots while it is served. nil: none is.
	Run func(*http.Request) bool

	// Cost returns how many units a request takes. 0: it passes if a cost of 1 would, and takes nothing. But a request
	// that Reserve selects and that is no run must reserve something of each key: with 0 and no Meters it gets 500. In an
	// outage a cost above 1,000,000,000 gets 422, as no tier has such a limit. nil: each takes 1.
	Cost func(*http.Request) uint32

	// Meters returns how many units a request takes of its key's meters, such as client.Meter("search", 1). Beside meters a
	// Cost of 0 leaves the tier's windows out. nil: none takes any.
	Meters func(*http.Request) client.Meters

	// Reserve reports whether the handler says by [SetCost] or [SetMeter] what a request has really cost, as a number of
	// tokens that is known at its end. Until then such a request holds the units of Cost and Meters, which should be what it
	// costs at most. nil: none is.
	Reserve func(*http.Request) bool

	// Also returns further keys whose limits a request must fit, such as that of the organization which its API key
	// belongs to, or one for the route: the request passes and counts for all, or for none. A run takes a slot of each key,
	// so the tier of each must allow runs. The slots of further keys come free when the handler returns, also if the run
	// goes on. If a Cost is nil, it is that of the request, also after [SetCost]. Any other Cost stays as it is. In the
	// same way a key without Meters has those of the request, also after [SetMeter]. Also is called if Key returned no
	// error. nil: there are none.
	Also func(*http.Request) []client.CheckRequest

	// RunID returns a name for a run, unique within its key. Clients of the API may choose it, as by the header
	// Idempotency-Key: a request whose run is still going on gets 409 and takes nothing. After that run has ended, the
	// same request starts another: if it should get the first one's result instead, the handler must see to that. If
	// RunID is nil or returns "", each run gets a new name.
	RunID func(*http.Request) string

	// RunTTL is how long slots stay taken if this process dies: 1 s to 10 min. 0: client.DefaultTTL. Runs may take
	// longer. It is also how long a worker in another process has to attach the lease after a response with 202: if jobs
	// wait longer in a queue, their slots come free before they start.
	RunTTL time.Duration

	// Limits are what X-RateLimit-Limit says about a key as long as no decision about it is known, by tier. The entry
	// "" is required and stands for all other tiers. They limit nothing: the limiter's policy does. nil: 10, and 60 for
	// pro and 600 for enterprise.
	Limits map[string]uint32

	// Log gets failures, and never a key: each kind every 10 seconds at most, with the number of times and the details of
	// the last. nil: slog.Default.
	Log *slog.Logger
}

// contractLimits are the units a minute of the contract's tiers.
var contractLimits = map[string]uint32{"": 10, "free": 10, "pro": 60, "enterprise": 600}

// complete checks Key, RunTTL and Limits, sets the defaults of Limits and Log, and gives c its own copy of Limits. The error
// names the field that is wrong.
func (c *Config) complete() error {
	if c.Key == nil {
		return errors.New("httplimit: Config.Key is missing")
	}
	if c.RunTTL < 0 || c.RunTTL > 0 && c.RunTTL < time.Second || c.RunTTL > 10*time.Minute {
		return errors.New("httplimit: Config.RunTTL is not from 1 s to 10 min")
	}
	if c.Limits == nil {
		c.Limits = contractLimits
	}
	if _, ok := c.Limits[""]; !ok {
		return errors.New(`httplimit: Config.Limits[""] is missing`)
	}
	c.Limits = maps.Clone(c.Limits)
	if c.Log == nil {
		c.Log = slog.Default()
	}
	return nil
}

// New returns the middleware: a function that wraps a handler, so that only requests which limiter allows reach it. You
// can wrap several handlers. nil stands for http.DefaultServeMux. The error names the field of cfg that is wrong, or
// says that limiter is nil.
func New(limiter Limiter, cfg Config) (func(http.Handler) http.Handler, error) {
	if c, ok := limiter.(*client.Client); limiter == nil || ok && c == nil {
		return nil, errors.New("httplimit: the limiter is nil: did client.New return an error?")
	}
	if err := cfg.complete(); err != nil {
		return nil, err
	}
	if _, ok := limiter.(severalKeysLimiter); cfg.Also != nil && !ok {
		return nil, errOneKey
	}
	known, err := NewLastKnown(lastKnownKeys)
	if err != nil {
		return nil, err
	}
	m := &middleware{Config: cfg, limiter: limiter, known: known}
	return func(next http.Handler) http.Handler {
		if next == nil {
			next = http.DefaultServeMux
		}
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { m.serve(w, r, next) })
	}, nil
}

type middleware struct {
	Config
	limiter   Limiter
	known     *LastKnown
	shutdowns shutdowns
	failures  throttle.Set // by kind
}

// serve answers r: by next if it may pass, else by a refusal. It gives the request an id, and the response the rate-limit
// headers. It blocks until the response is complete, and may then discard the rest of the request's body, for discardTime at
// most. serve itself asks the limiter, and gives up the request's leases.
func (m *middleware) serve(out http.ResponseWriter, r *http.Request, next http.Handler) {
	w := &response{ResponseWriter: out, implicit: http.StatusOK, write: m.Refuse, upload: newUpload(r), shutdowns: &m.shutdowns}
	r = EnsureRequestID(w, r)
	if w.upload != nil {
		r.Body = w.upload
	}
	key, tier, err := m.Key(r)
	if contract.TellsKey(client.RequestID(r.Context()), key) { // the id is logged, and so must not have the key
		r.Header.Del(contract.HeaderRequestID)
		r = EnsureRequestID(w, r)
	}
	w.request = r
	defer w.restoreHeaders() // for a handler that writes nothing
	m.answer(w, r, next, key, tier, err)
	w.finish()
}

// answer asks the limiter about a request, sets the rate-limit headers, and has next serve the request or refuses it. key,
// tier and err are what Config.Key returned: with an error or an invalid key the request is refused without asking. answer
// blocks until next has returned and the request's leases are given up. The caller must call w.finish afterwards.
func (m *middleware) answer(w *response, r *http.Request, next http.Handler, key, tier string, err error) {
	if err == nil && (key == "" || len(key) > maxKey || !utf8.ValidString(key)) {
		err = contract.Error{Code: contract.InvalidAPIKey}
	}
	if err != nil {
		m.refuseKey(w, r, tier, err)
		return
	}

	run := m.Run != nil && m.Run(r)
	cost := uint32(1)
	if m.Cost != nil {
		cost = m.Cost(r)
	}
	a, err := m.askLimiter(r, key, tier, min(cost, maxCost), run)
	if cost > maxCost && (err == nil && !a.decided || errors.Is(err, client.ErrUndecided)) {
		a.allowed, a.reason, err = false, client.CostExceedsLimit, nil // no tier has such a limit
	}
	now := time.Now()
	h, limit := w.Header(), m.known.RateLimit(key, m.limit(tier), a.decision, now)
	if !a.allowed || !showsTighter(h, remainingField, resetField, limit, now) {
		limit.Set(h, now)
	}
	w.keepHeaders(m.showMeters(h, key, &a, now))
	switch {
	case err == nil && !a.decided && hasEnded(r.Context(), now):
		// The request's own deadline may have ended the call. If clients can choose that deadline, as by a header, they
		// must not get past a limiter whose client fails open.
		e, wait := Unavailable()
		refuse(w, e, wait)
	case err != nil:
		e, wait := Failure(err)
		if e.Code == contract.InternalError {
			m.warn(r, "limiter refused the call", withoutKey(err, key), "tier", tiersToLog(r, tier, a.further))
		}
		refuse(w, e, wait)
	case !a.allowed:
		e, wait := Denial(a.reason, a.retryAfter)
		refuse(w, contract.NameMeter(e, a.decision.DeniedBy), wait)
	case run || a.lease != nil:
		m.serveHolding(w, r, next, &a)
	default:
		next.ServeHTTP(w.forHandler(), r)
	}
}

// showsTighter reports whether the response headers h have the numbers of an outer middleware that has less left than limit,
// or as much with a later reset. remaining and reset are the names of the two headers. The result is false if the header
// remaining is missing or no number. now is the time from which limit.Reset counts.
func showsTighter(h http.Header, remaining, reset string, limit contract.RateLimit, now time.Time) bool {
	shown := h.Get(remaining)
	if shown == "" {
		return false
	}
	left, err := strconv.ParseUint(shown, 10, 32)
	until, _ := strconv.ParseInt(h.Get(reset), 10, 64)
	return err == nil && (uint32(left) < limit.Remaining || uint32(left) == limit.Remaining && until > limit.ResetUnix(now))
}

// hasEnded reports whether ctx has ended at now. It looks at the deadline too, as ctx ends a little later than calls
// with that deadline.
func hasEnded(ctx context.Context, now time.Time) bool {
	end, ok := ctx.Deadline()
	return ok && !now.Before(end) || ctx.Err() != nil
}

// An answer is the limiter's decision about a request or a run.
type answer struct {
	allowed    bool
	decided    bool // by the limiter, and not by its client's fail policy
	reason     client.Reason
	retryAfter time.Duration
	decision   client.Decision       // about the units; zero if there is none
	lease      *client.Lease         // of a run or reservation, or nil
	meters     client.Meters         // that the request named
	further    []client.CheckRequest // what Config.Also said about further keys
	held       []client.Grant        // the grant of each of these, if leases were asked for
}

// askLimiter asks for cost units of key, maxCost at most, and for a slot if run is set. tier is what Config.Key returned. It adds
// what Config.Meters, Config.Reserve and Config.Also say about r. A denial is no error. If the answer has a lease, the caller
// must give it up, as serveHolding does. askLimiter blocks as long as calls of the limiter may take.
func (m *middleware) askLimiter(r *http.Request, key, tier string, cost uint32, run bool) (answer, error) {
	own := client.CheckRequest{Key: key, Tier: tier, Cost: &cost, Meters: m.metersOf(r)}
	reserve := m.Reserve != nil && m.Reserve(r)
	if m.Also != nil {
		if also := m.Also(r); len(also) > 0 {
			return m.askAboutSeveral(r, own, also, run, reserve)
		}
	}
	if !run && !reserve {
		d, err := m.limiter.Check(r.Context(), own)
		return answer{allowed: d.Allowed, decided: d.Decided(), reason: d.Reason, retryAfter: d.RetryAfter, decision: d, meters: own.Meters}, err
	}
	g, err := m.limiter.Acquire(r.Context(), m.acquisition(own, m.runID(r, key), run))
	return answer{
		allowed: g.Granted, decided: g.Decided(), reason: g.Reason, retryAfter: g.RetryAfter, decision: g.Decision, lease: g.Lease,
		meters: own.Meters,
	}, err
}

// serveHolding has next serve a run or a request whose cost is reserved, of which a is the answer, an allowed one. It blocks
// until next has returned, and logs failures. The lease is nil if it passed without a decision. serveHolding settles the cost and
// gives up the lease when next calls Settle, returns or panics. That is before the end of a short response is sent: a client that
// then starts its next run finds the slot free.
func (m *middleware) serveHolding(w *response, r *http.Request, next http.Handler, a *answer) {
	s := &settlement{outer: r.Context(), reserved: a.meters}
	s.giveUp = func() {
		var e *client.Error
		switch err := a.giveUp(r.Context(), w.status, s); {
		case err == nil:
		case errors.Is(err, client.ErrNotSettled):
			m.warn(r, "the real cost does not count", err)
		case errors.As(err, &e) && e.Code == contract.Gone: // a worker has finished the run before its 202 was sent
		default:
			m.warn(r, "the lease of a run is not released yet, or its cost not settled: the run may count until its lease expires", err)
		}
	}
	defer s.end()
	ctx := context.WithValue(r.Context(), leaseContextKey{}, a.lease)
	next.ServeHTTP(w.forHandler(), r.WithContext(context.WithValue(ctx, settlementContextKey{}, s)))
}

// refuseKey answers a request without a valid key, and does not ask the limiter. err, which must not be nil, says why: the
// client gets the contract.Error in it. If it has none, the client gets invalid_api_key, and only the types of err are
// logged. The rate-limit headers show the limit that Config.Limits has for tier, with all of it remaining.
func (m *middleware) refuseKey(w *response, r *http.Request, tier string, err error) {
	e, ok := contractError(err)
	if !ok {
		e = contract.Error{Code: contract.InvalidAPIKey}
		m.warn(r, "Config.Key fails, which is answered with invalid_api_key", nil, "error_type", typesOf(err))
	} else if _, known := contract.Lookup(e.Code); !known {
		m.warn(r, "Config.Key returned a code that the contract does not have, which is answered with internal_error", nil, "code", e.Code)
	}
	limit := m.limit(tier)
	contract.RateLimit{Limit: limit, Remaining: limit}.Set(w.Header(), time.Now())
	refuse(w, e, 0)
}

// refuse writes the response for e, by Config.Refuse if there is one; if that writes nothing, the body is the contract's. The
// response must not have begun. Set the rate-limit headers before. refuse sets Retry-After to wait. If wait is 0 there is no such
// header, except for rate_limit_exceeded and service_unavailable: then it is 30 to 60 seconds.
func refuse(w *response, e contract.Error, wait time.Duration) {
	body, h := e.Body(), w.Header()
	e = contract.Error{Code: body.Error, Message: body.Message}
	if wait <= 0 && (e.Code == contract.RateLimitExceeded || e.Code == contract.ServiceUnavailable) {
		_, wait = Unavailable()
	}
	if wait > 0 {
		contract.SetRetryAfter(h, wait)
	}
	w.keepHeaders(nil)
	if w.write != nil {
		if e.Code == contract.InvalidAPIKey {
			contract.SetChallenge(h)
		}
		h.Set("Cache-Control", "no-store")
		w.implicit = e.Status()
		w.write(w.forHandler(), w.request, e)
	}
	if w.status == 0 {
		contract.WriteError(w, e)
	}
}

// limit returns the limit for the headers of a key about which no decision is known.
func (m *middleware) limit(tier string) uint32 {
	if n, ok := m.Limits[tier]; ok {
		return n
	}
	return m.Limits[""]
}

// failuresEvery is the least time between two log lines about the same kind of failure.
const failuresEvery = 10 * time.Second

// warn logs a failure of r, unless one of the same kind was logged less than 10 seconds ago: then it only counts it for the
// next line. The kind is message, which must be constant, with the gRPC code of err. err may be nil. attrs are as for
// slog.Logger.Warn. Neither may have an API key in it.
func (m *middleware) warn(r *http.Request, message string, err error, attrs ...any) {
	kind := message
	var e *client.Error
	if errors.As(err, &e) {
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

package client

import (
	"context"
	"time"

	"google.golang.org/grpc/metadata"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A CheckRequest asks whether a request may pass.
type CheckRequest struct {
	// Key whose limits apply, such as the API key of the caller: 1 to 256 bytes of UTF-8.
	Key string
	// Tier of the key: the name of a set of limits in the limiter's policy, up to 64 bytes. Empty: the policy's default
	// tier. If the limiter has a directory, a list of known keys, and the key is in it, the tier there counts instead.
	Tier string
	// Limits of the key, in place of Tier. They too count less than a tier in the directory.
	Limits Limits `json:",omitzero"`
	// Cost of the request, in units, up to 1,000,000,000: see [Cost]. nil: 1. Cost(0) is a peek: it is allowed if a
	// cost of 1 would be, and takes nothing. Beside Meters, Cost(0) leaves the tier's windows out: they neither count
	// nor deny the request.
	Cost *uint32
	// Meters are the units that the request takes of the key's meters, in the same step as Cost.
	Meters Meters `json:",omitzero"`
	// Explain asks for [Decision].Windows too. The client always sends such a check to the limiter, even if it was
	// just denied.
	Explain bool
}

// Cost returns a pointer to n units, for fields where nil has a meaning of its own.
func Cost(n uint32) *uint32 { return &n }

// validate returns an error if the key or the tier is too long or not UTF-8, or the meters are wrong, else nil. With
// an error r must not be sent. For other faults see refusal.
func (r *CheckRequest) validate() *Error {
	if e := checkText("/key", r.Key, maxText); e != nil {
		return e
	}
	if e := checkTier(r.Tier, r.Limits); e != nil || r.Meters.isNone() {
		return e
	}
	return r.Meters.validate()
}

// tier returns the text for the message's field tier.
func (r *CheckRequest) tier() string { return tierText(r.Tier, r.Limits) }

// proto returns the request as a message. Call validate first. The message has its own copy of Cost: a try may still
// send it when the call is over, and the caller may change Cost then.
func (r *CheckRequest) proto() *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{Key: r.Key, Tier: r.tier(), Cost: copyOf(r.Cost), Meters: r.Meters.proto(), Explain: r.Explain}
}

// copyOf returns a pointer to a copy of *p, or nil if p is nil.
func copyOf(p *uint32) *uint32 {
	if p == nil {
		return nil
	}
	return Cost(*p)
}

// Check asks for one decision, and counts the request if it is allowed. A denial is a decision, not an error.
//
// Check blocks until there is an answer, but not longer than the client's timeout, even if ctx has more time left.
// The timeout is 50 ms unless [WithTimeout] or [WithCallTimeout] sets another. If there is no answer in time, the
// client's [Policy] decides: the call fails with [ErrUndecided], or the request is allowed and the error is nil. The
// same applies if the deadline of ctx passes during the call. But if ctx is canceled before there is an answer, or if
// the deadline of ctx had passed before the call began, the Policy does not count: the call of a valid request then
// fails with ErrUndecided.
//
// The error is an *[Error]. If the error is not ErrUndecided (errors.Is), the request was wrong, or the limiter
// refuses this client (see [FailOpen]).
//
// Checks made at the same time share messages, also those with a request id. A check whose ctx has outgoing gRPC
// metadata is sent alone, which costs several times as much; a traceparent that is not sampled does not count. The
// comment of [Client] says when a check may be counted twice.
func (c *Client) Check(ctx context.Context, req CheckRequest) (d Decision, err error) {
	asked, settings := time.Now(), settingsOf(ctx)
	if e := req.validate(); e != nil {
		err = e
	} else if e := c.denials.find(&req, asked); e != nil && ctx.Err() == nil {
		err = c.checkDenied(ctx, settings, &req, asked, &d)
	} else {
		err = c.askLimiter(ctx, settings, &req, asked, deadline(ctx, asked, c.timeoutFor(settings)), &d)
	}
	if len(c.observers) > 0 {
		c.observers.checked(ctx, asked, &req, &d, err)
	}
	return d, err
}

// checkDenied decides req, for which c.denials.find has just returned a denial. It sets d to that denial, mostly
// without waiting, or asks the limiter again. If another caller is asking already, checkDenied may first wait for that
// answer, for 50 ms at most. asked is when Check was called, and s has the settings of ctx. The error is what Check returns: the
// fail policy is applied already. checkDenied blocks for the call's timeout at most, and itself wakes the callers that wait for
// its answer. The caller notifies the observers.
func (c *Client) checkDenied(ctx context.Context, s settings, req *CheckRequest, asked time.Time, d *Decision) (err error) {
	until := deadline(ctx, asked, c.timeoutFor(s))
	repeated, ok, probe := c.denials.repeatOrProbe(ctx, req, until)
	if ok {
		*d = repeated
		return nil
	}
	asked = time.Now() // a node's time to answer begins when it is asked, and not with the wait for another caller's answer
	err = c.askLimiter(ctx, s, req, asked, until, d)
	if probe != nil {
		c.denials.endProbe(probe, d, asked, time.Now())
	}
	return err
}

// askLimiter sets d to the limiter's decision about req, which validate must have accepted. It blocks until there is
// one, or until the call's deadline, which is the parameter until. If there is none by then, or the call fails, the
// fail policy counts: d allows the request and is undecided, or askLimiter returns the error. asked is the present
// time, and s has the settings of ctx. askLimiter also reports the outcome to c.outage and c.denials, so the caller must
// not. *d must be zero before. The caller notifies the observers.
//
// Hundreds of callers wait in here at a time, and continue faster if their stacks are still in the processor's caches. So
// this function and those that it calls on the way to a stream keep little on the stack.
func (c *Client) askLimiter(ctx context.Context, s settings, req *CheckRequest, asked, until time.Time, d *Decision) error {
	p, ok := c.idleCalls.Get().(*pendingCall)
	if !ok {
		p = &pendingCall{client: c, reports: make(chan *report, reportsBuffered)}
	}
	p.ctx, p.deadline = ctx, until
	p.partition = c.topology.Load().partition(req.Key)
	p.check, p.unary = streamCheck{*req, s.requestID}, needsOwnCall(ctx)
	if req.Cost != nil {
		p.cost = *req.Cost
		p.check.Cost = &p.cost
	}
	r, e := p.do(asked)
	if e == nil { // not in a try, after which the next older node would count the request too
		e = req.Meters.checkAnswer(&r.decision, r.decision.Allowed)
	}
	if e != nil {
		if e.RequestID == "" {
			e.RequestID = s.requestID // the node logs a check of a stream under it too
		}
		return c.failCheck(ctx, req, asked, e, d)
	}
	c.outage.noteDecided()
	*d = r.decision
	if p.idle {
		*p = pendingCall{client: c, reports: p.reports, waitingFor: p.waitingFor[:0]}
		c.idleCalls.Put(p)
	}
	c.denials.noteDecision(req, d, asked)
	return nil
}

// failCheck ends a check that was made at asked, with the caller's context ctx, and has failed with e. It returns the error
// for the caller, or nil if the fail policy lets the request pass: then it sets d.Allowed. It reports the failure to
// c.outage and c.denials, so the caller must not. e must not be nil, and *d must be zero. The caller passes the answer to
// the observers.
func (c *Client) failCheck(ctx context.Context, req *CheckRequest, asked time.Time, e *Error, d *Decision) error {
	if e.sent {
		c.denials.noteCounted(req.Key, asked) // the limiter may have counted the request
	}
	c.noteOutcome(ctx, asked, e)
	if undecided(e.GRPC) && hasMetadata(ctx) && !needsOwnCall(ctx) {
		ctx = metadata.NewOutgoingContext(ctx, nil) // a stream leaves it out, so it cannot be wrong
	}
	err := c.applyPolicy(ctx, asked, e, req.refusal())
	d.Allowed = err == nil
	return err
}

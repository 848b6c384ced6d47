package client

import (
	"context"
	"time"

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
	// Explain asks for [Decision].Windows too. If the call counts nothing, it is a read of usage, which the client
	// always sends to the limiter. Any other call is decided, and its denial repeated, as without Explain.
	Explain bool
	// Organization is the ID of the key's organization, up to 200 bytes. It is optional, and only for a key
	// that has no limits of its own. The client then shares remembered denials and the [Allowance] among the
	// organization's keys, so the ID must be right. Even the key's first call goes straight to the node that
	// counts for the organization. The nodes still determine the key's organization themselves.
	Organization string `json:",omitzero"`
	// Quota is only for sluice gateway, and nodes ignore it from other callers. It has the monthly limits that
	// the gateway's key lookup has returned, as in "requests=150000,tokens=9000000".
	Quota string `json:",omitzero"`
	// CustomersOnly is only for sluice gateway too. If the nodes' policy has customers and Key is no
	// customer's, the request is denied with [Decision].NotACustomer. Nodes of 0.6.0 ignore it.
	CustomersOnly bool `json:",omitzero"`
}

// Cost returns a pointer to n units, for fields where nil has a meaning of its own.
func Cost(n uint32) *uint32 { return new(n) }

// validate returns an error if the key, the tier or the organization is too long or not UTF-8, or the meters are wrong, else nil. With
// an error r must not be sent. For other faults see refusal.
func (r *CheckRequest) validate() *Error {
	if e := checkText("/key", r.Key, maxText); e != nil {
		return e
	}
	if e := checkText("/organization", r.Organization, maxOrganization); e != nil {
		return e
	}
	if e := checkText("/quota", r.Quota, maxQuota); e != nil {
		return e
	}
	if e := checkTier(r.Tier, r.Limits); e != nil || r.Meters.isNone() {
		return e
	}
	return r.Meters.validate()
}

// tier returns the text for the message's field tier.
func (r *CheckRequest) tier() string { return tierText(r.Tier, r.Limits) }

// countsNothing reports whether r is a peek, which takes no units of the tier or of a meter.
func (r *CheckRequest) countsNothing() bool {
	if unitsOf(r.Cost, 1) > 0 {
		return false
	}
	for _, units := range r.Meters.All() {
		if units > 0 {
			return false
		}
	}
	return true
}

// proto returns the request as a message. Call validate first. The message has its own copy of Cost: a try may still
// send it when the call is over, and the caller may change Cost then.
func (r *CheckRequest) proto(id idempotencyKey) *sluicev1.CheckRequest {
	return &sluicev1.CheckRequest{
		Key: r.Key, Tier: r.tier(), Cost: copyOf(r.Cost), Meters: r.Meters.proto(), Explain: r.Explain, Organization: r.Organization,
		Quota: quotaProto(r.Quota), IdempotencyKey: id.proto(), CustomersOnly: r.CustomersOnly,
	}
}

// copyOf returns a pointer to a copy of *p, or nil if p is nil.
func copyOf(p *uint32) *uint32 {
	if p == nil {
		return nil
	}
	return new(*p)
}

// Check asks for one decision, and counts the request if it is allowed. A denial is a decision, not an error.
//
// Check blocks until there is an answer, but not longer than the client's timeout, even if ctx has more time left.
// The timeout is 50 ms unless [WithTimeout] or [WithCallTimeout] sets another, and is extended in a busy process. For a
// slow cluster, see [DefaultTimeout]. If there is no answer in time, the client's [Policy] decides:
// the call fails with [ErrUndecided], or the request is allowed and
// the error is nil. The same applies if the deadline of ctx passes during the call. But if ctx is canceled before there
// is an answer, or if the deadline of ctx had passed before the call began, the Policy does not count: the call of a valid
// request then fails with ErrUndecided.
//
// The error is an *[Error]. If the error is not ErrUndecided (errors.Is), the request was wrong, or the limiter
// refuses this client (see [FailOpen]).
//
// If the nodes look keys up in your application, the first check of a key waits for that. When the
// timeout is too short for it, the check is denied with [LookupPending] under every Policy.
//
// Checks made at the same time share messages, also those with [WithRequestID]. A check is sent
// alone, which costs several times as much, if the outgoing gRPC metadata of ctx has a sampled
// traceparent or an x-request-id. The comment of [Client] says when a check is retried.
func (c *Client) Check(ctx context.Context, req CheckRequest) (d Decision, err error) {
	asked, settings := time.Now(), settingsOf(ctx)
	limit := c.decisionLimit(ctx, settings, asked)
	if e := req.validate(); e != nil {
		err = e
	} else if e := c.denials.find(&req, asked); e != nil && ctx.Err() == nil {
		err = c.checkDenied(ctx, settings, &req, &limit, &d)
	} else {
		err = c.askLimiter(ctx, settings, &req, asked, &limit, &d)
	}
	limit.stopWaiting()
	if len(c.observers) > 0 {
		c.observers.checked(ctx, asked, &req, &d, err)
	}
	return d, err
}

// checkDenied is as askLimiter for a request that was denied lately. Mostly it repeats that denial
// at once. If another caller is already asking again, it may first wait for that answer.
func (c *Client) checkDenied(ctx context.Context, s settings, req *CheckRequest, limit *timeLimit, d *Decision) error {
	denied, probe, now := awaitProbe(ctx, func(now time.Time) *denial { return c.denials.find(req, now) }, limit)
	if denied != nil {
		*d = denied.at(now)
		c.slowDown(ctx, limit, now)
		return nil
	}
	if probe != nil { // if every probe takes the last unit, only this cache denies the flood
		c.denials.noteDeniedKey(req, probe.decision.Reason)
	}
	err := c.askLimiter(ctx, s, req, now, limit, d)
	if probe != nil {
		c.denials.endProbe(probe, d, now, time.Now())
	}
	return err
}

// askLimiter sets d, which is zero, to the limiter's decision about a valid request, or else to what failCheck says. asked
// is the present time, and s has the settings of ctx. It updates c.outage and c.denials, but doesn't notify the observers.
//
// Hundreds of callers wait in here at a time, and continue faster if their stacks are still in the processor's caches. So
// this function and those that it calls on the way to a stream keep little on the stack.
func (c *Client) askLimiter(ctx context.Context, s settings, req *CheckRequest, asked time.Time, limit *timeLimit, d *Decision) error {
	t, e := c.queues.enter(ctx, req.Key, limit)
	if e != nil {
		return c.failCheck(ctx, req, asked, e, d)
	}
	sent := asked
	if t.waited {
		sent = time.Now()
		if denied := c.denials.find(req, sent); denied.isFresh(sent) {
			c.queues.giveBack(t)
			*d = denied.at(sent)
			return nil
		}
	}
	id := idempotencyKeyFor(req)
	lookingUp, e := c.sendCheck(ctx, s, req, id, sent, limit, d)
	if e == nil {
		c.outage.noteDecided()
		c.denials.noteDecision(req, d, sent) // before the turn ends, so that the next in the queue finds a denial
	}
	if e = c.queues.leave(t, limit.begun, e); e != nil {
		return c.failCheck(ctx, req, asked, e, d)
	}
	if lookingUp != nil { // after the turn, or calls could time out in the key's queue and fail open
		c.awaitLookup(ctx, lookingUp, req, id, limit, d)
	}
	return nil
}

// sendCheck sets d to a node's decision about req, or returns why there is none within limit. If req is
// denied with LookupPending and a second call could wait for longer, it also returns the node for awaitLookup.
func (c *Client) sendCheck(
	ctx context.Context, s settings, req *CheckRequest, id idempotencyKey, now time.Time, limit *timeLimit, d *Decision,
) (lookingUp *node, _ *Error) {
	p := c.newCall()
	c.budget.earn()
	p.ctx, p.limit, p.budgeted = ctx, *limit, true
	p.partition = c.topology.Load().partition(req.counted())
	p.check, p.unary = streamCheck{*req, s.requestID, id}, needsOwnCall(ctx)
	if req.Cost != nil {
		p.cost = *req.Cost
		p.check.Cost = &p.cost
	}
	r, e := p.do(now)
	if e != nil {
		if e.RequestID == "" {
			e.RequestID = s.requestID // the node logs a check of a stream under it too
		}
		return nil, e
	}
	*d = r.decision
	if r.route != nil {
		c.noteRoute(req.counted(), r.route)
	}
	if d.Reason == LookupPending && (r.streamed || limit.waitIfAlive(lookupWait)) {
		lookingUp = r.node
	}
	p.recycle()
	return lookingUp, nil
}

// failCheck ends a check that was made at asked and has failed with e. It sets d, which is zero, to a remembered denial or
// to what the fail policy allows, or returns the error for the caller.
func (c *Client) failCheck(ctx context.Context, req *CheckRequest, asked time.Time, e *Error, d *Decision) error {
	if e.sent {
		c.denials.noteCounted(req.counted(), asked) // the limiter may have counted the request
	}
	c.noteOutcome(ctx, asked, e)
	if err := c.unlessOutage(ctx, asked, e, req.refusal()); err != nil {
		return err
	}
	now := time.Now()
	closed := c.denials.failsClosed(req, e, now)
	if denial, ok := c.lastingDenial(req, Meters{}, e, now); ok {
		*d = denial
		c.denials.remember(req, d, now) // so that only one caller a second waits for the nodes
		return nil
	}
	if closed {
		return e
	}
	err := c.applyPolicy(ctx, req.counted(), unitsOf(req.Cost, 1) == 0 && req.Meters.isNone() || req.readsUsage(), e)
	d.Allowed = err == nil
	return err
}

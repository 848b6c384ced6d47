package rpc

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"time"

	"google.golang.org/grpc/mem"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
)

// A Cluster decides calls, each on the node that holds its key: this node or another. cluster.Node is one, and
// cluster.Alone for a node without others.
type Cluster interface {
	// Check decides a check at once, and counts it if it is allowed. The Exactness is Undecided, and nothing has changed, if
	// this node cannot decide now: pass the check to Ask then.
	Check(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) limiter.Decision
	// Explain is Check, and also returns the state of each window of the tier.
	Explain(k limiter.Key, tier *limiter.Tier, cost limiter.Cost, now limiter.Instant) (limiter.Decision, []limiter.WindowState)
	// CheckAll decides checks of several keys at once, and counts all of them or none. If the Exactness of the decisions is
	// Undecided, nothing has changed: pass the checks to AskAll then.
	CheckAll(checks []limiter.KeyCheck, now limiter.Instant) ([]limiter.KeyDecision, bool)
	// Ask returns the answers to calls, in their order. It blocks until all are answered: at the latest some 50 ms after
	// the last deadline, or after ctx has ended.
	Ask(ctx context.Context, calls []*peer.Call) []peer.Answer
	// AskAll is Ask for calls that are allowed together or not at all: checks or acquisitions, each for another key.
	AskAll(ctx context.Context, calls []*peer.Call) []peer.Answer
}

// check answers one CheckRequest.
func (s *service) check(c *call, in *checkRequest) (mem.Buffer, error) {
	var d limiter.Decision
	windows, wall, err := s.decideOne(c, in, &d)
	if err != nil {
		return nil, err
	}
	return mem.SliceBuffer(appendCheckResponse(make([]byte, 0, resultBytes), &d, windows, wallClock(wall.UnixNano()))), nil
}

// decideOne sets d to the decision of one CheckRequest. wall is the time of the decision.
func (s *service) decideOne(c *call, in *checkRequest, d *limiter.Decision) (windows []limiter.WindowState, wall time.Time, err error) {
	if err := c.expired(); err != nil {
		return nil, wall, err
	}
	p := c.prepare(&in.check, field{})
	return s.decidePrepared(c, &p, d)
}

// decidePrepared is decideOne for a check that is prepared.
func (s *service) decidePrepared(c *call, p *prepared, d *limiter.Decision) (windows []limiter.WindowState, wall time.Time, err error) {
	if p.err != nil {
		return nil, wall, p.err
	}
	wall = c.wall
	windows, decided := c.decide(p, c.now, d)
	switch {
	case !decided:
		call := p.call()
		call.Deadline, call.Trace = deadline(c.ctx, c.now), c.trace()
		a, err := s.ask(c.ctx, call)
		if err != nil {
			return nil, wall, err
		}
		c.answered(call, &a)
		*d, windows = a.Decision, a.Windows
		_, wall = s.clock()
	case !s.tellable(d.Permit):
		return nil, wall, late()
	}
	return windows, wall, nil
}

// prepared is a check that can be decided, unless err says what is wrong with it. It shares no memory with its request.
type prepared struct {
	key     limiter.Key       // zero if refused
	listed  [sha256.Size]byte // the key's hash in the policy's directory; zero if it is not there
	tier    *limiter.Tier     // nil if refused and without a tier
	cost    limiter.Cost
	explain bool           // the caller wants to see the windows
	refused limiter.Reason // why the policy refuses the key; ReasonNone if it does not
	err     error
}

// prepare validates a check, which is the part at of its request, finds its tier and hashes its key.
func (c *counting) prepare(of *check, at field) (p prepared) {
	p.cost, p.explain = 1, of.explain
	if p.tier, p.listed, p.refused, p.err = c.resolve(of.key, of.tier, at); p.err != nil {
		return p
	}
	if of.costed {
		if p.cost, p.err = costOf(of.cost, at, "cost"); p.err != nil {
			return p
		}
	}
	if p.refused == limiter.ReasonNone {
		p.key = policy.KeyOf(&c.hasher, of.key, of.tier)
	}
	return p
}

// resolve validates a key and the tier that its caller names, which may be "". It returns what the policy has for the key:
// the tier that counts, nil if a refused key has none; the key's hash in the directory, zero if it is not there; and why
// the policy refuses the key, ReasonNone if it does not. at is the part of the request that errors name.
func (c *counting) resolve(key, named string, at field) (tier *limiter.Tier, listed [sha256.Size]byte, refused limiter.Reason, err error) {
	if key == "" {
		at.name = "key"
		return nil, listed, 0, at.invalid("is required")
	}
	if len(key) > limiter.MaxKeyLen {
		at.name = "key"
		return nil, listed, 0, at.outOfRange(fmt.Sprintf("has %d bytes, must have 1 to %d", len(key), limiter.MaxKeyLen))
	}
	if c.id != "" && contract.TellsKey(c.id, key) {
		c.id = "" // the caller's request id must not be logged: the call gets one of our own
	}
	r, err := c.rules.policy.Resolve(key, named)
	if err != nil {
		c.noTier(named)
		return nil, listed, 0, unresolved(err, at)
	}
	c.rules.names.Note(key, &r)
	switch r.Status {
	case policy.Active:
		return r.Tier, r.SHA256, limiter.ReasonNone, nil
	case policy.Suspended:
		return r.Tier, r.SHA256, limiter.ReasonKeySuspended, nil
	case policy.Revoked:
		return r.Tier, r.SHA256, limiter.ReasonKeyRevoked, nil
	default:
		return r.Tier, r.SHA256, limiter.ReasonKeyUnknown, nil
	}
}

// unresolved returns the error for a caller whose tier the policy did not resolve because of err. at is the part of the request.
func unresolved(err error, at field) error {
	if errors.Is(err, policy.ErrUnknownOrganization) {
		at.name = "key"
		return at.invalid("is the name of no organization in the policy")
	}
	at.name = "tier"
	var limits *policy.CallLimitsError
	switch {
	case errors.Is(err, policy.ErrNoTier):
		return at.invalid("is required, as the policy has no default tier")
	case !errors.As(err, &limits):
		return at.invalid("no such tier")
	case limits.OutOfRange:
		return at.outOfRange(limits.Text)
	}
	return at.invalid(limits.Text)
}

// costOf validates the cost in the field name of the part at.
func costOf(cost uint32, at field, name string) (limiter.Cost, error) {
	if limiter.Cost(cost) > limiter.MaxCost {
		at.name = name
		return 0, at.outOfRange(fmt.Sprintf("is %d, must be from 0 to %d", cost, limiter.MaxCost))
	}
	return limiter.Cost(cost), nil
}

// decide decides a check without waiting, and counts, logs and traces it. It sets d, which may be returned to the caller
// until its Permit. decided is false, and nothing has happened, if another node decides or this one has to wait for others:
// then the Cluster is to be asked with p.call().
func (c *counting) decide(p *prepared, now limiter.Instant, d *limiter.Decision) (windows []limiter.WindowState, decided bool) {
	switch {
	case p.refused != limiter.ReasonNone:
		*d = p.refusal()
		c.countCheck(p.tier, p.key, &p.listed, p.cost, d, false)
		return nil, true
	case p.explain:
		*d, windows = c.cluster.Explain(p.key, p.tier, p.cost, now)
	default:
		*d = c.cluster.Check(p.key, p.tier, p.cost, now)
	}
	if d.Exactness == limiter.Undecided {
		return nil, false
	}
	c.shade(p.tier, p.key, d)
	c.countCheck(p.tier, p.key, &p.listed, p.cost, d, false)
	return windows, true
}

// refusal returns the decision for a key that the policy refuses.
func (p *prepared) refusal() limiter.Decision {
	return limiter.Decision{Reason: p.refused, Exactness: limiter.Exact, Limit: limitOf(p.tier), Permit: math.MaxInt64}
}

// call returns the check as a call for the Cluster, without deadline and trace.
func (p *prepared) call() *peer.Call {
	return &peer.Call{Kind: peer.Check, Key: p.key, Tier: p.tier.Ref(), Of: p.tier, Cost: uint32(p.cost), Explain: p.explain, Listed: p.listed}
}

// answered counts, logs and traces a check that was decided by asking the Cluster.
func (c *counting) answered(call *peer.Call, a *peer.Answer) {
	c.shade(call.Of, call.Key, &a.Decision)
	c.countCheck(call.Of, call.Key, &call.Listed, limiter.Cost(call.Cost), &a.Decision, a.Forwarded)
}

// ask returns the Cluster's answer to one call. It blocks until then. The error is for the caller: nothing was decided, or
// nobody knows what was.
func (s *service) ask(ctx context.Context, c *peer.Call) (peer.Answer, error) {
	a := s.cluster.Ask(ctx, []*peer.Call{c})[0]
	return a, s.answerError(a)
}

// answerError returns the error that a caller gets instead of a decision; nil if there is a decision. If nothing was decided, it has what this
// node knows of the cause.
func (s *service) answerError(a peer.Answer) error {
	switch {
	case a.Undecided:
		text := "no node decided within the deadline"
		if why := s.whyUndecided(); why != "" {
			text += "; the node that was asked says: " + why
		}
		return unavailable(text)
	case a.Unknown:
		return unavailable("the node that decides did not say what it decided")
	case a.Err == nil:
		return nil
	case errors.Is(a.Err, limiter.ErrConflict):
		return runConflict(field{name: "run_id"})
	case errors.Is(a.Err, limiter.ErrGone):
		return leaseGone()
	}
	return unavailable(a.Err.Error())
}

// How long a call waits for its decision.
const (
	defaultWait = 5 * time.Second // if its caller gave no deadline
	longestWait = time.Hour       // as nodes send each other no later deadline
)

// deadline returns until when a call with the context ctx is to be decided, by the node's clock.
func deadline(ctx context.Context, now limiter.Instant) limiter.Instant {
	return deadlineIn(timeLeft(ctx, defaultWait), now)
}

// deadlineIn returns until when to decide a call whose caller waits for so long. That is a little earlier than the caller gives up, so that it
// gets the answer, or the error with the cause.
func deadlineIn(wait time.Duration, now limiter.Instant) limiter.Instant {
	return now.Add(wait - min(wait/20, 50*time.Millisecond))
}

// timeLeft returns how long the caller still waits; otherwise is the answer if ctx has no deadline.
func timeLeft(ctx context.Context, otherwise time.Duration) time.Duration {
	if at, ok := ctx.Deadline(); ok {
		return min(time.Until(at), longestWait)
	}
	return otherwise
}

// tellable reports whether a decision with this Permit may still be returned to its caller.
func (s *service) tellable(permit limiter.Instant) bool {
	if permit == math.MaxInt64 { // without end: no other node decides
		return true
	}
	now, _ := s.clock()
	return now < permit
}

// late is the error for a decision that came after its Permit, when another node may have decided already.
func late() error { return unavailable("the node was paused while it decided") }

// read returns the time by both clocks.
func (s *service) read() (limiter.Instant, wallClock) {
	now, wall := s.clock()
	return now, wallClock(wall.UnixNano())
}

// limitOf returns the limit of a tier, 0 if that is nil.
func limitOf(t *limiter.Tier) uint32 {
	if t == nil {
		return 0
	}
	return t.Limit()
}

package rpc

import (
	"crypto/sha256"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/metrics"
	"github.com/overten/sluice/server/topkeys"
)

// counting counts a call, or one batch of a stream, and what was decided for it. One goroutine uses it at a time.
type counting struct {
	*service
	rules  *rules // of the policy when it began: it goes by them to its end
	method metrics.Method
	stripe metrics.Stripe
	now    limiter.Instant // when it began,
	wall   time.Time       // by both clocks
	span   Span            // nil: the call is not traced
	id     string          // the request id; "" if there is none yet
	asked  *check          // the check of a batch that is being decided, if it may have a request id of its own; else nil

	tier  *limiter.Tier // the one counted last, and
	of    ofTier        // its counters
	tally metrics.Tally
	quiet bool           // the caller logs denials itself
	top   topkeys.Picker // of denials
	busy  topkeys.Picker // of all requests

	parts    int        // checks of a batch, or leases of a renewal; 0: the call is a single request
	failures int        // of the parts
	failure  codes.Code // of the first part that failed
}

// begin begins to count a call. id is its request id, or "". The caller must call end.
func (s *service) begin(method metrics.Method, id string) counting {
	now, wall := s.clock()
	return counting{service: s, rules: s.rules.Load(), method: method, id: id, stripe: metrics.AnyStripe(), now: now, wall: wall}
}

// loggedID returns the request id under which the log has what becomes of the request that is being decided; "" if there is none. The
// id that came with a check of a batch is looked at only here, as few are logged.
func (c *counting) loggedID() string {
	if of := c.asked; of != nil && contract.ValidRequestID(of.requestID) && !contract.TellsKey(of.requestID, of.key) {
		return strings.Clone(of.requestID) // its memory is used again for other requests, with their keys, and a log may write later
	}
	return c.id
}

// seek returns the counters of a tier, and keeps them in c.of. tier is nil for keys that have none.
func (c *counting) seek(tier *limiter.Tier) ofTier {
	if c.of.counts == nil || tier != c.tier {
		c.tier, c.of = tier, c.rules.seek(tier)
	}
	return c.of
}

// countsOf returns the counts of a tier.
func (c *counting) countsOf(tier *limiter.Tier) *metrics.Tier { return c.seek(tier).counts }

// shade makes an allowance of what a shadow tier would have denied, and counts and logs that.
func (c *counting) shade(tier *limiter.Tier, key limiter.Key, d *limiter.Decision) {
	if denied := tier.Shade(d); denied != limiter.ReasonNone {
		c.countsOf(tier).Shadowed(c.stripe, metrics.ShadowedCheck, denied).Add(1)
		c.logShadow("check", tier, key, denied)
	}
}

// countCheck counts, logs and traces a check with the decision that its caller gets. tier is nil for a key that has none;
// listed is the key's hash in the directory, zero if it has none; forwarded says that another node decided.
func (c *counting) countCheck(tier *limiter.Tier, key limiter.Key, listed *[sha256.Size]byte, cost limiter.Cost, d *limiter.Decision, forwarded bool) {
	if d.Reason != limiter.ReasonNone {
		c.limited(tier, key, listed, d.Reason)
	}
	if n := c.busy.Pick(c.requests); n > 0 && cost > 0 {
		c.record(c.requests, tier, key, listed, n)
	}
	c.tally.Add(c.countsOf(tier).Checks(c.stripe, d))
	if !d.Allowed && !c.quiet && c.of.denials.due(d.Reason, c.now) {
		c.logDenial(&denial{reason: d.Reason, wait: d.RetryAfter, key: key.ID, listed: *listed})
	}
	if c.span != nil {
		c.span.Decided(outcomeOf(tier, cost, d, forwarded))
	}
}

// limited counts a denial for its key, if the key's own limits were the reason, so that operators see which keys are denied most. Only
// some denials are counted, each for several.
func (c *counting) limited(tier *limiter.Tier, key limiter.Key, listed *[sha256.Size]byte, why limiter.Reason) {
	switch why {
	case limiter.ReasonRateLimited, limiter.ReasonConcurrencyLimited, limiter.ReasonCostExceedsLimit:
		if denials := c.top.Pick(c.topKeys); denials > 0 {
			c.record(c.topKeys, tier, key, listed, denials)
		}
	}
}

// record adds n to the count of a key in s, unless the policy refuses the key: then it has no identity.
func (c *counting) record(s *topkeys.Sketch, tier *limiter.Tier, key limiter.Key, listed *[sha256.Size]byte, n uint32) {
	if key != (limiter.Key{}) {
		s.Add(&topkeys.Name{ID: key.ID, Partition: key.Partition, SHA256: *listed, TierRef: tier.Ref()}, policy.TierLabel(tier.Name()), n, c.wall)
	}
}

// granted counts an acquisition that was decided. If a shadow tier would have denied it, it removes the reason from the grant. listed
// is the key's hash in the directory, zero if it has none.
func (c *counting) granted(a *limiter.Acquisition, listed *[sha256.Size]byte, g *limiter.Grant) {
	if denied := g.Reason; g.Granted && denied != limiter.ReasonNone {
		g.Reason = limiter.ReasonNone
		c.countsOf(a.Tier).Shadowed(c.stripe, metrics.ShadowedAcquisition, denied).Add(1)
		c.logShadow("acquire", a.Tier, a.Key, denied)
	}
	if !g.Granted {
		c.limited(a.Tier, a.Key, listed, g.Reason)
	}
	if n := c.busy.Pick(c.requests); n > 0 {
		c.record(c.requests, a.Tier, a.Key, listed, n)
	}
	c.tally.Add(c.countsOf(a.Tier).Acquisitions(c.stripe, g.Reason, g.Exactness))
}

// failed counts a part of the call whose answer is an error.
func (c *counting) failed(err error) {
	code := status.Code(err)
	if c.failures == 0 {
		c.failure = code
	}
	c.failures++
	c.tally.Add(c.metrics.Part(c.stripe, c.method, code))
}

// end counts the call with its result, and with the same result all parts that have not failed, and ends its span.
func (c *counting) end(err error) {
	code := status.Code(err)
	if rest := c.parts - c.failures; rest > 0 {
		c.metrics.Part(c.stripe, c.method, code).Add(uint64(rest))
	}
	c.tally.Flush()
	if code == codes.OK {
		code = c.failure
	}
	now, _ := c.clock()
	c.metrics.Called(c.stripe, c.method, code, now.Sub(c.now))
	if c.span != nil {
		c.span.End(status.Code(err))
	}
}

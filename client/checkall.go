package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// An AllDecision is the answer to CheckAll.
type AllDecision struct {
	// Allowed says whether the requests of all keys may pass. If so their costs were counted, unless the limiter did not
	// decide. If not, nothing was counted for any key.
	Allowed bool
	// RetryAfter is how long until all requests would pass, if no others come: the longest wait of the keys that refuse.
	// 0 does not mean now: the requests were allowed, or no wait is known to help one of them.
	RetryAfter time.Duration
	// Each has one decision for each request, in their order. If Allowed is false, each says whether its own key would
	// have let the request pass. If a remembered denial stands in for the nodes, the other keys have the zero Decision.
	Each []Decision
}

// Decided reports whether the limiter decided this. If not, Allowed is what the fail policy says.
func (d AllDecision) Decided() bool { return slices.ContainsFunc(d.Each, Decision.Decided) }

// Tightest returns the decision that the client of an API should see, as in the headers of a response. If the requests
// were denied, that is the one of the key that refuses for longest. Otherwise it is the one of the key that has the
// fewest units left, and of several such keys the one that takes longest to have more. The limit of a shadow tier
// comes after all enforced limits, and a key without a limit on requests comes last. Each of its Meters is chosen in the
// same way, by itself, among all keys. WouldDeny is that of the first key that has one, and MaxBody is the smallest.
// Shadow says whether the numbers of the requests are a shadow tier's or, without such numbers, whether all tiers are shadows.
// Without any decision, as after an error, it returns the zero Decision.
func (d AllDecision) Tightest() Decision {
	tightest := tightestOf(d.Each)
	tightest.WouldDeny = nil
	for i := range d.Each {
		tightest.WouldDeny = cmp.Or(tightest.WouldDeny, d.Each[i].WouldDeny)
	}
	tightest.combine(len(d.Each), func(i int) *Decision { return &d.Each[i] })
	return tightest
}

// combine gives d, the tightest of n decisions, the Meters, MaxBody and Shadow that stand for all of them.
func (d *Decision) combine(n int, decision func(i int) *Decision) {
	var enforced, shadow map[string]MeterState
	for i := range n {
		one := decision(i)
		d.MaxBody = smallerMaxBody(d.MaxBody, one.MaxBody)
		if one.Shadow {
			shadow = addTighter(shadow, one.Meters)
		} else {
			enforced, d.Shadow = addTighter(enforced, one.Meters), d.Shadow && d.Limit > 0
		}
	}
	d.Meters = withShadowMeters(enforced, shadow)
}

// smallerMaxBody returns the stricter of two values of MaxBody, where 0 means no limit.
func smallerMaxBody(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// tightestOf returns the decision or grant that refuses for longest or, if all allow, has the fewest units left, and of those the
// latest reset. Of equal ones it returns the first, and the zero value if there are none.
func tightestOf[T interface{ standing() standing }](all []T) (tightest T) {
	for i, one := range all {
		if i == 0 || one.standing().isTighterThan(tightest.standing()) {
			tightest = one
		}
	}
	return tightest
}

// A standing is what decisions and grants are compared by, to find the one that the client of an API should see.
type standing struct {
	allowed, final bool
	retryAfter     time.Duration
	remaining      uint32
	reset          time.Duration
	shadow         bool
}

// isEnforced reports whether s has a limit that can deny requests.
func (s standing) isEnforced() bool { return s.remaining < noLimit && !s.shadow }

// isTighterThan reports whether s limits more than other. A denial is tighter than an allowance. Of two denials a final one
// is tighter, else the one with the longer wait. Of two allowances an enforced limit is tighter, else the one with
// fewer units left, else the one with the later reset. For equal ones the result is false.
func (s standing) isTighterThan(other standing) bool {
	switch {
	case s.allowed != other.allowed:
		return other.allowed
	case s.allowed && s.isEnforced() != other.isEnforced():
		return s.isEnforced()
	case s.allowed:
		return s.remaining < other.remaining || s.remaining == other.remaining && s.reset > other.reset
	case s.final != other.final:
		return s.final
	}
	return s.retryAfter > other.retryAfter
}

// standing returns what d is compared by.
func (d Decision) standing() standing {
	return standing{d.Allowed, d.Final(), d.RetryAfter, d.unitsLeft(), d.Reset, d.Shadow}
}

// CheckAll asks whether the requests of several keys may all pass, such as those of an API key and of a route.
// All of them are counted, or none is. There may be 1 to 8 requests, each for another key.
//
// It blocks as long as [Client.Check], and its errors are the same. If the limiter does not decide, the client's
// [Policy] does so for all keys together.
func (c *Client) CheckAll(ctx context.Context, reqs ...CheckRequest) (AllDecision, error) {
	asked := time.Now()
	d, err := c.checkAll(ctx, reqs, asked)
	if len(c.observers) > 0 {
		for i := range reqs {
			var one Decision
			if i < len(d.Each) {
				one = d.Each[i]
			}
			c.observers.checked(ctx, asked, &reqs[i], &one, err)
		}
	}
	return d, err
}

// checkAll does the work of CheckAll, and returns what CheckAll returns. It validates reqs, blocks for the call's timeout at
// most, and applies the fail policy itself. It does not notify the observers: CheckAll does. asked is the present time.
func (c *Client) checkAll(ctx context.Context, reqs []CheckRequest, asked time.Time) (AllDecision, error) {
	if e := firstInList("checks", reqs, (*CheckRequest).validate); e != nil {
		return AllDecision{}, e
	}
	keys := make([]namedKey, len(reqs))
	for i := range reqs {
		keys[i] = namedKeyOf(reqs[i].Key, reqs[i].Tier)
	}
	if e := checkTogether("checks", keys); e != nil {
		return AllDecision{}, e
	}
	g := &group{checks: reqs, takes: make([]taking, len(reqs)), refusal: firstInList("checks", reqs, (*CheckRequest).refusal)}
	g.repeatable = g.refusal == nil && (countsAny(reqs) || !slices.ContainsFunc(reqs, func(r CheckRequest) bool { return r.Explain }))
	answer, err := c.decideGroup(ctx, g, asked, func(r route) (AllGrant, *Error) { return c.sendCheckAll(ctx, r, reqs) })
	if err != nil {
		return AllDecision{}, err
	}
	d := AllDecision{Allowed: answer.Granted, RetryAfter: answer.RetryAfter, Each: make([]Decision, len(reqs))}
	for i := range d.Each {
		d.Each[i] = answer.Each[i].Decision
		d.Each[i].Allowed = answer.Each[i].Granted
	}
	return d, nil
}

func countsAny(reqs []CheckRequest) bool {
	return slices.ContainsFunc(reqs, func(r CheckRequest) bool { return !r.countsNothing() })
}

// sendCheckAll returns the nodes' decisions about reqs, as grants without leases.
func (c *Client) sendCheckAll(ctx context.Context, r route, reqs []CheckRequest) (AllGrant, *Error) {
	message := &sluicev1.CheckAllRequest{Checks: make([]*sluicev1.CheckRequest, len(reqs))}
	var id idempotencyKey // nodes need it in every check, so a peek next to a counted check gets it too
	if countsAny(reqs) {
		id = newIdempotencyKey()
	}
	for i := range reqs {
		message.Checks[i] = reqs[i].proto(id)
	}
	res, e := invoke(ctx, c, r, sluicev1.RateLimiterServiceClient.CheckAll, message)
	if e != nil {
		return AllGrant{}, e
	}
	if len(res.GetDecisions()) != len(reqs) {
		return AllGrant{}, errIncomplete("CheckAll")
	}
	answer := AllGrant{Granted: res.GetAllowed(), RetryAfter: millis(res.GetRetryAfterMs()), Each: make([]Grant, len(reqs))}
	for i := range reqs {
		c.noteRoute(reqs[i].counted(), res.GetDecisions()[i].Partition)
		answer.Each[i] = grantOf(readDecision(res.GetDecisions()[i]))
	}
	answer.extendWait()
	return answer, nil
}

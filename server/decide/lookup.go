package decide

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/internal/lookedup"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
	"github.com/overten/sluice/server/lookup"
)

// This file has what a call does about keys that only the application knows.
//
// resolve never blocks. It marks an item whose lookup is running as pending, and the call waits for
// all its lookups at once, when it no longer holds a turn. A key without an answer by then is denied.
// That is a decision and not an error, so that no caller takes it for an outage and fails open.

// A LookupWait says whether a call waits for the lookups of new keys.
type LookupWait uint8

// The choices for [Call.SetLookupWait].
const (
	// WaitForLookups is the default.
	WaitForLookups LookupWait = iota
	// SkipLookups treats a running lookup like one that has failed.
	SkipLookups
	// DeferLookups denies a key whose lookup is running, even if the policy would give it the default
	// tier, because the caller asks again with a call that waits.
	DeferLookups
)

// lookups is what a call knows about lookups.
type lookups struct {
	wait    LookupWait
	longest time.Duration // 0: only the deadline limits the wait
	pending map[lookup.Hash]*lookup.Pending

	callerKnown, callerLooksUp bool

	forProxy    bool // the call is a proxy's, about a customer's request
	seeksLeases bool // an item has seeksFallbackLease
}

// SetLookupWait says whether the call waits for lookups. Call it before the call decides.
func (c *Call) SetLookupWait(w LookupWait) { c.lookups.wait = w }

// LimitLookupWait keeps the call from waiting longer than d for lookups, whatever its deadline.
func (c *Call) LimitLookupWait(d time.Duration) { c.lookups.longest = d }

// callerLooksUp reports whether the caller has looked up its keys itself: see package lookedup.
func (c *Call) callerLooksUp() bool {
	if l := &c.lookups; !l.callerKnown {
		l.callerKnown, l.callerLooksUp = true, len(metadata.ValueFromIncomingContext(c.ctx, lookedup.Metadata)) > 0
	}
	return c.lookups.callerLooksUp
}

// isLookedUpByCaller reports whether the item's tier is the result of the caller's own lookup.
func (c *Call) isLookedUpByCaller(item *Item) bool { return item.Tier != "" && c.callerLooksUp() }

// lookUp sets the tier and the refusal of an item by the application's answer, or makes it pending.
// If organization is not nil, it gets that of the key.
func (c *Call) lookUp(it *resolved, item *Item, organization *policy.Organization) {
	it.lookedUp = true
	if c.isLookedUpByCaller(item) {
		c.useGatewayAccount(it, item)
		c.noteGatewayKey(it, item)
		return
	}
	var answer lookup.Answer
	pending := c.lookups.pending[it.listed] // so that the checks of a key stay in order if the answer arrives between them
	if pending == nil {
		answer, pending = c.service.Lookups.Get(c.rules.policy, item.Key, it.listed)
	}
	switch {
	case pending == nil:
		c.useAnswer(it, &answer, organization)
	case !c.deferLookup(it, it.listed, pending):
		answer = pending.Answer(c.rules.policy)
		c.useAnswer(it, &answer, organization)
	}
}

// noteGatewayKey tells the cache about a key that a gateway has looked up, so that operators can see
// its name.
func (c *Call) noteGatewayKey(it *resolved, item *Item) {
	if lookedup.IsAddress(item.Key) || lookedup.IsUnverifiedKey(item.Key) {
		return
	}
	c.service.Lookups.Note(c.rules.policy, item.Key, it.listed, func(cached lookup.Answer) bool {
		return cached.Status == policy.Active && cached.Tier.Ref() == it.tier.Ref() && cached.Tier.RenewsOn() == it.tier.RenewsOn() &&
			isSameQuota(cached.Tier.Quota(), item.Quota) && (item.Organization == "" || item.Organization == cached.Organization.Name)
	})
}

// deferLookup rejects an item for now, because its lookup is running. If the call waits for lookups, it
// makes the item pending. It returns false, and does nothing, if the call skips lookups.
func (c *Call) deferLookup(it *resolved, hash lookup.Hash, pending *lookup.Pending) bool {
	if c.lookups.wait == SkipLookups {
		return false
	}
	if it.refused = limiter.ReasonLookupPending; c.lookups.wait == WaitForLookups {
		if c.lookups.pending == nil {
			c.lookups.pending = make(map[lookup.Hash]*lookup.Pending)
		}
		it.pending, c.lookups.pending[hash] = pending, pending
	}
	return true
}

func (c *Call) useAnswer(it *resolved, a *lookup.Answer, organization *policy.Organization) {
	if it.unanswered = !a.Answered; it.unanswered {
		it.refused = limiter.ReasonLookupPending // unless fallBackIfUnverified lifts that
		return
	}
	c.useAccount(it, new(answeredAccount(a)), organization)
}

// decisionReserve is how long before its Deadline a call stops waiting for lookups, or a third of its
// time if that is less. The decision may need another node, and must still reach the caller.
const decisionReserve = 40 * time.Millisecond

// patienceMetadata is gRPC metadata with the milliseconds after which a caller may fail open or ask
// another node, although its deadline is later. The Python and Node.js clients send it.
const patienceMetadata = "x-sluice-patience-ms"

// patience returns how long after the call's beginning its caller needs a decision.
func (c *Call) patience() time.Duration {
	if c.request != nil {
		c.request.End(false) // a slow lookup is no sign of overload
	}
	total := c.Deadline().Sub(c.began)
	for _, value := range metadata.ValueFromIncomingContext(c.ctx, patienceMetadata) {
		if ms, err := strconv.ParseUint(value, 10, 32); err == nil {
			total = min(total, time.Duration(ms)*time.Millisecond)
		}
	}
	return total
}

// awaitLookups blocks until the lookups of all pending items are over, or the time for them is.
func (c *Call) awaitLookups() {
	total := c.patience()
	wait := total - min(total/3, decisionReserve)
	if c.lookups.longest > 0 {
		wait = min(wait, c.lookups.longest)
	}
	now, _ := c.service.Clock()
	lookup.Wait(c.ctx, wait-now.Sub(c.began), slices.Collect(maps.Values(c.lookups.pending))...)
	c.lookups.pending = nil
	c.now, c.wall = c.service.Clock() // units count from when they are admitted
}

// finishLookup completes a pending item with what is known of its key now. The error is for an
// organization that no node knows.
func (c *Call) finishLookup(it *resolved, organization *policy.Organization) error {
	answer := it.pending.Answer(c.rules.policy)
	it.pending = nil
	switch {
	case c.ctx.Err() != nil: // the caller has left, perhaps because another node has counted its request
	case !it.isOrganization:
		c.useAnswer(it, &answer, organization)
		c.fallBackIfUnverified(it)
	default:
		if err := c.useOrganizationAnswer(it, &answer); err != nil {
			return err
		}
	}
	if it.refused != limiter.ReasonNone {
		return nil
	}
	it.explainIfNeeded()
	if it.lease != nil {
		c.bindLease(it)
	}
	return nil
}

// hasPendingItems reports whether a deferred item waits for its lookup. An item that started a lookup
// may have turned out to be invalid.
func (c *Call) hasPendingItems() bool {
	return len(c.lookups.pending) > 0 && slices.ContainsFunc(c.deferred, func(d deferred) bool { return d.pending != nil })
}

// finishDeferredLookups waits for the deferred items that are pending or seek a fallback lease. It
// decides those that turn out to be rejected, and leaves the others in c.deferred.
func (c *Call) finishDeferredLookups(results []Result) {
	c.awaitLookups()
	rest := c.deferred[:0]
	for i := range c.deferred {
		d := &c.deferred[i]
		if d.pending != nil {
			if err := c.finishLookup(&d.resolved, nil); err != nil {
				results[d.place] = Result{Err: err}
				c.recordFailure(&Item{RequestID: d.requestID}, err)
				continue
			}
		}
		if c.rejoinFallbackLease(&d.resolved); d.refused == limiter.ReasonNone {
			rest = append(rest, *d)
			continue
		}
		d.refuse(&results[d.place])
		c.record(&d.resolved, &Item{RequestID: d.requestID}, &results[d.place], decidedBy{wall: c.wall})
	}
	c.deferred = rest
}

// lookedUpName returns the name that the application gives an item's key or organization, or "".
func (c *Call) lookedUpName(it *resolved) string {
	a := c.service.Lookups.Peek(it.listed)
	switch o := a.Organization; {
	case !it.isOrganization:
		return a.Name
	case o.DisplayName != "":
		return o.DisplayName
	default:
		return o.Name
	}
}

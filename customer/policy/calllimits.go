package policy

import (
	"hash/maphash"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
)

// CallLimitsLabel stands for all limits that calls bring, see [TierLabel].
const CallLimitsLabel = "(call)"

// TierLabel returns what metrics, logs and traces call the tier of that name: the name, but [CallLimitsLabel] for limits that a
// call brought, as there may be any number of them.
func TierLabel(name string) string {
	if IsCallLimits(name) {
		return CallLimitsLabel
	}
	return name
}

// CallLimits are the largest limits that calls may bring.
type CallLimits struct {
	Limit      uint32        // units of a window
	Per        time.Duration // period of a window
	Concurrent uint32        // runs at a time
}

// CallLimits returns what the policy's call_limits allow, and false if calls may not bring limits.
func (p *Policy) CallLimits() (most CallLimits, ok bool) {
	if p.callLimits == nil {
		return most, false
	}
	return *p.callLimits, true
}

// callLimits reads the field call_limits, and returns nil if f is absent. A bound that f leaves out is the engine's maximum. It
// also sets the policy's meterBounds. After a problem the result must not be used.
func (b *builder) callLimits(f field) *CallLimits {
	m, ok := b.Mapping(f, "limit", "per", "concurrent", "meters")
	if !ok {
		return nil
	}
	most := b.bound(m)
	c := &CallLimits{Limit: most.Limit, Per: most.Per, Concurrent: limiter.MaxConcurrent}
	b.policy.meterBounds = b.meterBounds(m.Get("meters"))
	if concurrent := m.Get("concurrent"); concurrent.Given() {
		c.Concurrent = b.concurrent(concurrent)
	}
	return c
}

// bound reads the fields limit and per of m as the largest window that a call may bring. A field that is absent gives the
// engine's maximum. After a problem the result must not be used.
func (b *builder) bound(m mapping) limiter.Window {
	most := limiter.Window{Limit: limiter.MaxLimit, Per: limiter.MaxPer}
	if limit := m.Get("limit"); limit.Given() {
		most.Limit = uint32(b.integer(limit, 1, limiter.MaxLimit))
	}
	if per := m.Get("per"); per.Given() {
		most.Per = b.period(per)
	}
	return most
}

// limitsOfCall returns the tier for a call that brings the limits text. The error, a *CallLimitsError, says why the text
// is none, or that the policy does not allow such limits.
func (p *Policy) limitsOfCall(text string) (*limiter.Tier, error) {
	most := p.callLimits
	if most == nil {
		return nil, badLimits("calls may not bring limits: the policy has no call_limits")
	}
	t, err := p.parsed.get(text, ParseCallLimits)
	switch {
	case err != nil:
		return nil, err
	case t.Concurrent() > most.Concurrent:
		return nil, limitsOutOfRange("the runs are %d, and the policy's call_limits allow up to %d", t.Concurrent(), most.Concurrent)
	}
	general := limiter.Window{Limit: most.Limit, Per: most.Per}
	if err := checkBound(t, general, "call_limits"); err != nil {
		return nil, err
	}
	if err := p.checkMetersOfCall(t, general); err != nil {
		return nil, err
	}
	return t, nil
}

// checkBound returns a *CallLimitsError if a window of t has a higher limit or a longer period than most. It does not look at the
// meters of t. field is what the error calls the policy's field that sets most, as "call_limits".
func checkBound(t *limiter.Tier, most limiter.Window, field string) error {
	switch {
	case t.LargestLimit() > most.Limit:
		return limitsOutOfRange("a limit is %d, and the policy's %s allow up to %d", t.LargestLimit(), field, most.Limit)
	case t.Longest() > most.Per:
		return limitsOutOfRange("a period is %s, and the policy's %s allow up to %s", limiter.FormatPeriod(t.Longest()), field, limiter.FormatPeriod(most.Per))
	}
	return nil
}

// parsedLimits has the tiers of limits that calls brought lately, so that a call pays for parsing only once in a while.
// It has a fixed number of places: a text may be in those of one set, and takes the place of another when all are taken.
// It is safe for concurrent use, and empty at first.
type parsedLimits struct {
	sets [parsedSets][parsedInSet]atomic.Pointer[parsedText]
	next atomic.Uint32 // the place in its set that the next new text takes
}

const (
	parsedSets  = 1024
	parsedInSet = 4
)

type parsedText struct {
	text string
	tier *limiter.Tier
}

// parsedSeed chooses the set of a text. Nobody can tell from outside which texts share one.
var parsedSeed = maphash.MakeSeed()

// get returns the tier for text, limits such as "=60/1m", from the cache, or else makes it with parse and caches it. The error
// is that of parse. It does not check what the policy allows, and keeps no reference to text.
func (c *parsedLimits) get(text string, parse func(string) (*limiter.Tier, error)) (*limiter.Tier, error) {
	set := &c.sets[maphash.String(parsedSeed, text)%parsedSets]
	for i := range set {
		if known := set[i].Load(); known != nil && known.text == text {
			return known.tier, nil
		}
	}
	return c.add(set, text, parse)
}

// add parses text, stores its tier in set, and returns the tier. set must be the one that text hashes to; another text may lose
// its place there. After an error of parse it stores nothing. It keeps no reference to text.
func (c *parsedLimits) add(set *[parsedInSet]atomic.Pointer[parsedText], text string, parse func(string) (*limiter.Tier, error)) (*limiter.Tier, error) {
	t, err := parse(text)
	if err != nil {
		return nil, err
	}
	known := &parsedText{t.Name(), t}
	if text != t.Name() {
		known.text = strings.Clone(text) // text may be the request's memory, which is used again
	}
	set[c.next.Add(1)%parsedInSet].Store(known)
	return t, nil
}

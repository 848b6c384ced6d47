package config

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// LongestRate is the longest period of a rate limit. A window with a longer one is a quota.
const LongestRate = time.Minute

// usualPreflights is how many preflights a minute stand in for a rate that is unlimited or unknown.
// Preflights need no key, so they always have a limit.
const usualPreflights = 6000

// PreflightLimits returns the limits for the preflights of one address. Each request of a page may need
// a preflight, so they allow as many in a second, and in a minute, as any caller may send requests. c
// must be valid.
func (c *Config) PreflightLimits() (*limiter.Tier, error) {
	var perSecond, perMinute uint32
	_, hasCallLimits := c.Policy.CallLimits()
	if c.Policy.BuiltIn() || hasCallLimits && c.Policy.KeyLookup() != nil {
		perSecond, perMinute = usualPreflights, usualPreflights
	}
	tiers := c.callersTiers()
	for _, t := range tiers {
		perSecond, perMinute = max(perSecond, mostRequests(t, time.Second)), max(perMinute, mostRequests(t, time.Minute))
	}
	spec := limiter.TierSpec{Name: "preflights", Windows: []limiter.Window{{Limit: perMinute, Per: time.Minute}}}
	if perSecond < perMinute {
		spec.Windows = slices.Insert(spec.Windows, 0, limiter.Window{Limit: perSecond, Per: time.Second})
	}
	spec.Shadow = !slices.ContainsFunc(tiers, func(t *limiter.Tier) bool { return !t.Shadow() })
	return limiter.NewTier(spec)
}

// callersTiers returns the tiers of all plans, listed keys and organizations, and that of addresses.
func (c *Config) callersTiers() []*limiter.Tier {
	a := newAudience(c)
	tiers := append(slices.Clone(a.plans), a.address)
	for _, who := range a.custom {
		tiers = append(tiers, who.own)
	}
	for o := range c.Policy.AllOrganizations() {
		tiers = append(tiers, o.Tier)
	}
	return tiers
}

// mostRequests returns how many requests t allows within span. Without a rate limit, that is usualPreflights
// at most.
func mostRequests(t *limiter.Tier, span time.Duration) uint32 {
	most, hasRate := float64(limiter.MaxLimit), false
	for _, w := range t.ShownWindows() {
		allowed, per := float64(w.Limit)*float64((span+w.Per-1)/w.Per), w.Per
		if kind := t.KindOf(w); kind.IsBucket() {
			per = kind.Refill.Per
			allowed = float64(w.Limit) + float64(kind.Refill.Units)*float64(span)/float64(per)
		}
		most, hasRate = min(most, allowed), hasRate || per <= LongestRate
	}
	if !hasRate {
		most = min(most, usualPreflights)
	}
	if t.Shadow() { // it denies nothing
		most = max(most, usualPreflights)
	}
	return uint32(most)
}

package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/client/admit/failopen"
	"github.com/overten/sluice/client/admit/keysource"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/contract"
)

// A request that gets 401, with a wrong key or with none, counts against its address's rate limit, and
// gets 429 instead once that is reached. It never counts against a quota.
//
// The nodes count a request in all windows of a tier or in none. They therefore count wrong keys only
// for an address that has nothing but rate limits. For other addresses, each gateway keeps a separate
// count with just the rate limits.
//
// The key is judged first, so a customer at the same address is never affected. For the same reason,
// an address over its limit still causes lookups: only the application can tell a wrong key from that
// of a customer who isn't cached. Package lookup caps that load.

// usualWrongKeyLimit applies to an address that has no rate limit.
var usualWrongKeyLimit = limiter.Window{Limit: 60, Per: time.Minute}

// rateLimitsOf returns a tier with the rate limits of tier, which is tier itself if that has nothing else.
func rateLimitsOf(tier *limiter.Tier) (*limiter.Tier, error) {
	kind := tier.Kind()
	isQuota := func(w limiter.Window) bool {
		if tier.KindOf(w).IsBucket() {
			return kind.Refill.Per > config.LongestRate
		}
		return w.IsCalendar() || w.Per > config.LongestRate
	}
	if len(tier.Windows()) > 0 && !slices.ContainsFunc(tier.Windows(), isQuota) {
		return tier, nil
	}
	windows := slices.DeleteFunc(slices.Clone(tier.Windows()), isQuota)
	if len(windows) == 0 {
		windows, kind = []limiter.Window{usualWrongKeyLimit}, limiter.Kind{}
	}
	return limiter.NewTier(limiter.TierSpec{Name: "wrong-keys", Windows: windows, Kind: kind, Shadow: tier.Shadow()})
}

// countWrongKey counts one wrong key from the address with this key. The decision is zero if the
// nodes should have made it and haven't.
func (r *rules) countWrongKey(ctx context.Context, nodes Limiter, address string) client.Decision {
	counter, tier := r.wrongKeys, r.anonymous.Local
	onNodes := !r.anonymous.OnlyLocal && !r.Policy.BuiltIn() // without the policy, any tier may have a quota
	if entry := route.AddressEntry(r.Policy, address, tier); entry.Known {
		if limits, err := rateLimitsOf(entry.Tier); err == nil {
			counter, tier = counter.using(limits), entry.Tier
		}
		onNodes = !r.anonymous.OnlyLocal && entry.Status == policy.Active && entry.Organization == nil
	}
	if counter.tier != tier {
		return counter.check(address, time.Now())
	}
	if onNodes {
		d, err := nodes.Check(failopen.WithRejected(ctx), client.CheckRequest{Key: address, Tier: r.anonymous.Named})
		if err == nil && (d.Allowed || d.Reason == client.RateLimited) {
			return d
		}
		if !rejectsAddress(d.Reason, err) {
			return client.Decision{}
		}
	}
	return r.addresses.using(tier).check(address, time.Now()) // with the address's other requests, as on the nodes
}

// awaitsChallenge reports whether the request may be the first half of basic authentication, in which
// a client sends its key only after a 401. Such a request isn't counted: with a 429 for its address,
// the client would never send the key.
func (q *inquiry) awaitsChallenge() bool {
	return q.caller.Anonymous && q.rejection != nil && q.rejection.Code == contract.InvalidAPIKey &&
		q.in.rules.KeyFrom.Has(keysource.BasicUser, keysource.BasicPassword) && q.in.http.Header.Get("Authorization") == ""
}

// hasWrongKey reports whether identify has rejected the request's key, or the lack of one.
func (q *inquiry) hasWrongKey() bool {
	return q.rejection != nil && q.rejection.Code == contract.InvalidAPIKey && !q.awaitsChallenge()
}

// isWrongKey reports whether v rejects the request's own key with 401.
func isWrongKey(v *admit.Verdict) bool {
	return v.Err == nil && v.Culprit == 0 && (v.Reason == client.KeyUnknown || v.Reason == client.KeyRevoked)
}

// limitWrongKey counts a request with a wrong key. It returns rejection, the verdict about that key,
// unless the address is over its limit.
func (q *inquiry) limitWrongKey(rejection admit.Verdict) admit.Verdict {
	if q.in.rules.LimitingOff {
		return rejection
	}
	d := q.in.rules.countWrongKey(q.in.http.Context(), q.in.gateway.limiter, q.in.addressKey())
	// A missing or malformed key has no limit of its own, so its 401 shows that of the address too.
	if d.Reason != client.RateLimited && !(q.caller.Anonymous && d.Allowed) {
		return rejection
	}
	q.caller.judgedByAddress, q.preflight = true, false
	q.result.asked, q.result.wouldDeny = false, d.WouldDeny
	return admit.Local(&admit.Request{}, d)
}

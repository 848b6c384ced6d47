package admin

import (
	"context"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
)

// A key's counts don't record its tier, because each request can name another one. But every node lists the keys of the
// last minute or two for ListLimited, with their tiers, and the functions in this file read those lists.

// A lastUse returns the tier and status of a key's latest request. The result is zero if no node remembers one, or if the
// policy no longer has that tier. LookUp says that the tier came from a lookup of SHA256. The first call queries all nodes.
type lastUse func() policy.Resolution

func (s *service) lastUseOf(ctx context.Context, n *names, of subject) lastUse {
	return sync.OnceValue(func() policy.Resolution {
		k, found := s.recent(ctx, of.key.ID.String())[of.key.ID]
		if !found {
			return policy.Resolution{}
		}
		if listed := n.policy.Listed(k.SHA256); listed.Known { // also for KEY/SCOPE, if the policy lists KEY
			listed.Tier = n.tierOf(k)
			// If a scope was counted in another tier than its key has, that tier replaces the key's plan.
			isScope := of.sha256 != k.SHA256
			if used, ok := n.policy.ByRef(k.TierRef); ok && isScope && listed.Tier != nil && used.Name() != listed.Tier.Name() {
				listed.Tier, listed.Organization, listed.OrganizationOnly = used, nil, false
			}
			return listed
		}
		if tier := n.policy.ByRefWithQuota(k.TierRef, k.Quota); tier != nil {
			return policy.Resolution{Tier: tier, Status: policy.Active, SHA256: k.SHA256, LookUp: n.looksUp() && k.SHA256 != lookup.Hash{}}
		}
		return policy.Resolution{}
	})
}

// tierKeeping returns a tier that explains the key's history, for when no node remembers its last request. A history is kept for
// the longest sliding window of the tiers that counted it. The result is guess unless only another tier has that window,
// with a limit that allows the history. If only a day or month still has units, the tier needs a calendar window.
func (n *names) tierKeeping(st peer.KeyStatus, guess *limiter.Tier) *limiter.Tier {
	state := st.State
	if guess == nil {
		return nil
	}
	if len(state.History) == 0 {
		inPeriod := st.Found && len(state.Leases) == 0 && state.Tombstones == 0 && state.Reserved == 0
		if i := slices.IndexFunc(n.policy.Tiers(), hasCalendarWindow); inPeriod && !hasCalendarWindow(guess) && i >= 0 {
			return n.policy.Tiers()[i]
		}
		return guess
	}
	if horizonOf(guess) == state.Horizon {
		return guess
	}
	var units uint64
	for _, e := range state.History {
		units += uint64(e.Units)
	}
	explains := func(w limiter.Window) bool { return w.Per == state.Horizon && uint64(w.Limit) >= units }
	for _, tier := range n.policy.Tiers() {
		if horizonOf(tier) == state.Horizon && (!tier.Kind().IsSliding() || slices.ContainsFunc(tier.Windows(), explains)) {
			return tier
		}
	}
	return guess
}

// horizonOf returns for how long the tier's windows need a history, or 0 if it has only calendar windows.
func horizonOf(tier *limiter.Tier) (longest time.Duration) {
	if !tier.Kind().IsSliding() {
		return tier.Retention()
	}
	for _, w := range tier.Windows() {
		if !w.IsCalendar() {
			longest = max(longest, w.Per.Truncate(time.Millisecond))
		}
	}
	return longest
}

// recent returns the latest record of each key whose identity begins with prefix. It reads the lists of both requests and
// denials, because a busy node samples requests and may have a key only among its denials. It blocks for memberTimeout at
// most, and ignores nodes that do not respond.
func (s *service) recent(ctx context.Context, prefix string) map[limiter.Identity]peer.LimitedKey {
	ctx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	var requests, denials map[string]peer.LimitedKeys
	var group sync.WaitGroup
	group.Go(func() { requests, _ = s.Cluster.Limited(ctx, peer.Requests, limitedOfNode) })
	group.Go(func() { denials, _ = s.Cluster.Limited(ctx, peer.Denials, limitedOfNode) })
	group.Wait()

	latest := make(map[limiter.Identity]peer.LimitedKey)
	keep := func(k peer.LimitedKey) {
		if other, found := latest[k.ID]; !found || k.Last < other.Last {
			latest[k.ID] = k
		}
	}
	for _, list := range requests {
		for k := range withPrefix(list, prefix) {
			keep(k)
		}
	}
	for node, list := range denials {
		for k := range withPrefix(list, prefix) {
			// A denial is a request too, so it can only be newer than all of them if the node samples requests.
			if _, found := latest[k.ID]; !found || requests[node].Sampled {
				keep(k)
			}
		}
	}
	return latest
}

// withPrefix yields the keys of list whose identity begins with prefix, each with the Ref of a tier and not of a meter. It
// skips keys without a tier.
func withPrefix(list peer.LimitedKeys, prefix string) iter.Seq[peer.LimitedKey] {
	return func(yield func(peer.LimitedKey) bool) {
		for _, k := range list.Keys {
			k.TierRef, _, _ = strings.Cut(k.TierRef, "#")
			if k.TierRef != "" && strings.HasPrefix(k.ID.String(), prefix) && !yield(k) {
				return
			}
		}
	}
}

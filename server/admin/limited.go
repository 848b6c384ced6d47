package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

const (
	defaultLimited = 20  // keys in a response if the request has no limit
	maxLimited     = 100 // keys in a response
	// limitedOfNode is how many keys each node is asked for. They are far more than a response has: gateways may spread
	// the calls of a key over all nodes, so a key with few denials on each may be among the first in the sum.
	limitedOfNode = 4096
	maxCompared   = 4096 // keys whose windows are looked at to find those nearest to their limit
)

// A ranked is a key with its count over all nodes.
type ranked struct {
	peer.LimitedKey
	fullest *limiter.WindowState // nil: not looked at
	meter   string               // that fullest is of, or that denied the key; "": none
	most    uint64               // the largest count of one node, which has told meter
}

// ListLimited returns the keys with the most denials or requests, summed over all nodes, or those nearest to their limit. The
// response names nodes that did not answer. A limit of 0 means defaultLimited, and one above maxLimited is an error. It blocks
// while it asks all nodes.
func (s *service) ListLimited(ctx context.Context, req *adminv1.ListLimitedRequest) (*adminv1.ListLimitedResponse, error) {
	n := int(req.GetLimit())
	if n > maxLimited {
		return nil, field("limit").OutOfRange("is %d, must be from 0 to %d", n, maxLimited)
	}
	by := peer.Requests
	switch req.GetBy() {
	case adminv1.Ranking_RANKING_UNSPECIFIED:
		by = peer.Denials
	case adminv1.Ranking_RANKING_REQUESTS, adminv1.Ranking_RANKING_USED:
	default:
		return nil, field("by").Invalid("is not supported by this version of Sluice")
	}
	gatherCtx, cancel := context.WithTimeout(ctx, timeoutFor(ctx))
	defer cancel()
	var wouldDeny gathered
	var both sync.WaitGroup
	if by == peer.Denials {
		both.Go(func() {
			wouldDeny.answers, wouldDeny.errs = s.Cluster.Limited(gatherCtx, peer.WouldDeny, limitedOfNode)
		})
	}
	answers, errs := s.Cluster.Limited(gatherCtx, by, limitedOfNode)
	both.Wait()
	resp := &adminv1.ListLimitedResponse{By: req.GetBy(), Unanswered: reasons(errs)}
	for _, of := range answers {
		resp.OverMs, resp.Sampled = max(resp.OverMs, floorMillis(of.Over)), resp.Sampled || of.Sampled
	}
	names, all := s.names.Load(), sumCounts(answers)
	if req.GetBy() == adminv1.Ranking_RANKING_USED {
		all = s.rankByUse(ctx, names, all[:min(maxCompared, len(all))], resp)
	}
	if err := ctx.Err(); err != nil {
		return nil, s.clusterError(err)
	}
	n = cmp.Or(n, defaultLimited)
	resp.Keys = s.limitedKeys(ctx, names, all[:min(n, len(all))], by)
	if by == peer.Denials {
		resp.WouldDeny = s.wouldDenyList(ctx, names, wouldDeny, errs, n)
	}
	return resp, nil
}

// gathered is what the nodes have counted by one measure, and the errors of the others, by their names.
type gathered struct {
	answers map[string]peer.LimitedKeys
	errs    map[string]error
}

// wouldDenyList returns the n keys with the most would-be denials. reported has the nodes that the
// response already names as missing.
func (s *service) wouldDenyList(ctx context.Context, names *names, from gathered, reported map[string]error, n int) *adminv1.WouldDenyList {
	missing := maps.Clone(from.errs)
	maps.DeleteFunc(missing, func(node string, _ error) bool { return reported[node] != nil })
	all := sumCounts(from.answers)
	n = min(n, len(all))
	return &adminv1.WouldDenyList{
		Keys: s.limitedKeys(ctx, names, all[:n], peer.WouldDeny), MoreKeys: uint32(len(all) - n), Unanswered: reasons(missing),
	}
}

// limitedKeys returns keys that were counted by this measure as messages, with their names.
func (s *service) limitedKeys(ctx context.Context, names *names, all []ranked, by peer.Measure) (keys []*adminv1.LimitedKey) {
	cached := s.cachedKeys(ctx, names, all)
	for _, k := range all {
		of := names.ofRanked(k.LimitedKey, cached)
		if of.lookedUp && policy.IsCallLimits(k.TierRef) { // they are the customer's plan, and not those of a call
			k.Tier = k.TierRef
		}
		key := &adminv1.LimitedKey{
			Identity: k.ID.String(), Sha256: of.digits(), Name: of.name, Organization: of.organization,
			Tier: k.Tier, Missing: k.Missing, SinceMs: floorMillis64(k.Since), Meter: k.meter,
		}
		switch by {
		case peer.Denials:
			key.Denials = k.Count
		case peer.Requests:
			key.Requests = k.Count
		case peer.WouldDeny:
			key.WouldDeny = k.Count
		}
		if w := k.fullest; w != nil {
			key.Window = windowProto(*w)
		}
		keys = append(keys, key)
	}
	return keys
}

// rankByUse asks the holders of keys how much each has used. It returns those that have used anything, the one with the largest
// share of a window first, and counts in resp how many it has compared. It blocks for about memberTimeout at most. Keys without
// an answer count in resp.Undecided, and keys without a tier or any limit are left out.
func (s *service) rankByUse(ctx context.Context, n *names, keys []ranked, resp *adminv1.ListLimitedResponse) (used []ranked) {
	var checks []limiter.KeyCheck
	starts := make([]int, len(keys)+1) // where the checks of each key begin
	for i, k := range keys {
		if tier := n.tierOf(k.LimitedKey); tier != nil {
			key := limiter.Key{Partition: k.Partition, ID: k.ID}
			if tier.ShownLimit() > 0 {
				checks = append(checks, limiter.KeyCheck{Key: key, Tier: tier})
			}
			for _, m := range tier.Meters() {
				checks = append(checks, limiter.KeyCheck{Key: key.Meter(m.MeterName()), Tier: m})
			}
		}
		starts[i+1] = len(checks)
	}
	all := s.Cluster.Peek(ctx, checks, timeoutFor(ctx))
	for i, k := range keys {
		switch windows := all[starts[i]:starts[i+1]]; {
		case len(windows) == 0:
		case len(windows[0]) == 0:
			resp.Undecided++
		default:
			resp.Compared++
			if k.noteFullest(checks[starts[i]:], windows); k.fullest != nil {
				used = append(used, k)
			}
		}
	}
	slices.SortStableFunc(used, func(a, b ranked) int { return compareShares(b.fullest, a.fullest) })
	return used
}

// noteFullest sets k.fullest to the window with the largest used share, and k.meter to that window's meter. If nothing is used,
// it changes nothing. windows[i] is the answer to checks[i]; checks may be longer.
func (k *ranked) noteFullest(checks []limiter.KeyCheck, windows [][]limiter.WindowState) {
	for i := range windows {
		for _, w := range windows[i] {
			if w.Used > 0 && !w.IsPlaceholder() && (k.fullest == nil || compareShares(&w, k.fullest) > 0) {
				k.fullest, k.meter = &w, checks[i].Tier.MeterName()
			}
		}
	}
}

// compareShares compares which share of its limit each window has used.
func compareShares(a, b *limiter.WindowState) int {
	return cmp.Compare(uint64(a.Used)*uint64(b.Limit), uint64(b.Used)*uint64(a.Limit))
}

// tierOf returns the tier of k, or nil if the policy has lost it since the key's last request.
func (n *names) tierOf(k peer.LimitedKey) *limiter.Tier {
	listed := n.policy.Listed(k.SHA256)
	if listed.Known && !n.looksUp() && !leavesTierToCall(&listed) {
		return listed.Tier
	}
	return cmp.Or(n.policy.ByRefWithQuota(k.TierRef, k.Quota), listed.Tier)
}

// sumCounts sums the counts of each key over all nodes, and returns the keys with the largest first. A node that does not list
// a key may still have counted up to Unseen for it, which counts as Missing. A key has the tier of the node that saw it
// last. answers is by the node's name, and is not changed.
func sumCounts(answers map[string]peer.LimitedKeys) []ranked {
	var unseen uint64 // sum of all nodes
	for _, of := range answers {
		unseen += of.Unseen
	}
	sum := make(map[limiter.Identity]ranked)
	for _, name := range slices.Sorted(maps.Keys(answers)) {
		of := answers[name]
		for _, k := range of.Keys {
			before, known := sum[k.ID]
			if !known {
				before.Missing = unseen
			}
			after := ranked{meter: before.meter, most: max(k.Count, before.most)}
			ref, meter, _ := strings.Cut(k.TierRef, "#") // a denial by a meter is noted with the meter's Ref
			if k.TierRef = ref; k.Count > before.most {
				after.meter = meter
			}
			if known && before.Last < k.Last {
				k.Tier, k.TierRef, k.SHA256, k.Last = before.Tier, before.TierRef, cmp.Or(before.SHA256, k.SHA256), before.Last
				k.Quota = before.Quota
			}
			k.SHA256 = cmp.Or(k.SHA256, before.SHA256) // a call that names only an organization has no hash to find its name by
			k.Count, k.Since = k.Count+before.Count, max(k.Since, before.Since)
			k.Missing += before.Missing - of.Unseen // this node lists the key: its own bound replaces Unseen
			after.LimitedKey = k
			sum[k.ID] = after
		}
	}
	return slices.SortedFunc(maps.Values(sum), func(a, b ranked) int {
		if c := cmp.Or(cmp.Compare(b.Count, a.Count), cmp.Compare(b.Since, a.Since)); c != 0 {
			return c
		}
		return cmp.Compare(a.ID.String(), b.ID.String())
	})
}

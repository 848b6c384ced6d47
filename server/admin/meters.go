package admin

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
)

// A meter is a record of its own, and nothing lists the meters of a key. So operators' calls look for each name that the key may have used.

// meterNames returns the sorted names of the meters that a key may have used: those of the policy, of tier, which may be nil, and
// of the limits that the key's recent calls have brought. For the last it may ask all nodes, which blocks.
func (n *names) meterNames(tier *limiter.Tier, last lastUse) []string {
	tiers := []*limiter.Tier{tier}
	if n.callsNameMeters() {
		tiers = append(tiers, last().Tier)
	}
	all := n.policy.Meters()
	for _, t := range tiers {
		if t == nil {
			continue
		}
		for _, m := range t.Meters() {
			all = append(all, m.MeterName())
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// callsNameMeters reports whether calls may bring meters whose names the policy does not have.
func (n *names) callsNameMeters() bool {
	_, allowed := n.policy.CallLimits()
	return allowed && n.policy.MeterBounds() == nil
}

// inspectMeters adds to resp the named meters that tier, which may be nil, has or of which something is counted for key. It also
// updates resp.Found and resp.Exactness. It asks the cluster for one meter after the other, and returns the cluster's first error
// as it is; resp is incomplete then.
func (s *service) inspectMeters(ctx context.Context, meters []string, key limiter.Key, tier *limiter.Tier, resp *adminv1.InspectResponse) error {
	for _, name := range meters {
		of := limiter.KeyCheck{Key: key.Meter(name)}
		if tier != nil {
			of.Tier = tier.Meter(name)
		}
		asked := of.Tier
		if resp.GetExactness() == adminv1.Exactness_EXACTNESS_UNSPECIFIED {
			asked = nil // the holder makes no decisions: don't wait for it again with each meter
		}
		st, err := s.Cluster.Inspect(ctx, of.Key, asked)
		if err != nil {
			return err
		}
		m := &adminv1.Meter{Name: name, Reserved: st.State.Reserved}
		if of.Tier != nil {
			if m.Windows, m.HistoryTruncated, err = s.fullWindows(ctx, of, st); err != nil {
				return err
			}
			resp.Exactness = max(resp.GetExactness(), adminv1.Exactness(st.Exactness))
		}
		if st.Found || of.Tier != nil {
			resp.Meters, resp.Found = append(resp.Meters, m), resp.GetFound() || st.Found
		}
	}
	return nil
}

// fullWindows returns the windows of a key or a meter, and whether they may count too little. of has its key and tier, which must
// not be nil, and st is what Inspect returned for it. If the history in st is cut short, as a day of tokens often is, it asks the
// holder for the sums, which blocks; truncated is true only if that fails.
func (s *service) fullWindows(ctx context.Context, of limiter.KeyCheck, st peer.KeyStatus) (windows []*adminv1.Window, truncated bool, err error) {
	if truncated = len(st.State.History) >= limiter.MaxInspected; truncated {
		peeked := s.Cluster.Peek(ctx, []limiter.KeyCheck{of}, timeoutFor(ctx))[0]
		isRead := len(peeked) > 0 || len(of.Tier.Windows()) == 0
		for _, w := range limiter.ShownStates(peeked) {
			windows = append(windows, windowProto(w))
		}
		if isRead {
			return windows, false, nil
		}
	}
	windows, err = s.windowsOf(ctx, of, st)
	return windows, truncated, err
}

// findByMeters looks for keys that have only used meters, and so have no record themselves. It returns the keys whose identity
// begins with prefix, in lower-case hex, and that have a record for a meter of the policy. If there are none and calls may bring
// other meters, it returns those with recent requests. It blocks while it asks all nodes, and ignores those that do not answer.
func (s *service) findByMeters(ctx context.Context, n *names, prefix string) map[limiter.Identity]subject {
	found := make(map[limiter.Identity]subject)
	if len(prefix) > len(limiter.Identity{}.String()) {
		return found
	}
	for _, name := range n.policy.Meters() {
		records, _ := s.find(ctx, n, peer.Query{Prefix: meterPrefix(prefix, name)})
		for _, r := range records {
			key := r.key.Meter(name) // the same step leads back
			found[key.ID] = n.of(key, r.sha256)
		}
	}
	if len(found) == 0 && n.callsNameMeters() {
		for _, k := range s.recent(ctx, prefix) {
			found[k.ID] = n.of(limiter.Key{Partition: k.Partition, ID: k.ID}, k.SHA256)
		}
	}
	return found
}

// meterPrefix returns how the identity of a meter begins if that of its key begins with prefix, which has up to 32 hex digits. It relies on
// Key.Meter, which changes each digit by itself.
func meterPrefix(prefix, meter string) string {
	digits := fmt.Sprintf("%s%032d", prefix, 0)
	hi, _ := strconv.ParseUint(digits[:16], 16, 64)
	lo, _ := strconv.ParseUint(digits[16:32], 16, 64)
	return limiter.Key{ID: limiter.IdentityOf(hi, lo)}.Meter(meter).ID.String()[:len(prefix)]
}

package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// AcceptCounts has all members accept the counts as they are: see [ownership.Machine.AcceptCounts].
// After an error that wraps peer.ErrCannotAccept, nothing is accepted. After another, a part may be.
//
// It asks each member only once. A second try would accept a failure that made the first one fail,
// before the operator knows of it.
func (n *Node) AcceptCounts(ctx context.Context) error {
	if err := n.checkLateDisks(ctx, peer.ErrCannotAccept); err != nil {
		return err
	}
	answers, errs := askMembers(n, func(name string) ([]limiter.PartitionID, error) { return n.transport.AcceptCounts(ctx, name) })
	if failed := slices.Sorted(maps.Keys(errs)); len(failed) > 0 {
		return fmt.Errorf("not all counts were accepted, because a member of the cluster is not responding: %w", errs[failed[0]])
	}
	accepted := slices.Concat(slices.Collect(maps.Values(answers))...)
	slices.Sort(accepted)
	if left := n.Partitions - len(slices.Compact(accepted)); left > 0 {
		return fmt.Errorf("the counts of %d partitions were not accepted, because they are moving between nodes or have no leader", left)
	}
	return nil
}

// acceptOwnCounts is this node's part of AcceptCounts. It also ends the node's reports of the losses so far.
func (n *Node) acceptOwnCounts() (accepted []limiter.PartitionID) {
	n.do(func(m *ownership.Machine, now limiter.Instant) {
		accepted = m.AcceptCounts(now)
		n.losses.acceptedLate = m.LateCounts()
		n.startAccepted.Store(true)
	})
	n.Log.Info("an operator accepted the counts", "partitions", len(accepted))
	return accepted
}

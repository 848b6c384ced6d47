package operator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// This file has the commands that depend on whether stored counts may still be merged.

// CanSetUsage asks all members whether counts may be set now. The error wraps peer.ErrAwaitsDisk if
// stored counts may still be merged. It waits for a few seconds for a member that is handing in its
// stored counts, or that isn't responding.
func (o *Operator) CanSetUsage(ctx context.Context) error {
	return o.checkLateDisks(ctx, peer.ErrAwaitsDisk)
}

// checkLateDisks is CanSetUsage with another error to wrap.
func (o *Operator) checkLateDisks(ctx context.Context, refusal error) (err error) {
	retryUntilDone(ctx, func(ctx context.Context) (done bool) {
		late, errs := askMembers(o, func(name string) (peer.LateDisks, error) { return o.Transport.LateDisks(ctx, name) })
		done, err = lateDisksError(late, errs, refusal)
		return done
	})
	return err
}

// lateDisksError returns the error of checkLateDisks for the members' responses, and false if that may
// soon change by itself.
func lateDisksError(late map[string]peer.LateDisks, errs map[string]error, refusal error) (final bool, err error) {
	var missing, offering []string
	for _, name := range slices.Sorted(maps.Keys(late)) {
		if missing = append(missing, late[name].Missing...); late[name].Offering {
			offering = append(offering, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(errs)) {
		err = fmt.Errorf("a member of the cluster is not responding: %w", errs[name])
	}
	slices.Sort(missing)
	missing = slices.Compact(missing)
	switch {
	case len(missing) > 0:
		isAbsent := func(name string) bool { _, ok := late[name]; return !ok }
		return slices.ContainsFunc(missing, isAbsent), fmt.Errorf("%w. The cluster is waiting for the disk of %s: start each such node, "+
			"or run sluice forget for it if it is gone for good", refusal, strings.Join(missing, ", "))
	case len(offering) > 0:
		return false, fmt.Errorf("%w. The disk of %s is still being merged: try again in a moment", refusal, strings.Join(offering, ", "))
	case len(late) == 0 && err == nil:
		return false, errors.New("this node has not joined the cluster yet")
	}
	return err == nil, err
}

// AwaitedDisks returns the sorted names of the nodes whose disks the cluster is waiting for. It leaves
// out the members that don't respond before ctx ends.
func (o *Operator) AwaitedDisks(ctx context.Context) (names []string) {
	all, _ := askMembers(o, func(name string) (peer.LateDisks, error) { return o.Transport.LateDisks(ctx, name) })
	for _, late := range all {
		names = append(names, late.Missing...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// AcceptCounts has all members accept the counts as they are: see [ownership.Machine.AcceptCounts].
// After an error that wraps peer.ErrCannotAccept, nothing is accepted. After another, a part may be.
//
// It asks each member only once. A second try would accept a failure that made the first one fail,
// before the operator knows of it.
func (o *Operator) AcceptCounts(ctx context.Context) error {
	if err := o.checkLateDisks(ctx, peer.ErrCannotAccept); err != nil {
		return err
	}
	answers, errs := askMembers(o, func(name string) ([]limiter.PartitionID, error) { return o.Transport.AcceptCounts(ctx, name) })
	if failed := slices.Sorted(maps.Keys(errs)); len(failed) > 0 {
		return fmt.Errorf("not all counts were accepted, because a member of the cluster is not responding: %w", errs[failed[0]])
	}
	accepted := slices.Concat(slices.Collect(maps.Values(answers))...)
	slices.Sort(accepted)
	if left := o.Partitions - len(slices.Compact(accepted)); left > 0 {
		return fmt.Errorf("the counts of %d partitions were not accepted, because they are moving between nodes or have no leader", left)
	}
	return nil
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

const (
	// usageWait is how long reading or setting usage takes at most. That covers a failover.
	usageWait = 5 * time.Second
	// holderWait is how long one request to a holder may take, so that the items of a holder that has
	// stopped responding can still go to its successor.
	holderWait = 2 * time.Second
)

// Usage returns the usage of up to peer.MaxUsageItems keys, in the order of queries. It changes
// nothing.
func (n *Node) Usage(ctx context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage] {
	return askHolders(ctx, n, queries, func(q limiter.UsageQuery) limiter.Key { return q.Key }, n.transport.ReadUsage)
}

// SetUsage replaces up to peer.MaxUsageItems counts, and returns the results in their order. An item
// without an error is on its holder and on the copies. One with an error may or may not be set, and
// can be repeated. If CanSetUsage fails, nothing is set, and all items get its error.
func (n *Node) SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange] {
	if err := n.CanSetUsage(ctx); err != nil {
		return peer.Failed[limiter.UsageChange](len(updates), err)
	}
	defer func() { n.denials.forgetAll(n.Clock()) }() // a meter's denials are remembered under its key
	return askHolders(ctx, n, updates, func(u limiter.UsageUpdate) limiter.Key { return u.Key }, n.transport.SetUsage)
}

// CanSetUsage asks all members whether counts may be set now. The error wraps peer.ErrAwaitsDisk if
// stored counts may still be merged. It waits for a few seconds for a member that is handing in its
// stored counts, or that isn't responding.
func (n *Node) CanSetUsage(ctx context.Context) error {
	return n.checkLateDisks(ctx, peer.ErrAwaitsDisk)
}

// checkLateDisks is CanSetUsage with another error to wrap.
func (n *Node) checkLateDisks(ctx context.Context, refusal error) (err error) {
	retryUntilDone(ctx, func(ctx context.Context) (done bool) {
		late, errs := askMembers(n, func(name string) (peer.LateDisks, error) { return n.transport.LateDisks(ctx, name) })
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

// askHolders sends each item to the holder of its key, to all holders at once, and returns the results
// in the order of items. It tries the items that have failed again for usageWait, so ask must be
// idempotent.
func askHolders[I, T any](ctx context.Context, n *Node, items []I, keyOf func(I) limiter.Key,
	ask func(ctx context.Context, holder string, items []I) []peer.Result[T],
) []peer.Result[T] {
	results := peer.Failed[T](len(items), limiter.ErrUndecided)
	retryUntilDone(ctx, func(ctx context.Context) bool {
		places := make(map[string][]int) // by holder
		for i, item := range items {
			if isWorthRetrying(results[i].Err) {
				holder := n.holderName(keyOf(item).Partition)
				places[holder] = append(places[holder], i)
			}
		}
		delete(places, "")
		var all sync.WaitGroup
		for holder, share := range places {
			all.Go(func() {
				some := make([]I, len(share))
				for j, i := range share {
					some[j] = items[i]
				}
				for j, r := range ask(ctx, holder, some) {
					results[share[j]] = r
				}
			})
		}
		all.Wait()
		return !slices.ContainsFunc(results, func(r peer.Result[T]) bool { return isWorthRetrying(r.Err) })
	})
	return results
}

func isWorthRetrying(err error) bool {
	return err != nil && !errors.Is(err, limiter.ErrTableFull)
}

// holderName returns the name of the node that holds p, or "" if none is known.
func (n *Node) holderName(p limiter.PartitionID) string {
	if r := n.route(p); !r.Held {
		return r.Holder
	}
	return n.Name
}

// retryUntilDone calls try until it returns true, ctx ends, or usageWait has passed. Each try has
// holderWait.
func retryUntilDone(ctx context.Context, try func(context.Context) (done bool)) {
	giveUp := time.After(usageWait)
	for delay := firstRetry; ; delay = min(2*delay, ownership.HeartbeatInterval) {
		limited, cancel := context.WithTimeout(ctx, holderWait)
		done := try(limited)
		if cancel(); done {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-giveUp:
			return
		case <-time.After(delay):
		}
	}
}

// ReadUsage implements peer.UsageHandler.
func (h *handler) ReadUsage(queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage] {
	n, results := (*Node)(h), peer.Failed[limiter.KeyUsage](len(queries), errNotHeld)
	for i, q := range queries {
		if n.mayServe(q.Key.Partition) {
			results[i].Value, results[i].Err = n.table.Usage(q, n.Clock())
		}
	}
	return results
}

// SetUsage implements peer.UsageHandler.
func (h *handler) SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange] {
	n, results := (*Node)(h), peer.Failed[limiter.UsageChange](len(updates), errNotHeld)
	var calls []*peer.Call // one for each count that was set
	var places []int
	began := n.Clock()
	for i, u := range updates {
		if !n.mayServe(u.Key.Partition) || ctx.Err() != nil {
			continue
		}
		if results[i].Value, results[i].Err = n.table.SetUsage(u, n.Clock()); results[i].Err == nil && !u.DryRun {
			calls, places = append(calls, &peer.Call{Key: u.Key, Deadline: began.Add(holderWait)}), append(places, i)
		}
	}
	if len(calls) == 0 {
		return results
	}
	answers := make([]peer.Answer, len(calls))
	n.awaitCopies(ctx, calls, answers, began)
	for j, i := range places {
		if answers[j].Unknown {
			results[i].Err = peer.ErrUnconfirmed
		}
	}
	return results
}

// mayServe reports whether p exists, and this node isn't rejecting all calls. The table checks the permit.
func (n *Node) mayServe(p limiter.PartitionID) bool {
	return int(p) < n.Partitions && !n.refusing.Load() && !n.pauses.refusing(n.Clock())
}

// LateDisks implements peer.UsageHandler.
func (h *handler) LateDisks() (late peer.LateDisks) {
	(*Node)(h).do(func(m *ownership.Machine, _ limiter.Instant) {
		_, late.Missing = m.IncompletePartitions()
		late.Offering = m.OffersHits()
	})
	return late
}

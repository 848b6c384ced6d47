package operator

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// askMembers calls ask for all members at once, and blocks until all calls have returned. It returns the answers, and for members
// without one the error, both by the member's name. This node is one of them. Before it has joined, both maps are empty.
func askMembers[T any](o *Operator, ask func(name string) (T, error)) (answers map[string]T, errs map[string]error) {
	answers, errs = make(map[string]T), make(map[string]error)
	var all sync.WaitGroup
	var mu sync.Mutex // guards answers and errs
	for _, m := range o.Membership.InView() {
		all.Go(func() {
			answer, err := ask(m.Name)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs[m.Name] = err
				return
			}
			answers[m.Name] = answer
		})
	}
	all.Wait()
	return answers, errs
}

// askHolders sends each item to the holder of its key, to all holders at once, and returns the results
// in the order of items. It tries the items that have failed again for usageWait, so ask must be
// idempotent.
func askHolders[I, T any](ctx context.Context, o *Operator, items []I, keyOf func(I) limiter.Key,
	ask func(ctx context.Context, holder string, items []I) []peer.Result[T],
) []peer.Result[T] {
	results := peer.Failed[T](len(items), limiter.ErrUndecided)
	retryUntilDone(ctx, func(ctx context.Context) bool {
		places := make(map[string][]int) // by holder
		for i, item := range items {
			if isWorthRetrying(results[i].Err) {
				holder := o.Holder(keyOf(item).Partition)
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

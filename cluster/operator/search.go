package operator

import (
	"context"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Limited asks every member for its top keys, ranked by the given measure. The results and the errors
// are indexed by the member's name.
func (o *Operator) Limited(ctx context.Context, by peer.Measure, most int) (answers map[string]peer.LimitedKeys, errs map[string]error) {
	return askMembers(o, func(name string) (peer.LimitedKeys, error) { return o.Transport.Limited(ctx, name, by, most) })
}

// Find asks all members for the keys that match q. It blocks and returns as Limited does.
func (o *Operator) Find(ctx context.Context, q peer.Query) (answers map[string][]peer.FoundKey, errs map[string]error) {
	return askMembers(o, func(name string) ([]peer.FoundKey, error) { return o.Transport.Find(ctx, name, q) })
}

// Peek returns the state of the windows of each key, in the order of checks, whose costs it ignores. It counts nothing. For a key
// that no node has decided within wait the result has no windows. It blocks for about wait at most. Each check must have a Tier.
// Meters are ignored.
func (o *Operator) Peek(ctx context.Context, checks []limiter.KeyCheck, wait time.Duration) [][]limiter.WindowState {
	calls := make([]*peer.Call, len(checks))
	deadline := o.Clock().Add(wait)
	for i, c := range checks {
		calls[i] = &peer.Call{Kind: peer.Check, Key: c.Key, Tier: c.Tier.Ref(), Of: c.Tier, Explain: true, Deadline: deadline}
	}
	windows := make([][]limiter.WindowState, len(checks))
	for i, a := range o.Ask(ctx, calls) {
		windows[i] = a.Windows
	}
	return windows
}

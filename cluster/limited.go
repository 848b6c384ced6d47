package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// askMembers calls ask for all members at once, and blocks until all calls have returned. It returns the answers, and for members
// without one the error, both by the member's name. This node is one of them. Before it has joined, both maps are empty.
func askMembers[T any](n *Node, ask func(name string) (T, error)) (answers map[string]T, errs map[string]error) {
	top, _ := n.Topology()
	answers, errs = make(map[string]T), make(map[string]error)
	var all sync.WaitGroup
	var mu sync.Mutex // guards answers and errs
	for _, m := range top.Members {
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

// Limited asks all members for the keys of which they counted most by this measure, at most most of each. It blocks until all have
// answered or ctx ends. It returns the answers, and for members without one the error, both by the member's name.
func (n *Node) Limited(ctx context.Context, by peer.Measure, most int) (answers map[string]peer.LimitedKeys, errs map[string]error) {
	return askMembers(n, func(name string) (peer.LimitedKeys, error) { return n.transport.Limited(ctx, name, by, most) })
}

// Limited returns up to most keys of which this node counted most by this measure.
// The result is empty if Config has no function for that measure.
func (h *handler) Limited(by peer.Measure, most int) peer.LimitedKeys {
	top := h.Config.Limited
	switch by {
	case peer.Requests:
		top = h.Requests
	case peer.WouldDeny:
		top = h.WouldDeny
	}
	if top == nil {
		return peer.LimitedKeys{}
	}
	return top(most)
}

// Find asks all members for the keys that match q. It blocks and returns as Limited does.
func (n *Node) Find(ctx context.Context, q peer.Query) (answers map[string][]peer.FoundKey, errs map[string]error) {
	return askMembers(n, func(name string) ([]peer.FoundKey, error) { return n.transport.Find(ctx, name, q) })
}

// Find returns the keys that Config.Find returns for q, and then up to peer.MaxFound keys of this node's table, copies too, whose
// identity begins with q.Prefix, unless that is "". A key may be there twice.
func (h *handler) Find(q peer.Query) (found []peer.FoundKey) {
	if h.Config.Find != nil {
		found = h.Config.Find(q)
	}
	if q.Prefix != "" && len(q.Prefix) <= len(limiter.Identity{}.String()) {
		for _, k := range h.table.Find(q.Prefix, peer.MaxFound) {
			found = append(found, peer.FoundKey{Key: k})
		}
	}
	return found
}

// Peek returns the state of the windows of each key, in the order of checks, whose costs it ignores. It counts nothing. For a key
// that no node has decided within wait the result has no windows. It blocks for about wait at most. Each check must have a Tier.
// Meters are ignored.
func (n *Node) Peek(ctx context.Context, checks []limiter.KeyCheck, wait time.Duration) [][]limiter.WindowState {
	calls := make([]*peer.Call, len(checks))
	deadline := n.Clock().Add(wait)
	for i, c := range checks {
		calls[i] = &peer.Call{Kind: peer.Check, Key: c.Key, Tier: c.Tier.Ref(), Of: c.Tier, Explain: true, Deadline: deadline}
	}
	windows := make([][]limiter.WindowState, len(checks))
	for i, a := range n.Ask(ctx, calls) {
		windows[i] = a.Windows
	}
	return windows
}

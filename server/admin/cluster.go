package admin

import (
	"context"
	"iter"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// A Cluster answers questions about all nodes, keys and leases, by asking the nodes that know. It is safe for
// concurrent use, and each method blocks until the answer is there or ctx ends.
//
// An error means that the node to ask is not known, or did not answer in time. The operator sees the error's text, and
// that a retry may help.
type Cluster interface {
	// Members asks all members for their status, this node included, and yields the answers in any order. For a member
	// that did not answer it yields an error, and a status with only the name, boot number, addresses and any slowness.
	Members(ctx context.Context) iter.Seq2[peer.NodeStatus, error]

	// Limited asks all members for the keys of which they counted most, at most limit keys of each member. It returns
	// the answers, and the errors of members that did not answer, both by the member's name.
	Limited(ctx context.Context, by peer.Measure, limit int) (answers map[string]peer.LimitedKeys, errs map[string]error)

	// Find asks all members for the keys that match q, and returns as Limited does.
	Find(ctx context.Context, q peer.Query) (answers map[string][]peer.FoundKey, errs map[string]error)

	// Peek returns the state of each key's windows, in the order of checks, and counts nothing. A key for which no node
	// answered within wait has no windows.
	Peek(ctx context.Context, checks []limiter.KeyCheck, wait time.Duration) [][]limiter.WindowState

	// Inspect returns what the holder of k knows of k. The result's Exactness is that of a decision for tier; tier is
	// nil if the key has none.
	Inspect(ctx context.Context, k limiter.Key, tier *limiter.Tier) (peer.KeyStatus, error)

	// Leases returns up to limit live leases in any order: those of k or, if k is nil, of all keys. more reports whether
	// there are others. Each lease is listed once, by the node that holds its key.
	Leases(ctx context.Context, k *limiter.Key, limit int) (leases []peer.LeaseStatus, more bool, err error)

	// Reset deletes the units that the holder of k has counted for it, and reports whether there were any. Leases stay.
	Reset(ctx context.Context, k limiter.Key) (found bool, err error)

	// Forget makes the member of the name at forget a former member. known reports whether that member has ever heard of
	// the name.
	Forget(ctx context.Context, at, former string) (known bool, err error)

	// AwaitedDisks returns the nodes whose disks the cluster is waiting for.
	AwaitedDisks(ctx context.Context) []string

	// AcceptCounts has all members accept their counts as correct.
	AcceptCounts(ctx context.Context) error

	// These read and replace the counts of calendar windows at their holders: see operator.Operator.
	Usage(ctx context.Context, queries []limiter.UsageQuery) []peer.Result[limiter.KeyUsage]
	CanSetUsage(ctx context.Context) error
	SetUsage(ctx context.Context, updates []limiter.UsageUpdate) []peer.Result[limiter.UsageChange]
}

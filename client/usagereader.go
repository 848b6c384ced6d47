package client

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A usageReader sends the requests of one call of Usage. It doesn't use the loop in call.go, because
// that loop updates the health of nodes, and a slow report must not change where checks go.
type usageReader struct {
	client  *Client
	timeout time.Duration // of each request, with all its tries
	last    *node         // served the previous request, so a silent node delays only one request
}

// read tries each node at most once. A response has one result for each organization of req.
func (r *usageReader) read(ctx context.Context, req *sluicev1.UsageRequest) (*sluicev1.UsageResponse, *Error) {
	end := time.Now().Add(r.timeout)
	if deadline, ok := ctx.Deadline(); ok {
		end = earlier(end, deadline)
	}
	timedOut := errNoAnswer(ctx, max(0, time.Until(end)))
	var (
		unreadable *sluicev1.UsageResponse // is returned unless another node does better
		failure    *Error
	)
	nodes := r.candidates()
	for i, n := range nodes {
		wait := time.Until(end)
		if wait <= 0 {
			break
		}
		if i < len(nodes)-1 {
			wait /= 2 // leaves time for the next node
		}
		res, e := askUsage(ctx, n, req, wait)
		switch {
		case e == nil && isUnreadable(res):
			unreadable = res
		case e == nil:
			r.last = n
			return res, nil
		case r.client.over.Load():
			return nil, e.closed()
		case ctx.Err() != nil:
			return nil, errNoAnswer(ctx, wait)
		case !undecided(e.GRPC) && e.GRPC != codes.Unimplemented:
			return nil, e
		case failure == nil || relevance(e) >= relevance(failure):
			failure = e
		}
	}
	if unreadable != nil {
		return unreadable, nil
	}
	return nil, cmp.Or(failure, timedOut)
}

// candidates returns all nodes, the most promising first. Equal nodes are in random order.
func (r *usageReader) candidates() []*node {
	nodes := slices.Clone(r.client.topology.Load().nodes)
	rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	rank := func(n *node) int {
		switch {
		case n.draining.Load():
			return 2*n.rank() + 1
		case n == r.last && !n.setAside.Load():
			return 0
		}
		return 2 * n.rank()
	}
	slices.SortStableFunc(nodes, func(a, b *node) int { return cmp.Compare(rank(a), rank(b)) })
	return nodes
}

// askUsage sends req to one node.
func askUsage(ctx context.Context, n *node, req *sluicev1.UsageRequest, wait time.Duration) (*sluicev1.UsageResponse, *Error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	method := func(_ sluicev1.RateLimiterServiceClient, ctx context.Context, req *sluicev1.UsageRequest, opts ...grpc.CallOption) (*sluicev1.UsageResponse, error) {
		return sluicev1.NewUsageServiceClient(n.conn).Usage(ctx, req, opts...)
	}
	res, e := send(ctx, n, method, req)
	switch {
	case e == nil && len(res.GetResults()) != len(req.GetOrganizations()):
		return nil, errIncomplete("Usage")
	case e == nil:
		return res, nil
	case e.GRPC == codes.DeadlineExceeded:
		e.Message = noAnswerText(wait)
	}
	return nil, e
}

// isUnreadable reports whether the node could read nothing for now, as when it is cut off from its cluster.
func isUnreadable(res *sluicev1.UsageResponse) bool {
	hasUsage := func(r *sluicev1.UsageResult) bool { return r.GetUsage() != nil }
	isUnavailable := func(r *sluicev1.UsageResult) bool { return codes.Code(r.GetError().GetCode()) == codes.Unavailable }
	return !slices.ContainsFunc(res.GetResults(), hasUsage) && slices.ContainsFunc(res.GetResults(), isUnavailable)
}

// relevance chooses which error to report when all nodes have failed. A node that is only busy makes
// a retry worthwhile, but an unreachable address must not hide that the other addresses have the wrong port.
func relevance(e *Error) int {
	switch {
	case !e.sent:
		return 0
	case e.GRPC == codes.Unimplemented:
		return 1
	}
	return 2
}

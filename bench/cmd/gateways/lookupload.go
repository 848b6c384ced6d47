package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/traffic"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// knownCustomers returns connections that together go through the active keys, again and again.
func (c *lookupCommand) knownCustomers(e *entrance, connections int) (*traffic.Pool, error) {
	keys := c.active
	if c.feed.on {
		keys -= c.spareKeys()
	}
	source := func() []byte { return bearer(e.path, application.Key(int(e.next.Add(1))%keys)) }
	return traffic.Connect(e.address, slices.Repeat([]traffic.Source{source}, connections))
}

// underLoad runs f while known customers use every gateway, and judges what they got. It returns
// how many of their requests passed with a decision.
func (c *lookupCommand) underLoad(ctx context.Context, f func() error) (passed int, err error) {
	pools, undecided := map[*entrance]*traffic.Pool{}, map[*entrance]int{}
	for _, e := range c.gateways {
		if undecided[e], err = e.gateway.Undecided(ctx); err != nil {
			return 0, err
		}
		if pools[e], err = c.knownCustomers(e, c.rate); err != nil {
			return 0, err
		}
		defer pools[e].Close()
	}
	load, stop := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		defer stop()
		done <- f()
	}()
	summaries := c.atEachGateway(func(e *entrance, s *summary) {
		for _, x := range pools[e].Pace(load, 24*time.Hour, patience) {
			s.add(reply{status: x.Status, counted: x.Counted}.outcome(), x.Took)
		}
	})
	if err := errors.Join(<-done, ctx.Err()); err != nil {
		return 0, err
	}
	for i, e := range c.gateways {
		s := &summaries[i]
		c.judge(s.only("200"), "%s, known customers (all must get 200): %v", e.name, s)
		total, err := e.gateway.Undecided(ctx)
		if err != nil {
			return 0, err
		}
		if total > undecided[e] {
			c.judge(false, "%s, uncounted by its own metric (must be 0): %d", e.name, total-undecided[e])
		}
		passed += s.outcomes["200"] - (total - undecided[e])
	}
	return passed, nil
}

// warmGateway puts all active keys into the cache of `sluice gateway`.
func (c *lookupCommand) warmGateway(ctx context.Context, e *entrance) error {
	pool, err := c.knownCustomers(e, 800)
	if err != nil {
		return err
	}
	defer pool.Close()
	for end := e.next.Load() + int64(c.active); e.next.Load() < end && ctx.Err() == nil; {
		pool.Flood(ctx, 2*time.Second, patience)
	}
	return ctx.Err()
}

// warmNodes puts all active keys into the cache of every node, unless they are still there.
func (c *lookupCommand) warmNodes(ctx context.Context) error {
	if time.Since(c.warmed) < 5*c.ttl { // so no key becomes idle in a part that takes 5 ttl
		return nil
	}
	c.warmed = time.Now()
	return forEach(c.stack.Nodes(), func(n *fleet.Node) error {
		_, err := c.countHits(ctx, n)
		return err
	})
}

func dialNode(n *fleet.Node) (*grpc.ClientConn, error) {
	return grpc.NewClient("passthrough:///"+n.Address(), grpc.WithTransportCredentials(insecure.NewCredentials()))
}

// peekBatch is how many keys a request from peeks has.
const peekBatch = 100

// peeks returns checks without cost for consecutive keys.
func peeks(first int) *sluicev1.CheckBatchRequest {
	request := new(sluicev1.CheckBatchRequest)
	for i := range peekBatch {
		request.Checks = append(request.Checks, &sluicev1.CheckRequest{Key: application.Key(first + i), Cost: new(uint32)})
	}
	return request
}

// countHits checks all active keys at a node without cost, and returns the sum of their counts. It
// spreads them over one ttl, so that the node has time to look up those that it hasn't cached.
func (c *lookupCommand) countHits(ctx context.Context, n *fleet.Node) (int, error) {
	conn, err := dialNode(n)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var next, hits, answered atomic.Int64
	batches := time.Duration(c.active / peekBatch)
	interval := c.ttl / batches
	every(ctx, interval, interval*batches, func() {
		request := peeks(int(next.Add(peekBatch)) - peekBatch)
		response, _ := sluicev1.NewRateLimiterServiceClient(conn).CheckBatch(ctx, request) // an error leaves keys unanswered
		for _, result := range response.GetResults() {
			if d := result.GetDecision(); d.GetAllowed() {
				answered.Add(1)
				hits.Add(int64(d.GetLimit() - d.GetRemaining()))
			}
		}
	})
	if int(answered.Load()) != c.active {
		return 0, fmt.Errorf("%s allowed only %d of %d active keys", n.Name, answered.Load(), c.active)
	}
	return int(hits.Load()), nil
}

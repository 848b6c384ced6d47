package main

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/traffic"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	// `sluice gateway` looks up the key of a request to fillPath, and then rejects it for its tier.
	// It calls no node, so the nodes get no counts, whose CPU time would be taken for that of lookups.
	fillPath  = "/fill"
	fillRoute = "routes: [{pattern: " + fillPath + ", tiers: [small], unlimited: true}]\n"

	// How many keys are in flight at a node and at the gateway. The application's delay makes filling
	// slow with fewer.
	fillWindow, fillConnections = 3000, 1500
	fillTimeout                 = 15 * time.Minute
)

// fillOnce makes every active key a key in use at each node and at `sluice gateway`. Before that it
// measures the idle processes, if a part needs that.
func (c *lookupCommand) fillOnce(ctx context.Context) (err error) {
	if !c.warmed.IsZero() {
		return nil
	}
	if c.parts.Has(cpuPart) {
		fmt.Printf("measuring the idle processes for %v (load average %s)\n", c.feed.quiet, loadAverage())
		if c.idle, err = c.measureQuiet(ctx); err != nil {
			return err
		}
	}
	fmt.Printf("filling the caches with %d keys\n", c.active)
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, fillTimeout)
	defer cancel()
	var fills []func() error
	for _, n := range c.stack.Nodes() {
		fills = append(fills, func() error { return c.fillNode(ctx, n) })
	}
	if e := c.sluiceGateway(); e != nil {
		fills = append(fills, func() error { return c.fillGateway(ctx, e) })
	}
	if err := forEach(fills, func(fill func() error) error { return fill() }); err != nil {
		return fmt.Errorf("filling the caches: %w", err)
	}
	c.warmed = time.Now()
	note("that took %.0f s", time.Since(began).Seconds())
	return nil
}

// fillNode checks every active key at a node without cost, until the node has allowed it.
func (c *lookupCommand) fillNode(ctx context.Context, n *fleet.Node) error {
	conn, err := dialNode(n)
	if err != nil {
		return err
	}
	defer conn.Close()
	client := sluicev1.NewRateLimiterServiceClient(conn)
	var next atomic.Int64
	take := func() int { return int(next.Add(peekBatch)) - peekBatch }
	_ = forEach(make([]struct{}, fillWindow/peekBatch), func(struct{}) error {
		for first := take(); first < c.active && ctx.Err() == nil; first = take() {
			for !allowsAll(ctx, client, peeks(first)) && ctx.Err() == nil {
				sleep(ctx, application.Delay)
			}
		}
		return nil
	})
	if ctx.Err() != nil {
		return fmt.Errorf("%s has not allowed all keys: %w", n.Name, ctx.Err())
	}
	return nil
}

func allowsAll(ctx context.Context, client sluicev1.RateLimiterServiceClient, request *sluicev1.CheckBatchRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	response, err := client.CheckBatch(ctx, request)
	for _, result := range response.GetResults() {
		if !result.GetDecision().GetAllowed() {
			return false
		}
	}
	return err == nil
}

// fillGateway sends every active key to `sluice gateway`, until the gateway has looked it up.
func (c *lookupCommand) fillGateway(ctx context.Context, e *entrance) error {
	request := func(key int) []byte { return bearer(fillPath, application.Key(key)) }
	return traffic.SendAll(ctx, e.address, fillConnections, c.active, request, http.StatusForbidden)
}

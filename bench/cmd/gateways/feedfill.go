package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/traffic"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	// `sluice gateway` looks up the key of a request to fillPath, and then rejects it for its tier.
	// So filling its cache leaves no counts in the nodes, whose upkeep would pass for that of lookups.
	fillPath  = "/fill"
	fillRoute = "routes: [{pattern: " + fillPath + ", tiers: [small]}]\n"

	// The number of keys in flight at each process. The application's delay makes filling slow with fewer.
	fillWindow  = 3000
	fillTimeout = 15 * time.Minute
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
	err = forEach(c.cacheOwners(), func(o cacheOwner) error {
		if i := slices.IndexFunc(c.stack.Nodes(), func(n *fleet.Node) bool { return n.Name == o.name }); i >= 0 {
			return c.fillNode(ctx, c.stack.Nodes()[i])
		}
		return c.fillGateway(ctx, o)
	})
	if err != nil {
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

// fillGateway sends the active keys to `sluice gateway`, again and again until it has cached all.
func (c *lookupCommand) fillGateway(ctx context.Context, o cacheOwner) error {
	var next atomic.Int64
	source := func() []byte { return bearer(fillPath, application.Key(int(next.Add(1))%c.active)) }
	pool, err := traffic.Connect(c.sluiceGateway().address, slices.Repeat([]traffic.Source{source}, fillWindow))
	if err != nil {
		return err
	}
	defer pool.Close()
	for {
		tally, _ := pool.Flood(ctx, 2*time.Second, patience)
		cached, err := o.cachedKeys(ctx)
		if cached >= c.active {
			return nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return fmt.Errorf("%s has not cached all keys, and its last responses were %v: %w", o.name, tally, err)
		}
	}
}

func (o cacheOwner) cachedKeys(ctx context.Context) (int, error) {
	keys, err := fleet.Metric(ctx, o.adminAddress, "sluice_key_lookup_cached_keys")
	return int(keys), err
}

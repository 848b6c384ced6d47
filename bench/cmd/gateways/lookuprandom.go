package main

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/traffic"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	randomRate  = 20_000 // keys a second over gRPC
	randomBatch = 200
	maxLookups  = 100 // requests a second from each process
)

// randomParts returns the floods of random keys.
func (c *lookupCommand) randomParts() []lookupPart {
	part := func(name string, flood func(context.Context) error) lookupPart {
		return lookupPart{"random-" + name, func(ctx context.Context) error { return c.playRandom(ctx, flood) }}
	}
	parts := []lookupPart{
		part("node", func(ctx context.Context) error { return c.floodNodes(ctx, c.stack.Nodes()[:1]) }),
		part("nodes", func(ctx context.Context) error { return c.floodNodes(ctx, c.stack.Nodes()) }),
	}
	for _, e := range c.gateways {
		parts = append(parts, part(e.name, func(ctx context.Context) error { return c.floodGateway(ctx, e) }))
	}
	return parts
}

// playRandom runs a flood next to known and new customers.
func (c *lookupCommand) playRandom(ctx context.Context, flood func(context.Context) error) error {
	began := time.Now()
	var signUps []summary
	var memory map[string][]int64
	_, err := c.underLoad(ctx, func() error {
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() { signUps = c.signUp(ctx, c.flood) })
		others.Go(func() { memory = c.sampleMemory(ctx) })
		return flood(ctx)
	})
	if err != nil {
		return err
	}
	c.judgeSignUps(signUps, "in the flood")
	for _, caller := range lookupCallers() {
		most := c.app.BusiestSecond(caller, began)
		c.judge(most <= maxLookups, "%s: %d lookups in its busiest second (at most %d); resident MB: %v", caller, most, maxLookups, memory[caller])
	}
	return nil
}

// sampleMemory returns the megabytes of each process that looks up keys, at the start of a flood
// and after each sixth of it.
func (c *lookupCommand) sampleMemory(ctx context.Context) map[string][]int64 {
	const samples = 7
	megabytes := map[string][]int64{}
	for i := range samples {
		if i > 0 {
			sleep(ctx, c.flood/(samples-1))
		}
		for _, o := range c.cacheOwners() {
			m, _ := process.ReadMemory(o.pid) // a process that has ended fails the run anyway
			megabytes[o.name] = append(megabytes[o.name], m.Resident/1e6)
		}
	}
	return megabytes
}

// floodNodes sends batches of random keys to the nodes in turn, at a fixed rate.
func (c *lookupCommand) floodNodes(ctx context.Context, nodes []*fleet.Node) error {
	var clients []sluicev1.RateLimiterServiceClient
	for _, n := range nodes {
		conn, err := dialNode(n)
		if err != nil {
			return err
		}
		defer conn.Close()
		clients = append(clients, sluicev1.NewRateLimiterServiceClient(conn))
	}
	var sent, allowed, unknown, pending atomic.Int64
	began := time.Now()
	every(ctx, time.Second*randomBatch/randomRate, c.flood, func() {
		request := new(sluicev1.CheckBatchRequest)
		for range randomBatch {
			request.Checks = append(request.Checks, &sluicev1.CheckRequest{Key: randomKey()})
		}
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		turn := int(sent.Add(randomBatch)/randomBatch) % len(clients)
		response, _ := clients[turn].CheckBatch(ctx, request) // an error leaves the keys without a decision
		for _, result := range response.GetResults() {
			switch d := result.GetDecision(); {
			case d.GetAllowed():
				allowed.Add(1)
			case d.GetReason() == sluicev1.Reason_REASON_KEY_UNKNOWN:
				unknown.Add(1)
			case d.GetReason() == sluicev1.Reason_REASON_LOOKUP_PENDING:
				pending.Add(1)
			}
		}
	})
	c.judge(allowed.Load() == 0, "%.0f random keys a second: %d allowed (must be 0), %d unknown, %d pending, %d without a decision",
		float64(sent.Load())/time.Since(began).Seconds(), allowed.Load(), unknown.Load(), pending.Load(),
		sent.Load()-allowed.Load()-unknown.Load()-pending.Load())
	return nil
}

// floodGateway sends as many random keys through a gateway as it takes.
func (c *lookupCommand) floodGateway(ctx context.Context, e *entrance) error {
	path := e.path + "random-" + e.name
	var sources []traffic.Source
	for range c.connections {
		sources = append(sources, randomKeys(path, math.MaxUint64, rand.Uint64()))
	}
	pool, err := traffic.Connect(e.address, sources)
	if err != nil {
		return err
	}
	defer pool.Close()
	tally, took := pool.Flood(ctx, c.flood, patience)
	reached, err := e.gateway.Reached(ctx)
	if err != nil {
		return fmt.Errorf("reading the API's counts: %w", err)
	}
	c.judge(reached[path] == 0, "%.0f random keys a second: %d reached the API (must be 0); %v", float64(tally.Total())/took.Seconds(), reached[path], tally)
	return nil
}

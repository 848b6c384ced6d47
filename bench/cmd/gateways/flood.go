package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

// floodCommand checks that a busy customer can neither get past its limit nor lock others out.
type floodCommand struct {
	options
	short    bool
	variants program.Selection
	clients  string

	stack *stack.Stack
}

func (c *floodCommand) parse(args []string, root, dir string) error {
	flags := c.flags("flood", root, dir, 3000)
	flags.BoolVar(&c.short, "short", false, "a short form for CI: variants are combined, and what a slow machine can explain is only reported")
	flags.Var(&c.variants, "variants", "`regexp` of the variants to run, such as 'busy|frozen'; default all")
	flags.Func("clients", "the `folder` in which the tests of clients/ were prepared, for express and fastapi", setPath(&c.clients))
	if err := c.parseFlags(flags, args); err != nil {
		return err
	}
	if len(c.trials()) == 0 {
		return errors.New("-only and -variants select nothing: bench/README.md lists the names")
	}
	if c.clients == "" && (c.only.Has(stack.Express.Name) || c.only.Has(stack.FastAPI.Name)) {
		return errors.New("express and fastapi need -clients, which make test-flood sets")
	}
	return nil
}

// trials returns the selected trials. Those that stop the nodes come last.
func (c *floodCommand) trials() (trials []trial) {
	variants := fullVariants
	if c.short {
		variants = shortVariants
	}
	for _, v := range variants {
		for _, s := range subjects {
			if c.variants.Has(v.name) && c.only.Has(s.Name) && v.isFor(s) {
				trials = append(trials, trial{s, v})
			}
		}
	}
	return trials
}

func (c *floodCommand) build(ctx context.Context) error {
	return c.buildSluice(ctx, "-pgo=off", "-trimpath")
}

func (c *floodCommand) run(ctx context.Context) (err error) {
	trials := c.trials()
	config := c.stackConfig(c.version(), floodPolicy(trials))
	config.Clients = c.clients
	if c.stack, err = stack.Start(ctx, config); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.stack.Close()) }()
	failed := 0
	for _, t := range trials {
		began := time.Now()
		o, err := c.play(ctx, t)
		if t.variant.nodes == oneFrozen {
			err = errors.Join(err, c.stack.ReplaceFrozenNode(ctx))
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !c.report(t, o, err, time.Since(began)) {
			failed++
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d floods failed", failed, len(trials))
	}
	return nil
}

// report prints the result of a trial, and reports whether it passed.
func (c *floodCommand) report(t trial, o outcome, err error, took time.Duration) bool {
	if err != nil {
		fmt.Printf("FAIL  %v: %v\n", t, err)
		return false
	}
	v := t.judge(o)
	if !c.short {
		v.broken, v.slow = append(v.broken, v.slow...), nil
	}
	status := "ok"
	if len(v.broken) > 0 {
		status = "FAIL"
	} else if len(v.slow) > 0 {
		status = "slow"
	}
	fmt.Printf("%-5s %v (%.1f s): %s\n", status, t, took.Seconds(), t.describe(o))
	for _, line := range v.broken {
		fmt.Printf("        %s\n", line)
	}
	for _, line := range v.slow {
		fmt.Printf("        %s, which a slow machine can explain\n", line)
	}
	return len(v.broken) == 0
}

// play starts the subject, floods it, and stops it.
func (c *floodCommand) play(ctx context.Context, t trial) (o outcome, err error) {
	stopped := t.variant.nodes == allStopped
	if !c.short {
		err = c.stack.StartNodes(ctx)
	} else if stopped { // to save time, the gateway starts when the nodes are already down
		err = c.stack.StopNodes()
	}
	if err != nil {
		return o, err
	}
	g, err := c.stack.Launch(t.subject.Target)
	if err != nil {
		return o, err
	}
	defer func() { err = errors.Join(err, g.Close(), c.stack.Crashed()) }()
	if !c.short || !stopped {
		if err := g.Await(ctx, stack.Decided); err != nil {
			return o, err
		}
	}
	if stopped {
		if err := c.beginOutage(ctx, t.subject, g); err != nil {
			return o, err
		}
	}
	return c.flood(ctx, t, g)
}

// beginOutage stops the nodes, and waits until the gateway treats a request as it promises.
func (c *floodCommand) beginOutage(ctx context.Context, s subject, g *stack.Gateway) error {
	if err := c.stack.StopNodes(); err != nil {
		return err
	}
	if s.outage == passNone {
		return g.Await(ctx, stack.Unavailable)
	}
	return g.Await(ctx, stack.Served)
}

const (
	quietRate = 5                // requests a second, over as many connections
	patience  = 10 * time.Second // how long a customer waits for a response

	// shortPatience is how long the short form waits for the flood's last responses. A gateway can
	// need several seconds to work off 3,000 requests.
	shortPatience = 1500 * time.Millisecond
)

// connectionsOf returns the size of a flood. It is smaller where more connections only cost time.
func (c *floodCommand) connectionsOf(t trial) int {
	switch {
	case t.variant.nodes == allStopped: // no overload is needed to go without a decision
		return min(c.connections, 128)
	case c.short && t.subject.oneThread:
		return min(c.connections, 1000)
	}
	return c.connections
}

func (c *floodCommand) flood(ctx context.Context, t trial, g *stack.Gateway) (o outcome, err error) {
	busyPool, err := traffic.Connect(stack.Address, t.sources(c.connectionsOf(t)))
	if err != nil {
		return o, err
	}
	defer busyPool.Close()
	quietPool, err := traffic.Connect(stack.Address, slices.Repeat([]traffic.Source{traffic.Repeat(bearer(t.path(quiet), t.key(quiet)))}, quietRate))
	if err != nil {
		return o, err
	}
	defer quietPool.Close()
	// Connections are accepted in order, so a response on a new one means that all of them are.
	// A flooded Node.js would leave the quiet customer's in the kernel's queue for many seconds.
	if err := g.Await(ctx, func(traffic.Response) bool { return true }); err != nil {
		return o, err
	}

	began, period := time.Now(), t.variant.period
	drain := patience
	if c.short {
		drain = shortPatience
	}
	var customers sync.WaitGroup
	customers.Go(func() { o.flood, _ = busyPool.Flood(ctx, period, drain) })
	customers.Go(func() { o.quiet = quietPool.Pace(ctx, period, patience) })
	if t.variant.nodes == oneFrozen {
		time.Sleep(period / 2)
		err = c.stack.WithFrozenNode(customers.Wait)
	}
	customers.Wait()
	if err != nil {
		return o, err
	}
	o.reached, err = g.Reached(ctx)
	o.took = time.Since(began)
	return o, err
}

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/markdown"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/stack"
	"github.com/overten/sluice/bench/internal/traffic"
)

// speedCommand measures the requests a second through each gateway, with and without the limiter.
type speedCommand struct {
	options
	before, beforeBinary string
	turns, latencyRate   int
	period, warmUp       time.Duration

	stack   *stack.Stack // nil: none runs
	running stack.Version
}

func (c *speedCommand) parse(args []string, root, dir string) error {
	flags := c.flags("speed", root, dir, 64)
	flags.Func("before", "also measure the binary and the gateway files of this `checkout`", setPath(&c.before))
	flags.Func("before-binary", "the `file` of sluice for -before; default: built from that checkout", setPath(&c.beforeBinary))
	flags.IntVar(&c.turns, "pairs", 6, "turns of each gateway")
	flags.IntVar(&c.latencyRate, "latency", 0, "also measure the latency, at this `rate` of requests a second")
	flags.DurationVar(&c.period, "for", 2*time.Second, "length of each measurement")
	flags.DurationVar(&c.warmUp, "warmup", 500*time.Millisecond, "length of the load before each measurement")
	switch err := c.parseFlags(flags, args); {
	case err != nil:
		return err
	case c.turns < 1 || c.period <= 0 || c.warmUp <= 0:
		return errors.New("-pairs, -for and -warmup must be positive")
	case c.latencyRate < 0:
		return errors.New("-latency must not be negative")
	case c.beforeBinary != "" && c.before == "":
		return errors.New("-before-binary needs -before, for the gateway files")
	case len(c.targets()) == 0:
		return errors.New("-only: the gateways are nginx, caddy, haproxy, traefik, envoy and sluice")
	}
	return nil
}

func (c *speedCommand) targets() []stack.Target {
	all := []stack.Target{stack.Nginx, stack.Caddy, stack.HAProxy, stack.Traefik, stack.Envoy, stack.Sluice}
	return slices.DeleteFunc(all, func(t stack.Target) bool { return !c.only.Has(t.Name) })
}

func (c *speedCommand) beforeVersion() stack.Version {
	v := stack.Version{Binary: c.beforeBinary, Files: filepath.Join(c.before, "deploy", "gateways")}
	if v.Binary == "" {
		v.Binary = filepath.Join(binaries(c.dir), "sluice-before")
	}
	return v
}

func (c *speedCommand) build(ctx context.Context) error {
	if c.before != "" && c.beforeBinary == "" {
		source := filepath.Join(binaries(c.dir), "source-before")
		if err := program.OldSource(ctx, c.root, c.before, source); err != nil {
			return fmt.Errorf("-before: %w", err)
		}
		if err := program.BuildSluice(ctx, source, c.beforeVersion().Binary, "-trimpath"); err != nil {
			return fmt.Errorf("-before: %w", err)
		}
	}
	return c.buildSluice(ctx, "-trimpath")
}

func (c *speedCommand) run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, c.stop()) }()
	var results []speedResult
	for _, target := range c.targets() {
		result := speedResult{gateway: target.Name}
		for nth := range c.turns {
			t, err := c.turn(ctx, target, nth)
			if err != nil {
				return fmt.Errorf("%s: %w", target.Name, err)
			}
			fmt.Fprintf(os.Stderr, "%s, turn %d: %v\n", target.Name, nth+1, t)
			result.turns = append(result.turns, t)
		}
		results = append(results, result)
	}
	markdown.Heading(ctx, os.Stdout, "gateways "+strings.Join(os.Args[3:], " "))
	writeSpeed(os.Stdout, results, c.before != "")
	if c.latencyRate > 0 {
		writeLatency(os.Stdout, results)
	}
	return nil
}

// turn measures everything about a gateway once. Every other turn has the opposite order, so that a
// machine that gets slower or faster favors nothing.
func (c *speedCommand) turn(ctx context.Context, target stack.Target, nth int) (t turn, err error) {
	steps := []func() error{
		func() error { return c.measurePlain(ctx, target, &t.plain) },
		func() error { return c.measureLimited(ctx, target, c.version(), &t.today) },
	}
	if c.before != "" {
		steps = append(steps, func() error { return c.measureLimited(ctx, target, c.beforeVersion(), &t.before) })
	}
	if nth%2 == 1 {
		slices.Reverse(steps)
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return t, err
		}
	}
	return t, nil
}

func (c *speedCommand) measurePlain(ctx context.Context, target stack.Target, result *sample) (err error) {
	if err := c.use(ctx, c.version()); err != nil {
		return err
	}
	g, err := c.stack.LaunchPlain(target)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Close()) }()
	if err := g.Await(ctx, stack.Served); err != nil {
		return err
	}
	if *result, err = c.measure(ctx, allowedTraffic, stack.Served); err != nil {
		return err
	}
	if result.checks > 0 {
		return errors.New("nodes got calls while the gateway ran without the limiter")
	}
	result.latency, err = c.measureLatency(ctx, stack.Served)
	return err
}

func (c *speedCommand) measureLimited(ctx context.Context, target stack.Target, v stack.Version, result *limited) (err error) {
	if err := c.use(ctx, v); err != nil {
		return err
	}
	g, err := c.stack.Launch(target)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, g.Close()) }()
	if err := g.Await(ctx, stack.Decided); err != nil {
		return err
	}
	if result.allowed, err = c.measure(ctx, allowedTraffic, stack.Decided); err != nil {
		return err
	}
	if result.allowed.latency, err = c.measureLatency(ctx, stack.Decided); err != nil {
		return err
	}
	result.denied, err = c.measure(ctx, deniedTraffic, denied)
	return err
}

const (
	allowedKeys = 1000 // enough to spread evenly over the nodes
	deniedKey   = keyPrefix + "denied"
)

// speedPolicy allows every key but deniedKey, which the first warm-up exhausts for the whole run.
var speedPolicy = `default_tier: pro
tiers:
  pro: {windows: [{limit: 999999999, per: 1s}]}
  free: {windows: [{limit: 1, per: 1d}]}
keys:
` + listed(deniedKey, "free")

func allowedTraffic(connection int) traffic.Source {
	return randomKeys("/api/allowed", allowedKeys, uint64(connection))
}

func deniedTraffic(int) traffic.Source { return traffic.Repeat(bearer("/api/denied", deniedKey)) }

func denied(r traffic.Response) bool { return r.Status == http.StatusTooManyRequests }

// measure warms up the gateway that runs, and measures how fast it gives the expected response.
func (c *speedCommand) measure(ctx context.Context, source func(connection int) traffic.Source, expected func(traffic.Response) bool) (sample, error) {
	pool, err := connect(c.connections, source)
	if err != nil {
		return sample{}, err
	}
	defer pool.Close()
	pool.Flood(ctx, c.warmUp, patience)
	from, err := c.stack.Checks(ctx)
	if err != nil {
		return sample{}, err
	}
	tally, took := pool.Flood(ctx, c.period, patience)
	to, err := c.stack.Checks(ctx)
	if err != nil {
		return sample{}, err
	}
	return newSample(tally, expected, took, to-from)
}

// use makes sure that the nodes are of version v.
func (c *speedCommand) use(ctx context.Context, v stack.Version) (err error) {
	if c.stack != nil && c.running == v {
		return nil
	}
	if err := c.stop(); err != nil {
		return err
	}
	c.running = v
	c.stack, err = stack.Start(ctx, c.stackConfig(v, speedPolicy))
	return err
}

func (c *speedCommand) stop() error {
	s := c.stack
	if c.stack = nil; s == nil {
		return nil
	}
	return s.Close()
}

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/bench/internal/application"
	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/stack"
)

// lookupCommand measures key lookups through gateways that run side by side.
type lookupCommand struct {
	options
	scoreboard
	parts              program.Selection
	rate               int // of known customers, for each gateway
	active             int // keys of known customers, from the start of the database
	ttl, outage, flood time.Duration
	feed               feedOptions

	app      *application.Application
	stack    *stack.Stack
	gateways []*entrance
	handed   atomic.Int64     // how many keys unusedKey has returned
	spared   int              // the same for spareKey
	idle     map[string]usage // with -feed: of each process, before its cache was filled
	warmed   time.Time        // when the nodes last got all active keys
}

// An entrance is a gateway, or the HTTP port of a node.
type entrance struct {
	name, address string
	path          string         // that is limited
	gateway       *stack.Gateway // nil for a node
	next          atomic.Int64   // the position of known customers in the active keys
}

// The limits of the tiers in lookupPolicy. Their window outlasts a run, so no hit expires.
const (
	smallLimit = 10
	basicLimit = 10_000
	proLimit   = 20_000
)

func (c *lookupCommand) lookupPolicy() string {
	var policy strings.Builder
	policy.WriteString("default_tier: small\ntiers:\n")
	for name, limit := range map[string]int{"small": smallLimit, "basic": basicLimit, "pro": proLimit, "company": 1_000_000} {
		fmt.Fprintf(&policy, "  %s: {windows: [{limit: %d, per: 1h}]}\n", name, limit)
	}
	fmt.Fprintf(&policy, "key_lookup: {url: %q, token_file: %s, prefixes: [%s], ttl: %.0fs", application.URL, fleet.TokenFile, keyPrefix, c.ttl.Seconds())
	if c.feed.on {
		fmt.Fprintf(&policy, ", changes_url: %q", application.ChangesURL)
	}
	return policy.String() + "}\nkeys:\n" + listed(probeKey, "company")
}

func (c *lookupCommand) parse(args []string, root, dir string) error {
	flags := c.flags("lookup", root, dir, 1000)
	flags.Var(&c.parts, "parts", "`regexp` of the parts to run, such as 'new|restart'; default all")
	flags.IntVar(&c.rate, "rate", 100, "requests a second of known customers, through each gateway")
	flags.IntVar(&c.active, "active", 100_000, "keys of known customers; with -feed the default is a million")
	flags.DurationVar(&c.ttl, "ttl", 30*time.Second, "the ttl of key_lookup; with -feed the default is 1h")
	flags.DurationVar(&c.outage, "outage", 5*time.Minute, "how long the application is down")
	flags.DurationVar(&c.flood, "flood", time.Minute, "how long each flood of random keys lasts")
	c.feed.define(flags)
	if err := c.parseFlags(flags, args); err != nil {
		return err
	}
	if c.rate < 1 || min(c.ttl, c.outage, c.flood) < time.Second {
		return errors.New("-rate must be positive, and -ttl, -outage and -flood at least 1s")
	}
	if !c.only.Has(stack.Nginx.Name) && !c.only.Has(stack.Envoy.Name) && !c.only.Has(stack.Sluice.Name) {
		return errors.New("-only selects nothing: name nginx, envoy or sluice")
	}
	if c.feed.on {
		return c.finishFeedFlags(flags)
	}
	return c.checkActive(peekBatch, application.Keys/2)
}

func (c *lookupCommand) checkActive(least, most int) error {
	if c.active < least || c.active > most || c.active%peekBatch != 0 {
		return fmt.Errorf("-active is %d, must be a multiple of %d from %d to %d", c.active, peekBatch, least, most)
	}
	return nil
}

func (c *lookupCommand) build(ctx context.Context) error {
	return c.buildSluice(ctx, "-pgo=off", "-trimpath")
}

// lookupCallers are the processes that call the application.
func lookupCallers() []string { return []string{"n1", "n2", "n3", stack.Sluice.Name} }

func (c *lookupCommand) run(ctx context.Context) (err error) {
	keys := application.Keys
	if c.feed.on {
		keys = c.active
	}
	if c.app, err = application.Start(ctx, c.root, logs(c.dir), keys, lookupCallers()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.app.Close()) }()
	if c.stack, err = stack.Start(ctx, c.stackConfig(c.version(), c.lookupPolicy())); err != nil {
		return err
	}
	defer func() {
		for _, e := range c.gateways {
			err = errors.Join(err, e.gateway.Close())
		}
		err = errors.Join(err, c.stack.Close())
	}()
	if err := c.launchGateways(ctx); err != nil {
		return err
	}
	return c.runParts(ctx)
}

func (c *lookupCommand) launchGateways(ctx context.Context) error {
	sluice := stack.Sluice
	if c.feed.on {
		sluice = stack.SluiceWith(fillRoute)
	}
	for i, target := range []stack.Target{stack.Nginx, stack.Envoy, sluice} {
		if !c.only.Has(target.Name) {
			continue
		}
		address := fmt.Sprintf("127.0.0.1:%d", 8080+100*i)
		g, err := c.stack.LaunchAt(target, address)
		if err != nil {
			return err
		}
		e := &entrance{name: target.Name, address: address, path: "/api/", gateway: g}
		e.next.Store(int64(i * c.active / 3))
		c.gateways = append(c.gateways, e)
		if err := g.Await(ctx, stack.Decided); err != nil {
			return err
		}
		if target.Name == stack.Sluice.Name && !c.feed.on {
			if err := c.warmGateway(ctx, e); err != nil {
				return err
			}
		}
	}
	return nil
}

type lookupPart struct {
	name string
	play func(context.Context) error
}

// plan returns all parts, and what must be done before each.
func (c *lookupCommand) plan() (parts []lookupPart, prepare func(context.Context) error) {
	if c.feed.on {
		return c.feedParts(), c.fillOnce
	}
	parts = []lookupPart{{"new", c.playNewKeys}, {"changes", c.playChanges}, {"restart", c.playRestart}, {"outage", c.playOutage}}
	return append(parts, c.randomParts()...), c.warmNodes
}

func (c *lookupCommand) runParts(ctx context.Context) error {
	parts, prepare := c.plan()
	for _, part := range parts {
		if !c.parts.Has(part.name) {
			continue
		}
		if err := prepare(ctx); err != nil {
			return err
		}
		fmt.Printf("%s (load average %s)\n", part.name, loadAverage())
		if err := errors.Join(part.play(ctx), ctx.Err(), c.stack.Crashed()); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return c.misses()
}

func loadAverage() string {
	text, _ := os.ReadFile("/proc/loadavg") // it is only for the reader
	lastMinute, _, _ := strings.Cut(string(text), " ")
	return lastMinute
}

// unusedKey returns the number of a key that Sluice has not seen, and whose organization it has not
// seen either. The key is in the database, except with -feed.
func (c *lookupCommand) unusedKey() int {
	return c.active + int(c.handed.Add(1))*application.KeysPerOrganization
}

func (c *lookupCommand) nodeEntrances() (all []*entrance) {
	for _, n := range c.stack.Nodes() {
		all = append(all, &entrance{name: n.Name, address: n.HTTPAddress(), path: "/v1/auth"})
	}
	return all
}

// A cacheOwner is a process that looks up keys.
type cacheOwner struct {
	name, adminAddress string
	pid                int
}

func (c *lookupCommand) cacheOwners() (all []cacheOwner) {
	for _, n := range c.stack.Nodes() {
		all = append(all, cacheOwner{n.Name, n.AdminAddress(), n.PID()})
	}
	if e := c.sluiceGateway(); e != nil {
		all = append(all, cacheOwner{e.name, e.gateway.AdminAddress(), e.gateway.PID()})
	}
	return all
}

// sluiceGateway returns nil if -only leaves `sluice gateway` out.
func (c *lookupCommand) sluiceGateway() *entrance {
	for _, e := range c.gateways {
		if e.name == stack.Sluice.Name {
			return e
		}
	}
	return nil
}

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

package target

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/fleet"
)

// policy has the tiers of all scenarios. The window of unlimited is short, so that its cost is steady after the warm-up.
// Its limit is just below 1,000,000,000, for which a node would leave the numbers out of its responses.
var policy = fmt.Sprintf(`default_tier: enterprise
tiers:
  free:       {windows: [{limit: 10, per: 1m}], concurrent: %[3]d}
  enterprise: {windows: [{limit: %[1]d, per: 1m}], concurrent: %[2]d}
  unlimited:  {windows: [{limit: 999999999, per: 1s}], concurrent: %[2]d}
`, ask.Limit, ask.Concurrent, ask.ConcurrentFree)

// furtherTiers go at the end of policy, but only where one is used: see ask.HasFurtherCounts. With any_key
// they are no plans, so the other tiers need not name their meters.
var furtherTiers = fmt.Sprintf(`  %s:
    any_key: true
    windows: [{limit: %d, per: 1m}]
    meters: {tokens: [{limit: 100000, per: 1m}], search: [{limit: %[2]d, per: 1m}]}
  %s:
    any_key: true
    windows: [{limit: %[2]d, per: 1m}, {limit: 100000, per: calendar_month}]
  %[4]s:
    any_key: true
    windows: [{limit: %[2]d, per: 1m}]
    meters: {quota: [{limit: 100000, per: 30d}]}
`, ask.Metered, ask.Limit, ask.Monthly, ask.Quota)

// startNodes starts nodes by `sluice serve`, with metrics and all else that they have in production, and waits until they
// have shared the partitions.
func (t *Target) startNodes(ctx context.Context) (err error) {
	c := t.config
	config := fleet.Config{
		Binary: c.Sluice, Dir: c.Dir, Nodes: c.Nodes, Policy: policy, MaxKeys: 3*c.Keys + 1000, Ready: startWithin, Env: []string{"GODEBUG=gctrace=1"},
	}
	if c.Spare {
		config.Nodes++
	}
	if c.Meters {
		config.Policy, config.MaxKeys = policy+furtherTiers, 3*config.MaxKeys // each meter counts as a key
	}
	if c.Lookup != ask.NoLookup {
		config.Policy += t.startApplication()
	}
	if t.fleet, err = fleet.New(config); err != nil {
		return err
	}
	nodes := t.fleet.Nodes[:c.Nodes]
	if err := fleet.Each(nodes, func(n *fleet.Node) error { return n.Start(ctx) }); err != nil {
		return err
	}
	for _, n := range nodes {
		t.Addrs, t.pids = append(t.Addrs, n.Address()), append(t.pids, n.PID())
		t.HTTP = append(t.HTTP, n.HTTPAddress())
	}
	return t.settle(ctx)
}

// startGateway starts nodes, and `sluice gateway` in front of an empty handler. Only the gateway is
// measured, unless Config.MeasureNodes is set.
func (t *Target) startGateway(ctx context.Context) error {
	if err := t.startNodes(ctx); err != nil {
		return err
	}
	nodes := t.pids
	upstream, err := t.startUpstream(ctx)
	if err != nil {
		return err
	}
	if t.config.MeasureNodes {
		t.pids = nodes
	}
	settings := "limiter: " + strings.Join(t.Addrs, ",") + "\n"
	if t.config.Lookup != ask.NoLookup {
		// The gateway reads the nodes' policy. The long timeouts keep requests from failing while its cache is filled.
		settings += "policy: policy.yaml\nanonymous: {tier: free}\ntimeout: 1s\nlookup_timeout: 10s\n"
	}
	file := filepath.Join(t.config.Dir, "gateway.yaml")
	if err := os.WriteFile(file, []byte(settings), 0o600); err != nil {
		return err
	}
	address, err := freeAddress()
	if err != nil {
		return err
	}
	t.HTTP = []string{address}
	return t.launch(ctx, "gateway", address, nil, t.config.Sluice, "gateway", "--upstream", upstream, "--listen", address, "--config", file)
}

// Join starts the spare node, which is not measured, and waits until it holds its share of the partitions.
func (t *Target) Join(ctx context.Context) error {
	if err := t.fleet.Nodes[t.config.Nodes].Start(ctx); err != nil {
		return err
	}
	return t.settle(ctx)
}

// Leave stops the spare node, and waits until the others hold its partitions.
func (t *Target) Leave(ctx context.Context) error {
	if err := t.fleet.Nodes[t.config.Nodes].Stop(ctx); err != nil {
		return err
	}
	return t.settle(ctx)
}

func (t *Target) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startWithin)
	defer cancel()
	return t.fleet.Settle(ctx)
}

// Profile records the processor time of each node for period, rounded up to seconds, in the file prefix-NODE.cpu.prof. It does
// nothing for a target without nodes.
func (t *Target) Profile(ctx context.Context, prefix string, period time.Duration) error {
	if t.fleet == nil {
		return nil
	}
	return t.fleet.Profile(ctx, prefix, period)
}

// collection finds the milliseconds of processor time in a line of GODEBUG=gctrace=1, without those of idle processors (6.2):
//
//	gc 7 @0.5s 1%: 0.01+1.3+0.07 ms clock, 0.02+0.3/2.5/6.2+0.1 ms cpu, 4->4->0 MB, …
var collection = regexp.MustCompile(`ms clock, ([\d.]+)\+([\d.]+)/([\d.]+)/[\d.]+\+([\d.]+) ms cpu`)

// collectorTime returns the processor time that the measured nodes have taken to collect garbage.
func (t *Target) collectorTime() (sum time.Duration, err error) {
	for _, n := range t.fleet.Nodes[:t.config.Nodes] {
		log, err := os.ReadFile(n.LogFile())
		if err != nil {
			return 0, err
		}
		for _, match := range collection.FindAllStringSubmatch(string(log), -1) {
			for _, ms := range match[1:] {
				d, _ := time.ParseDuration(ms + "ms") // the pattern found a number
				sum += d
			}
		}
	}
	return sum, nil
}

// freeAddress returns an address on loopback where nothing listens.
func freeAddress() (string, error) {
	free, err := fleet.FreeAddresses(1)
	if err != nil {
		return "", err
	}
	return free[0], nil
}

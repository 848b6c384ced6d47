package target

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/fleet"
)

// policyFile has the tiers of all scenarios: those that are built in, and one that never denies.
var policyFile = fmt.Sprintf(`default_tier: enterprise
tiers:
  free:       {windows: [{limit: 10, per: 1m}], concurrent: 2}
  enterprise: {windows: [{limit: %d, per: 1m}], concurrent: 50}
  unlimited:  {windows: [{limit: 1000000000, per: 1m}], concurrent: 50}
`, ask.Limit)

// meteredTier follows policyFile, but not for an earlier build, which may not know meters.
var meteredTier = fmt.Sprintf(`  %s:
    windows: [{limit: %d, per: 1m}]
    meters: {tokens: [{limit: 100000, per: 1m}], search: [{limit: %[2]d, per: 1m}]}
`, ask.Metered, ask.Limit)

// settleWithin is how long a cluster may take to agree.
const settleWithin = 30 * time.Second

// startSluice starts nodes as `sluice serve` does, with metrics, validation and all else that
// they have in production.
func startSluice(ctx context.Context, c Config) (*Target, error) {
	nodes := c.Nodes
	if c.Spare {
		nodes++
	}
	binary, policy := c.Tools.Sluice, policyFile+meteredTier
	if c.Kind == Before {
		binary, policy = c.Tools.Before, policyFile
	}
	http, err := fleet.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	env := []string{"GODEBUG=gctrace=1"}
	if c.Nodes == 1 && !c.Spare {
		env = append(env, "SLUICE_HTTP="+http[0])
	}
	f, err := fleet.New(fleet.Config{
		Binary: binary, Dir: c.Dir, Nodes: nodes, Policy: policy, MaxKeys: 3*c.Keys + 1000, Ready: readyWithin,
		Env: env,
	})
	if err != nil {
		return nil, err
	}
	t := &Target{
		HTTP: http[0], traced: true, fleet: f, closers: []func() error{f.Close},
		Settings: fmt.Sprintf("sluice serve, %d nodes, --max-keys %d", c.Nodes, 3*c.Keys+1000),
	}
	for _, n := range f.Nodes[:c.Nodes] {
		if err := n.Start(ctx); err != nil {
			return nil, errors.Join(err, t.Close())
		}
		t.Addrs, t.PIDs, t.Logs = append(t.Addrs, n.Address()), append(t.PIDs, n.PID()), append(t.Logs, n.LogFile())
	}
	if err := t.settle(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

func (t *Target) settle(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, settleWithin)
	defer cancel()
	return t.fleet.Settle(ctx)
}

// Join starts the spare node. It returns when the node holds its share of the partitions, or with an error when ctx ends.
func (t *Target) Join(ctx context.Context) error {
	n := t.spare()
	if err := n.Start(ctx); err != nil {
		return err
	}
	t.mu.Lock()
	t.joined = append(t.joined, n.PID())
	t.mu.Unlock()
	return t.settle(ctx)
}

// Leave stops the spare node, and waits until the others hold its partitions.
func (t *Target) Leave(ctx context.Context) error {
	if err := t.spare().Stop(ctx); err != nil {
		return err
	}
	t.mu.Lock()
	t.joined = nil
	t.mu.Unlock()
	return t.settle(ctx)
}

func (t *Target) spare() *fleet.Node { return t.fleet.Nodes[len(t.fleet.Nodes)-1] }

// Decisions returns how many checks the nodes have decided for their callers since they started. ok is false for other limiters,
// which do not report that.
func (t *Target) Decisions(ctx context.Context) (sum uint64, ok bool, err error) {
	if t.fleet == nil {
		return 0, false, nil
	}
	sum, err = t.fleet.Counter(ctx, "sluice_decisions_total")
	return sum, err == nil, err
}

// Profile records the nodes' processor time for period, and writes a profile of each into dir.
func (t *Target) Profile(ctx context.Context, dir, name string, period time.Duration) error {
	if t.fleet == nil {
		return nil
	}
	errs := make(chan error)
	nodes := t.fleet.Answering()
	for _, n := range nodes {
		go func() {
			profile, err := n.Page(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", math.Ceil(period.Seconds())))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, name+"-"+n.Name+".cpu.prof"), []byte(profile), 0o600)
			}
			errs <- err
		}()
	}
	var all []error
	for range nodes {
		all = append(all, <-errs)
	}
	return errors.Join(all...)
}

// CollectorCPU returns the processor time that garbage collection has taken, 0 for targets that do not report it.
func (t *Target) CollectorCPU() (sum time.Duration, err error) {
	if !t.traced {
		return 0, nil
	}
	for _, file := range t.Logs {
		f, err := os.Open(file)
		if err != nil {
			return 0, err
		}
		lines := bufio.NewScanner(f)
		for lines.Scan() {
			sum += collection(lines.Text())
		}
		if err := errors.Join(lines.Err(), f.Close()); err != nil {
			return 0, err
		}
	}
	return sum, nil
}

// collection returns the processor time of the garbage collection that a line of GODEBUG=gctrace=1 reports, without that of idle
// processors. It returns 0 for any other line.
//
//	gc 7 @0.5s 1%: 0.01+1.3+0.07 ms clock, 0.02+0.3/2.5/6.2+0.1 ms cpu, 4->4->0 MB, …
func collection(line string) time.Duration {
	if !strings.HasPrefix(line, "gc ") {
		return 0
	}
	_, rest, ok := strings.Cut(line, " ms clock, ")
	if !ok {
		return 0
	}
	times, _, ok := strings.Cut(rest, " ms cpu,")
	if !ok {
		return 0
	}
	parts := strings.FieldsFunc(times, func(r rune) bool { return r == '+' || r == '/' })
	if len(parts) != 5 {
		return 0
	}
	const idle = 3
	sum := 0.0
	for i, p := range parts {
		ms, err := strconv.ParseFloat(p, 64)
		if err != nil {
			return 0
		}
		if i != idle {
			sum += ms
		}
	}
	return time.Duration(sum * float64(time.Millisecond))
}

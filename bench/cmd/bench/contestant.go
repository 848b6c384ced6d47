package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/process"
	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/target"
)

// A contestant is a contender that runs.
type contestant struct {
	scenario.Contender
	build     build
	target    *target.Target  // nil for a table, which has a new process in each turn
	generator *process.Worker // nil: there is no load
}

// start starts the target of a contender, and its load generator.
func (b *bench) start(ctx context.Context, contender scenario.Contender) (*contestant, error) {
	c := &contestant{Contender: contender, build: b.today}
	if c.Before {
		c.build = b.other
	}
	if c.Target == scenario.Table {
		return c, nil
	}
	if c.Joins && c.Target != "sluice" {
		return nil, errors.New("joins: nodes can join only the target sluice")
	}
	dir, err := os.MkdirTemp(b.dir, c.Name+"-")
	if err != nil {
		return nil, err
	}
	c.target, err = target.Start(ctx, target.Config{
		Kind: c.Target, Nodes: c.Nodes, Spare: c.Joins, Keys: c.Keys, Dir: dir, Sluice: c.build.sluice, Peers: b.peers, RatelimitEnv: c.Env,
		Meters: ask.HasFurtherCounts(c.Tier), Lookup: c.Lookup, Tier: c.Tier, MeasureNodes: c.MeasureNodes,
	})
	if err != nil || c.Via == "none" {
		return c, err
	}
	if c.generator, err = process.StartWorker(ctx, c.build.bench, generateCommand); err == nil {
		err = c.generator.Call(assignment{Contender: contender, Addrs: c.target.Addrs, HTTP: c.target.HTTP}, new(struct{}))
	}
	if err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// close ends the contestant's processes.
func (c *contestant) close() error {
	if c.generator != nil {
		c.generator.Stop()
	}
	if c.target == nil {
		return nil
	}
	return c.target.Close()
}

// warmUp runs a closed loop for period, and returns the contestant's capacity in calls a second; 0 if it has no load.
// A Poisson load warms up at its own rate instead, because a saturated server would still be
// cleaning up during the light load that follows.
func (c *contestant) warmUp(ctx context.Context, period time.Duration) (float64, error) {
	if c.target == nil {
		return 0, nil
	}
	if c.Open.Times > 0 && c.generator != nil {
		// The capacity counts, so it is that of a warm target. A throttled one would still be growing its heap.
		if err := c.generator.Call(order{For: period}, new(loadResult)); err != nil {
			return 0, err
		}
	}
	o := order{For: period}
	if c.Open.Poisson {
		o.Rate = c.Open.Rate
	}
	r, err := c.load(ctx, o)
	if err == nil && c.generator != nil && r.Calls == 0 {
		err = errors.New("no call succeeded: " + r.Error)
	}
	return float64(r.Calls) / r.Elapsed.Seconds(), err
}

// load has the generator carry out o, while the target is throttled if the contender says so. Without a generator it only waits.
func (c *contestant) load(ctx context.Context, o order) (r loadResult, err error) {
	if c.generator == nil {
		return loadResult{Elapsed: o.For}, sleep(ctx, o.For)
	}
	ctx, cancel := context.WithCancel(ctx)
	throttled := make(chan error)
	go func() { throttled <- c.target.Throttle(ctx, c.Cores) }()
	err = c.generator.Call(o, &r)
	cancel()
	return r, errors.Join(err, <-throttled)
}

// turn measures the turn with this number, from 0, and writes it to b.progress. capacity has the calls a second of each contender.
// Meanwhile a node joins, or the nodes record profiles, if contender and flags say so.
func (b *bench) turn(ctx context.Context, s scenario.Scenario, c *contestant, number int, capacity map[string]float64) (sample, error) {
	beside := make(chan error)
	go func() {
		switch {
		case c.Joins:
			beside <- cmp.Or(sleep(ctx, s.For/2), c.target.Join(ctx))
		case b.profiles != "" && number == s.Pairs-1 && c.target != nil:
			beside <- c.target.Profile(ctx, filepath.Join(b.profiles, s.Name+"-"+c.Name), s.For)
		default:
			beside <- nil
		}
	}()
	measures, failure, err := c.sample(ctx, s.For, capacity[cmp.Or(c.Open.Of, c.Name)])
	if err := errors.Join(err, <-beside); err != nil {
		return nil, err
	}
	fmt.Fprintf(b.progress, "%s %d/%d %s: %v %s\n", s.Name, number+1, s.Pairs, c.Name, measures, failure)
	if c.Joins {
		return measures, c.target.Leave(ctx)
	}
	return measures, nil
}

// sample loads the contestant for period, and returns its measures, and the error of one call if any failed. capacity, in calls
// a second, is what the rate and the bound of an open loop refer to.
func (c *contestant) sample(ctx context.Context, period time.Duration, capacity float64) (s sample, failure string, err error) {
	if c.target == nil {
		s, err := c.sampleTable(ctx)
		return s, "", err
	}
	if c.generator == nil || c.Idle {
		s, err := c.sampleIdle(ctx, period)
		return s, "", err
	}
	o := order{For: period, Rate: cmp.Or(c.Open.Rate, c.Open.Times*capacity)}
	if c.Open.Bound > 0 {
		o.Bound = int(capacity*c.Open.Bound.Seconds()) + 1
	}
	before, err1 := c.target.Counts(ctx)
	cpuBefore, err2 := c.target.CPU()
	start := time.Now()
	r, err3 := c.load(ctx, o)
	elapsed := time.Since(start)
	cpuAfter, err4 := c.target.CPU()
	after, err5 := c.target.Counts(ctx)
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return nil, "", err
	}
	cpu := cpuAfter - cpuBefore

	s = r.Measures
	decisions := float64(r.Calls * c.Batch)
	if c.Open.Times > 0 {
		s["in_time"] = 100 * float64(r.Calls) / period.Seconds() / capacity
	}
	if c.Open.Settle > 0 || r.Calls == 0 { // the processor time is not that of the calls that count
		return s, r.Error, nil
	}
	asked := float64((r.Calls + r.Failed) * c.Batch)
	s["rate"] = decisions / r.Elapsed.Seconds()
	s["cpu"], s["client"] = micros(cpu)/asked, micros(r.CPU)/asked
	s["millicores"] = millicores(cpu, elapsed)
	s["denied"] = 100 * float64(r.Denied) / decisions
	if c.Target == "sluice" {
		s["gc"] = (after.Collector - before.Collector).Seconds() / cpu.Seconds()
		s["resident"] = float64(after.Resident) / float64(c.Keys)
	}
	if c.Abusive > 0 {
		allowed := decisions - float64(r.Denied)
		s["reached"] = (float64(after.Decisions-before.Decisions) - allowed) / abusiveKeys / r.Elapsed.Seconds()
	}
	return s, r.Error, nil
}

// sampleIdle returns the target's CPU use during a period without calls.
func (c *contestant) sampleIdle(ctx context.Context, period time.Duration) (sample, error) {
	before, err1 := c.target.CPU()
	start := time.Now()
	err2 := sleep(ctx, period)
	after, err3 := c.target.CPU()
	total := millicores(after-before, time.Since(start))
	return sample{"millicores": total, "idle": total / 10 / float64(c.Nodes)}, errors.Join(err1, err2, err3)
}

// sampleTable fills a table in a new process, and returns its measures.
func (c *contestant) sampleTable(ctx context.Context) (s sample, err error) {
	table, err := process.StartWorker(ctx, c.build.bench, tableCommand)
	if err != nil {
		return nil, err
	}
	defer table.Stop()
	err = table.Call(c.Contender, &s)
	return s, err
}

// sleep blocks for d. It returns an error if ctx ends before.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func micros(d time.Duration) float64 { return d.Seconds() * 1e6 }

func millicores(cpu, elapsed time.Duration) float64 { return 1000 * cpu.Seconds() / elapsed.Seconds() }

package main

import (
	"context"
	"errors"
	"time"

	"github.com/overten/sluice/bench/internal/fleet"
	"github.com/overten/sluice/bench/internal/process"
)

const (
	cpuPart = "cpu"
	maxCPU  = 2.0 // percent of a core
	// settleTime lets a process finish what it was doing, such as starting or closing connections.
	settleTime = 5 * time.Second
)

// A usage is what a process does without traffic.
type usage struct {
	cpu                  float64 // percent of a core
	keys, lookups, polls float64 // that the application gets from it in a second
}

// measureQuiet sends no requests for the time of -quiet, and returns each process's usage by name.
func (c *lookupCommand) measureQuiet(ctx context.Context) (map[string]usage, error) {
	sleep(ctx, settleTime)
	began := time.Now()
	before, errBefore := c.cpuTimes()
	sleep(ctx, c.feed.quiet)
	after, errAfter := c.cpuTimes()
	seconds, all := time.Since(began).Seconds(), map[string]usage{}
	for name := range after {
		calls := c.app.CallsSince(name, began)
		all[name] = usage{
			cpu:  100 * (after[name] - before[name]).Seconds() / seconds,
			keys: float64(calls.Keys) / seconds, lookups: float64(len(calls.Lookups)) / seconds, polls: float64(calls.Polls) / seconds,
		}
	}
	return all, errors.Join(errBefore, errAfter, ctx.Err())
}

func (c *lookupCommand) cpuTimes() (_ map[string]time.Duration, err error) {
	times := map[string]time.Duration{}
	for _, o := range c.cacheOwners() {
		if times[o.name], err = process.CPU(o.pid); err != nil {
			return nil, err
		}
	}
	return times, nil
}

// playCPU measures what it costs to keep the full caches up to date.
func (c *lookupCommand) playCPU(ctx context.Context) error {
	sleep(ctx, c.ttl/60) // a cache plans its refreshes almost this far ahead, so some were planned before it was full
	full, err := c.measureQuiet(ctx)
	if err != nil {
		return err
	}
	if c.feed.quiet < fullQuiet {
		note("-quiet is below %v, so these figures may leave out garbage collection", fullQuiet)
	}
	for _, o := range c.cacheOwners() {
		cached, errKeys := fleet.Metric(ctx, o.adminAddress, "sluice_key_lookup_cached_keys")
		memory, errMemory := process.ReadMemory(o.pid)
		if err := errors.Join(errKeys, errMemory); err != nil {
			return err
		}
		c.judge(int(cached) >= c.active, "%s: %d keys cached (at least %d), %d MB resident", o.name, cached, c.active, memory.Resident/1e6)
		c.judgeUsage(o.name, c.idle[o.name], full[o.name])
	}
	return nil
}

func (c *lookupCommand) judgeUsage(name string, idle, full usage) {
	// A process that isn't refreshing its keys would look cheaper than it is.
	due := float64(c.active) / c.ttl.Seconds()
	c.judge(full.keys >= 0.9*due && full.polls >= 1.5,
		"%s: each second, %.0f keys refreshed (about %.0f or more) in %.1f lookups, and %.1f polls (about 2)", name, full.keys, due, full.lookups, full.polls)
	c.judge(full.cpu-idle.cpu < maxCPU, "%s: the cache takes %.2f%% of a core (under %.0f%%); the process takes %.2f%%, and took %.2f%% with an empty cache",
		name, full.cpu-idle.cpu, maxCPU, full.cpu, idle.cpu)
}

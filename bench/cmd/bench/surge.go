package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/overten/sluice/bench/internal/program"
	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/surge"
)

// surgeOptions are the flags that select and change the surges of scenarios.
type surgeOptions struct {
	paths    program.Selection
	deadline time.Duration
	conns    int
	capacity float64
}

func (o *surgeOptions) define(flags *flag.FlagSet) {
	flags.Var(&o.paths, "surge", "run only the surges whose path matches this `regexp`: check, acquire, ratelimit or auth")
	flags.DurationVar(&o.deadline, "deadline", 0, "override the deadline of a surge's calls")
	flags.IntVar(&o.conns, "conns", 0, "override a surge's number of connections to all nodes together")
	flags.Float64Var(&o.capacity, "capacity", 0, "use this `rate` in calls a second as the capacity in a surge, instead of measuring it")
}

// narrow returns only the surges that -surge selects. Without that flag it returns all.
func (o *surgeOptions) narrow(all []scenario.Scenario) (selected []scenario.Scenario, err error) {
	if o.paths.String() == "" {
		return all, nil
	}
	for _, s := range all {
		if s.Surge == nil {
			continue
		}
		plan := *s.Surge
		plan.Paths = slices.DeleteFunc(slices.Clone(plan.Paths), func(path surge.Path) bool { return !o.paths.Has(string(path)) })
		if len(plan.Paths) > 0 {
			s.Surge, s.Contenders = &plan, nil
			selected = append(selected, s)
		}
	}
	if len(selected) == 0 {
		return nil, errors.New("-surge: none of the selected scenarios has a surge with a matching path")
	}
	return selected, nil
}

// reportSurges measures the surges of a scenario, and writes each to report as soon as it is done.
func (b *bench) reportSurges(ctx context.Context, s scenario.Scenario, report io.Writer) error {
	if s.Surge == nil {
		return nil
	}
	for _, path := range s.Surge.Paths {
		outcomes, err := b.measureSurge(ctx, s, path)
		if errors.Is(err, surge.ErrCannotPin) && len(s.Contenders) > 0 {
			fmt.Fprintf(report, "\nThe surges were left out: %v.\n", err)
			return nil
		} else if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		for _, out := range outcomes {
			out.write(report)
		}
	}
	return nil
}

// measureSurge returns the outcome of today's build, and then that of the other build if -before is set.
func (b *bench) measureSurge(ctx context.Context, s scenario.Scenario, path surge.Path) ([]*surgeOutcome, error) {
	config := surge.Config{Plan: b.overridden(s.Surge.On(path)), Path: path, Sluice: b.today.sluice, Dir: b.dir}
	name := s.Name + "-" + string(path)
	outcomes := []*surgeOutcome{newSurgeOutcome(name, config)}
	if b.before != "" {
		config.Sluice = b.other.sluice
		outcomes = append(outcomes, newSurgeOutcome(name+"-before", config))
	}
	for turn := range s.Pairs {
		for _, out := range outcomes {
			fmt.Fprintf(b.progress, "%s %d/%d\n", out.Name, turn+1, s.Pairs)
			if b.profiles != "" && turn == s.Pairs-1 {
				out.config.Profiles = filepath.Join(b.profiles, out.Name)
			}
			if err := out.measureTurn(ctx); err != nil {
				return nil, err
			}
		}
	}
	return outcomes, nil
}

// overridden returns the plan with the values of the flags.
func (o options) overridden(plan surge.Plan) surge.Plan {
	plan.For = cmp.Or(o.period, plan.For)
	plan.Deadline = cmp.Or(o.surge.deadline, plan.Deadline)
	plan.Conns = cmp.Or(o.surge.conns, plan.Conns)
	plan.Capacity = cmp.Or(o.surge.capacity, plan.Capacity)
	return plan
}

// measureTurn runs the surge and its control once.
func (o *surgeOutcome) measureTurn(ctx context.Context) error {
	result, err := surge.Run(ctx, o.config)
	if err != nil {
		return err
	}
	o.addPhases(o.config.Plan, result)
	o.addTotals(result)
	control := o.config.Control(result.Capacity)
	if result, err = surge.Run(ctx, control); err != nil {
		return fmt.Errorf("the control: %w", err)
	}
	o.addPhases(control.Plan, result)
	return nil
}

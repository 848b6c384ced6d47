package main

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/surge"
)

// With a light load and a long deadline, a real node serves and counts every call of every path.
func TestSurgeWithoutOverload(t *testing.T) {
	b := &bench{dir: t.TempDir(), progress: io.Discard}
	if err := b.build(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := scenario.Scenario{Name: "short", Pairs: 1, Surge: &surge.Plan{
		Nodes: 1, BusyLoops: 1, Conns: 2, Deadline: 20 * time.Second, For: 100 * time.Millisecond,
		Phases: []surge.Phase{{Name: "low", Times: 0.1, AtLeast: 9.9}, {Name: "high", Times: 0.2, AtLeast: 19.9}},
	}}
	for _, path := range []surge.Path{surge.Check, surge.Acquire, surge.Ratelimit, surge.Auth} {
		outcomes, err := b.measureSurge(t.Context(), s, path)
		if errors.Is(err, surge.ErrCannotPin) {
			t.Log(err)
			return
		} else if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		if missed := missedTargets(outcomes[0]); len(missed) > 0 {
			t.Errorf("%s missed %q: %v", path, missed, outcomes[0].failures)
		}
	}
}

// missedTargets returns the measures of the figures that fall short or have no value.
func missedTargets(o *surgeOutcome) (measures []string) {
	for _, f := range o.Figures {
		if values := o.values(f); len(values) == 0 {
			measures = append(measures, "no "+f.Measure)
		} else if _, verdict := judge(f, values); verdict == "falls short" {
			measures = append(measures, f.Measure)
		}
	}
	return measures
}

func TestCollapseMissesEveryTarget(t *testing.T) {
	config := surge.Config{Plan: surge.Plan{For: time.Second, Phases: []surge.Phase{{Name: "2x", Times: 2, AtLeast: 80}}}}
	calls := surge.Tally{Served: 79, Rejected: 21, TimedOut: 100}
	result := surge.Result{
		Capacity: 100, Phases: []surge.Sent{{Tally: calls}}, Leases: surge.Leases{Tally: calls, Lost: 1},
		Balances: []surge.Balance{{Overcharged: 3, Lost: 1}}, Quiet: []surge.Sent{{Tally: calls}}, Probes: calls, Failovers: 1,
	}
	o := newSurgeOutcome("x", config)
	o.addPhases(config.Plan, result)
	o.addTotals(result)
	o.addPhases(config.Control(100).Plan, result)
	want := []string{"in_time", "overcharged", "bystander", "lost", "lease_calls", "leases_lost", "unready", "failovers", "served"}
	if got := missedTargets(o); !slices.Equal(got, want) {
		t.Errorf("missed %q, want %q", got, want)
	}
}

func TestSurgeFlags(t *testing.T) {
	all, err1 := scenario.Read("../../scenarios", func(string) bool { return true })
	o, err2 := parse([]string{"-surge", "auth", "-deadline", "1s", "-conns", "7", "-capacity", "500"}, io.Discard)
	selected, err3 := o.surge.narrow(all)
	if err := errors.Join(err1, err2, err3); err != nil || len(selected) != 1 || len(selected[0].Contenders) > 0 {
		t.Fatalf("selected %+v, %v", selected, err)
	}
	plan := o.overridden(*selected[0].Surge)
	if !slices.Equal(plan.Paths, []surge.Path{surge.Auth}) || plan.Deadline != time.Second || plan.Conns != 7 || plan.Capacity != 500 {
		t.Errorf("%+v", plan)
	}
	o.surge.paths.Set("batch")
	if _, err := o.surge.narrow(all); err == nil {
		t.Error("an unknown path gave no error")
	}
}

package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/overten/sluice/bench/internal/scenario"
	"github.com/overten/sluice/bench/internal/surge"
)

// wholeSurge names the samples that belong to no single phase.
const wholeSurge = "the whole surge"

// A surgeOutcome is the outcome of one path's surge. Its contenders are the phases and the control.
type surgeOutcome struct {
	outcome
	config   surge.Config
	failures []string // details that the tables have no room for
}

func newSurgeOutcome(name string, config surge.Config) *surgeOutcome {
	plan := config.Plan
	s := scenario.Scenario{Name: name, Figures: surgeFigures(plan)}
	s.About = fmt.Sprintf("%d nodes share one core with %d busy loops. Each phase lasts %v, and calls have a deadline of %v. "+
		`"in time %%" is a share of the capacity, and the other shares of calls are of the calls sent.`,
		plan.Nodes, plan.BusyLoops, plan.For, plan.Deadline)
	for _, phase := range plan.Phases {
		s.Contenders = append(s.Contenders, scenario.Contender{Name: phase.Name})
	}
	s.Contenders = append(s.Contenders, scenario.Contender{Name: surge.ControlPhase})
	return &surgeOutcome{Scenario: s, samples: map[string][]sample{}, config: config}
}

func surgeFigures(plan surge.Plan) []scenario.Figure {
	figures := []scenario.Figure{
		{What: "capacity, calls/s", Measure: "capacity", Of: wholeSurge},
		{What: "connections", Measure: "conns", Of: wholeSurge},
	}
	for _, phase := range plan.Phases {
		figures = append(figures, scenario.Figure{
			What: phase.Name + ": % of the capacity served in time", Measure: "in_time", Of: phase.Name, AtLeast: &phase.AtLeast,
		})
	}
	never := func(what, measure string) scenario.Figure {
		return scenario.Figure{What: what, Measure: measure, Of: wholeSurge, AtMost: new(0.0), Always: true}
	}
	return append(figures,
		scenario.Figure{What: "% of calls charged without a response, worst phase", Measure: "overcharged", Of: wholeSurge, AtMost: new(1.0)},
		scenario.Figure{What: "% of the quiet gateway's calls not served", Measure: "bystander", Of: wholeSurge, AtMost: new(1.0)},
		never("counts lost", "lost"),
		never("renewals and releases not served", "lease_calls"),
		never("leases lost", "leases_lost"),
		never("failed probes of /readyz", "unready"),
		never("failover events", "failovers"),
		scenario.Figure{What: "control: % of calls served in time", Measure: "served", Of: surge.ControlPhase, AtLeast: new(99.0)},
	)
}

// addPhases adds one turn's sample for each phase of the plan.
func (o *surgeOutcome) addPhases(plan surge.Plan, r surge.Result) {
	for i, phase := range plan.Phases {
		sent, quiet := r.Phases[i], r.Quiet[i]
		o.samples[phase.Name] = append(o.samples[phase.Name], sample{
			"in_time":     100 * float64(sent.Served) / plan.For.Seconds() / r.Capacity,
			"served":      percent(sent.Served, sent.Calls()),
			"rejected":    percent(sent.Rejected, sent.Calls()),
			"timed_out":   percent(sent.TimedOut, sent.Calls()),
			"failed":      float64(sent.Failed),
			"overcharged": percent(r.Balances[i].Overcharged, sent.Calls()),
			"lost":        float64(r.Balances[i].Lost),
			"bystander":   percent(quiet.Unserved(), quiet.Calls()),
			"late":        percent(sent.Late, sent.Calls()),
			"generator":   100 * sent.CPU.Seconds() / plan.For.Seconds(),
		})
		if sent.Failed > 0 {
			o.addFailures(phase.Name+", flood", sent.Tally)
		}
		o.addFailures(phase.Name+", quiet gateway", quiet.Tally)
	}
}

// addTotals adds one turn's sample for the whole surge.
func (o *surgeOutcome) addTotals(r surge.Result) {
	s := sample{
		"capacity":    r.Capacity,
		"conns":       float64(r.Conns),
		"lease_calls": float64(r.Leases.Unserved()),
		"leases_lost": float64(r.Leases.Lost),
		"unready":     float64(r.Probes.Unserved()),
		"failovers":   float64(r.Failovers),
	}
	var quietCalls, quietUnserved int
	for i, balance := range r.Balances {
		s["overcharged"] = max(s["overcharged"], percent(balance.Overcharged, r.Phases[i].Calls()))
		s["lost"] += float64(balance.Lost)
		quietCalls += r.Quiet[i].Calls()
		quietUnserved += r.Quiet[i].Unserved()
	}
	s["bystander"] = percent(quietUnserved, quietCalls)
	o.samples[wholeSurge] = append(o.samples[wholeSurge], s)
	o.addFailures("renewals and releases", r.Leases.Tally)
	o.addFailures("/readyz", r.Probes)
}

func (o *surgeOutcome) addFailures(caller string, t surge.Tally) {
	if t.Unserved() > 0 {
		line := fmt.Sprintf("- %s: of %d calls, %d were rejected, %d timed out and %d failed. %s", caller, t.Calls(), t.Rejected, t.TimedOut, t.Failed, t.Error)
		o.failures = append(o.failures, strings.TrimSpace(line))
	}
}

func (o *surgeOutcome) write(w io.Writer) {
	o.outcome.write(w)
	if len(o.failures) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(o.failures, "\n"))
	}
}

func percent(part, whole int) float64 { return 100 * float64(part) / float64(whole) }

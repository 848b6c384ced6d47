package surge

import (
	"cmp"
	"errors"
	"time"
)

// A Plan describes the surges of a scenario.
type Plan struct {
	Paths     []Path        `yaml:"paths"` // each gets a surge of its own, on new nodes
	Nodes     int           `yaml:"nodes"`
	BusyLoops int           `yaml:"busy_loops"` // processes that compete for the nodes' core
	Deadline  time.Duration `yaml:"deadline"`   // of each call, from its scheduled time
	For       time.Duration `yaml:"for"`        // the length of a phase
	Phases    []Phase       `yaml:"phases"`

	// HTTPBusyLoops replaces BusyLoops for an HTTP path unless it is 0. The load generator can send
	// fewer calls there, so it needs slower nodes.
	HTTPBusyLoops int `yaml:"http_busy_loops"`
	// Conns is the number of connections to all nodes together. 0 means 12 for gRPC, and for HTTP
	// as many as calls can be in flight.
	Conns int `yaml:"conns"`
	// Capacity replaces the measured capacity unless it is 0. It is in calls a second.
	Capacity float64 `yaml:"capacity"`
}

// A Phase is a period with a fixed rate of calls.
type Phase struct {
	Name    string  `yaml:"name"`
	Times   float64 `yaml:"times"`    // the rate, as a multiple of the capacity
	AtLeast float64 `yaml:"at_least"` // the target for calls served in time, in % of the capacity
}

// Validate returns the first mistake in the plan.
func (p Plan) Validate() error {
	if p.Nodes < 1 || p.Deadline <= 0 || p.For <= 0 || len(p.Phases) == 0 || len(p.Paths) == 0 {
		return errors.New("nodes, deadline and for must be above 0, and paths and phases must not be empty")
	}
	if p.BusyLoops < 0 || p.HTTPBusyLoops < 0 || p.Conns < 0 || p.Capacity < 0 {
		return errors.New("busy_loops, http_busy_loops, conns and capacity must not be negative")
	}
	taken := map[string]bool{"": true, ControlPhase: true}
	for _, phase := range p.Phases {
		if taken[phase.Name] || phase.Times <= 0 {
			return errors.New("each phase needs a unique name other than control, and times above 0")
		}
		taken[phase.Name] = true
	}
	for _, path := range p.Paths {
		if err := path.validate(); err != nil {
			return err
		}
	}
	return nil
}

// On returns the plan with the BusyLoops of a path.
func (p Plan) On(path Path) Plan {
	if path == Auth {
		p.BusyLoops = cmp.Or(p.HTTPBusyLoops, p.BusyLoops)
	}
	return p
}

// rates returns the calls a second of each phase.
func (p Plan) rates(capacity float64) (rates []float64) {
	for _, phase := range p.Phases {
		rates = append(rates, phase.Times*capacity)
	}
	return rates
}

// conns returns the number of connections for at most inFlight concurrent calls.
func (p Plan) conns(path Path, inFlight float64) int {
	if path != Auth {
		return cmp.Or(p.Conns, 12)
	}
	const spare = 32 // for the calls of leases
	return cmp.Or(p.Conns, int(inFlight)+spare)
}

// patience is the deadline of the calls that aren't part of an open loop, such as probes and renewals.
func (p Plan) patience() time.Duration { return max(p.Deadline, time.Second) }

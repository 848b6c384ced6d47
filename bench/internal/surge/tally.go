package surge

import "github.com/overten/sluice/bench/internal/wire"

// A Tally counts calls by their outcome.
type Tally struct {
	Served, Rejected, TimedOut, Failed int

	Error string // of the first call that failed
}

// Calls returns the number of all calls.
func (t Tally) Calls() int { return t.Served + t.Unserved() }

// Unserved returns the number of calls that weren't served in time, for whatever reason.
func (t Tally) Unserved() int { return t.Rejected + t.TimedOut + t.Failed }

func (t *Tally) add(outcome wire.Outcome, err error) {
	switch outcome {
	case wire.Served:
		t.Served++
	case wire.Rejected:
		t.Rejected++
	case wire.TimedOut:
		t.TimedOut++
	case wire.Failed:
		t.Failed++
	}
	if err != nil && t.Error == "" {
		t.Error = err.Error()
	}
}

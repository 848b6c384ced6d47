package audit

import (
	"slices"
	"time"
)

// Faults are what happened to a cluster, as far as it lets a limiter miscount. The zero value
// excuses nothing.
type Faults struct {
	Losses []Loss
	Moves  map[int][]Span // by key: when it may have got a new leader
	Split  Split
}

// A Span is a period on the log's clock.
type Span struct{ From, To time.Duration }

func (s Span) overlaps(o Span) bool { return s.From < o.To && o.From < s.To }

// A Loss is what a limiter may forget: what it decided for some keys in a span of time.
type Loss struct {
	Keys     map[int]bool
	From, To time.Duration
	Starved  time.Duration // by how much the span begins earlier if the nodes had to wait for processors
}

// covers reports whether t may have been decided in the span of l, if that begins so much earlier.
func (l Loss) covers(t Try, earlier time.Duration) bool {
	return t.Sent <= l.To && t.Answered >= l.From-earlier
}

// A Split is a network partition. It lasts from the first cut until all nodes agree again, and any
// key can have a leader on each side meanwhile.
type Split struct {
	Span
	Cuts []Cut

	// Loss is what a second fault lets the limiter forget. It is nil for a plain partition.
	Loss *Loss
}

// A Cut is a part of a Split in which no packet passed between the sides.
type Cut struct {
	Span
	Far    map[string]bool // the nodes of one side, as in Try.Node
	Shared map[int]bool    // the keys that had their leader on one side and a replica on the other
}

// times returns how often a try for key k may count at the given time, in a window of an hour or
// less. Each repair may add up two sides that both have the try. In a plain partition, both have it
// only if it was replicated across the cut. After a second fault, they can share any earlier try.
func (s Split) times(k int, t Try, at time.Duration) uint64 {
	times := uint64(1)
	for _, c := range s.Cuts {
		if at >= c.To && (c.Shared[k] && t.Sent <= c.From || s.Loss != nil && t.Sent <= s.To) {
			times *= 2
		}
	}
	return times
}

// losses returns all that the limiter may forget.
func (f Faults) losses() []Loss {
	if f.Split.Loss == nil {
		return f.Losses
	}
	return append(slices.Clone(f.Losses), *f.Split.Loss)
}

// oneLeader reports whether key k certainly had one and the same leader throughout s.
func (f Faults) oneLeader(k int, s Span) bool {
	return !f.Split.overlaps(s) && !slices.ContainsFunc(f.Moves[k], s.overlaps)
}

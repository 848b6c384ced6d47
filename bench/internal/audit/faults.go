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

// A Split is a network partition. It lasts from the first cut until all nodes agree again, and any
// key can have a leader on each side meanwhile.
type Split struct {
	Span
}

// oneLeader reports whether key k certainly had one and the same leader throughout s.
func (f Faults) oneLeader(k int, s Span) bool {
	return !f.Split.overlaps(s) && !slices.ContainsFunc(f.Moves[k], s.overlaps)
}

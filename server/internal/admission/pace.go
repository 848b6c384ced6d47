package admission

import (
	"math"
	"sync/atomic"
	"time"
)

const (
	// A longer round includes a pause, which says nothing about the node's speed. A container with a
	// CPU limit is stopped for a part of every 100 ms, and that does count.
	longestRound = 100 * time.Millisecond
	// paceMemory is about how far back the averages reach.
	paceMemory = 200 * time.Millisecond
)

// pace measures how fast a node works, with the CPU time that it really gets.
type pace struct {
	began, ended time.Time // of the current round, and of the last one

	busy  time.Duration // for how long every round has ended with jobs in the queue
	round time.Duration // the length of the round that a random moment falls into

	cost, seconds float64 // of recent rounds that used their whole budget

	inFlight atomic.Int64 // jobs that have started and not ended
	recent   float64      // jobs that have ended in about the last paceMemory
}

// endRound notes a round with the given budget. exhausted says that jobs are waiting for the next one.
func (p *pace) endRound(budget int, exhausted bool, now time.Time) {
	length := min(now.Sub(p.began), longestRound)
	keep := decay(length)
	aged := decay(now.Sub(p.ended))
	p.recent *= aged
	p.round = time.Duration(aged*float64(p.round) + (1-keep)*float64(length))
	whole := p.began.Equal(p.ended) // else much of its budget was spent before the node began to poll
	p.began, p.ended = now, now
	if !exhausted {
		p.busy = 0
		return
	}
	if p.busy += length; whole {
		p.cost = keep*p.cost + float64(budget)
		p.seconds = keep*p.seconds + length.Seconds()
	}
}

func decay(passed time.Duration) float64 { return math.Exp(-passed.Seconds() / paceMemory.Seconds()) }

// timeFor returns how long the node needs for so much work, or 0 if it has never been busy.
func (p *pace) timeFor(cost int) time.Duration {
	if p.cost == 0 {
		return 0
	}
	return time.Duration(float64(cost) / p.cost * p.seconds * float64(time.Second))
}

// workIn is the inverse of timeFor.
func (p *pace) workIn(d time.Duration) int {
	return int(p.cost * d.Seconds() / max(p.seconds, longestRound.Seconds())) // a few rounds prove little
}

// endsIn returns how many jobs the node ends in so much time.
func (p *pace) endsIn(d time.Duration) int { return int(p.recent * d.Seconds() / paceMemory.Seconds()) }

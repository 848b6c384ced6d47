package rpc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/internal/testrand"
	"github.com/overten/sluice/limiter"
)

// simulated is a node in virtual time whose batches go through a queue. Each check takes as long.
type simulated struct {
	t       *testing.T
	random  *rand.Rand
	queue   queue
	now     limiter.Instant
	running []*simulatedBatch
	parked  []*simulatedBatch
	settled int                         // how often
	streams map[*flow][]*simulatedBatch // held batches of the flows that are streams, whose batches are decided one by one
	order   []*flow                     // the keys of streams, in an order that is the same in every run

	inTime, late, refused int
	slowest               time.Duration // of those that were answered
}

type simulatedBatch struct {
	job
	of     *simulated // that its outcome counts for
	left   int
	born   limiter.Instant
	resume limiter.Instant // when it has decided its next checks
}

const (
	checkTime     = 3 * time.Microsecond
	callerTimeout = time.Second // how long callers wait
)

func newSimulated(t *testing.T, workers int) *simulated {
	return &simulated{t: t, random: testrand.New(t), queue: queue{workers: workers}, now: 1}
}

// arrive has a batch arrive that was due at some time.
func (s *simulated) arrive(f *flow, checks int, due limiter.Instant, of *simulated) {
	b := &simulatedBatch{job: job{flow: f, work: work{checks: checks}, deadline: due.Add(callerTimeout)}, of: of, left: checks, born: due}
	held, stream := s.streams[f]
	switch {
	case !stream || !s.deciding(f):
		s.place(b, s.queue.arrive(&b.job, s.now))
	case s.queue.hold(&b.job, s.now):
		s.streams[f] = append(held, b)
	default:
		of.refused++
	}
	s.settle()
}

func (s *simulated) place(b *simulatedBatch, in state) {
	switch in {
	case running:
		s.run(b)
	case waiting:
		s.parked = append(s.parked, b)
	case refused:
		b.of.refused++
	}
}

// deciding reports whether a batch of a flow runs or waits for a worker.
func (s *simulated) deciding(f *flow) bool {
	inFlow := func(b *simulatedBatch) bool { return b.flow == f }
	return slices.ContainsFunc(s.running, inFlow) || slices.ContainsFunc(s.parked, inFlow)
}

// release goes on with the next batches of streams that decide none.
func (s *simulated) release() {
	for _, f := range s.order {
		for len(s.streams[f]) > 0 && !s.deciding(f) {
			b := s.streams[f][0]
			s.streams[f] = s.streams[f][1:]
			s.place(b, s.queue.release(&b.job, s.now))
		}
	}
}

func (s *simulated) run(b *simulatedBatch) {
	b.resume = s.now.Add(time.Duration(min(b.left, cluster.TurnCalls)) * checkTime)
	s.running = append(s.running, b)
}

// settle runs the batches whose turn has come, and now and then compares the queue with what a recount finds.
func (s *simulated) settle() {
	s.parked = slices.DeleteFunc(s.parked, func(b *simulatedBatch) bool {
		select {
		case goesOn := <-b.turn:
			if goesOn {
				s.run(b)
			} else if b.of.refused++; b.left != b.size() {
				s.t.Error("a batch was refused that had begun")
			}
			return true
		default:
			return false
		}
	})
	s.release()
	if s.settled++; s.settled%16 != 0 {
		return
	}
	checks, flows := 0, map[*flow]int{}
	all, held := slices.Concat(s.running, s.parked), 0
	for _, batches := range s.streams {
		all = append(all, batches...)
		held += len(batches)
	}
	for _, b := range all {
		checks += b.work.checks
		flows[b.flow] += b.work.checks
	}
	q := &s.queue
	if q.running != len(s.running) || q.running > q.workers || q.all.checks != checks || q.active != len(flows) || q.held != held {
		s.t.Fatalf("%d batches, %d checks, %d flows; a recount finds %d, %d, %d", q.running, q.all.checks, q.active, len(s.running), checks, len(flows))
	}
	if len(s.parked) > 0 && q.running < q.workers {
		s.t.Fatal("a batch waits while nothing is done")
	}
}

// size is how many checks the batch had.
func (b *simulatedBatch) size() int { return b.left + b.decided }

// advance lets time pass.
func (s *simulated) advance(to limiter.Instant) {
	for len(s.running) > 0 {
		i := 0
		for k, b := range s.running {
			if b.resume < s.running[i].resume {
				i = k
			}
		}
		b := s.running[i]
		if b.resume > to {
			break
		}
		s.running = slices.Delete(s.running, i, i+1)
		s.now = b.resume
		did := min(b.left, cluster.TurnCalls)
		b.left -= did
		b.decided += did
		switch {
		case b.left == 0:
			s.queue.end(&b.job, s.now)
			b.of.answered(s.now.Sub(b.born))
		case s.queue.yield(&b.job, did, s.now):
			s.run(b)
		default:
			s.parked = append(s.parked, b)
		}
		s.settle()
	}
	s.now = to
}

func (s *simulated) answered(after time.Duration) {
	if after > callerTimeout {
		s.late++
		return
	}
	s.inTime++
	s.slowest = max(s.slowest, after)
}

// pause stops the node for so long.
func (s *simulated) pause(d time.Duration) {
	s.now = s.now.Add(d)
	for _, b := range s.running {
		b.resume = b.resume.Add(d)
	}
}

// stops are pauses of a node: for so long, each time that so much time has passed. None if every is 0.
type stops struct{ every, last time.Duration }

// flood has eight connections send batches of 1,000 checks, load times as many as the node can decide without pauses, and a
// small client ask beside them, for so long. With streams each connection has its batches decided one by one.
func (s *simulated) flood(streams bool, load float64, lasts time.Duration, stops stops) (small *simulated) {
	const checks = 1000
	every := time.Duration(float64(checks*checkTime) / float64(s.queue.workers) / load)
	flows, mine := make([]flow, 8), new(flow)
	if streams {
		s.streams = map[*flow][]*simulatedBatch{}
		for i := range flows {
			s.streams[&flows[i]] = nil
			s.order = append(s.order, &flows[i])
		}
	}
	small = new(simulated)
	start, asked, paused := s.now, s.now, s.now
	for due := start; due < start.Add(lasts); due = due.Add(every) {
		if stops.every > 0 && due.Sub(paused) > stops.every {
			s.advance(max(s.now, due))
			s.pause(stops.last)
			paused = due
		}
		s.advance(max(s.now, due))
		s.arrive(&flows[s.random.IntN(len(flows))], checks, due, s)
		for ; asked < due; asked = asked.Add(10 * time.Millisecond) {
			s.arrive(mine, 1+s.random.IntN(8), due, small)
		}
	}
	s.advance(s.now.Add(time.Hour))
	return small
}

// Whatever is offered, the node answers about as much in time as it can at all, and a small client does not notice.
func TestAFloodOfBatchesLeavesAnswersUseful(t *testing.T) {
	for _, workers := range []int{1, 2} {
		for _, load := range []float64{1.2, 3} {
			for _, streams := range []bool{false, true} {
				t.Run(fmt.Sprintf("%d workers, load %v, streams %v", workers, load, streams), func(t *testing.T) {
					s := newSimulated(t, workers)
					const lasts = 5 * time.Second
					small := s.flood(streams, load, lasts, stops{})
					most := int(lasts/(1000*checkTime)) * workers
					if s.inTime < most*9/10 {
						t.Errorf("%d batches answered in time, %d late, %d refused; the node can answer %d", s.inTime, s.late, s.refused, most)
					}
					if small.late+small.refused > 0 || small.slowest > 10*time.Millisecond {
						t.Errorf("of a small client's calls %d were late, %d refused, the slowest took %v", small.late, small.refused, small.slowest)
					}
				})
			}
		}
	}
}

// A container that may use half a processor is stopped for 75 ms of each 100 ms while two threads run.
func TestANodeThatIsStoppedAgainAndAgainAnswersInTime(t *testing.T) {
	for _, streams := range []bool{false, true} {
		s := newSimulated(t, 2)
		const lasts = 10 * time.Second
		small := s.flood(streams, 0.75, lasts, stops{100 * time.Millisecond, 75 * time.Millisecond})
		most := int(lasts/(1000*checkTime)) * s.queue.workers / 4
		if s.inTime < most*9/10 || s.late > most/100 || small.late+small.refused > 0 {
			t.Errorf("streams %v: %d batches answered in time, %d late, %d refused; the node can answer %d. Of a small client's calls %d were late, %d refused",
				streams, s.inTime, s.late, s.refused, most, small.late, small.refused)
		}
	}
}

// A node that can answer all refuses nothing, though it stands still now and then and has to catch up.
func TestNothingIsRefusedAfterAPause(t *testing.T) {
	s := newSimulated(t, 2)
	small := s.flood(false, 0.8, time.Minute, stops{10 * time.Second, 300 * time.Millisecond})
	if s.late+s.refused+small.late+small.refused > 0 {
		t.Errorf("%d late, %d refused, of a small client %d and %d, want none", s.late, s.refused, small.late, small.refused)
	}
}

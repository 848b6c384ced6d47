package rpc

import (
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A queue decides which batches run while there are more than the node can decide at once.
//
// A batch is in one of these states:
//
//	held     its stream still has to decide the batch before it
//	waiting  for a worker. Connections take turns, and each has its batches decided in their order
//	running  at most workers batches are. After 64 checks a batch waits again if another connection does
//	refused  before any of its checks was decided, so that it counts nothing
//	ended
//
// A batch that cannot run at once is refused, when it arrives or when its turn comes, if its caller waits no longer. Once
// batches have waited for overloadAfter without a break, so is one that would probably be answered after half of the time
// that its caller still waits: the estimate is rough, and others may arrive. Until then nothing else is refused, as a pause
// of the process or the machine leaves a backlog that the node can work off.
//
// What waits is bounded: a batch is refused if its connection, or all of them, would hold more bytes of requests than
// maxUnread or maxAllUnread, the bounds on unread answers.
//
// A queue knows no clock and no goroutine, and needs a lock around it.
type queue struct {
	workers int // at least 1
	running int
	turns   []*flow // those with waiting batches, in the order of their turns
	held    int     // batches
	all     work    // of all flows
	active  int     // flows with work

	last     limiter.Instant // when the queue was last used
	busy     time.Duration   // for how long batches have waited without a break, not counting pauses
	recent   rate            // of checks while batches waited
	measured rate            // since recent was last updated
	perCheck time.Duration   // time for a check while batches wait, whoever sent it; 0: not known yet
}

const (
	overloadAfter = 500 * time.Millisecond
	measureFor    = 20 * time.Millisecond
	longestStep   = 10 * time.Millisecond // between two uses while batches wait: more is a pause

	// A container with a bound on its processor time is stopped for most of each period of 100 ms. That slows its checks down.
	longestStop = 100 * time.Millisecond

	// A batch that began so long ago keeps its worker. A cluster's decisions must be returned before a permit ends.
	longestShared = 50 * time.Millisecond
)

// A state is what happens to a job that arrives.
type state int

const (
	running state = iota
	waiting       // until it receives from its turn
	refused
)

// A rate is how many checks were decided in some time.
type rate struct {
	took    time.Duration
	decided int
}

// work is what is left to do for batches.
type work struct {
	checks int // that are not decided
	bytes  int // of requests
}

// A flow has the batches of one connection.
type flow struct {
	waiting []*job
	work    work // of all its batches, held and running ones included
}

// A job is a batch in a queue.
type job struct {
	flow     *flow
	work     work            // checks are an estimate, as the batch is not parsed yet
	deadline limiter.Instant // its caller waits until then
	turn     chan bool       // receives true when a waiting job may run, and false when it is refused
	blocks   func()          // called before the job's goroutine waits for its turn; nil: nothing is

	now     limiter.Instant // the last reading of the clock while it ran
	begun   bool
	began   limiter.Instant // if it has begun
	decided int             // checks
}

// arrive adds a job and returns its state, without blocking. A running job must be ended by end. For a waiting one the caller
// receives from j.turn after unlocking: true means running, false refused. A refused job is removed already. j needs flow, work
// and deadline. The caller must hold admission.mu.
func (q *queue) arrive(j *job, now limiter.Instant) state {
	q.advance(now)
	q.add(j)
	if q.running == q.workers && q.refuses(j, j.flow.work.checks, now) {
		q.remove(j)
		return refused
	}
	return q.start(j, now)
}

// hold adds a job that must not run yet. It returns false if the job is refused, and keeps nothing of it then; otherwise release
// or drop must follow. The caller must hold admission.mu. It does not block. j needs flow, work and deadline.
func (q *queue) hold(j *job, now limiter.Instant) bool {
	q.advance(now)
	q.add(j)
	if q.refuses(j, j.flow.work.checks, now) {
		q.remove(j)
		return false
	}
	q.held++
	return true
}

// release ends the hold on a job that hold has accepted, and returns its state without blocking: running (end must follow),
// waiting (receive from j.turn after unlocking), or refused as too late (it is removed). The caller must hold admission.mu.
func (q *queue) release(j *job, now limiter.Instant) state {
	q.advance(now)
	q.held--
	if q.late(j, j.work.checks, now) {
		q.remove(j)
		return refused
	}
	return q.start(j, now)
}

// drop removes a held job.
func (q *queue) drop(j *job) {
	q.held--
	q.remove(j)
}

// start gives a worker to a job whose work was added, and returns running. If none is free, it queues the job last in its flow
// and returns waiting. It does not block. The caller must hold admission.mu. It refuses nothing, and the caller has called
// advance.
func (q *queue) start(j *job, now limiter.Instant) state {
	if q.running < q.workers {
		q.running++
		j.begun, j.began = true, now
		return running
	}
	q.wait(j, len(j.flow.waiting))
	return waiting
}

// wait inserts j at the index place of its flow's waiting jobs, 0 being the next to run, and makes j.turn if it is nil. It does
// not block, and does not change q.running. The caller must hold admission.mu. It also gives the flow a place in q.turns if it
// has none. The job's work must be added already.
func (q *queue) wait(j *job, place int) {
	if j.turn == nil {
		j.turn = make(chan bool, 1)
	}
	if len(j.flow.waiting) == 0 {
		q.turns = append(q.turns, j.flow)
	}
	j.flow.waiting = slices.Insert(j.flow.waiting, place, j)
}

// refuses reports whether a job that arrived must be refused. Its flow has so many checks to decide until the job ends.
func (q *queue) refuses(j *job, checks int, now limiter.Instant) bool {
	return j.flow.work.bytes > maxUnread || q.all.bytes > maxAllUnread || q.late(j, checks, now)
}

// late reports whether j should be refused for lack of time: its deadline has passed or, once batches have waited for
// overloadAfter, deciding it would take more than half of the time left. checks is how many its flow must decide until j ends,
// j's included. The caller must hold admission.mu. It changes nothing.
func (q *queue) late(j *job, checks int, now limiter.Instant) bool {
	left := j.deadline.Sub(now)
	if q.busy < overloadAfter {
		return left <= 0
	}
	// Until then each other flow has as many decided, or all that it has.
	return time.Duration(min(checks*q.active, q.all.checks))*q.perCheck > left/2
}

// yield notes that a running job has decided so many checks more, and reports whether it keeps its worker. If not, yield has
// queued it again and passed its worker on, and the caller must unlock and receive from j.turn, which is then always true. The
// caller must hold admission.mu.
func (q *queue) yield(j *job, decided int, now limiter.Instant) (keepsRunning bool) {
	q.advance(now)
	q.measured.decided += decided
	decided = min(decided, j.work.checks-1) // it has not ended, whatever was estimated
	q.adjust(j.flow, work{checks: -decided})
	j.work.checks -= decided
	othersWait := len(q.turns) > 1 || len(q.turns) == 1 && q.turns[0] != j.flow
	if !othersWait || now.Sub(j.began) > longestShared {
		return true
	}
	q.wait(j, 0)
	q.running--
	q.next(now)
	return false
}

// end removes a job that was running.
func (q *queue) end(j *job, now limiter.Instant) {
	q.advance(now)
	q.measured.decided += j.work.checks
	q.remove(j)
	q.running--
	q.next(now)
}

// next gives the free workers to waiting jobs, one flow after the other, and sends true to their turn. It removes a job that has
// not begun and is too late, and sends it false. It does not block. The caller must hold admission.mu. Call it after q.running
// has fallen.
func (q *queue) next(now limiter.Instant) {
	for len(q.turns) > 0 && q.running < q.workers {
		f := q.turns[0]
		q.turns = q.turns[1:]
		j := f.waiting[0]
		f.waiting = f.waiting[1:]
		if len(f.waiting) > 0 {
			q.turns = append(q.turns, f)
		}
		if !j.begun {
			if q.late(j, j.work.checks, now) {
				q.remove(j)
				j.turn <- false
				continue
			}
			j.begun, j.began = true, now
		}
		q.running++
		j.turn <- true
	}
}

// add counts the work of a job.
func (q *queue) add(j *job) {
	j.work.checks = max(j.work.checks, 1)
	q.adjust(j.flow, j.work)
}

// remove counts the rest of a job's work no longer.
func (q *queue) remove(j *job) { q.adjust(j.flow, work{-j.work.checks, -j.work.bytes}) }

// adjust adds by, which may be negative, to the work of f and to the queue's totals. It does not change a job's work. The caller
// must hold admission.mu.
func (q *queue) adjust(f *flow, by work) {
	if f.work.checks > 0 {
		q.active--
	}
	f.work.checks += by.checks
	f.work.bytes += by.bytes
	q.all.checks += by.checks
	q.all.bytes += by.bytes
	if f.work.checks > 0 {
		q.active++
	}
}

// advance adds the time since the queue was last used to q.busy and to the estimate q.perCheck, or resets q.busy if no job waits
// or is held. Call it before the queue changes, with admission.mu held. A now before the last one counts as no time.
func (q *queue) advance(now limiter.Instant) {
	step := max(now.Sub(q.last), 0)
	q.last = max(q.last, now)
	if len(q.turns) == 0 && q.held == 0 {
		q.busy, q.measured = 0, rate{}
		return
	}
	q.busy += min(step, longestStep)
	q.measured.took += min(step, longestStop)
	if q.measured.took < measureFor {
		return
	}
	// Sums, and not an average of rates: a moment with few checks would weigh more than one with many.
	q.recent.took += q.measured.took - q.recent.took/8
	q.recent.decided += q.measured.decided - q.recent.decided/8
	q.measured = rate{}
	if q.recent.decided > 0 {
		q.perCheck = q.recent.took / time.Duration(q.recent.decided)
	}
}

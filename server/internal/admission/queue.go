package admission

import (
	"slices"
	"time"
)

// quantum is the work that a flow gets before it is the next one's turn.
const quantum = 16 * callCost

const (
	// A node with time to spare takes the budget of idleRounds at once, as each poll costs CPU time.
	idleRounds = 8
	fastRound  = time.Millisecond

	// A busy node that rejects nothing lets its rounds last for busyRound. Shorter ones would cost it
	// capacity, because it reads and writes fewer calls at once.
	busyRound = 4 * time.Millisecond

	// Calls get a share of the CPU next to other work that never ends, such as reading floods or
	// collecting garbage. A round's CPU time beyond slowestCall for each call has gone to such work, and
	// the next round starts one more call for each usualCall of it.
	slowestCall = 400 * time.Microsecond
	usualCall   = 50 * time.Microsecond
)

// The rejection of a queued call wakes its handler. When the tolerance falls, a thousand of them can be
// due at once, which would stall the node long enough to lose its permits. So each takes a part of the
// round's budget, and a round usually rejects only maxOverdue more for each processor.
const (
	lateRejectionCost = callCost / 4
	maxOverdue        = 96
)

// Among manyFlows, an equal share may be too little for a gateway.
const manyFlows = 8

// A backlog is an amount of queued work.
type backlog struct{ cost, calls, bytes int }

func (b *backlog) add(other backlog) {
	b.cost += other.cost
	b.calls += other.calls
	b.bytes += other.bytes
}

// A queue has the jobs that wait for a later round. Flows take turns, and each has its jobs started
// in order. The jobs of quiet and steady flows come before that, so that a gateway doesn't have to share
// equally with any number of floods.
//
// A canceled job stays in its list, without a cost, until it reaches the front.
type queue struct {
	quiet   fifo[*job]
	flows   fifo[*Flow] // those with jobs
	backlog backlog
	active  int   // flows with a backlog
	weight  int64 // of the backlog; see weigh

	typical float64 // the weighted excess of the flow that the average call comes from

	tolerances   tolerances
	nearlyLateAt time.Time
	resumedAt    time.Time // the first rejection after what may have been a pause
	rejectedAt   time.Time
	pace         pace
	budget       int // of the current round
}

func (q *queue) isEmpty() bool { return q.quiet.len() == 0 && q.flows.len() == 0 }

// push queues a job that judge has accepted.
func (q *queue) push(j *job, size backlog, now time.Time) {
	f := j.request.Flow
	if f.backlog.calls == 0 {
		f.caughtUpAt = now
	}
	q.adjust(j, size)
	if j.quiet || q.flows.len() >= manyFlows && size.cost <= quantum && f.isSteady(now) {
		q.quiet.push(j)
		return
	}
	if f.jobs.len() == 0 {
		q.flows.push(f)
	}
	f.jobs.push(j)
	if q.flows.len() >= manyFlows && f.hasLongBacklog() {
		f.floodedAt = now
	}
}

// cancel stops counting what is left of a job.
func (q *queue) cancel(j *job) { q.adjust(j, backlog{-j.left.cost, -j.left.calls, -j.left.bytes}) }

func (q *queue) adjust(j *job, by backlog) {
	own := &j.request.Flow.backlog
	q.active += min(own.calls+by.calls, 1) - min(own.calls, 1)
	q.weight += weigh(by.cost, j.request.Timeout)
	own.add(by)
	j.left.add(by)
	q.backlog.add(by)
}

// startRound gives the budget of a new round to queued jobs, and returns the rest of it. cpu is the
// CPU time that the last round has taken, or 0 if it wasn't measured.
func (q *queue) startRound(processors int, cpu time.Duration, now time.Time) (rest int) {
	q.pace.endRound(q.budget, !q.isEmpty(), now)
	q.tolerances.raise(now, q.rejectedAt)
	budget := q.nextBudget(processors, cpu, now)
	forQuiet := budget * 3 / 4
	if q.isFull() { // floods make the rounds long, and the other flows must not fall behind for that
		forQuiet = 4 * budget
	}
	rest = max(budget-q.serve(&q.quiet, forQuiet, now), budget/4)
	for rest > 0 && q.flows.len() > 0 {
		f := q.flows.pop()
		rest -= q.serve(&f.jobs, min(rest, quantum), now)
		if f.jobs.len() > 0 {
			q.flows.push(f)
		}
	}
	rest -= q.serve(&q.quiet, rest, now)
	q.budget = budget
	overdue := processors * maxOverdue
	q.flows.items = slices.DeleteFunc(q.flows.items, func(f *Flow) bool {
		overdue -= q.rejectOverdue(&f.jobs, overdue, now)
		return f.jobs.len() == 0
	})
	return rest
}

// rejectOverdue rejects the first jobs of a list while they have waited too long. By their flow's next
// turn, their callers may have timed out. Beyond limit, it leaves those that can wait for another round.
func (q *queue) rejectOverdue(jobs *fifo[*job], limit int, now time.Time) (rejected int) {
	for jobs.len() > 0 {
		j := jobs.front()
		if j.left.cost > 0 {
			if j.granted.Load() > 0 || now.Sub(j.request.Arrived) <= q.maxWait(j) {
				break
			}
			if rejected >= limit && !q.isAboutToBeStale(j.request, now) {
				break
			}
			q.noteWait(j.request, now.Sub(j.request.Arrived), now)
			q.reject(j, now)
			rejected++
		}
		q.cancel(j)
		jobs.pop()
	}
	return rejected
}

// isAboutToBeStale reports whether a rejection is still useful now, and may not be in the next round.
// A call for a flooding key is decided even if it is rejected, but not once it is stale.
func (q *queue) isAboutToBeStale(r *Request, now time.Time) bool {
	return !r.isStale(now) && r.isStale(now.Add(2*q.pace.round))
}

func (q *queue) reject(j *job, now time.Time) {
	cause := QueueTimeout
	if r := j.request; r.Err() != nil && now.Sub(r.Arrived) <= q.maxWait(j) {
		cause = Canceled
	}
	j.reject(q.noteRejection(j.request, cause, j.left.cost, now))
}

func (q *queue) nextBudget(processors int, cpu time.Duration, now time.Time) int {
	calls := processors * q.tolerances.roundCalls()
	if q.isEmpty() && !q.isOverloaded(now) && q.pace.round < fastRound {
		return idleRounds * calls * callCost
	}
	otherWork := max(cpu-time.Duration(q.budget/callCost)*slowestCall, 0)
	budget := (calls + int(otherWork/usualCall)) * callCost
	if now.Sub(q.rejectedAt) >= calmAfter && q.pace.round < 2*busyRound {
		budget = max(budget, q.pace.workIn(busyRound))
	}
	return min(budget, idleRounds*calls*callCost)
}

// serve starts or rejects the first jobs of a list, and returns how much of budget that has used. A
// batch that needs more stays at the front.
func (q *queue) serve(jobs *fifo[*job], budget int, now time.Time) (used int) {
	for used < budget && jobs.len() > 0 {
		j := jobs.front()
		switch {
		case j.left.cost == 0:
		case j.granted.Load() == 0 && !q.mayStart(j, now):
			q.reject(j, now)
			used += min(lateRejectionCost, budget-used)
		default:
			part := min(j.left.cost, budget-used)
			used += part
			q.adjust(j, backlog{cost: -part})
			if j.grant(part); j.left.cost > 0 {
				continue
			}
		}
		q.cancel(j)
		jobs.pop()
	}
	return used
}

// A fifo is a first-in, first-out list.
type fifo[T any] struct{ items []T }

func (f *fifo[T]) len() int    { return len(f.items) }
func (f *fifo[T]) front() T    { return f.items[0] }
func (f *fifo[T]) push(item T) { f.items = append(f.items, item) }

func (f *fifo[T]) pop() T {
	item := f.items[0]
	clear(f.items[:1])
	f.items = f.items[1:]
	return item
}

package admission

import (
	"slices"
	"time"
)

// quantum is the work that a flow gets before it is the next one's turn.
const quantum = 16 * callCost

// The work that a round starts.
const (
	// A round starts what the node has recently done in roundTime. Shorter rounds would cost it capacity,
	// because it reads and writes fewer calls at once. Longer ones would slow down each of a started call's
	// trips between nodes.
	roundTime = 4 * time.Millisecond
	minBudget = 16 * callCost
	maxBudget = 2048 * callCost

	// A node with time to spare has rounds below fastRound. It takes more at once, as each poll costs CPU time.
	idleBudget = 256 * callCost
	fastRound  = time.Millisecond
)

// While the queue has maxCalls more than the next round takes, the node reads no flow that has more
// than floodCalls in it.
const (
	maxCalls   = 1024
	floodCalls = 48
)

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

	demand       demand
	tolerances   tolerances
	nearlyLateAt time.Time
	resumedAt    time.Time // the first rejection after what may have been a pause
	rejectedAt   time.Time
	pace         pace
	budget       int // of the current round
}

func (q *queue) isEmpty() bool { return q.quiet.len() == 0 && q.flows.len() == 0 }

func (q *queue) isFull() bool { return q.backlog.calls >= maxCalls+q.budget/callCost }

// pauses reports whether the node should stop reading a flow's calls for now.
func (q *queue) pauses(f *Flow) bool { return q.isFull() && f.hasLongBacklog() }

// push queues a job that judge has accepted.
func (q *queue) push(j *job, size backlog, now time.Time) {
	f := j.request.Flow
	if f.backlog.calls == 0 {
		f.caughtUpAt = now
	}
	q.adjust(j, size)
	if j.quiet || q.isSteady(f, size.cost, now) {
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
	j.request.Flow.backlog.add(by)
	j.left.add(by)
	q.backlog.add(by)
}

// startRound gives the budget of a new round to queued jobs, and returns the rest of it.
func (q *queue) startRound(now time.Time) (rest int) {
	q.pace.endRound(q.budget, !q.isEmpty(), now)
	q.budget = q.nextBudget(now)
	used := q.serve(&q.quiet, q.quietBudget(), now)
	q.budget = max(q.budget, used+q.budget/4) // the flows keep their quarter
	rest = q.budget - used
	for rest > 0 && q.flows.len() > 0 {
		f := q.flows.pop()
		rest -= q.serve(&f.jobs, min(rest, quantum), now)
		if f.jobs.len() > 0 {
			q.flows.push(f)
		}
	}
	// By a flow's next turn, the callers of its stale jobs may have timed out.
	q.flows.items = slices.DeleteFunc(q.flows.items, func(f *Flow) bool {
		q.serve(&f.jobs, 0, now)
		return f.jobs.len() == 0
	})
	return rest - q.serve(&q.quiet, rest, now)
}

func (q *queue) nextBudget(now time.Time) int {
	least := minBudget
	if q.isEmpty() && !q.isOverloaded(now) && q.pace.round < fastRound {
		least = idleBudget
	}
	return min(max(q.pace.workIn(roundTime), least), maxBudget)
}

// quietBudget returns how much work a round starts for quiet and steady calls before the flows take turns.
//
// Floods that fill the queue make rounds long, because the node must read them and collect their garbage.
// The budget then falls to its minimum, which is less than a busy gateway sends during one such round.
func (q *queue) quietBudget() int {
	if q.isFull() {
		return max(q.budget*3/4, 8*minBudget)
	}
	return q.budget * 3 / 4
}

// serve starts or rejects the first jobs of a list, and returns how much of budget that has used. A
// batch that needs more stays at the front. Rejecting a stale job needs no budget.
func (q *queue) serve(jobs *fifo[*job], budget int, now time.Time) (used int) {
	for jobs.len() > 0 && (used < budget || jobs.front().isStale(now)) {
		j := jobs.front()
		if j.left.cost > 0 && (j.granted.Load() > 0 || q.mayStart(j, now)) {
			part := min(j.left.cost, budget-used)
			used += part
			q.adjust(j, backlog{cost: -part})
			if j.grant(part); j.left.cost > 0 {
				break
			}
		}
		q.cancel(jobs.pop())
	}
	return used
}

// mayStart rejects a job that has reached the front too late.
func (q *queue) mayStart(j *job, now time.Time) bool {
	outcome := q.judgeQueued(j, now)
	if outcome != Admitted {
		j.reject(outcome)
	}
	return outcome == Admitted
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

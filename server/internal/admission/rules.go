package admission

import "time"

// This file has the rules by which a queue rejects calls.

// Limits on what is queued.
const (
	maxFlowBytes = 64 << 20 // of requests; further ones are rejected
	maxBytes     = 256 << 20

	// With more calls than these, further ones wait where renewals can't overtake them: a gRPC
	// connection is nearly out of streams, or the node stops reading floods.
	maxFlowCalls = 384
	maxCalls     = 1024

	// While the queue is full, the node reads no flow that has more calls than this in it.
	floodCalls = 48
)

// A node is overloaded from a rejection until calmAfter has passed without another one, and also
// when calls have been queued for overloadAfter without a break.
const (
	overloadAfter = 500 * time.Millisecond
	calmAfter     = time.Second
)

// A flow is quiet if the typical excess is quietRatio times its own. The typical excess is an average
// over about typicalCalls calls.
const (
	quietRatio   = 4
	typicalCalls = 64
)

const (
	roundsPerCall  = 4    // that a started call needs, on this node and on others
	slowRoundRatio = 50   // rounds are slow if fewer than this many fit into a timeout
	nearlyLate     = 0.8  // share of the timeout
	fillShare      = 0.6  // of the timeout, that a call may have waited to fill a round
	inFlightShare  = 0.35 // of the timeout, that the average call may take on a congested node
)

func (q *queue) isOverloaded(now time.Time) bool {
	return q.pace.busy >= overloadAfter || now.Sub(q.rejectedAt) < calmAfter
}

// judge returns the outcome for an arriving call, and says whether its flow is quiet.
func (q *queue) judge(r *Request, size backlog, now time.Time) (outcome Outcome, quiet bool) {
	q.tolerances.of(r).raise(now, q.rejectedAt)
	blocked := r.Flow.backlog.calls >= maxFlowCalls || q.pauses(r.Flow)
	delaysRenewals := r.delaysRenewals(blocked, now)
	if delaysRenewals || blocked && q.pace.busy > r.Timeout {
		q.tolerances.of(r).lower(now)
	}
	quiet = q.isQuiet(r, size.cost, now) || r.Retried && size.cost <= quantum
	switch {
	case r.Flow.backlog.bytes+size.bytes > maxFlowBytes || q.backlog.bytes+size.bytes > maxBytes:
		outcome = Memory
	case delaysRenewals:
		outcome = Renewals
	case r.isStale(now):
		outcome = ReadLate
	case !quiet && !r.besideFloods:
		outcome = q.checkTime(r, size.cost, now)
	}
	if outcome != Admitted {
		outcome = q.noteRejection(r, outcome, size.cost, now)
	}
	return outcome, quiet
}

// isQuiet reports whether an arriving call is small, and its flow asks for much less than others.
// Work is weighted by its timeout, so that patient floods don't hold up a gateway that can't wait.
func (q *queue) isQuiet(r *Request, cost int, now time.Time) bool {
	excess := float64(weigh(r.Flow.excess(now)+cost, r.Timeout))
	q.typical += (excess - q.typical) * min(float64(cost)/(typicalCalls*callCost), 1)
	queued := float64(q.weight) / float64(max(q.active, 1)) // includes floods that aren't being read
	return cost <= quantum && !r.Flow.hasFlooded(now) && excess*quietRatio <= max(q.typical, queued)
}

func weigh(cost int, timeout time.Duration) int64 {
	return int64(cost) * min(max(timeout, 100*time.Millisecond), DefaultTimeout).Milliseconds()
}

func (q *queue) isFull() bool { return q.backlog.calls >= maxCalls+q.budget/callCost }

// pauses reports whether the node should stop reading a flow's calls for now.
func (q *queue) pauses(f *Flow) bool { return q.isFull() && f.hasLongBacklog() }

// noteRejection makes the node overloaded, unless a pause explains the rejection: the call has
// waited for long although few are queued, and that has only just begun to happen. It
// returns cause or Paused.
func (q *queue) noteRejection(r *Request, cause Outcome, cost int, now time.Time) Outcome {
	r.Flow.rejected += cost
	if now.Sub(q.resumedAt) >= calmAfter {
		q.resumedAt = now
	}
	paused := now.Sub(r.Arrived) > r.Timeout/4 && q.backlog.calls < minRoundCalls && now.Sub(q.resumedAt) < longestRound
	if paused && !q.isOverloaded(now) {
		return Paused
	}
	q.rejectedAt = now
	return cause
}

// noteCaughtUp says that the node has run out of work. Its last pause is then over, and the next one
// is judged by itself. So a node that is stopped again and again is overloaded only if it falls behind.
func (q *queue) noteCaughtUp() { q.resumedAt = time.Time{} }

// checkTime rejects an arriving call of a flow that isn't quiet if it will probably be late.
//
// If the next round has room left, it takes a call that has waited for longer than the tolerance.
// Callers that send again after each rejection always have a backlog in their sockets, and would
// otherwise get nothing but rejections.
func (q *queue) checkTime(r *Request, cost int, now time.Time) Outcome {
	wait, limit, queued := now.Sub(r.Arrived), q.tolerances.of(r).onArrival(r.Timeout), time.Duration(0)
	switch {
	case r.RejectLate:
		limit = q.tolerated(r)
	case q.backlog.cost >= q.budget:
		queued = q.expectedWait(r.Flow.backlog.cost+cost, now)
		if !r.streamed && r.Checks <= 1 && queued > shortQueue && q.tolerances.of(r).needsShortQueue(now, q.rejectedAt) {
			return LongQueue
		}
	case wait > limit:
		r.fillsRound, limit = true, q.fillLimit(r.Timeout)-q.pace.round
	}
	switch {
	case wait > limit:
		return ReadLate
	case wait+queued > limit:
		return LongQueue
	case !r.RejectLate && q.isCongested(r.Timeout, now):
		return InFlight
	}
	return Admitted
}

// fillLimit returns the longest wait after which a call may start in a round that has room left.
func (q *queue) fillLimit(timeout time.Duration) time.Duration {
	return min(shareOf(timeout, fillShare), timeout-roundsPerCall*q.pace.round)
}

// expectedWait estimates how long the node needs to do so much work for one flow. It returns 0 unless
// the node is overloaded: at the start of a burst, the node is busy reading and seems slow.
func (q *queue) expectedWait(cost int, now time.Time) time.Duration {
	if !q.isOverloaded(now) {
		return 0
	}
	// Meanwhile each other flow gets as much, or all that it has.
	return q.pace.timeFor(max(min(cost*q.flows.len(), q.backlog.cost), cost))
}

// isCongested reports whether started calls take too long because the node is short of CPU time. Each
// of a call's trips between nodes then waits for a processor. A shorter queue doesn't help with that,
// but fewer calls in flight do.
//
// If rounds are fast, calls are slow for some other reason, such as a frozen peer.
func (q *queue) isCongested(timeout time.Duration, now time.Time) bool {
	struggling := q.isOverloaded(now) || now.Sub(q.nearlyLateAt) < paceMemory
	limit := max(q.pace.endsIn(shareOf(timeout, inFlightShare)), q.budget/callCost)
	return struggling && isSlow(q.pace.round, timeout) && int(q.pace.inFlight.Load()) > limit
}

func isSlow(round, timeout time.Duration) bool { return round*slowRoundRatio > timeout }

// mayStart reports whether a job that has reached the front is still in time, and sets its maxWait.
func (q *queue) mayStart(j *job, now time.Time) bool {
	r := j.request
	wait := now.Sub(r.Arrived)
	if j.cost > quantum && q.flows.len() > 0 { // a long batch that has to share its rounds
		wait += q.expectedWait(j.cost, now)
	}
	q.noteWait(r, wait, now)
	j.maxWait = q.maxWait(j)
	return r.Err() == nil && wait <= j.maxWait
}

// noteWait lowers the tolerance if a call leaves the queue with too little time left.
func (q *queue) noteWait(r *Request, wait time.Duration, now time.Time) {
	if r.Err() != nil || r.isStale(now) || wait+roundsPerCall*q.pace.round > r.Timeout {
		q.tolerances.of(r).lower(now)
	}
}

// maxWait returns the longest wait after which a job may still start.
func (q *queue) maxWait(j *job) time.Duration {
	if j.quiet || j.request.besideFloods {
		return shareOf(j.request.Timeout, maxShare)
	}
	return q.tolerated(j.request)
}

// tolerated is maxWait for a call that isn't preferred to others.
func (q *queue) tolerated(r *Request) time.Duration {
	limit := q.tolerances.of(r).atStart(r.Timeout)
	if r.fillsRound {
		return max(limit, q.fillLimit(r.Timeout))
	}
	return limit
}

// end notes the end of a job that has started.
func (q *queue) end(j *job, answered bool, now time.Time) {
	q.pace.inFlight.Add(-1)
	q.pace.recent++
	took := now.Sub(j.request.Arrived)
	if !answered || took < shareOf(j.request.Timeout, nearlyLate) {
		return
	}
	q.nearlyLateAt = now
	if j.started.Sub(j.request.Arrived) > took/8 { // else waiting was not the cause
		q.tolerances.of(j.request).lower(now)
	}
}

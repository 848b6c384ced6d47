package admission

import "time"

// This file has the rules by which a queue rejects calls.

// Limits on the bytes of queued batches.
const (
	maxFlowBytes = 64 << 20
	maxBytes     = 256 << 20
)

// A node is overloaded from a rejection until calmAfter has passed without another one, and also
// when calls have been queued for overloadAfter without a break.
const (
	overloadAfter = 500 * time.Millisecond
	calmAfter     = time.Second
)

const (
	roundsPerCall  = 4   // that a started call needs, on this node and on others
	slowRoundRatio = 50  // rounds are slow if fewer than this many fit into a timeout
	nearlyLate     = 0.8 // share of the timeout
	inFlightShare  = 0.2 // of the timeout, that the average call may take on a congested node
)

func (q *queue) isOverloaded(now time.Time) bool {
	return q.pace.busy >= overloadAfter || now.Sub(q.rejectedAt) < calmAfter
}

// judge returns the outcome for an arriving call, and says whether its flow is quiet.
func (q *queue) judge(r *Request, size backlog, now time.Time) (outcome Outcome, quiet bool) {
	quiet = q.demand.isQuiet(r, size.cost, now)
	switch {
	case r.Flow.backlog.bytes+size.bytes > maxFlowBytes || q.backlog.bytes+size.bytes > maxBytes:
		outcome = Memory
	case q.delaysRenewals(r, now):
		outcome = Renewals
	case now.Sub(r.Arrived) > q.tolerated(r, quiet, now):
		outcome = ReadLate
	case quiet || r.besideFloods:
	case q.isTooLong(r, size.cost, now):
		outcome = LongQueue
	case q.isCongested(r.Timeout, now):
		outcome = InFlight
	}
	if outcome != Admitted {
		outcome = q.noteRejection(r, outcome, size.cost, now)
	}
	return outcome, quiet
}

// tolerated returns how long a call may wait. Only an overloaded node applies its tolerance.
func (q *queue) tolerated(r *Request, quiet bool, now time.Time) time.Duration {
	if quiet || r.besideFloods || !q.isOverloaded(now) {
		return shareOf(r.Timeout, maxShare)
	}
	return shareOf(r.Timeout, q.tolerances.of(r).share(now))
}

// maxWait returns the longest wait after which a queued call may still start. It is a little longer
// than what is tolerated on arrival, because isTooLong can only estimate the wait.
func (q *queue) maxWait(r *Request, quiet bool, now time.Time) time.Duration {
	return min(q.tolerated(r, quiet, now)+min(r.Timeout/4, longestRound), shareOf(r.Timeout, maxShare))
}

// isTooLong reports whether an arriving call would probably wait for longer than the tolerance. That is
// never so if the next round has room for it. Nor is it unless the node is overloaded: at the start of a
// burst, the node is busy reading and seems slow.
func (q *queue) isTooLong(r *Request, cost int, now time.Time) bool {
	if q.backlog.cost < q.budget || !q.isOverloaded(now) {
		return false
	}
	// Until the flow's own work is done, each other flow gets as much, or all that it has.
	own := r.Flow.backlog.cost + cost
	ahead := max(min(own*q.flows.len(), q.backlog.cost), own)
	if q.isSteady(r.Flow, cost, now) { // it doesn't take turns with them
		ahead = min(ahead, max(q.quiet.len()*callCost, own))
	}
	return now.Sub(r.Arrived)+q.pace.timeFor(ahead) > q.tolerated(r, false, now)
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

// judgeQueued returns the outcome for a job that has reached the front, and sets its maxWait. It lowers
// the tolerance if the job has too little time left.
func (q *queue) judgeQueued(j *job, now time.Time) Outcome {
	r := j.request
	wait, canceled := now.Sub(r.Arrived), r.Err() != nil
	if canceled || r.isStale(now) || wait+roundsPerCall*q.pace.round > r.Timeout {
		q.tolerances.of(r).lower(now)
	}
	if j.maxWait = q.maxWait(r, j.quiet, now); wait > j.maxWait {
		return q.noteRejection(r, QueueTimeout, j.cost, now)
	} else if canceled {
		return q.noteRejection(r, Canceled, j.cost, now)
	}
	return Admitted
}

// noteRejection makes the node overloaded and returns cause, unless a pause explains the rejection. That
// is so if the call has waited for long although few are queued, and that has only just begun to happen.
func (q *queue) noteRejection(r *Request, cause Outcome, cost int, now time.Time) Outcome {
	r.Flow.rejected += cost
	if now.Sub(q.resumedAt) >= calmAfter {
		q.resumedAt = now
	}
	paused := now.Sub(r.Arrived) > r.Timeout/4 && q.backlog.calls < minBudget/callCost && now.Sub(q.resumedAt) < longestRound
	if paused && !q.isOverloaded(now) {
		return Paused
	}
	q.rejectedAt = now
	return cause
}

// noteCaughtUp says that the node has run out of work. Its last pause is then over, and the next one
// is judged by itself. So a node that is stopped again and again is overloaded only if it falls behind.
func (q *queue) noteCaughtUp() { q.resumedAt = time.Time{} }

// end notes the end of a job that has started.
func (q *queue) end(j *job, answered bool, now time.Time) {
	q.pace.inFlight.Add(-1)
	q.pace.recent++
	if answered && now.Sub(j.request.Arrived) >= shareOf(j.request.Timeout, nearlyLate) {
		q.nearlyLateAt = now
	}
}

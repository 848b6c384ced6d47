package lookup

import (
	"slices"
	"time"
)

// Requests go out in two lanes, so that a caller never waits behind a refresh. Neither lane can take
// all connections, or more than its share of the request rate while the other needs it.
const (
	maxInFlight           = 4
	maxUrgentInFlight     = 3
	maxBackgroundInFlight = 2

	// minGap is the average time between the starts of two requests at the highest rate.
	minGap = time.Second / 82
	// maxGap limits how far urgent requests are spread out for a slow application.
	maxGap = 50 * time.Millisecond

	// refreshBatch is how many refreshes are worth a request before they have lingered. A small
	// request ties up a thread of the application only briefly.
	refreshBatch = MaxBatch / 4
	// soonLinger is how long a refresh that can't wait for the sweep waits for others.
	soonLinger = 50 * time.Millisecond
)

// A lane is one of the two kinds of requests.
type lane struct {
	inFlight  []*request
	lastStart instant
	latency   latency

	retries  []*batch
	retrying int  // jobs in retries
	retried  bool // the last request was a retry
}

// A dispatcher decides what is sent when. Only the goroutine that calls run uses it.
type dispatcher struct {
	*worker
	urgent     lane // for keys that callers wait for
	background lane // for refreshes, and for checking whether the application is back
	sweep      sweep
	limit      batchLimit
	patience   patience
	nextSlot   instant // when the next request could start if all were minGap apart
	lastFailed Hash    // a key of the last request that failed
	finished   chan *request

	unreliableUntil instant // see splitAfter

	abandoned []*job // that startBorrowing has yet to end
	borrowing bool
	borrowed  chan struct{}
}

func newDispatcher(w *worker) *dispatcher {
	return &dispatcher{
		worker: w, sweep: sweep{worker: w}, limit: batchLimit{size: MaxBatch},
		urgent: lane{lastStart: -maxBackoff}, background: lane{lastStart: -maxBackoff},
		finished: make(chan *request, maxInFlight), borrowed: make(chan struct{}, 1),
	}
}

// run starts requests until the worker stops.
func (d *dispatcher) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		timer.Reset(d.step(d.now()) - d.now())
		select {
		case <-d.ctx.Done():
			return
		case <-d.wake:
		case <-timer.C:
		case <-d.borrowed:
			d.borrowing = false
		case r := <-d.finished:
			d.finish(r)
		}
	}
}

// step does what is due, and returns when to call it again if nothing else happens.
func (d *dispatcher) step(now instant) instant {
	d.sweep.step(now)
	c := d.health.condition(now)
	if d.backgroundDue(&c) <= now {
		d.start(&d.background, d.takeBackground(&c, now), now)
	}
	if d.urgentDue(&c) <= now {
		d.start(&d.urgent, d.takeUrgent(), now)
	}
	c = d.health.condition(now)
	d.startBorrowing(&c)
	d.lateSince.Store(int64(d.firstDeadline()))
	next := min(d.sweep.nextStep(), d.backgroundDue(&c), d.urgentDue(&c))
	if c.hangsAt > now {
		return min(next, c.hangsAt)
	}
	return next
}

// earliest returns when a lane may start a request that must be gap after its last one. One request
// may be ahead of the overall rate, so a refresh never delays a lone caller.
func (d *dispatcher) earliest(l *lane, connections int, gap time.Duration) instant {
	if len(l.inFlight) >= connections || len(d.urgent.inFlight)+len(d.background.inFlight) >= maxInFlight {
		return never
	}
	return max(l.lastStart+gap, d.nextSlot-minGap)
}

func (d *dispatcher) urgentDue(c *condition) instant {
	gap := minGap
	if len(d.urgent.retries) == 0 {
		if d.queue.waiting() == 0 {
			return never
		}
		// Requests are spread out, or a key would wait for a whole request to end before its own starts.
		connections := min(maxUrgentInFlight, maxInFlight-len(d.background.inFlight))
		gap = min(max(time.Duration(d.urgent.latency)/time.Duration(connections), minGap), maxGap)
	}
	return d.earliest(&d.urgent, maxUrgentInFlight, max(gap, c.backoff()))
}

func (d *dispatcher) takeUrgent() *batch {
	if d.urgent.retryIsNext(d.queue.waiting() > 0) {
		return d.urgent.takeRetry(d.limit.size)
	}
	return d.urgent.newBatch(d.queue.takeWaiting(d.limit.size))
}

func (d *dispatcher) backgroundDue(c *condition) instant {
	due := d.refreshesDue()
	switch {
	case c.needsCheck() || len(d.background.retries) > 0:
		due = 0
	case c.failures > 0: // so that the status recovers without traffic
		due = min(due, c.lastFailure+maxBackoff)
	}
	return max(due, d.earliest(&d.background, maxBackgroundInFlight, max(2*minGap, c.backoff())))
}

// refreshesDue returns when enough refreshes are due for a request. They take a second connection
// only if they fill a request, or have lingered.
func (d *dispatcher) refreshesDue() instant {
	enough := d.limit.size
	if len(d.background.inFlight) == 0 {
		enough = min(enough, refreshBatch)
	}
	switch queued, since := d.queue.refreshBacklog(); {
	case queued >= enough:
		return 0
	case queued > 0:
		return min(since+soonLinger, d.sweep.dueAt(enough))
	}
	return d.sweep.dueAt(enough)
}

// takeBackground returns the keys for a request. A batch without jobs checks whether the application works.
func (d *dispatcher) takeBackground(c *condition, now instant) *batch {
	limit, refreshesAreDue := d.limit.size, d.refreshesDue() <= now
	switch {
	case c.needsCheck():
	case d.background.retryIsNext(refreshesAreDue):
		return d.background.takeRetry(limit)
	case refreshesAreDue:
		jobs := d.sweep.take(nil, limit/2, now)
		jobs = d.queue.takeRefreshes(jobs, limit-len(jobs))
		return d.background.newBatch(d.sweep.take(jobs, limit-len(jobs), now))
	}
	return new(batch)
}

// start sends a batch, unless it is nil.
func (d *dispatcher) start(l *lane, b *batch, now instant) {
	if b == nil {
		return
	}
	timeout := d.patience.timeout(l.latency, max(b.failures, d.health.condition(now).failures), now)
	r := &request{batch: b, lane: l, hashes: d.hashesOf(b), asked: now, timeout: timeout}
	l.inFlight, l.lastStart, d.nextSlot = append(l.inFlight, r), now, max(d.nextSlot, now)+minGap
	d.health.sent(r)
	d.tasks.Go(func() {
		d.send(r)
		d.finished <- r
	})
}

func (d *dispatcher) finish(r *request) {
	l, now := r.lane, d.now()
	l.inFlight = slices.DeleteFunc(l.inFlight, func(other *request) bool { return other == r })
	if d.patience.ended(r.took, r.err, now); r.err != nil {
		d.handleFailure(r, now)
		return
	}
	l.latency.add(r.took)
	if r.failures > 0 {
		d.unreliableUntil = now + unreliableFor
	}
	backedUp := d.firstDeadline() < now-time.Second || d.queue.waiting() > maxInFlight*d.limit.size
	d.limit.succeeded(len(r.hashes), backedUp, now)
}

// firstDeadline returns the earliest deadline of the refreshes that have yet to be sent.
func (d *dispatcher) firstDeadline() instant {
	_, first := d.queue.refreshBacklog()
	if len(d.sweep.jobs) > 0 {
		first = min(first, d.sweep.jobs[0].deadline)
	}
	for _, b := range d.background.retries {
		first = min(first, b.jobs[0].deadline)
	}
	return first
}

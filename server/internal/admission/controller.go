package admission

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster"
)

// yieldCost is the part of a round's budget for which Yield returns once within that round.
const yieldCost = minBudget / 4

// A Controller admits the calls of one node, on all of its ports. It is safe for concurrent use.
type Controller struct {
	poller Poller
	lag    lagMeter

	// What is left of the current round. There is no budget while a job is queued.
	budget, yields atomic.Int64

	// Copies of the queue's state, so that a node with time to spare takes no lock.
	overloaded, full atomic.Bool
	round            atomic.Int64

	delayedUntil atomic.Int64 // a lagMeter.offset, before which a request may have been held back

	pacing atomic.Bool // a goroutine runs pace; changed under mu

	mu        sync.Mutex // guards what follows, and all flows
	queue     queue
	held      heldConns
	nextRound chan struct{} // closed when it starts; nil if nobody waits for that
}

// New returns a Controller whose rounds end when poller.Poll returns.
func New(poller Poller) *Controller {
	c := &Controller{poller: poller}
	c.lag.init(c.endRoundSoon)
	c.queue.pace.began = time.Now()
	c.startRoundLocked(c.queue.pace.began)
	return c
}

// Close closes the poller. Calls are still admitted afterwards.
func (c *Controller) Close() { c.poller.Close() }

// IsOverloaded reports whether the node has just rejected a call, or has had calls queued for a while.
func (c *Controller) IsOverloaded() bool {
	if !c.overloaded.Load() {
		return false
	}
	c.mu.Lock() // the copy is out of date if calls have stopped coming
	defer c.mu.Unlock()
	return c.queue.isOverloaded(time.Now())
}

// IsBusy reports whether a call that arrives now may have to wait, or be rejected.
func (c *Controller) IsBusy() bool { return c.overloaded.Load() || c.budget.Load() < callCost }

// Queued returns how many calls are waiting.
func (c *Controller) Queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.backlog.calls
}

// Submit admits a request, queues it or rejects it, unless that has happened already. It doesn't block.
// Call [Request.Wait] before working on the call.
func (c *Controller) Submit(r *Request) {
	if r.controller == nil {
		c.submit(r, c.lag.now())
	}
}

func (c *Controller) submit(r *Request, now time.Time) {
	r.controller = c
	size := backlog{cost: r.cost(), calls: 1, bytes: r.Bytes}
	if c.overloaded.Load() || isSlow(time.Duration(c.round.Load()), r.Timeout) || r.isStale(now) || !c.spend(size.cost) {
		r.outcome = c.submitBusy(r, size, now)
	}
}

func (c *Controller) submitBusy(r *Request, size backlog, now time.Time) Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	outcome, quiet := c.queue.judge(r, size, now)
	c.overloaded.Store(c.queue.isOverloaded(now))
	if outcome == Paused {
		c.startPacingLocked() // to find out whether the node catches up
	}
	if outcome != Admitted {
		return outcome
	}
	r.job = &job{request: r, cost: size.cost, quiet: quiet, changed: make(chan struct{}, 1)}
	if c.budget.Add(-int64(size.cost)) >= 0 {
		r.job.maxWait = c.queue.maxWait(r, quiet, now)
		r.job.grant(size.cost)
	} else {
		c.queue.push(r.job, size, now)
		c.full.Store(c.queue.isFull())
		c.startPacingLocked()
	}
	return Admitted
}

// unlessPaused returns the outcome of a rejection that doesn't make the node overloaded. If it isn't
// overloaded already, the call has become late in a pause.
func (c *Controller) unlessPaused(cause Outcome) Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.queue.isOverloaded(time.Now()) {
		return cause
	}
	return Paused
}

// spend takes cost from the round's budget, if there is enough.
func (c *Controller) spend(cost int) bool {
	rest := c.budget.Add(-int64(cost))
	if rest < minBudget { // so that a node with time to spare has the next budget before it needs it
		c.endRoundSoon()
	}
	return rest >= 0
}

// Turn returns the turn of a batch that needs no admission. It only yields now and then.
func (c *Controller) Turn() cluster.Turn { return &Request{controller: c} }

// awaitRoom blocks while the queue is full and the flow has many calls in it, so that floods wait in
// their sockets, where they take less memory.
func (c *Controller) awaitRoom(f *Flow) {
	for c.full.Load() && c.pauses(f) {
		c.awaitRound()
	}
}

func (c *Controller) pauses(f *Flow) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.pauses(f)
}

// Yield lets other goroutines run. If goroutines that always have more to do just called
// runtime.Gosched, the round would not end.
func (c *Controller) Yield() {
	if c.yields.Add(-1) >= 0 {
		runtime.Gosched()
	} else {
		c.awaitRound()
	}
}

func (c *Controller) awaitRound() {
	c.mu.Lock()
	if c.nextRound == nil {
		c.nextRound = make(chan struct{})
	}
	next := c.nextRound
	c.startPacingLocked()
	c.mu.Unlock()
	<-next
}

func (c *Controller) endRoundSoon() {
	if !c.pacing.Load() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.startPacingLocked()
	}
}

func (c *Controller) startPacingLocked() {
	if !c.pacing.Swap(true) {
		c.queue.pace.began = time.Now()
		c.lag.startPolling(c.queue.pace.began)
		go c.pace()
	}
}

// pace starts a round after each poll, until the node has caught up.
func (c *Controller) pace() {
	for again := true; again; {
		c.poller.Poll(c.overloaded.Load())
		c.mu.Lock()
		now := time.Now()
		lagging := c.lag.polled(c.queue.pace.began, now)
		again = lagging || !c.queue.isEmpty() || c.held.len() > 0
		c.startRoundLocked(now)
		if !again {
			c.queue.noteCaughtUp()
			c.lag.stopPolling()
			c.pacing.Store(false)
		}
		c.mu.Unlock()
	}
}

func (c *Controller) startRoundLocked(now time.Time) {
	c.budget.Store(int64(c.queue.startRound(now)))
	c.overloaded.Store(c.queue.isOverloaded(now))
	c.round.Store(int64(c.queue.pace.round))
	c.full.Store(c.queue.isFull())
	c.yields.Store(int64(c.queue.budget / yieldCost))
	c.held.startRound(c.queue.budget)
	if c.nextRound != nil {
		close(c.nextRound)
		c.nextRound = nil
	}
}

package rpc

import (
	"runtime"
	"sync"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
)

// admission makes batches wait for their turn in a queue. They wait for processor time alone: a running batch must not wait for
// its client or for other nodes.
//
// Long batches let other goroutines run now and then, also if no batch waits. These read connections, so that batches
// wait here, and not in sockets where their age is not known.
type admission struct {
	mu    sync.Mutex
	queue queue
}

// letRun is after how many checks other goroutines run while no batch waits.
const letRun = 4 * cluster.TurnCalls

// enter waits until a job may run. It returns false if the job is refused; otherwise leave must be called.
func (a *admission) enter(j *job, now limiter.Instant) bool {
	a.mu.Lock()
	state := a.queue.arrive(j, now)
	a.mu.Unlock()
	return j.await(state, now)
}

// hold is called for a job that must not run yet. It returns false if the job is refused; otherwise release or drop must be called.
func (a *admission) hold(j *job, now limiter.Instant) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.queue.hold(j, now)
}

// release is enter for a job that was held.
func (a *admission) release(j *job, now limiter.Instant) bool {
	a.mu.Lock()
	state := a.queue.release(j, now)
	a.mu.Unlock()
	return j.await(state, now)
}

// drop forgets a job that was held.
func (a *admission) drop(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue.drop(j)
}

// await returns whether a job in this state runs, once that is settled.
func (j *job) await(s state, now limiter.Instant) bool {
	j.now = now
	if s == waiting {
		return j.awaitTurn()
	}
	return s == running
}

func (j *job) awaitTurn() bool {
	if j.blocks != nil {
		j.blocks()
	}
	return <-j.turn
}

// share lets other connections have their turn. Call it for a running job after each cluster.TurnCalls checks, with j.now up to
// date. It may block until the job's next turn, but the job is never refused. It counts these checks as decided, and takes a.mu
// itself.
func (a *admission) share(j *job) {
	a.mu.Lock()
	alone := len(a.queue.turns) == 0
	keepsRunning := a.queue.yield(j, cluster.TurnCalls, j.now)
	a.mu.Unlock()
	if !keepsRunning {
		j.awaitTurn()
	}
	if j.decided += cluster.TurnCalls; !alone || j.decided%letRun == 0 {
		runtime.Gosched()
	}
}

// leave ends a job that was running.
func (a *admission) leave(j *job) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.queue.end(j, j.now)
}

// flowOf returns the flow of the batches that came by a connection. c is nil if the server does not know it: then
// each batch has a flow of its own.
func flowOf(c *fairConn) *flow {
	if c == nil {
		return new(flow)
	}
	return &c.flow
}

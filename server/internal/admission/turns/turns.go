// Package turns shares the reading of sockets between a node's connections. It is the first stage of
// admission (docs/design.md#admission).
//
// Even a rejected request takes time to read, so a connection that always has more would hold up all
// others. Each connection therefore reads in turns, and yields the processor between them.
//
// Equal turns are not enough: next to 50 flooding connections, a gateway would get a 51st of the
// node. What tells the two apart is that the node regularly catches up with a gateway's requests,
// and never with a flood. So a connection earns credit each time that the node empties its socket,
// and spends credit on all that is read.
//
//   - A connection with credit gets longer turns, so it works off a backlog quickly.
//   - Connections without credit wait in one queue, and only the first of them competes for the
//     processor. However many they are, together they get as many turns as one gateway.
//   - They still get all the CPU time that the others leave, in equal turns.
//   - Credit is limited, so a gateway that starts to flood soon joins the queue.
//   - No connection waits for its client while it is first in the queue.
package turns

import (
	"runtime"
	"sync/atomic"

	"github.com/overten/sluice/internal/process/chanlock"
)

// Turns and credit are counted in calls of Reader.Read and not in bytes. A request with long headers
// then costs as much as a short one, and a batch costs little: an overloaded node must read batches
// faster than it decides them, to reject those that it has no time for.
const (
	request = 4 // grpc reads a header and a payload for each of two frames

	minTurn = 64 * request

	earnedCredit = 32 * request   // a connection keeps its credit if no more is waiting on average
	maxCredit    = 4096 * request // enough for a gateway's backlog after a pause of a few seconds
	creditShare  = 16             // a turn is at least credit/creditShare
)

// A Scheduler gives turns to the connections of one node, on all of its ports.
type Scheduler struct {
	yield  func()         // lets other goroutines run
	queue  chanlock.Mutex // of connections without credit; first come, first served
	floods atomic.Int32   // connections in queue
}

// NewScheduler returns a Scheduler. It starts no goroutine.
func NewScheduler() *Scheduler { return NewPacedScheduler(runtime.Gosched) }

// NewPacedScheduler returns a Scheduler whose connections call yield between their turns.
func NewPacedScheduler(yield func()) *Scheduler { return &Scheduler{yield: yield} }

// An account has the credit of one connection. Only the goroutine that reads uses it.
type account struct {
	scheduler *Scheduler
	credit    int
}

func (a *account) earn() { a.credit = min(a.credit+earnedCredit, maxCredit) }

func (a *account) spend(reads int) { a.credit = max(a.credit-reads, 0) }

// awaitTurn blocks until the connection's next turn.
func (a *account) awaitTurn() {
	if a.credit == 0 {
		a.scheduler.floods.Add(1)
		defer a.scheduler.floods.Add(-1)
		a.scheduler.queue.Lock()
		defer a.scheduler.queue.Unlock()
	}
	a.scheduler.yield()
}

// nextTurn returns the length of the connection's next turn.
func (a *account) nextTurn() int { return max(minTurn, a.credit/creditShare) }

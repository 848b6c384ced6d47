// Package turns shares a node's CPU time between its connections.
//
// A request runs as soon as it is read, so a connection that always has more to read would hold up
// all others. Each connection therefore reads in turns, and yields the processor between them.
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
//
// This package belongs to the implementation and may change without notice.
package turns

import (
	"runtime"
	"time"

	"github.com/overten/sluice/internal/chanlock"
)

// Turns and credit are counted in calls of Reader.Read and not in bytes. A request with long headers
// then costs as much as a short one, and a batch costs little: an overloaded node must read batches
// faster than it decides them, to reject those that it has no time for.
const (
	request = 4 // grpc reads a header and a payload for each of two frames

	minTurn = 4 * request
	maxTurn = 512 * request

	earnedCredit = 32 * request   // a connection keeps its credit if no more is waiting on average
	maxCredit    = 4096 * request // enough for a gateway's backlog after a pause of a few seconds
	creditShare  = 16             // a turn is at least credit/creditShare
)

// A node is busy if a connection waits longer than this for its turn.
const longWait = time.Millisecond

// A Scheduler gives turns to the connections of one node, on all of its ports.
type Scheduler struct {
	yield func()         // lets other goroutines run
	queue chanlock.Mutex // of connections without credit; first come, first served
}

// NewScheduler returns a Scheduler. It starts no goroutine.
func NewScheduler() *Scheduler { return &Scheduler{yield: runtime.Gosched} }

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
		a.scheduler.queue.Lock()
		defer a.scheduler.queue.Unlock()
	}
	a.scheduler.yield()
}

// nextTurn returns the length of a turn, given that of the last one and the wait between them.
// Long turns take less CPU time, and short ones keep the waits short on a busy node.
func (a *account) nextTurn(last int, waited time.Duration) int {
	next := min(last*2, maxTurn)
	if waited > longWait {
		next = last / 2
	}
	return max(next, minTurn, a.credit/creditShare)
}

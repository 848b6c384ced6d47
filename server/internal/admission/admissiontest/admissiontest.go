// Package admissiontest has a controller for tests, whose node can be made slow.
package admissiontest

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/server/internal/admission"
)

// A Node stands for the CPU of a node. Its rounds take no time at first.
type Node struct {
	*admission.Controller
	poller poller
}

type poller struct {
	round   atomic.Int64
	stalled atomic.Pointer[chan struct{}]
}

func (p *poller) Close() {}

func (p *poller) Poll(bool) {
	runtime.Gosched()
	time.Sleep(time.Duration(p.round.Load()))
	if until := p.stalled.Load(); until != nil {
		<-*until
	}
}

// New returns an idle node.
func New() *Node {
	n := new(Node)
	n.Controller = admission.New(&n.poller)
	return n
}

// SetRound sets how long each round takes.
func (n *Node) SetRound(d time.Duration) { n.poller.round.Store(int64(d)) }

// Stall has all calls wait until resume is called. The node doesn't know that it is slow, so it
// rejects nothing before that.
func (n *Node) Stall() (resume func()) {
	until := make(chan struct{})
	n.poller.stalled.Store(&until)
	hog := n.submitHog()
	return func() {
		hog.Leave()
		close(until)
	}
}

// Overload is Stall for a node with slow rounds and thousands of waiting callers. It expects a single
// check to wait for several seconds, and a long batch for over a minute. Call it in a synctest bubble.
func (n *Node) Overload() (resume func()) {
	n.SetRound(100 * time.Millisecond)
	hog := n.submitHog()
	time.Sleep(3*time.Second + time.Millisecond)
	until := make(chan struct{})
	n.poller.stalled.Store(&until)
	time.Sleep(100 * time.Millisecond)
	hog.Leave()
	others := make([]admission.Request, 4000)
	for i := range others {
		others[i] = admission.Request{Context: context.Background(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: time.Hour}
		others[i].Checks = 180
		n.Submit(&others[i])
	}
	// Next to those patient batches, any other caller would count as quiet. These calls are stale, so they
	// change what is typical without staying in the queue.
	for range 1000 {
		n.Submit(&admission.Request{Context: context.Background(), Flow: new(admission.Flow), Arrived: time.Now().Add(-time.Second)})
	}
	return func() {
		for i := range others {
			others[i].Leave()
		}
		n.SetRound(0)
		close(until)
	}
}

// Saturate has the node reject on arrival every call with a timeout of 50 ms, because too many calls
// are in flight. Its rounds go on. Call it in a synctest bubble.
func (n *Node) Saturate() (resume func()) {
	n.SetRound(20 * time.Millisecond)
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(10 * time.Millisecond):
			}
			// A stale call keeps the node overloaded, and the other one never ends.
			for _, age := range []time.Duration{time.Second, 0} {
				r := &admission.Request{Context: context.Background(), Flow: new(admission.Flow), Arrived: time.Now().Add(-age), Timeout: 100 * time.Millisecond}
				n.Submit(r)
				r.Wait()
			}
			n.Yield()
		}
	}()
	time.Sleep(3 * time.Second)
	return func() { close(done) }
}

// submitHog queues a batch that uses up the budget of many rounds.
func (n *Node) submitHog() *admission.Request {
	r := &admission.Request{Context: context.Background(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: 10_000 * time.Hour}
	r.Checks = 1 << 24
	n.Submit(r)
	return r
}

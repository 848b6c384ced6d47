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

func (p *poller) Poll() time.Duration {
	runtime.Gosched()
	time.Sleep(time.Duration(p.round.Load()))
	if until := p.stalled.Load(); until != nil {
		<-*until
	}
	return 0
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

// Overload is Stall for a node that has seen thousands of callers compete for slow rounds. It expects
// a call to wait for about ten seconds, and a batch for longer. Call it in a synctest bubble.
func (n *Node) Overload() (resume func()) {
	n.SetRound(100 * time.Millisecond)
	hogs := make([]*admission.Request, 3000*runtime.GOMAXPROCS(0))
	for i := range hogs {
		hogs[i] = n.submitHog()
	}
	time.Sleep(time.Second + time.Millisecond)
	end := n.Stall()
	time.Sleep(100 * time.Millisecond)
	for range 2000 { // now small calls are typical, and no longer count as quiet
		n.Submit(&admission.Request{Flow: new(admission.Flow)}, 1, 0, time.Now())
	}
	return func() {
		for _, hog := range hogs {
			hog.Leave()
		}
		n.SetRound(0)
		end()
	}
}

// submitHog queues a batch that uses up the budget of many rounds.
func (n *Node) submitHog() *admission.Request {
	r := &admission.Request{Context: context.Background(), Flow: new(admission.Flow), Arrived: time.Now(), Timeout: 10_000 * time.Hour}
	n.Submit(r, 1<<20, 0, r.Arrived)
	return r
}

package cluster

import (
	"context"
	"sync"

	"github.com/overten/sluice/cluster/peer"
)

// A request is a set of calls that were made together. Each is named by its index in calls, and is
// answered exactly once, from any goroutine.
type request struct {
	node    *Node
	ctx     context.Context
	calls   []*peer.Call
	retries retries
	few     [4]int // memory for the indexes of a small request

	respond func(i int, a peer.Answer) // gets the answers; if it is nil, they are collected in answers
	answers []peer.Answer
	pending sync.WaitGroup // of answers
}

// newAwaitedRequest returns a request whose caller waits for all answers. They are stored in answers,
// or in new memory if that is nil.
func (n *Node) newAwaitedRequest(ctx context.Context, calls []*peer.Call, answers []peer.Answer) *request {
	if answers == nil {
		answers = make([]peer.Answer, len(calls))
	}
	r := &request{node: n, ctx: ctx, calls: calls, answers: answers}
	r.pending.Add(len(calls))
	return r
}

func (r *request) answer(i int, a peer.Answer) {
	if r.respond != nil {
		r.respond(i, a)
		return
	}
	r.answers[i] = a
	r.pending.Done()
}

// wait blocks until an awaited request has all its answers, and returns them.
func (r *request) wait() []peer.Answer {
	r.pending.Wait()
	return r.answers
}

package cluster

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

const (
	// maxPending is for how long leases are held while another node does not decide. Then they are given back, and all keys are
	// asked again. A reservation lives twice as long, so that there is time to give it back.
	maxPending = limiter.MinTTL / 2
	// maxReturn is for how long a node tries to give a lease back.
	maxReturn = 5 * time.Second
)

// A pendingTry asks the nodes that hold the keys of a call over several: each takes a pending lease at once.
type pendingTry struct {
	node    *Node
	calls   []*peer.Call // as the caller has made them
	asked   []*peer.Call // what was asked for them
	answers []peer.Answer
	outcome togetherOutcome
	until   limiter.Instant // the deadline of what was asked
}

// A togetherOutcome says what became of all calls of a pendingTry.
type togetherOutcome uint8

const (
	allTaken   togetherOutcome = iota
	denied                     // by a key at least
	notDecided                 // one of them was not
	lost                       // nobody knows what a node has decided about a check
	failed                     // with an error, or nobody knows whether a run got its lease
)

// begin asks the holders of all keys for pending leases, and blocks until all have answered, for about maxPending at most. calls
// are as for AskAll, and at least one. Unless isKept is true of the result, the caller must call giveBack. finish then returns
// the answers.
func (n *Node) begin(ctx context.Context, calls []*peer.Call) *pendingTry {
	t := &pendingTry{node: n, calls: calls, asked: make([]*peer.Call, len(calls)), until: min(calls[0].Deadline, n.Clock().Add(maxPending))}
	group := rand.Uint64()
	for i, c := range calls {
		t.asked[i] = pendingCall(c)
		t.asked[i].Deadline, t.asked[i].Group = t.until, group
	}
	t.answers = n.Ask(ctx, t.asked)
	for i := range t.answers {
		t.outcome = max(t.outcome, t.outcomeOf(i))
	}
	return t
}

// pendingCall returns a new call that asks for what c, a check or an acquisition, asks for, and that
// can be given back.
func pendingCall(c *peer.Call) *peer.Call {
	if c.Kind == peer.Acquire {
		p := *c
		p.Pending = true
		return &p
	}
	return pendingCheckOf(c)
}

// outcomeOf classifies t.answers[i], which must be there. The greatest outcome of all calls is that of the try. A check that
// passes uncounted, as the table is full, counts as allTaken.
func (t *pendingTry) outcomeOf(i int) togetherOutcome {
	a := &t.answers[i]
	switch {
	case a.Unknown && t.calls[i].Kind == peer.Check: // giveBack returns what it may have taken, so it can be asked again
		return lost
	case a.Unknown || a.Err != nil:
		return failed
	case a.Undecided:
		return notDecided
	case a.Grant.Granted:
		return allTaken
	}
	return denied
}

// isKept reports whether the calls keep what they have taken.
func (t *pendingTry) isKept() bool { return t.outcome == allTaken && !t.calls[0].Peek }

// hasTaken reports whether a call was granted and has taken something. It has not if its holder
// denied another key, or if it joined the lease of another call.
func (t *pendingTry) hasTaken(i int) bool {
	g := &t.answers[i].Grant
	return g.Granted && g.Nonce != 0 && limiter.SameAttempt(g.Nonce, t.asked[i].Nonce)
}

// giveBack releases, with a cost of 0, the pending leases that the try has taken or may have taken, so that their units count no
// more. It does not block, and ignores failures; the result is closed when the holders have answered, or after maxReturn. Call it
// before finish, which clears the grants of checks.
func (t *pendingTry) giveBack() (returned <-chan struct{}) {
	var calls []*peer.Call
	until := t.node.Clock().Add(maxReturn)
	for i, c := range t.asked {
		if t.hasTaken(i) || t.answers[i].Unknown {
			ref := limiter.LeaseRef{Key: c.Key, Run: c.Run, Nonce: c.Nonce, NoSlot: c.NoSlot}
			calls = append(calls, &peer.Call{
				Kind: peer.Release, Key: c.Key, Ref: ref, HasCost: true, Meters: withoutCosts(c.Meters),
				ExpectsReport: c.ExpectsReport, Deadline: until,
			})
		}
	}
	done := make(chan struct{})
	if len(calls) == 0 {
		close(done)
		return done
	}
	go func() {
		defer close(done)
		t.node.Ask(context.Background(), calls)
	}()
	return done
}

// awaitGiveBack waits for returned, the result of giveBack, and reports whether it came before the
// timeout and the end of ctx.
func awaitGiveBack(ctx context.Context, returned <-chan struct{}, timeout time.Duration) bool {
	select {
	case <-returned:
		return true
	case <-ctx.Done():
	case <-time.After(timeout):
	}
	return false
}

// finish returns the answers in the order of the calls. Each has the verdict of its own key, so one may allow although another
// denies. Unless isKept, the answers are as if nothing had been taken. It gives nothing back: call giveBack first, unless isKept.
// Call it once, as it rewrites t.answers.
func (t *pendingTry) finish() []peer.Answer {
	for i, c := range t.calls {
		if !t.isKept() {
			t.undo(i)
		}
		if a := &t.answers[i]; c.Kind == peer.Check {
			a.Decision, a.Grant = a.Grant.Decision, limiter.Grant{}
		}
	}
	return t.answers
}

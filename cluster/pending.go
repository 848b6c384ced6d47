package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// Tries of one acquisition can overlap, and a cancel names a lease only by its run and nonce, which
// the tries may share. The invariant is that no try ends a lease that another one relies on.
//
//	lease    event at the holder  next state
//	none     a try is granted     pending
//	none     cancel               none
//	pending  another try joins    final
//	pending  cancel               none, and a retry gets a new lease
//	final    a try joins, cancel  final
//
// A try that was granted the lease can safely cancel it: either the lease is final, or no other try
// has it. A try that got no answer can't, because another try may have created the pending lease. It
// leaves what it may have taken to the caller's retry or to expiry, as a lone run does. Checks and
// tries with a nonce of their own can always cancel.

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

	wouldDeny bool // a shadow tier would have denied one of the calls: see shadow.go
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
// are as for AskAll, and at least one. The caller must call keep if isKept is true of the result, and else giveBack. finish then returns
// the answers.
func (n *Node) begin(ctx context.Context, calls []*peer.Call) *pendingTry {
	t := &pendingTry{
		node: n, calls: calls, asked: make([]*peer.Call, len(calls)), answers: make([]peer.Answer, len(calls)),
		until: min(calls[0].Deadline, n.Clock().Add(maxPending)),
	}
	stages := n.stages(calls)
	for i, stage := range stages {
		apart := func(j int) bool { return !n.haveOneHolder(calls[j], calls[stage[0]]) }
		t.ask(ctx, stage, i == len(stages)-1 && !slices.ContainsFunc(stage, apart))
	}
	if t.wouldDeny && t.isKept() {
		t.uncountShadows(ctx)
	}
	return t
}

// ask asks for the calls with these indexes, and notes the answers. They only peek if the try has
// failed already. last says that no other holder can deny the call after this one has granted it.
func (t *pendingTry) ask(ctx context.Context, stage []int, last bool) {
	group, asked := rand.Uint64(), make([]*peer.Call, len(stage))
	peek := t.outcome != allTaken && !t.mayLackRoomFirst(stage[0])
	for j, i := range stage {
		c := peer.PendingCall(t.calls[i])
		c.Deadline, c.Group, c.Last, c.Peek = t.until, group, last, c.Peek || peek
		if t.wouldDeny && c.Of.Shadow() {
			askUncounted(c)
		}
		asked[j], t.asked[i] = c, c
	}
	for j, a := range t.node.askOnce(ctx, asked) {
		i := stage[j]
		t.answers[i] = a
		t.wouldDeny = t.wouldDeny || wouldDeny(&a.Grant)
		outcome := t.outcomeOf(i)
		if t.outcome = max(t.outcome, outcome); outcome == denied && !isProvisional(a) {
			t.node.lastDenied.note(asked[j].Key, t.node.Clock())
		}
	}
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

// keep tells the holders that the pending leases won't be given back. It does not block.
func (t *pendingTry) keep() {
	for i, c := range t.asked {
		if c.Last || !t.hasTaken(i) {
			continue
		}
		l := limiter.KeptLease{Key: c.Key, Run: c.Run, NoSlot: c.NoSlot}
		for j := range c.Meters {
			l.Meters = append(l.Meters, c.Meters[j].Name)
		}
		if route := t.node.route(c.Key.Partition); route.Held {
			t.node.keep(l)
		} else {
			t.node.transport.Keep(route.Holder, l)
		}
	}
}

// keep notes that a pending lease in this node's table won't be given back.
func (n *Node) keep(l limiter.KeptLease) {
	if int(l.Key.Partition) < n.Partitions {
		n.table.Keep(l)
	}
}

// giveBack releases, with a cost of 0, the pending leases that the try has taken or may have taken, so that their units count no
// more. It does not block, and ignores failures; the result is closed when the holders have answered, or after maxReturn. Call it
// before finish, which clears the grants of checks. See mayLeaveLease for the exception.
func (t *pendingTry) giveBack() (returned <-chan struct{}) {
	return t.cancel(func(i int) bool {
		return t.hasTaken(i) || t.answers[i].Unknown && !t.mayLeaveLease(i)
	})
}

// mayLeaveLease reports whether call i may have taken a lease that isn't safe to cancel.
func (t *pendingTry) mayLeaveLease(i int) bool {
	return t.answers[i].Unknown && t.asked[i].SharesNonce
}

// markFailuresUnknown replaces all failures with Unknown. The others, such as a rejection for
// overload, would tell the caller that there is nothing to clean up.
func (t *pendingTry) markFailuresUnknown() {
	for i, a := range t.answers {
		if a.Undecided || a.Err != nil {
			t.answers[i] = peer.Answer{Unknown: true, Forwarded: a.Forwarded}
		}
	}
}

// cancel is giveBack for the calls whose indexes are selected.
func (t *pendingTry) cancel(selected func(i int) bool) (returned <-chan struct{}) {
	var calls []*peer.Call
	until := t.node.Clock().Add(maxReturn)
	for i, c := range t.asked {
		if selected(i) {
			cancel := peer.CancelCall(c)
			cancel.Deadline = until
			calls = append(calls, cancel)
		}
	}
	done := make(chan struct{})
	if len(calls) == 0 {
		close(done)
		return done
	}
	go func() {
		defer close(done)
		t.node.askOnce(context.Background(), calls)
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
		if t.mayLeaveLease(i) && !t.asked[i].Peek {
			t.markFailuresUnknown()
		}
		if a := &t.answers[i]; c.Kind == peer.Check {
			a.Decision, a.Grant = a.Grant.Decision, limiter.Grant{}
		}
	}
	return t.answers
}

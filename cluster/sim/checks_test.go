package sim

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// callTimeout is how long a client waits for an answer.
const callTimeout = time.Second

// scheduleChecks lets clients ask for units until the moment until: on average one in every so much time, for
// so many keys of each partition.
func (w *world) scheduleChecks(every time.Duration, keys int, until moment) {
	var check func()
	scheduleNext := func() { w.schedule(w.now.add(w.between(0, 2*every)), check) }
	check = func() {
		if w.now > until {
			return
		}
		w.newCheck(key{limiter.PartitionID(w.rand.IntN(w.partitions)), uint8(w.rand.IntN(keys))}, func(bool) {}).send()
		scheduleNext()
	}
	scheduleNext()
}

// check is a call for one unit of a key.
type check struct {
	call
	key      key
	uid      uint64
	onAnswer func(allowed bool)
	entry    *entry          // once a node has admitted it,
	permit   limiter.Instant // and until when that one may decide
}

// newCheck returns a call for one unit of a key. onAnswer is called with the answer, if the client gets one.
// The answer is checked against the ledger.
func (w *world) newCheck(k key, onAnswer func(allowed bool)) *call {
	w.ledger.lastUID++
	c := w.checks.get()
	decide := c.call.decide // a method value takes an allocation, so a reused check keeps its own
	if decide == nil {
		decide = c.decide
	}
	*c = check{call: w.newCall(k.p), key: k, uid: w.ledger.lastUID, onAnswer: onAnswer}
	c.call.decide, c.check = decide, c
	return &c.call
}

// decide is what the call's decide does.
func (c *check) decide(n *node, read limiter.Instant, readAt moment) bool {
	w := c.w
	v := n.store.check(c.key, c.uid, read)
	switch {
	case !v.decided:
		return false
	case v.ok:
		c.entry, c.permit = w.ledger.recordAdmitted(n, c.key, c.uid, readAt), v.permit
		if w.minMembers > 1 {
			c.whenReplicated(n, c.answerAdmitted)
		} else {
			n.do(w.between(0, 300*time.Microsecond), admission{c})
		}
		return true
	case v.full:
		w.meters.checkFull(n, 1)
	case n.local() < v.permit:
		w.ledger.checkDenied(n, c.key, 1, readAt)
		c.onAnswer(false)
	}
	c.recycle()
	return true
}

// answerAdmitted tells the client that its unit was admitted, if that is safe.
func (c *check) answerAdmitted(safe bool) {
	if safe {
		c.w.ledger.checkAdmitted(c.node, c.entry, c.key)
		c.onAnswer(true)
	}
	c.recycle()
}

// admission is the answer of a node that waits for no copy. The node must still have its permit.
type admission struct{ *check }

func (c admission) happen() { c.answerAdmitted(c.node.local() < c.permit) }

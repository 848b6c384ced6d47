package server

import (
	"fmt"
	"sync"
	"time"

	"github.com/overten/sluice/limiter"
)

// The status calls a node overloaded if it has rejected calls for overloadLasts, without a longer
// break. A single pause of the process doesn't do that. It says so until overloadShownFor later.
const (
	overloadLasts    = time.Second
	overloadShownFor = 10 * time.Second
)

// An overloadWatch follows the number of rejected calls. It is safe for concurrent use.
type overloadWatch struct {
	mu             sync.Mutex // guards all fields
	total          uint64
	current, shown overloadPeriod
}

type overloadPeriod struct {
	first, last limiter.Instant // of its rejections
	rejected    uint64
	queued      bool // the node's own queue was overloaded, so it didn't just pass on rejections
}

// observe notes how many calls the node has rejected since it started, and whether its own queue is
// overloaded.
func (w *overloadWatch) observe(total uint64, queued bool, now limiter.Instant) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if total == w.total {
		return
	}
	if now.Sub(w.current.last) >= overloadLasts {
		w.current = overloadPeriod{first: now}
	}
	w.current.rejected += total - w.total
	w.current.queued = w.current.queued || queued
	w.current.last, w.total = now, total
	if now.Sub(w.current.first) >= overloadLasts {
		w.shown = w.current
	}
}

// excuse forgets the rejections that a slow node explains, because more CPU or more nodes wouldn't
// prevent them. That includes those from the seconds that it took to find the slow node.
func (w *overloadWatch) excuse(selfIsSlow, peerIsSlow bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, period := range []*overloadPeriod{&w.current, &w.shown} {
		if selfIsSlow || peerIsSlow && !period.queued {
			*period = overloadPeriod{}
		}
	}
}

func (w *overloadWatch) problems(now limiter.Instant) []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.shown.rejected == 0 || now.Sub(w.shown.last) > overloadShownFor {
		return nil
	}
	return []string{fmt.Sprintf("the node is overloaded and has rejected %d calls in %v. Give the nodes more CPU, or add nodes. "+
		"To find a flooding key, run sluice top --by requests. The metric sluice_admission_rejections_total has the causes",
		w.shown.rejected, w.shown.last.Sub(w.shown.first).Round(time.Second))}
}

func (n *Node) watchOverload(now limiter.Instant) {
	n.overload.observe(n.rejectedCalls(), n.decider.Admission.IsOverloaded(), now)
	if n.cluster != nil {
		n.overload.excuse(n.cluster.Sickness().Sick, n.cluster.HasSlowPeer())
	}
}

// rejectedCalls returns how many calls of clients and of other nodes this node has had no time for.
func (n *Node) rejectedCalls() uint64 {
	if n.cluster == nil {
		return n.metrics.AllRefusals()
	}
	return n.metrics.AllRefusals() + n.cluster.Refused()
}

// nodeLoad is the triage.Node of a node that serves.
type nodeLoad struct{ *Node }

func (n nodeLoad) IsOverloaded() bool { return n.decider.Admission.IsOverloaded() }
func (n nodeLoad) Yield()             { n.decider.Admission.Yield() }

package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/cluster/internal/sickness"
)

// asideRequest says whether a process asks to be set aside, and what the other nodes know of that.
type asideRequest struct {
	wanted bool
	// By the index of the other node:
	known   []bool   // the value of wanted that it heard last
	arrives []moment // it doesn't hear the present value before then
}

// maxGossipDelay is how long a request may take to reach a node.
const maxGossipDelay = 2 * time.Second

// announce makes or withdraws the node's request to be set aside.
func (n *node) announce(wanted bool) {
	w, r := n.w, &n.request
	if r.wanted == wanted {
		return
	}
	w.logf("%s asks to be set aside: %v", n.name, wanted)
	w.disturb(0)
	r.wanted = wanted
	for i := range r.arrives {
		r.arrives[i] = w.now
		if w.chance(0.3) {
			r.arrives[i] = w.now.add(w.between(0, maxGossipDelay))
		}
	}
	r.known[n.index] = wanted
}

// gossipTo tells a node of the request, unless the news is still on its way.
func (r *asideRequest) gossipTo(n *node) {
	if n.w.now >= r.arrives[n.index] {
		r.known[n.index] = r.wanted
	}
}

// markAside marks the member that is set aside, as far as this node knows.
func (n *node) markAside(members []ring.Member) {
	list := make([]sickness.Member, 0, 12) // on the stack
	for _, m := range members {
		o := n.w.nodeNamed(m.Name)
		list = append(list, sickness.Member{
			Name: m.Name, Zone: m.Zone, Draining: m.Draining,
			Allows: true, WantsAside: o.request.known[n.index],
		})
	}
	aside := sickness.Aside(list)
	for i := range members {
		members[i].Aside = members[i].Name == aside
	}
}

// isAside reports whether the node is up, and set aside in its own view.
func (n *node) isAside() bool {
	if !n.up || n.view == 0 {
		return false
	}
	m, _ := n.w.views[n.view].Member(n.name)
	return m.Aside
}

// expectedAside returns the node that must be aside once the cluster has settled, or nil. It
// doesn't call sickness.Aside, which it checks.
func (w *world) expectedAside() (first *node) {
	if w.upCount() < 3 {
		return nil
	}
	for _, n := range w.nodes {
		if n.up && n.request.wanted && (first == nil || n.name < first.name) && (w.servingZones(nil) < 2 || w.servingZones(n) >= 2) {
			first = n
		}
	}
	return first
}

// asideError returns an error unless exactly the expected node is aside, and it has nothing left.
func (w *world) asideError() error {
	expected := w.expectedAside()
	for _, n := range w.nodes {
		if n.isAside() != (n == expected) {
			return fmt.Errorf("%s is aside: %v, want %v", n.name, n.isAside(), n == expected)
		}
	}
	if expected != nil && expected.hasPartitions() {
		held, copies := expected.machine.CountPartitions()
		return fmt.Errorf("%s is aside, and has %d partitions and %d copies", expected.name, held, copies)
	}
	return nil
}

// checkReturn withdraws all requests in a settled cluster. Every node must get its share back.
func (w *world) checkReturn() {
	w.coverage[stayedAside] = w.expectedAside() != nil
	for _, n := range w.nodes {
		if n.up {
			n.announce(false)
		}
	}
	w.await("after all nodes returned", w.settledError)
}

// checkRelief makes a node of a settled cluster slow for good. It must get rid of its partitions
// and copies in spite of its symptom.
func (w *world) checkRelief() {
	n, s := w.anyNode(), w.anySymptom()
	if w.failed != nil || !n.hasPartitions() {
		return
	}
	if n.announce(true); w.expectedAside() != n {
		return
	}
	w.coverage[relieved] = true
	n.slowDown(s, w.now.add(time.Hour))
	w.await("while "+n.name+" "+s.name, w.asideError)
}

// await runs the cluster under load until check returns nil, and fails the run after settleTime.
func (w *world) await(when string, check func() error) {
	const step = 100 * time.Millisecond
	for began := w.now; w.failed == nil && check() != nil; w.run(w.now.add(step)) {
		if w.now.since(began) > settleTime {
			w.fail("%s: %v", when, check())
		}
		w.scheduleChecks(10*time.Millisecond, checkedKeys, w.now.add(step))
	}
}

// A situation is something that runs with slow nodes or zones should reach.
type situation int

const (
	wasAside situation = iota
	twoAsked
	crashedAside
	oldNodeStarted
	stayedAside
	relieved
	lostZoneInTrouble
	lostZoneAtRest
	lostZoneInMove
	situations
)

var situationNames = [situations]string{
	wasAside:       "a node was set aside during the trouble",
	twoAsked:       "a second node asked meanwhile",
	crashedAside:   "a node crashed while it was aside",
	oldNodeStarted: "a node of the release before started while another was aside",
	stayedAside:    "a node stayed aside until the cluster had settled, and then returned",
	relieved:       "a node had to hand everything over while it stayed slow",

	lostZoneInTrouble: "a zone was lost during the trouble, and no loss of counts was excused",
	lostZoneAtRest:    "a settled cluster lost a zone",
	lostZoneInMove:    "a zone was lost while a node joined or left",
}

// coverage says which situations a run has reached.
type coverage [situations]bool

func (c *coverage) note(s situation, reached bool) { c[s] = c[s] || reached }

// noteRequests records whether the node is aside, and whether another one wants to be.
func (c *coverage) noteRequests(n *node) {
	if n.request.wanted && n.isAside() && !c[relieved] {
		c[wasAside] = true
		asks := func(o *node) bool { return o != n && o.up && o.request.wanted }
		c.note(twoAsked, slices.ContainsFunc(n.w.nodes, asks))
	}
}

package cluster

import (
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/cluster/internal/sickness"
)

const slowNodeAdvice = "Check its machine for CPU throttling, busy neighbors, swapping and packet loss"

// IsSetAside reports whether this node's view has set it aside. Sickness only says whether the node
// asks for that.
func (n *Node) IsSetAside() bool { return n.hasSetAside(n.Name) }

func (n *Node) hasSetAside(member string) bool {
	view := n.topology.currentView()
	return view != nil && asideIn(view) == member
}

// HasSlowPeer reports whether this node finds another node much slower than the rest.
func (n *Node) HasSlowPeer() bool { return len(n.prober.suspects()) > 0 }

func (p *prober) suspects() map[string]sickness.Opinion {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.detector.Suspects()
}

// ownSlowness returns the problem of a node that is slow or set aside, or nil.
func ownSlowness(s Sickness, aside bool) []diagnosis.Message {
	measured, wait := describeOpinion(s.Measured), max(s.ReturnsIn.Round(time.Second), time.Second)
	switch {
	case aside && s.Sick:
		return slowProblem(diagnosis.NodeSetAside, "the node is set aside, because it is much slower than the others: %s. "+
			"It returns in %v if it is well from now on", measured, wait)
	case aside:
		return slowProblem(diagnosis.NodeSetAside, "the node is set aside, because it was much slower than the others: %s. "+
			"It returns in %v if it stays well", measured, wait)
	case s.Sick && s.Obstacle != "":
		return slowProblem(diagnosis.NodeSlow, "the node is much slower than the others: %s. "+
			"It can't be set aside, because %s", measured, s.Obstacle)
	case s.Sick:
		return slowProblem(diagnosis.NodeSlow, "the node is much slower than the others: %s", measured)
	}
	return nil
}

// peerSlowness is ownSlowness for a member that didn't send its status, as far as this node knows.
func (n *Node) peerSlowness(member string) []diagnosis.Message {
	opinion, suspect := n.prober.suspects()[member]
	measured := fmt.Sprintf("%s finds it much slower than the others: %s", n.Name, describeOpinion(opinion))
	switch aside := n.hasSetAside(member); {
	case aside && suspect:
		return slowProblem(diagnosis.NodeSetAside, "the node is set aside until it has recovered. %s", measured)
	case aside:
		return slowProblem(diagnosis.NodeSetAside, "the node is set aside, because it was much slower than the others")
	case suspect:
		return slowProblem(diagnosis.NodeSlow, "the node is not set aside, but %s", measured)
	}
	return nil
}

func slowProblem(kind diagnosis.Kind, format string, args ...any) []diagnosis.Message {
	return []diagnosis.Message{kind.Message(fmt.Sprintf(format, args...) + ". " + slowNodeAdvice)}
}

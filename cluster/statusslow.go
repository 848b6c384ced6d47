package cluster

import (
	"fmt"
	"time"

	"github.com/overten/sluice/cluster/diagnosis"
)

const slowNodeAdvice = "Check its machine for CPU throttling, busy neighbors, swapping and packet loss"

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
func (r *Reporter) peerSlowness(member string) []diagnosis.Message {
	opinion, suspect := r.prober.suspects()[member]
	measured := fmt.Sprintf("%s finds it much slower than the others: %s", r.config.Name, describeOpinion(opinion))
	switch aside := r.roster.topology.hasSetAside(member); {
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

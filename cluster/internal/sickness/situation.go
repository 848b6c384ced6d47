package sickness

import (
	"slices"

	"github.com/overten/sluice/limiter"
)

// An Obstacle is a reason why a node must serve although it is sick. It is a clause for operators,
// such as "node-1 is joining", and empty if there is no reason.
type Obstacle string

const tooFewServing Obstacle = "fewer than two other nodes are serving"

const lastElsewhere Obstacle = "all other serving nodes are in one zone"

const shortOfMemory = "close to --max-keys or --max-lease-mib"

// A situation is what a node knows about itself and the other members at one tick.
type situation struct {
	now    limiter.Instant
	self   Member
	load   Load
	others []Member
	peers  map[string]*peer
}

// heard yields the other members whose latest probe is current.
func (s *situation) heard(yield func(Member, *peer) bool) {
	for _, m := range s.others {
		if p := s.peers[m.Name]; p.isHeard(s.now) && !yield(m, p) {
			return
		}
	}
}

func (s *situation) hearsServingBesides(name string) bool {
	for m := range s.heard {
		if m.Name != name && !m.Draining {
			return true
		}
	}
	return false
}

// verdict combines the peers' opinions of this node. The result is Suspect if the node is sick.
func (s *situation) verdict() Opinion {
	var sum Opinion
	accusers := 0
	for _, p := range s.heard {
		if o := p.probe.Opinion; o.Suspect {
			accusers++
			sum.Late += o.Late
			sum.OtherLate += o.OtherLate
			sum.Slowest = max(sum.Slowest, o.Slowest)
		}
	}
	if accusers < 2 || 2*accusers <= len(s.others) || s.isExcused() {
		return Opinion{}
	}
	n := float64(accusers)
	return Opinion{Suspect: true, Late: sum.Late / n, OtherLate: sum.OtherLate / n, Slowest: sum.Slowest}
}

// confirmation returns the opinion of the only peer that this node still hears. That is no verdict,
// but it shows whether an earlier one still holds.
func (s *situation) confirmation() Opinion {
	var opinion Opinion
	heard := 0
	for _, p := range s.heard {
		opinion = p.probe.Opinion
		heard++
	}
	if heard != 1 || s.isExcused() {
		return Opinion{}
	}
	return opinion
}

// isExcused reports whether load explains this node's delays, so that moving its work would only
// move the problem. Its own overload proves nothing, because a sick node has little capacity.
func (s *situation) isExcused() bool {
	busiest, capacity, compared := 0.0, s.load.Capacity, false
	for _, p := range s.heard {
		other := p.probe.Load
		if s.load.Overloaded && other.Overloaded || s.load.CPU > fullCPU*max(other.Capacity, s.load.Capacity) {
			return true
		}
		busiest, capacity, compared = max(busiest, other.CPU), max(capacity, other.Capacity), true
	}
	return compared && s.load.CPU > max(hotRatio*busiest, hotCPU*capacity)
}

// obstacle returns why this node, which serves, can't be set aside now.
func (s *situation) obstacle() Obstacle {
	if o := s.refusal(); o != "" {
		return o
	}
	for _, m := range s.others {
		if state := s.unfitState(m); state != "" {
			return Obstacle(m.Name + " is " + state)
		}
	}
	return ""
}

// unfitState returns why another member can't take its share of this node's work, or "" if it can.
func (s *situation) unfitState(m Member) string {
	p := s.peers[m.Name]
	switch {
	case m.Draining:
		return "shutting down"
	case m.WantsAside:
		return "already set aside"
	case !p.isHeard(s.now):
		return "not responding"
	case p.probe.Load.Joining:
		return "joining"
	}
	other := p.probe.Load
	share := max(s.load.CPU, other.CPU) / float64(len(s.others)) // a sick node may get less than it needs
	if other.Overloaded || other.CPU+share > fullCPU*other.Capacity {
		return "short of CPU"
	}
	if s.memoryWithoutSelf(m) > fullMemory {
		return shortOfMemory
	}
	return ""
}

// memoryWithoutSelf estimates how full another member would be if this node were aside. With zones,
// this node's keys are not spread evenly: the last node of a zone may get all of them.
func (s *situation) memoryWithoutSelf(m Member) float64 {
	memory := s.peers[m.Name].probe.Load.Memory
	if before := keyShare(append(slices.Clip(s.others), s.self), m); before > 0 {
		return memory * keyShare(s.others, m) / before
	}
	return memory + s.load.Memory/float64(len(s.others))
}

// refusal returns why this node can neither be set aside nor stay aside, whatever the load is.
func (s *situation) refusal() Obstacle {
	self := s.self
	self.WantsAside = true
	members := append(slices.Clip(s.others), self)
	if i := slices.IndexFunc(members, func(m Member) bool { return !m.Allows }); i >= 0 {
		return Obstacle(members[i].Name + " has --set-aside=false")
	}
	switch aside := Aside(members); {
	case self.Draining:
		return "it is shutting down"
	case len(s.others) >= minServing && isLastElsewhere(members, self):
		return lastElsewhere
	case aside == "" || s.othersAreIsolated():
		return tooFewServing
	case aside != self.Name:
		return Obstacle(aside + " is already set aside")
	}
	return ""
}

// othersAreIsolated reports whether the members that this node hears have only this node to
// replicate to. Gossip doesn't notice that if only the peer port is blocked.
func (s *situation) othersAreIsolated() (isolated bool) {
	for _, p := range s.heard {
		if !p.probe.Isolated {
			return false
		}
		isolated = true
	}
	return isolated
}

// find returns the name of another member for which pred is true, or "".
func (s *situation) find(pred func(*peer) bool) string {
	for m, p := range s.heard {
		if pred(p) {
			return m.Name
		}
	}
	return ""
}

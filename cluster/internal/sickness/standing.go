package sickness

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// Status is one node's own state.
type Status struct {
	Alert    bool    // some member has seen a late probe in the last few seconds
	Sick     bool    // most peers have suspected it in the last few seconds
	Measured Opinion // what they said when they last did

	Aside     bool          // it asks to be set aside
	ReturnsIn time.Duration // while Aside, if it stays well
	Times     uint64        // how often it has been set aside

	// Obstacle says why the node isn't Aside although it is Sick, or why it has just returned early.
	Obstacle Obstacle
}

// standing moves a node between serving and aside.
type standing struct {
	Status
	lastTick  limiter.Instant
	lastSick  limiter.Instant
	wellSince limiter.Instant
	wait      time.Duration // for how long it must be well to return

	returned    limiter.Instant
	neededUntil limiter.Instant // the others couldn't take its load
}

func (st *standing) update(s *situation) {
	verdict := s.verdict()
	if !verdict.Suspect && isInWindow(st.lastSick, s.now) {
		verdict = s.confirmation()
		verdict.OtherLate = st.Measured.OtherLate // no other node can be measured now
	}
	if verdict.Suspect {
		st.lastSick, st.Measured = s.now, verdict
	}
	// Nobody has seen that the node is well if it was frozen or cut off.
	if verdict.Suspect || s.now.Sub(st.lastTick) > moment || !s.hearsServingBesides(s.self.Name) {
		st.wellSince = s.now
	}
	st.lastTick = s.now
	st.Sick = st.lastSick > 0 && s.now.Sub(st.lastSick) < alertFor
	switch {
	case st.Aside:
		st.considerReturn(s)
	case verdict.Suspect:
		st.considerAside(s)
	case !st.Sick:
		st.Obstacle = ""
	}
}

func (st *standing) considerAside(s *situation) {
	st.Obstacle = s.obstacle()
	if st.Obstacle == "" && s.now < st.neededUntil {
		st.Obstacle = "the other nodes couldn't take its load the last time"
	}
	if st.Obstacle != "" {
		return
	}
	if s.now.Sub(st.returned) >= longestWait {
		st.wait = 0
	}
	st.wait = min(max(2*st.wait, firstWait), longestWait)
	st.Aside, st.ReturnsIn = true, st.wait
	st.Times++
}

func (st *standing) considerReturn(s *situation) {
	well := s.now.Sub(st.wellSince)
	overloaded := s.find(func(p *peer) bool { return p.probe.Sent.Sub(p.calm) >= moment })
	full := s.find(func(p *peer) bool { return p.probe.Load.Memory > fullMemory })
	sicker := s.find(func(p *peer) bool { return p.probe.Sick })
	st.Obstacle = s.refusal()
	switch {
	case st.Obstacle != "":
	case overloaded != "":
		st.Obstacle, st.neededUntil = Obstacle(overloaded+" is overloaded"), s.now.Add(st.wait)
	case full != "":
		st.Obstacle, st.neededUntil = Obstacle(full+" is "+shortOfMemory), s.now.Add(st.wait)
	case sicker != "" && well >= lately:
		st.Obstacle = Obstacle(sicker + " needs to be set aside instead")
	case well < st.wait:
		st.ReturnsIn = st.wait - well
		return
	case st.Alert && well < st.wait+alertFor: // the fault may be back, and a verdict takes time
		st.ReturnsIn = st.wait + alertFor - well
		return
	}
	st.Aside, st.ReturnsIn, st.returned = false, 0, s.now
}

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
	// inIncident is true from when the node is set aside until it serves and has been well for the
	// whole wait. An obstacle may bring it back many times in between.
	inIncident bool

	returned    limiter.Instant
	neededFor   time.Duration // how long it had to serve when the others last couldn't take its load
	neededUntil limiter.Instant
}

// doubled returns the time that follows d, which is 0 at first, in a backoff.
func doubled(d time.Duration) time.Duration { return min(max(2*d, firstWait), longestWait) }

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
	if !st.Aside && s.now.Sub(st.wellSince) >= st.wait {
		st.inIncident = false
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
		st.wait, st.neededFor, st.inIncident = 0, 0, false
	}
	if !st.inIncident {
		st.wait, st.inIncident = doubled(st.wait), true
	}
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
		st.noteNeeded(Obstacle(overloaded+" is overloaded"), s.now)
	case full != "":
		st.noteNeeded(Obstacle(full+" is "+shortOfMemory), s.now)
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

// noteNeeded keeps the node serving for a time that doubles, because the others can't take its load.
func (st *standing) noteNeeded(why Obstacle, now limiter.Instant) {
	st.neededFor = doubled(st.neededFor)
	st.Obstacle, st.neededUntil = why, now.Add(st.neededFor)
}

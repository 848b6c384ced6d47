package sickness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A peer is one process of another node that has sent a probe.
type peer struct {
	boot    uint64
	probe   Probe // the latest
	heard   limiter.Instant
	calm    limiter.Instant // by its own clock: when it last said that it isn't overloaded
	sick    limiter.Instant // when it last said that it is sick, or 0
	aside   bool            // when it was last a member
	trips   roundTrips
	late    lateness // of all trips, as of the last tick
	opinion Opinion  // this node's
}

// isHeard reports whether the latest probe of p, which may be nil, is still current.
func (p *peer) isHeard(now limiter.Instant) bool { return p != nil && now.Sub(p.heard) < moment }

// keepsBeingLate reports whether p has often been late, and still is. A stray late probe must not
// revive the evidence of a fault that is over.
func (p *peer) keepsBeingLate(now limiter.Instant) bool {
	if p.late.count < minLate || p.late.last.Sub(p.late.first) < moment || now.Sub(p.late.last) > moment {
		return false
	}
	late, _ := p.trips.countSince(now.Add(-lately))
	return late >= minLate/3
}

// latenessSince sums up the late probes to p from an instant on.
func (p *peer) latenessSince(start limiter.Instant) lateness {
	if trips := p.trips.since(start); len(trips) < len(p.trips) {
		return trips.lateness()
	}
	return p.late
}

// An observer measures the other nodes, and keeps what they have said.
type observer struct {
	peers    map[string]*peer
	lastLate limiter.Instant // of any member's probes, or of own
	lastSick limiter.Instant // when any member was last found sick, or 0
	limit    time.Duration   // for the next probes

	// own has the probes that this node would have answered late, had it sent them to itself. Nodes
	// that pause at the same times don't notice that in each other.
	own roundTrips
}

// noteTick records the pause, if any, that kept a tick from running when it was due.
func (o *observer) noteTick(due, now limiter.Instant) {
	o.own.advance(now)
	for at := max(due, now.Add(-window)); due > 0 && now.Sub(at) > lateBy; at = at.Add(alertInterval) {
		o.own = append(o.own, roundTrip{sent: at, took: now.Sub(at), limit: lateBy, echoed: true})
		o.lastLate = now
	}
}

// receive keeps a probe, unless a later process has replaced its sender.
func (o *observer) receive(name string, boot uint64, probe Probe, now limiter.Instant) {
	p := o.peers[name]
	if p == nil || p.boot < boot {
		p = &peer{boot: boot, calm: probe.Sent}
		o.peers[name] = p
	}
	if p.boot > boot {
		return
	}
	p.probe, p.heard = probe, now
	if !probe.Load.Overloaded {
		p.calm = probe.Sent
	}
	if probe.Sick {
		p.sick = now
	}
}

// judge updates this node's opinion of every peer. others are the members besides this node. Peers
// that gossip has dropped are judged too, but nobody is compared with them.
func (o *observer) judge(others []Member, now limiter.Instant) {
	maps.DeleteFunc(o.peers, func(_ string, p *peer) bool { return now.Sub(p.heard) > window })
	o.updateLimit(now)
	for _, p := range o.peers {
		p.trips.advance(now)
		if p.probe.Excused { // it takes a node some time to notice its load
			p.trips.discardSince(now.Add(-moment / 2))
		}
		p.late = p.trips.lateness()
	}
	ranked := make([]*peer, 0, len(others))
	for _, m := range others {
		if p := o.peers[m.Name]; p != nil {
			p.aside = m.WantsAside
			ranked = append(ranked, p)
			o.lastLate = max(o.lastLate, p.late.last)
		}
	}
	slices.SortStableFunc(ranked, func(a, b *peer) int { return cmp.Compare(a.late.count, b.late.count) })
	for _, p := range o.peers {
		p.opinion = o.opinionOf(p, ranked, now)
	}
}

// updateLimit sets how long the next probes may take. While only sick peers answer, it doesn't rise,
// or their delays would become the norm.
func (o *observer) updateLimit(now limiter.Instant) {
	limit, anySick, anyWell := unmeasured, false, false
	for _, p := range o.peers {
		fastest := p.trips.fastestSince(now.Add(-moment / 2))
		limit = min(limit, 2*fastest+lateBy)
		if isInWindow(p.sick, now) {
			anySick = true
		} else if fastest < unmeasured {
			anyWell = true
		}
	}
	if anySick && !anyWell {
		limit = min(limit, o.limit)
	}
	o.limit = limit
}

// opinionOf compares p with this node and with the median of the other peers in ranked, which is
// sorted by late probes.
func (o *observer) opinionOf(p *peer, ranked []*peer, now limiter.Instant) Opinion {
	if !p.keepsBeingLate(now) {
		return Opinion{}
	}
	rest := slices.DeleteFunc(slices.Clone(ranked), func(other *peer) bool { return other == p })
	if len(rest) == 0 { // nobody is left to compare with, so only an earlier verdict can be confirmed
		if !isInWindow(p.sick, now) {
			return Opinion{}
		}
		return o.compare(p, new(peer), now.Add(-window))
	}
	typical := rest[len(rest)/2]
	opinion := o.compare(p, typical, now.Add(-window))
	if !opinion.Suspect && isInWindow(o.lastSick, now) {
		return o.compare(p, typical, now.Add(-lately))
	}
	return opinion
}

// compare judges p by the probes that were sent from an instant on.
func (o *observer) compare(p, typical *peer, start limiter.Instant) Opinion {
	factor := contrast
	if p.aside {
		factor = asideContrast
	}
	late := p.latenessSince(start)
	usual := max(typical.latenessSince(start).count, o.own.since(start).lateness().count)
	if late.count < max(minLate, factor*usual) {
		return Opinion{}
	}
	return Opinion{
		Suspect: true, Slowest: late.slowest,
		Late: p.trips.shareLate(late.first), OtherLate: typical.trips.shareLate(late.first),
	}
}

// isInWindow reports whether an instant, which is 0 for never, is in the last window.
func isInWindow(at, now limiter.Instant) bool { return at > 0 && now.Sub(at) < window }

func (o *observer) sawLate(now limiter.Instant) bool {
	return o.lastLate > 0 && now.Sub(o.lastLate) < alertFor
}

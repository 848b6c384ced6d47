package sickness

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A peer is one process of another node that has sent a probe. Older releases send none.
type peer struct {
	boot    uint64
	probe   Probe // the latest
	heard   limiter.Instant
	calm    limiter.Instant // when it last said that it isn't overloaded
	trips   roundTrips
	late    lateness
	opinion Opinion // this node's
}

// isHeard reports whether the latest probe of p, which may be nil, is still current.
func (p *peer) isHeard(now limiter.Instant) bool { return p != nil && now.Sub(p.heard) < moment }

// An observer measures the other nodes, and keeps what they have said.
type observer struct {
	peers    map[string]*peer
	lastLate limiter.Instant // of any member's probes
}

// process returns the peer with that boot number, or nil if a later process has replaced it.
func (o *observer) process(name string, boot uint64, now limiter.Instant) *peer {
	p := o.peers[name]
	if p == nil || p.boot < boot {
		p = &peer{boot: boot, calm: now}
		o.peers[name] = p
	}
	if p.boot > boot {
		return nil
	}
	return p
}

// judge updates this node's opinion of every peer. others are the members besides this node. Peers
// that gossip has dropped are judged too, but nobody is compared with them.
func (o *observer) judge(others []Member, now limiter.Instant) {
	maps.DeleteFunc(o.peers, func(_ string, p *peer) bool { return now.Sub(p.heard) > Window })
	limit := unmeasured
	for _, p := range o.peers {
		p.trips.advance(now)
		if p.probe.Excused { // it takes a node some time to notice its load
			p.trips.discardSince(now.Add(-moment / 2))
		}
		limit = min(limit, 2*p.trips.fastest()+lateBy)
	}
	for _, p := range o.peers {
		p.late = p.trips.lateness(limit)
	}
	var ranked []*peer
	for _, m := range others {
		if p := o.peers[m.Name]; p != nil {
			ranked = append(ranked, p)
			o.lastLate = max(o.lastLate, p.late.last)
		}
	}
	slices.SortStableFunc(ranked, func(a, b *peer) int { return cmp.Compare(a.late.count, b.late.count) })
	for _, p := range o.peers {
		p.opinion = opinionOf(p, ranked, limit, now)
	}
}

// opinionOf compares p with the median of the other peers in ranked, which is sorted by late probes.
func opinionOf(p *peer, ranked []*peer, limit time.Duration, now limiter.Instant) Opinion {
	if p.late.count < minLate || p.late.last.Sub(p.late.first) < moment || now.Sub(p.late.last) > moment {
		return Opinion{}
	}
	rest := slices.DeleteFunc(slices.Clone(ranked), func(other *peer) bool { return other == p })
	if len(rest) == 0 {
		return Opinion{}
	}
	typical := rest[len(rest)/2]
	if p.late.count < contrast*typical.late.count {
		return Opinion{}
	}
	return Opinion{
		Suspect: true, Slowest: p.late.slowest,
		Late: p.trips.shareLate(limit, p.late.first), OtherLate: typical.trips.shareLate(limit, p.late.first),
	}
}

func (o *observer) isAlert(now limiter.Instant) bool {
	return o.lastLate > 0 && now.Sub(o.lastLate) < alertFor
}

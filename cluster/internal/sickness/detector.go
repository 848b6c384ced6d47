package sickness

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A Detector is one node's part in finding a sick node. It has no lock: the driver calls its methods
// one at a time. Instants must be positive.
type Detector struct {
	name     string
	rand     *rand.Rand
	nextTick limiter.Instant
	observer observer
	standing standing
}

// New returns the Detector of the named node.
func New(name string, random *rand.Rand) *Detector {
	return &Detector{name: name, rand: random, observer: observer{peers: make(map[string]*peer), limit: unmeasured}}
}

// ReceiveProbe handles a probe from a process of another node. The driver sends the echo.
func (d *Detector) ReceiveProbe(now limiter.Instant, from string, boot uint64, probe Probe) {
	d.observer.receive(from, boot, probe, now)
}

// ReceiveEcho handles the echo of the probe that this node sent at an instant.
func (d *Detector) ReceiveEcho(now limiter.Instant, from string, boot uint64, sent limiter.Instant) {
	if p := d.observer.peers[from]; p != nil && p.boot == boot {
		p.trips.echo(sent, now)
	}
}

// Tick updates the Status, sends probes, and returns the time until the next tick. members include
// this node, and load is its own.
func (d *Detector) Tick(now limiter.Instant, members []Member, load Load, send func(to string, p Probe)) time.Duration {
	s := situation{now: now, load: load, peers: d.observer.peers, others: make([]Member, 0, len(members))}
	for _, m := range members {
		if m.Name == d.name {
			s.self = m
		} else {
			s.others = append(s.others, m)
		}
	}
	d.observer.noteTick(d.nextTick, now)
	d.observer.judge(s.others, now)
	d.standing.Alert = d.observer.sawLate(now) || s.find(func(p *peer) bool { return p.probe.SawLate }) != ""
	d.standing.update(&s)
	if d.standing.lastSick == now || s.find(func(p *peer) bool { return p.probe.Sick }) != "" {
		d.observer.lastSick = now
	}
	d.sendProbes(&s, send)
	interval := calmInterval
	if d.standing.Alert {
		interval = min(max(alertInterval, time.Duration(len(s.others))*perPeer), calmInterval)
	}
	d.nextTick = now.Add(interval/2 + time.Duration(d.rand.Int64N(int64(interval))))
	return d.nextTick.Sub(now)
}

func (d *Detector) sendProbes(s *situation, send func(to string, p Probe)) {
	common := Probe{
		Sent: s.now, Load: s.load,
		SawLate: d.observer.sawLate(s.now), Sick: d.standing.lastSick == s.now, Excused: s.isExcused(),
	}
	for _, m := range s.others {
		if s.peers[m.Name] == nil {
			send(m.Name, common)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.peers)) {
		p, probe := s.peers[name], common
		probe.Opinion, probe.About, probe.Isolated = p.opinion, p.boot, !s.hearsServingBesides(name)
		p.trips = append(p.trips, roundTrip{sent: s.now, limit: d.observer.limit})
		send(name, probe)
	}
}

// Status returns this node's state as of the last tick.
func (d *Detector) Status() Status { return d.standing.Status }

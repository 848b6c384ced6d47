package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// requestPledges asks all copies for their pledges, registered or not. While none is registered the pledge of any node will do,
// as every round needs that node's vote. So if none has pledged for 200 ms, the holder asks all other nodes too. This node must
// hold pt.
func (m *core) requestPledges(pt *partition) {
	h := pt.holding
	r := PledgeRequest{Partition: pt.id, Number: pt.gen.Number, Parent: pt.parent, HandedOver: pt.handedOver, Copy: true}
	for _, c := range h.copies {
		if c.knowsGeneration {
			m.send(c.name, PledgeRequest{Partition: pt.id, Number: pt.gen.Number, Copy: true})
		} else {
			m.send(c.name, r)
		}
	}
	if h.hasRegisteredCopy() || h.anyPledged > 0 && m.now.Sub(h.anyPledged) < resendInterval {
		return
	}
	r.Copy = false
	for name, p := range m.peers {
		if m.reachable(name) && !p.heartbeat.JustStarted && h.findCopy(name) == nil {
			m.send(name, r)
		}
	}
}

// handlePledgeReply updates a holder's permit and p's copy by r. If r names a later generation, it may yield: pt.holding is nil.
func (m *core) handlePledgeReply(pt *partition, p *peer, r *PledgeReply) {
	m.learnGeneration(pt, r.Latest)
	h := pt.holding
	if h == nil || r.Number != pt.gen.Number || r.Asked > m.now {
		return
	}
	if r.Granted {
		h.anyPledged = max(h.anyPledged, r.Asked)
	}
	if c := pt.copyAt(p); c != nil {
		m.updateCopy(pt, c, r)
	}
	m.updatePermit(pt)
}

// updatePermit computes the permit of pt, which this node must hold, and sets it in the store: 0 if frozen or a hook forbids it.
func (m *core) updatePermit(pt *partition) {
	until := limiter.Instant(0)
	if pt.holding.handoff == nil && m.hooks.allowsPermit(pt) {
		until = m.computePermit(pt)
	}
	m.setPermit(pt, until)
}

// computePermit returns until when the pledges of other nodes let a holder decide. A registered copy that lacks a change ends the
// permit 200 ms after that change, which bounds what a crash loses. The result may be 0 or past. It changes nothing, and ignores
// a freeze and the hooks. This node must hold pt.
func (m *core) computePermit(pt *partition) limiter.Instant {
	h := pt.holding
	switch {
	case h.hasRegisteredCopy():
	case m.Alone():
		return m.lastTick.Add(lonePermit)
	case h.anyPledged > 0:
		return max(h.permittedUntil, h.anyPledged.Add(FailoverTimeout))
	default:
		return h.permittedUntil // until a node has answered
	}
	until := m.now.Add(FailoverTimeout)
	for _, c := range h.copies {
		if !c.registered {
			continue
		}
		if c.pledged == 0 {
			return 0
		}
		until = min(until, c.pledged.Add(FailoverTimeout))
		if since, ok := h.log.oldestAfter(c.acked); ok {
			until = min(until, since.Add(maxUnacked))
		}
	}
	return until
}

// setPermit lets the store decide for a partition that this node holds, before the instant until; 0 stops it at once. It checks
// nothing, and the next updatePermit may undo it. When a permit begins, it calls extendLeases itself.
func (m *core) setPermit(pt *partition, until limiter.Instant) {
	h := pt.holding
	if h.permittedUntil == until {
		return
	}
	was, is := h.permittedUntil > m.now, until > m.now
	if was != is {
		m.markRouteChanged(pt)
		m.heartbeatDue = true
	}
	switch {
	case is && !was:
		pause := m.extendLeases(pt)
		h.stoppedAt = 0
		m.trace(pt, "decides, after a pause of %v", pause)
	case !is && h.stoppedAt == 0:
		h.stoppedAt = min(h.permittedUntil, m.now)
	}
	h.permittedUntil = until
	m.Store.Permit(pt.id, until)
}

// extendLeases returns for how long the holder, which must have no permit, has had none. Above 100 ms it extends clients' leases
// by as much, as nobody could renew them. The caller must then set stoppedAt, so that no pause counts twice.
func (m *core) extendLeases(pt *partition) time.Duration {
	since := pt.holding.stoppedAt
	if since == 0 {
		since = pt.holding.permittedUntil // it expired by itself
	}
	pause := m.now.Sub(since)
	if since > 0 && pause > HeartbeatInterval {
		m.Store.Prolong(pt.id, min(pause, limiter.MaxTTL), m.now)
		m.logChanges(pt)
	}
	return pause
}

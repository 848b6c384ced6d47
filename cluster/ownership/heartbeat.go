package ownership

import "github.com/overten/sluice/limiter"

// sendHeartbeats tells every known node which partitions this one holds. m.view must not be nil.
func (m *core) sendHeartbeats() {
	if len(m.peers) == 0 {
		return
	}
	h := &Heartbeat{View: m.view.ID(), JustStarted: m.justStarted(), Draining: m.isDraining(m.Name)}
	h.Held = make([]HeldPartition, 0, m.outbox.lastHeld)
	for i := range m.parts {
		switch s, pt := &m.steady[i], &m.parts[i]; {
		case m.now < s.until:
			if s.holding != nil {
				h.Held = append(h.Held, HeldPartition{Partition: limiter.PartitionID(i), Number: s.number, Permitted: true})
			}
		case pt.holding != nil:
			h.Held = append(h.Held, HeldPartition{Partition: pt.id, Number: pt.gen.Number, Permitted: pt.holding.permittedUntil > m.now})
		}
	}
	m.broadcast(h)
}

// handleHeartbeat keeps a copy of h. A partition that p no longer lists has no known holder. This node may yield a listed one.
func (m *core) handleHeartbeat(p *peer, h *Heartbeat) {
	if p.heartbeat.JustStarted && !h.JustStarted {
		m.enqueueAll()
	}
	switch {
	case m.view != nil && h.View == m.view.ID():
		p.otherViewSince = 0
	case p.otherViewSince == 0:
		p.otherViewSince = m.now
	}
	rest := h.Held
	for _, old := range p.heartbeat.Held { // both lists are sorted
		for len(rest) > 0 && rest[0].Partition < old.Partition {
			rest = rest[1:]
		}
		listed := len(rest) > 0 && rest[0].Partition == old.Partition
		if id := int(old.Partition); !listed && id < len(m.parts) && m.parts[id].holder.name == p.name {
			m.parts[id].holder.name = ""
			m.disturb(&m.parts[id])
			m.markRouteChanged(&m.parts[id])
		}
	}
	own := p.heartbeat.Held[:0] // the driver reuses the memory of h
	own = append(own, h.Held...)
	p.heartbeat = *h
	p.heartbeat.Held = own
	eachNew(m, p, h.Held, m.repeatHeld, func(pt *partition, p *peer, held *HeldPartition) {
		m.learnHolder(pt, p, Generation{held.Number, p.name, p.boot}, held.Permitted)
	})
}

// learnHolder records that p says it holds a partition in generation g, and whether it may decide at the moment. Of two holders
// that this node knows, itself included, the earlier one is told of the later one, which it may not hear. A round of this node
// ends if p may decide with a later state. If this node holds an earlier generation, it may yield: pt.holding is nil then.
func (m *core) learnHolder(pt *partition, p *peer, g Generation, permitted bool) {
	m.learnGeneration(pt, g)
	if pt.holding != nil {
		m.reportLaterGeneration(pt, g)
		return
	}
	known := &pt.holder
	if known.name != "" && known.name != p.name {
		m.reportLaterGeneration(pt, known.gen)
		if known.gen.After(g) && m.now.Sub(known.lastHeard) < PledgeDuration && m.sameProcess(known.name, known.gen.Boot) {
			return
		}
	}
	if known.name != p.name || known.gen != g {
		m.markRouteChanged(pt)
		m.enqueue(pt)
	}
	*known = knownHolder{name: p.name, gen: g, permitted: permitted, lastHeard: m.now}
	if pt.commit != nil && g.After(pt.commit.Position.Gen) && !pt.commit.confirmed {
		pt.commit.confirmed, m.capacityFreed = true, true
	}
	if pt.round != nil && g.After(pt.round.position.Gen) && permitted && !m.resists(pt, g) {
		m.withdrawRound(pt)
	}
}

// learnGeneration records that g exists. A holder of an earlier generation yields, unless a hook objects: pt.holding may be nil.
func (m *core) learnGeneration(pt *partition, g Generation) {
	if g.After(pt.latestGen) {
		pt.latestGen = g
	}
	if pt.holding != nil && pt.latestGen.After(pt.gen) && !m.hooks.keepsState(pt) {
		m.yield(pt)
	}
}

// resists reports whether g is the latest generation, and a hook wants this node to keep its state all the same.
func (m *core) resists(pt *partition, g Generation) bool {
	return g == pt.latestGen && m.hooks.keepsState(pt)
}

// reportLaterGeneration tells the holder of g, if it can be reached, that a later generation exists, if one does.
func (m *core) reportLaterGeneration(pt *partition, g Generation) {
	if pt.latestGen.After(g) && m.reachable(g.Name) {
		m.send(g.Name, PledgeReply{Partition: pt.id, Number: g.Number, Latest: pt.latestGen})
	}
}

// hearsOtherHolder reports whether a node other than the given one has said within FailoverTimeout that it holds the
// partition and may decide, and has not ended since. This node then helps nobody else to hold it.
func (m *core) hearsOtherHolder(pt *partition, than string) bool {
	h := &pt.holder
	return h.name != "" && h.name != than && h.permitted &&
		m.now.Sub(h.lastHeard) < FailoverTimeout && m.sameProcess(h.name, h.gen.Boot)
}

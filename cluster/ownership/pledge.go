package ownership

import "github.com/overten/sluice/limiter"

// A pledge is this node's promise to one node, which may be itself, about one partition: it will neither take the
// partition over nor promise it to another. It is given to a holder that asks, and as a vote to a candidate.
type pledge struct {
	holderUntil    limiter.Instant // how long it binds to a holder
	to             string          // "": nobody
	boot           uint64
	gen            Generation      // of the holder that asked last; zero if it has not asked yet
	candidateUntil limiter.Instant // how long it binds to a candidate; 0 once the round was withdrawn,
	round          uint64          // which has this number
}

// isFor reports whether the pledge, which may have expired, was given to the holder of g, or to its process as a candidate.
func (p *pledge) isFor(g Generation) bool {
	return p.gen == g || p.gen == (Generation{}) && p.to == g.Name && p.boot == g.Boot
}

// isBound reports whether this node's pledge has not expired, and is to a process that may still live.
func (m *core) isBound(pt *partition) bool {
	p := &pt.pledge
	return max(p.holderUntil, p.candidateUntil) > m.now && m.sameProcess(p.to, p.boot)
}

// justStarted reports whether a pledge of an earlier process of this node may still bind it.
func (m *core) justStarted() bool { return m.now.Sub(m.Start) < PledgeDuration }

// mayPledge reports whether no earlier pledge forbids one to a node's process with the number boot.
func (m *core) mayPledge(pt *partition, to string, boot uint64) bool {
	return !m.justStarted() && (pt.pledge.to == to && pt.pledge.boot == boot || !m.isBound(pt))
}

// pledgeTo returns the pledge to a node's process, for the caller to set until when it binds. It forgets a pledge to
// another process, so mayPledge must be true.
func (pt *partition) pledgeTo(to string, boot uint64) *pledge {
	if pt.pledge.to != to || pt.pledge.boot != boot {
		pt.pledge = pledge{to: to, boot: boot}
	}
	return &pt.pledge
}

// handlePledgeRequest answers a holder: whether this node pledges, and how far its copy has come. A copy with exactly the
// state that the holder's generation began with follows that generation from here on.
func (m *core) handlePledgeRequest(pt *partition, p *peer, r *PledgeRequest) {
	g := Generation{r.Number, p.name, p.boot}
	m.learnHolder(pt, p, g, pt.holder.name == p.name && pt.holder.permitted)
	if r.HandedOver && g == pt.latestGen && pt.pledge.isFor(r.Parent.Gen) {
		pt.pledge = pledge{} // the holder that this node had pledged to has handed the partition over
	}
	if r.Copy && pt.role() == roleCopy && pt.position.Gen != g && pt.position == r.Parent {
		pt.position = Position{Gen: g}
		m.Store.SetEpoch(pt.id, 0) // as after a snapshot: the epoch of this node's last holding may have ended
		m.hooks.generationBegins(pt, r.Parent, g)
	}
	reply := PledgeReply{Partition: pt.id, Asked: p.lastStamp, Number: r.Number}
	if pt.latestGen != g {
		reply.Latest = pt.latestGen
	}
	if pt.hasCopy && pt.position.Gen == g {
		reply.Complete, reply.Seq = true, pt.position.Seq
		if r.Copy {
			pt.lastAsked = m.now
			if pt.holder.name != p.name || pt.holder.permitted {
				pt.lastDecided = m.now
			}
		}
	}
	free := m.view != nil && pt.holding == nil && pt.round == nil && !m.hearsOtherHolder(pt, p.name)
	if reply.Granted = free && m.mayPledge(pt, p.name, p.boot) && g == pt.latestGen && !m.resists(pt, g); reply.Granted {
		pl := pt.pledgeTo(p.name, p.boot)
		pl.gen, pl.holderUntil = g, m.now.Add(PledgeDuration)
		if r.Copy && pt.hasCopy && g.After(pt.position.Gen) {
			pt.lastAsked = m.now // keeps the outdated copy until a snapshot replaces it, because the holder may fail first
		}
	} else {
		m.trace(pt, "does not pledge to %v: knows of %v, has pledged to %q, has just started: %v",
			g, pt.latestGen, pt.pledge.to, m.justStarted())
	}
	m.send(p.name, reply)
}

// handleVoteRequest answers candidate p, and may end this node's round. A vote binds for PledgeDuration, or until p withdraws.
func (m *core) handleVoteRequest(pt *partition, p *peer, r *VoteRequest) {
	reply := VoteReply{Partition: pt.id, Round: r.Round, Latest: pt.latestGen}
	free := pt.holding == nil && !m.hearsOtherHolder(pt, p.name) && m.hooks.allowsVote(pt, p, r, &reply)
	if reply.Granted = free && m.acceptsCandidate(pt, p, r) && m.mayPledge(pt, p.name, p.boot); reply.Granted {
		pl := pt.pledgeTo(p.name, p.boot)
		pl.round, pl.candidateUntil = r.Round, m.now.Add(PledgeDuration)
	}
	m.send(p.name, reply)
}

// acceptsCandidate reports whether p should hold a partition rather than this node. Of two candidates the one with the better
// state goes on, and of equal ones that with the higher name: if that is p, this node withdraws its own round. It may withdraw
// and still return false: a round to Begin also needs the same view, unless views have differed for viewDelay.
func (m *core) acceptsCandidate(pt *partition, p *peer, r *VoteRequest) bool {
	if own := pt.round; own != nil {
		if order := m.hooks.compareStates(pt, own.position, p, r); order > 0 || order == 0 && m.Name > p.name {
			return false
		}
		m.withdrawRound(pt)
	}
	if pt.hasCopy && m.hooks.compareStates(pt, pt.position, p, r) > 0 {
		return false // this node will start a round itself
	}
	// Nodes with different views will soon have the same, and may agree on another owner: unless gossip is cut.
	gossipIsCut := p.otherViewSince > 0 && m.now.Sub(p.otherViewSince) > viewDelay
	return r.Purpose != Begin || m.view != nil && (r.View == m.view.ID() || gossipIsCut)
}

// handleWithdrawal frees this node from its vote in a round of p. What it has pledged to p as the holder still binds it.
func (m *core) handleWithdrawal(pt *partition, p *peer, w *Withdrawal) {
	if pl := &pt.pledge; pl.to == p.name && pl.boot == p.boot && pl.round == w.Round {
		pl.candidateUntil = 0
	}
}

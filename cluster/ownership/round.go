package ownership

import (
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A round is this node's attempt to hold a partition, or to go on holding it, without the pledge of a node that ended or
// fell silent. It needs the votes of all other live nodes within FailoverTimeout.
type round struct {
	id       uint64
	purpose  Purpose
	position Position // how fresh this node's state was at the beginning
	sent     limiter.Instant
	waiting  []string // the nodes that have not answered
	voters   []string // the nodes that have granted their votes
	rival    string   // the holder that this node wants to replace, whose vote it need not have; "" if there is none
}

// RoundCounts says, for each Purpose, how many rounds this node won and how many it withdrew from.
type RoundCounts [Begin + 1]struct{ Won, Withdrawn uint64 }

// considerPromotion starts a round if the holder has ended, or none was heard of for PledgeDuration. While a holder is heard, it
// deletes an unused copy, if that is outdated or this node should have none. This node must have the role of a copy, and a view.
func (m *core) considerPromotion(pt *partition) {
	h := &pt.holder
	ended := h.name != "" && !m.sameProcess(h.name, h.gen.Boot)
	switch {
	case m.acceptsHolder(pt):
		if m.isUnused(pt) && (h.gen.After(pt.position.Gen) || h.gen == pt.position.Gen && m.sheds(m.Name)) {
			m.becomeNone(pt)
		}
	case ended || m.now.Sub(max(h.lastHeard, pt.watchedSince)) > PledgeDuration:
		m.startRound(pt, Promote)
	}
}

// acceptsHolder reports whether a copy has heard within FailoverTimeout of a holder with a permit. A node that drains also
// accepts one without, as there may never be one. A later holder counts even if it has ended: its own copy comes first.
func (m *core) acceptsHolder(pt *partition) bool {
	h := &pt.holder
	return h.name != "" && (h.permitted || m.isDraining(m.Name)) && m.now.Sub(h.lastHeard) < FailoverTimeout &&
		(m.sameProcess(h.name, h.gen.Boot) || h.gen.After(pt.position.Gen))
}

// isUnused reports whether no holder has counted on this node's copy for 1 s. A pause starts
// that second again. A node that is aside may never run for so long, so it only needs fresh news of
// the holder.
func (m *core) isUnused(pt *partition) bool {
	heard := pt.holder.lastHeard
	if heard.Sub(pt.lastAsked) > time.Second && heard.Sub(pt.watchedSince) > HeartbeatInterval && m.isAside(m.Name) {
		return true
	}
	return m.now.Sub(max(pt.lastAsked, pt.watchedSince)) > time.Second
}

// shouldBegin reports whether it would fall to this node to begin a partition that no node has: it is the owner, or it is
// the successor and only gossip hears the owner.
func (m *core) shouldBegin(pt *partition) bool {
	if pt.owned || m.view.Successor(int(pt.id)) != m.Name {
		return pt.owned
	}
	owner := m.peers[m.view.Owner(int(pt.id))]
	return owner != nil && m.isUnheard(owner)
}

// seemsUnheld reports whether no holder was heard of for 700 ms: a node with a copy would have started a round by then.
// A node that is alone does not wait so long.
func (m *core) seemsUnheld(pt *partition) bool {
	h := &pt.holder
	if h.name != "" && m.sameProcess(h.name, h.gen.Boot) && m.now.Sub(h.lastHeard) <= PledgeDuration {
		return false
	}
	return (m.now.Sub(max(h.lastHeard, pt.watchedSince)) > beginTimeout || m.Alone()) && !m.justLostAllPeers()
}

// startRound starts a round, if this node may now: Promote for a copy, Begin for a node without one, Drop for a holder with lost
// copies. A round that needs no vote is won before the return. If it may not, nothing happens: a later evaluate tries again. This
// node must have a view.
func (m *core) startRound(pt *partition, purpose Purpose) {
	justWoke := m.now.Sub(m.lastWake) < PledgeDuration // it must first hear which nodes are there
	if justWoke || pt.round != nil || m.now < pt.noRoundBefore || !m.hooks.allowsRound(pt, purpose) ||
		!m.mayPledge(pt, m.Name, m.Boot) && !m.Alone() {
		return
	}
	m.lastRound++
	r := &round{id: m.lastRound, purpose: purpose, sent: m.now}
	var silent []string
	if purpose == Drop {
		r.position = Position{pt.gen, pt.holding.log.last}
		for _, c := range m.lostCopies(pt) {
			if !m.reachable(c.name) || m.peers[c.name].receivesNothing { // else its new process votes
				silent = append(silent, c.name)
			}
		}
	} else {
		if pt.hasCopy { // the position of a copy that the store refused must not beat a real one
			r.position = pt.position
		}
		if r.rival = pt.holder.name; r.rival == "" || m.hooks.keepsState(pt) {
			r.rival = pt.position.Gen.Name // whose changes this node's copy has followed
		}
		if r.rival == m.Name && pt.commit != nil {
			r.rival = pt.commit.to // it fell silent during the handoff
		}
		if !m.reachable(r.rival) {
			silent = []string{r.rival}
		}
	}
	var ok bool
	if r.waiting, ok = m.votersWithout(silent); !ok {
		return
	}
	if pt.round = r; purpose != Drop {
		own := pt.pledgeTo(m.Name, m.Boot)
		own.round, own.candidateUntil = r.id, m.now.Add(FailoverTimeout)
	}
	for _, name := range r.waiting {
		m.send(name, VoteRequest{Partition: pt.id, Round: r.id, Purpose: purpose, Position: r.position, View: m.view.ID()})
	}
	m.trace(pt, "starts a round to %v from %v/%d, asks %v", purpose, r.position.Gen, r.position.Seq, r.waiting)
	m.checkRound(pt)
}

// votersWithout returns the nodes whose votes a round needs, sorted: all live ones, except for the given silent
// ones. With ok and no voter this node is alone, and wins at once. ok is false if only silent nodes could vote: this node
// may be the one that is cut off, so it must wait until they count as gone.
func (m *core) votersWithout(silent []string) (voters []string, ok bool) {
	skipped := false
	for _, name := range slices.Sorted(maps.Keys(m.peers)) {
		switch p := m.peers[name]; {
		case !m.isLive(p):
		case slices.Contains(silent, name):
			skipped = true
		default:
			voters = append(voters, name)
		}
	}
	return voters, len(voters) > 0 || !skipped && m.Alone()
}

// handleVoteReply counts p's vote, if this node's round waits for it. The last vote wins the round, and a refusal ends it.
func (m *core) handleVoteReply(pt *partition, p *peer, v *VoteReply) {
	m.learnGeneration(pt, v.Latest)
	switch r := pt.round; {
	case r == nil || r.id != v.Round || !slices.Contains(r.waiting, p.name):
	case !v.Granted:
		m.withdrawRound(pt)
	default:
		r.waiting = slices.DeleteFunc(r.waiting, func(name string) bool { return name == p.name })
		r.voters = append(r.voters, p.name)
		m.checkRound(pt)
	}
}

// checkRound wins a partition's round if no vote is missing, and withdraws from it if FailoverTimeout has passed. pt.round must
// be set, and is nil after either.
func (m *core) checkRound(pt *partition) {
	r := pt.round
	if len(r.voters) > 0 && !m.reachable(r.rival) { // it was asked, as it was still heard, and has fallen silent since
		r.waiting = slices.DeleteFunc(r.waiting, func(name string) bool { return name == r.rival })
	}
	switch {
	case m.now.Sub(r.sent) >= FailoverTimeout:
		m.withdrawRound(pt)
	case len(r.waiting) == 0:
		m.winRound(pt)
	}
}

// withdrawRound ends a partition's round without success, and frees the voters. Two candidates may each have had some votes, so
// the next round waits for a random time. A holder has the whole state, and waits least. pt.round must be set.
func (m *core) withdrawRound(pt *partition) {
	r := pt.round
	pt.round = nil
	m.roundCounts[r.purpose].Withdrawn++
	m.trace(pt, "withdraws from the round, without votes of %v", r.waiting)
	for _, name := range append(r.waiting, r.voters...) {
		if p := m.peers[name]; p != nil && !p.ended {
			m.send(name, Withdrawal{pt.id, r.id})
		}
	}
	if pt.pledge.to == m.Name {
		pt.pledge = pledge{}
	}
	pause := holderPause
	if r.purpose != Drop {
		pause = roundPause + time.Duration(m.Rand.Int64N(int64(2*roundPause)))
	}
	pt.noRoundBefore = m.now.Add(pause)
}

// winRound does what a partition's round was for. This node holds the partition afterwards, and the votes count as pledges. They
// have also told it of the latest generation. pt.round must be set, and is nil afterwards.
func (m *core) winRound(pt *partition) {
	r := pt.round
	pt.round = nil
	m.roundCounts[r.purpose].Won++
	switch r.purpose {
	case Promote:
		m.promote(pt)
	case Begin:
		m.becomeNone(pt)
		m.hooks.begin(pt, r)
	case Drop:
		for _, c := range m.lostCopies(pt) {
			m.dropCopy(pt, c)
		}
	}
	if len(r.voters) > 0 {
		pt.holding.anyPledged = r.sent
	}
	pt.pledgesDue = true
	m.enqueue(pt)
	m.markRouteChanged(pt)
	m.updatePermit(pt)
}

// promote makes this node's copy the holder. Answers are marked as recovering, as the old holder's last changes may be lost.
// Leases last longer by the time in which nobody could renew them. Only winRound calls it, and sets the permit.
func (m *core) promote(pt *partition) {
	// The old holder may have decided until its next request for a pledge was due.
	undecided := m.now.Sub(max(pt.lastDecided, 1)) - HeartbeatInterval
	number := pt.latestGen.Number + 1
	if pt.commit != nil {
		number++ // the node that got this node's commit may have begun that generation, unheard
	}
	m.becomeHolder(pt, number, pt.position, false, 0)
	m.Store.Doubt(pt.id, limiter.Recovering, m.now, false)
	if undecided > 0 {
		m.Store.Prolong(pt.id, min(undecided, limiter.MaxTTL), m.now)
	}
	m.logChanges(pt)
}

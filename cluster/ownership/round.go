package ownership

import (
	"maps"
	"slices"
	"time"

	"github.com/overten/sluice/limiter"
)

// A round is this node's attempt to hold a partition, or to go on holding it, without the pledge of a node
// that ended or fell silent. It asks all other live nodes for their votes, and needs every one of them within
// FailoverTimeout.
type round struct {
	id       uint64
	purpose  Purpose
	position Position // how fresh this node's state was at the beginning
	sent     limiter.Instant
	waiting  []string // the nodes that have not answered
	voters   []string // the nodes that have granted their votes
	rival    string   // the holder that this node wants to replace, whose vote it need not have; "" if there is none
	highest  uint64   // the highest number of a generation that this node or a voter has heard of
	// exactness is the worst that a voter has said of states on disk: see VoteReply.
	exactness limiter.Exactness
}

// considerPromotion starts a round to replace the holder if the holder's process has ended, or if no holder was heard
// of for PledgeDuration. If the ended holder's generation is later than that of this node's copy, the round may first
// wait for FailoverTimeout. While a holder with a permit is heard (for a node that drains: any holder),
// considerPromotion starts none, but may delete a copy that no holder has used for 1 s. A copy that outranks the
// latest generation stays, and waits only for the holder that it follows. This node must have the role of a copy, and
// may have another one afterwards.
func (m *Machine) considerPromotion(pt *partition) {
	if m.allStop(pt) {
		return
	}
	if m.outranksLatest(pt) {
		if m.holderIsGone(pt) {
			m.startRound(pt, Promote)
		}
		return
	}
	h := &pt.holder
	ended := h.name != "" && !m.sameProcess(h.name, h.gen.Boot)
	// A node that drains accepts a holder without a permit, as with too few nodes left there may never be
	// one.
	present := h.name != "" && h.name != m.Name && (h.permitted || m.isDraining(m.Name)) && m.now.Sub(h.lastHeard) < FailoverTimeout
	if present && (!ended || h.gen.After(pt.position.Gen)) {
		m.removeUnusedCopy(pt)
		return
	}
	silent := m.now.Sub(max(h.lastHeard, pt.watchedSince)) > PledgeDuration || h.name == m.Name
	if ended || silent {
		m.startRound(pt, Promote)
	}
}

// removeUnusedCopy deletes this node's copy if no holder has asked for a pledge with that copy for 1 s. The caller
// must have checked that another node holds the partition. A copy of that holder's own generation stays, unless this
// node drains. A copy of a later generation is deleted only if the holder has a permit and this node keeps no unmerged
// writes of the partition yet: the copy's state then becomes these.
func (m *Machine) removeUnusedCopy(pt *partition) {
	h := &pt.holder
	switch used := m.now.Sub(max(pt.lastAsked, pt.watchedSince)) <= time.Second; {
	case used || h.gen == pt.position.Gen && !m.isDraining(m.Name):
	case m.savedBytes >= maxSavedBytes: // at a later tick
	case !pt.position.Gen.After(h.gen):
		m.becomeNone(pt)
	case h.permitted:
		m.offerCopy(pt)
	}
}

// considerBeginning starts a round to hold a partition with no state, if that falls to this node and no holder was
// heard of for 700 ms: a node with a copy would have started a round earlier. A node that has no other to ask does
// not wait for that, unless it has just lost all its peers. This node must have no role for the partition.
func (m *Machine) considerBeginning(pt *partition) {
	h := &pt.holder
	if h.name != "" && m.sameProcess(h.name, h.gen.Boot) && m.now.Sub(h.lastHeard) <= PledgeDuration {
		return
	}
	silent := m.now.Sub(max(h.lastHeard, pt.watchedSince)) > beginTimeout
	if (m.shouldBegin(pt) || m.mayBeginStored(pt)) && (silent || m.Alone()) && !m.justLostAllPeers() && !m.awaitsMembers() {
		m.startRound(pt, Begin)
	}
}

// shouldBegin reports whether it falls to this node to begin with a partition that no node has: it is the owner, or
// it is the successor and only gossip hears the owner. It does not check whether some node has the partition.
func (m *Machine) shouldBegin(pt *partition) bool {
	if pt.owned || m.view.Successor(int(pt.id)) != m.Name {
		return pt.owned
	}
	owner := m.peers[m.view.Owner(int(pt.id))]
	return owner != nil && m.isUnheard(owner)
}

// startRound starts a round and sends the requests for votes. The purpose must fit this node's role: Promote for a
// copy, Begin for a node without one, Drop for a holder, to go on without its lost copies. startRound does nothing if
// mayStartRound is false, or if votersWithout finds no way to win the round. A round that needs no vote is won before
// the return: pt may have another role then.
func (m *Machine) startRound(pt *partition, purpose Purpose) {
	if !m.mayStartRound(pt, purpose) {
		return
	}
	m.lastRound++
	r := &round{
		id: m.lastRound, purpose: purpose, position: pt.position, sent: m.now,
		highest: pt.latestGen.Number, rival: pt.holder.name,
	}
	if !pt.hasCopy {
		r.position = Position{} // that of a copy that the store refused must not outrank a real one
	}
	if r.rival == "" || m.outranksLatest(pt) {
		r.rival = pt.position.Gen.Name // whose changes this node's copy has followed
	}
	silent := []string{r.rival}
	if purpose == Drop {
		r.position, r.rival, silent = Position{pt.gen, pt.holding.log.last}, "", nil
		for _, c := range pt.holding.copies {
			if c.registered && m.isLost(c) {
				silent = append(silent, c.name)
			}
		}
	}
	var ok bool
	if r.waiting, ok = m.votersWithout(silent); !ok {
		return
	}
	if pt.holding != nil {
		pt.round = r
	} else {
		m.becomeCandidate(pt, r)
	}
	request := VoteRequest{
		Partition: pt.id, Round: r.id, Purpose: purpose, Position: r.position, View: m.view.ID(),
		History: m.historyAge(pt.began), DecidedLately: r.position != (Position{}) && m.decidedLately(pt),
	}
	if purpose == Begin && pt.stored != nil {
		request.Stored = *pt.stored
	}
	for _, name := range r.waiting {
		f := m.outbox.frame(name)
		f.VoteRequests = append(f.VoteRequests, request)
	}
	m.trace(pt, "starts a round to %v from %v/%d, asks %v", purpose, r.position.Gen, r.position.Seq, r.waiting)
	m.checkRound(pt)
}

// votersWithout returns the nodes whose votes a round needs, in the order of their names: all live ones but the given
// nodes, which it skips if they are silent. ok is false if the round must not start: there is no voter, and a silent
// node was skipped or Alone is false, so that nobody can confirm that the other nodes have gone.
func (m *Machine) votersWithout(silent []string) (voters []string, ok bool) {
	skipped := false
	for _, name := range slices.Sorted(maps.Keys(m.peers)) {
		switch p := m.peers[name]; {
		case !m.isLive(p):
		case slices.Contains(silent, name) && !m.heardRecently(p):
			skipped = true
		default:
			voters = append(voters, name)
		}
	}
	return voters, len(voters) > 0 || !skipped && m.Alone()
}

// mayStartRound reports whether this node may start a round for a partition now. The node may not within
// PledgeDuration of a pause, while another round for the partition runs or has just failed, or when the node sees too
// few members and could not hand the partition over. Unless it is alone, the node also may not within PledgeDuration
// of its start, or while it has pledged to another node.
func (m *Machine) mayStartRound(pt *partition, purpose Purpose) bool {
	switch {
	case m.now.Sub(m.lastWake) < PledgeDuration:
		return false // after a pause it must first hear which nodes are there
	case pt.round != nil || m.now < pt.noRoundBefore:
		return false
	case m.stopped:
		return false
	case !m.seesEnoughMembers() && (purpose == Begin || m.minorityTarget(pt) == ""):
		return false // it may not decide, and has no state to hand over, or no node to hand it to
	}
	return m.mayPledge(pt, m.Name, m.Boot) || m.Alone()
}

// checkRound wins the round of a partition if no vote is missing, and withdraws from it if FailoverTimeout has
// passed. There must be a round. pt may have another role afterwards.
func (m *Machine) checkRound(pt *partition) {
	r := pt.round
	if p := m.peers[r.rival]; len(r.voters) > 0 && (p == nil || !m.isLive(p) || !m.heardRecently(p)) {
		// The old holder was asked, as it was heard after it had stopped to hold, and has fallen silent
		// since.
		r.waiting = slices.DeleteFunc(r.waiting, func(name string) bool { return name == r.rival })
	}
	switch {
	case m.now.Sub(r.sent) >= FailoverTimeout:
		m.withdrawRound(pt)
	case len(r.waiting) == 0:
		m.winRound(pt)
	}
}

// withdrawRound ends the round of a partition, which must have one, without success, and frees the voters. Another round
// may start after a pause: two candidates that do not hear each other have split the votes, and must not do so again. The
// holder, which has the whole state, waits only until the votes for both are free. All others wait for 50 to 150 ms, at
// random.
func (m *Machine) withdrawRound(pt *partition) {
	r := pt.round
	pt.round = nil
	m.roundCounts[r.purpose].Withdrawn++
	m.trace(pt, "withdraws from the round, without votes of %v", r.waiting)
	for _, name := range append(r.waiting, r.voters...) {
		if p := m.peers[name]; p != nil && !p.ended {
			f := m.outbox.frame(name)
			f.Withdrawals = append(f.Withdrawals, Withdrawal{pt.id, r.id})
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

// winRound ends a round for which all votes are there, and does what the round was for. This node holds the partition
// afterwards. The first voter, if there is one, becomes the witness, and its vote counts as the witness's pledge.
func (m *Machine) winRound(pt *partition) {
	r := pt.round
	pt.round = nil
	m.roundCounts[r.purpose].Won++
	switch r.purpose {
	case Promote:
		m.promote(pt, r)
	case Begin:
		if pt.stored != nil {
			m.beginStored(pt, r)
		} else {
			m.beginEmpty(pt, r)
		}
	case Drop:
		for _, c := range slices.Clone(pt.holding.copies) {
			if c.registered && m.isLost(c) {
				m.dropCopy(pt, c)
			}
		}
	}
	h := pt.holding
	if len(r.voters) > 0 {
		h.witness, h.witnessPledged, h.witnessSince = r.voters[0], r.sent, m.now
	}
	pt.pledgesDue = true
	m.enqueue(pt)
	m.markRouteChanged(pt)
	m.updatePermit(pt)
}

// promote makes this node the holder, from its copy, after it has won the round r. The new generation is later than
// all that this node and the voters of r have heard of. The node has no permit yet. Answers are marked as recovering
// until every window has passed, as the last changes of the old holder may be lost. Leases last longer by the time in
// which nobody could renew them.
func (m *Machine) promote(pt *partition, r *round) {
	// The old holder may have decided until its next request for a pledge was due.
	undecided := m.now.Sub(max(pt.lastDecided, 1)) - HeartbeatInterval
	number := max(r.highest, pt.latestGen.Number) + 1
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

// beginEmpty makes this node the holder of a partition that no node has a state of. Its decisions are degraded until
// every window has passed, also if there was no generation before: a restart of all nodes looks like a first start.
// If there was one, its counts are lost, and Config.Lost says how to answer until they would have expired.
func (m *Machine) beginEmpty(pt *partition, r *round) {
	last := max(r.highest, pt.latestGen.Number)
	m.becomeNone(pt)
	pt.began = m.now
	m.becomeHolder(pt, last+1, Position{}, false, 0)
	m.doubtBeginning(pt, limiter.Degraded, last > 0)
}

// doubtBeginning marks the answers of a partition that this node has just begun as no more exact than e. If they are
// degraded, and had says that there was a generation before, its counts are lost.
func (m *Machine) doubtBeginning(pt *partition, e limiter.Exactness, had bool) {
	lost := had && e == limiter.Degraded
	if e > limiter.Exact {
		m.Store.Doubt(pt.id, e, m.now, lost && m.Lost == LostHalf)
	}
	m.logChanges(pt)
	if !lost {
		return
	}
	m.lostCount++
	if m.Lost == LostClosed {
		pt.closedUntil = m.now.Add(m.LongestWindow)
	}
}

// handleVoteRequest answers a node that asks for this node's vote. A vote that is granted binds this node for
// PledgeDuration, or until the round is withdrawn. If this node runs a round too, it may withdraw from that for a
// candidate whose state is as good or better. If it holds the partition and the candidate's state outranks its own,
// its holding ends.
func (m *Machine) handleVoteRequest(p *peer, r *VoteRequest) {
	pt := &m.parts[r.Partition]
	reply := VoteReply{Partition: pt.id, Round: r.Round, Latest: pt.latestGen, LatestHistory: m.historyAge(pt.latestBegan)}
	if pt.holding != nil && m.isOutrankedBy(pt, p, r) {
		m.yield(pt)
	}
	if m.grantsVote(pt, p, r) {
		reply.Granted = true
		pl := pt.pledgeTo(p.name, p.boot)
		pl.round, pl.candidateUntil = r.Round, m.now.Add(PledgeDuration)
		if r.Purpose == Begin {
			reply.Stored = m.storedExactness()
			if m.wentOnWithout(pt, p, r) {
				reply.Stored = limiter.Degraded
			}
		}
	}
	f := m.outbox.frame(p.name)
	f.VoteReplies = append(f.VoteReplies, reply)
}

// grantsVote reports whether this node gives its vote to a round of p; the caller records the vote. This node gives
// none while it holds the partition, or hears another holder that may decide. Otherwise, if this node runs a round
// too, the candidate with the better state goes on, by compareWithCandidate, and of equal ones that with the higher
// name: if that is p, grantsVote withdraws this node's round, even if it then refuses the vote for another reason.
func (m *Machine) grantsVote(pt *partition, p *peer, r *VoteRequest) bool {
	if pt.holding != nil || m.hearsOtherHolder(pt, p.name) || r.Purpose == Begin && m.refusesBeginning(pt, p, r) {
		return false
	}
	if own := pt.round; own != nil {
		order := m.compareWithCandidate(pt, own.position, p, r)
		if order == 0 && r.Purpose == Begin {
			order = m.compareStored(pt, p, r)
		}
		if order > 0 || order == 0 && m.Name > p.name {
			return false
		}
		m.withdrawRound(pt)
	}
	if pt.hasCopy && m.compareWithCandidate(pt, pt.position, p, r) > 0 {
		return false // this node will start a round itself
	}
	if r.Purpose == Begin && (m.view == nil || r.View != m.view.ID() && !m.disagreesOnView(p)) {
		return false // soon both will have the same view, and may agree on another owner
	}
	return m.mayPledge(pt, p.name, p.boot)
}

// disagreesOnView reports whether a peer's view has differed from this node's for more than 2 s. Gossip
// between them may be cut, so there is no use in waiting for the same view.
func (m *Machine) disagreesOnView(p *peer) bool {
	return p.otherViewSince > 0 && m.now.Sub(p.otherViewSince) > viewDelay
}

// handleVoteReply counts the vote of p in this node's round. A refusal ends the round without success. The last missing
// vote wins it, unless FailoverTimeout has passed. A reply to an earlier round is no vote in this one. But any reply
// may name a later generation than the one that this node holds: learnGeneration then ends the holding, or begins to
// renew it.
func (m *Machine) handleVoteReply(p *peer, v *VoteReply) {
	pt := &m.parts[v.Partition]
	m.learnGeneration(pt, v.Latest, m.beganAt(p, v.LatestHistory))
	r := pt.round
	if r == nil || r.id != v.Round {
		return
	}
	i := slices.Index(r.waiting, p.name)
	if i < 0 {
		return
	}
	if !v.Granted {
		m.withdrawRound(pt)
		return
	}
	r.highest, r.exactness = max(r.highest, v.Latest.Number), max(r.exactness, min(v.Stored, limiter.Degraded))
	r.waiting = slices.Delete(r.waiting, i, i+1)
	r.voters = append(r.voters, p.name)
	m.checkRound(pt)
}

// handleWithdrawal frees this node from the vote that it gave to a round of p, if it has voted for no later round
// since. What this node has pledged to p as the holder still binds it.
func (m *Machine) handleWithdrawal(p *peer, w *Withdrawal) {
	pl := &m.parts[w.Partition].pledge
	if pl.to == p.name && pl.boot == p.boot && pl.round == w.Round {
		pl.candidateUntil = 0
	}
}

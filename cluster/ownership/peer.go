package ownership

import (
	"github.com/overten/sluice/cluster/internal/ring"
	"github.com/overten/sluice/limiter"
)

// peer is what this node knows of one process of another node.
type peer struct {
	name string
	boot uint64 // number of the process

	inView          bool            // it is a member, by this node's view
	leftView        limiter.Instant // while it is not: since when
	otherViewSince  limiter.Instant // since when its view has differed from this node's; 0: they are the same
	ended           bool            // the process has provably ended
	firstSeen       limiter.Instant // when this process was first heard of, or this node last woke from a pause
	lastArrival     limiter.Instant // when anything of it arrived; 0: never
	lastHeard       limiter.Instant // the same, without messages that say receivesNothing
	lastStamp       limiter.Instant // the peer's clock when it sent what was heard last
	receivesNothing bool            // it says that nothing of this node reaches it
	heartbeat       Heartbeat       // its last
	clockOffset     ClockOffset

	snapshots, snapshotBytes int // on their way to it
	acks                     pendingAcks
}

// ensurePeer returns the peer with a name, and creates it if it is new. A boot above the known one is a newer process, which
// replaces in place all that was known. With a lower boot it returns the known peer unchanged: check p.boot.
func (m *core) ensurePeer(name string, boot uint64) *peer {
	p := m.peers[name]
	if p == nil {
		p = &peer{name: name, boot: boot, leftView: m.now, firstSeen: m.now}
		m.peers[name] = p
		m.disturbAll()
	}
	if boot > p.boot {
		*p = peer{name: name, boot: boot, inView: p.inView, leftView: m.now, firstSeen: m.now, heartbeat: Heartbeat{JustStarted: true}}
		m.enqueueAll()
	}
	return p
}

// addMembers marks the other nodes of v as members. It removes none.
func (m *core) addMembers(v *ring.View) {
	for _, member := range v.Members() {
		if member.Name != m.Name {
			m.ensurePeer(member.Name, member.Boot).inView = true
		}
	}
}

// forgetPeers deletes the silent nodes that left the view more than a minute ago. Until then they get heartbeats, by
// which nodes find each other when the network is whole again.
func (m *core) forgetPeers() {
	for name, p := range m.peers {
		if !p.inView && m.now.Sub(p.leftView) > forgetPeerAfter && !m.heardRecently(p) {
			delete(m.peers, name)
		}
	}
}

// heardRecently reports whether the peer was heard within FailoverTimeout. Its process may have ended since.
func (m *core) heardRecently(p *peer) bool {
	return p.lastHeard > 0 && m.now.Sub(p.lastHeard) < FailoverTimeout
}

// reachable reports whether the named node was heard recently and has not ended. It is false for this node itself.
func (m *core) reachable(name string) bool {
	p := m.peers[name]
	return p != nil && !p.ended && m.heardRecently(p)
}

// PeersHaveView reports whether every other member that is reachable has the view with this ID.
func (m *core) PeersHaveView(id uint64) bool {
	for name, p := range m.peers {
		if p.inView && m.reachable(name) && p.heartbeat.View != id {
			return false
		}
	}
	return true
}

// sameProcess reports whether the named node may still run the process with this boot: also if it is silent or unknown.
func (m *core) sameProcess(name string, boot uint64) bool {
	if name == m.Name {
		return boot == m.Boot
	}
	p := m.peers[name]
	return p == nil || p.boot == boot && !p.ended
}

// receivesNothingFrom reports whether nothing of a peer, which may be nil, has arrived for FailoverTimeout. This node says
// so in its frames: the peer then treats it as silent, as it could not answer requests.
func (m *core) receivesNothingFrom(p *peer) bool {
	return p != nil && m.now.Sub(max(p.firstSeen, p.lastArrival)) >= FailoverTimeout
}

// isLive reports whether a round needs the peer's vote: it is reachable, or a member that may still answer.
func (m *core) isLive(p *peer) bool {
	return !p.ended && (m.heardRecently(p) || p.inView && !m.isUnheard(p))
}

// isUnheard reports whether the peer has been silent for 5 s, though this node hears more than half of the members.
// If it is still a member, only gossip reaches it. This node must have a view.
func (m *core) isUnheard(p *peer) bool {
	return m.now.Sub(max(p.firstSeen, p.lastHeard)) >= unheardTimeout && 2*m.countHeardMembers() > len(m.view.Members())
}

// countHeardMembers returns how many members this node has heard recently. It counts itself.
func (m *core) countHeardMembers() int {
	heard := 1
	for _, p := range m.peers {
		if p.inView && m.heardRecently(p) {
			heard++
		}
	}
	return heard
}

// Alone reports whether no other node could hold a partition or give a pledge: none is live, or all have just started. It is
// false for 550 ms after a pause, and for 250 ms after the last other member has left the view: messages may be on their way.
func (m *core) Alone() bool {
	for _, p := range m.peers {
		if m.isLive(p) && !p.heartbeat.JustStarted {
			return false
		}
	}
	return m.now >= m.notAloneBefore
}

// justLostAllPeers reports whether no other node is live, and one was heard within PledgeDuration. There may then be
// nodes that only the lost ones knew.
func (m *core) justLostAllPeers() bool {
	recently := false
	for _, p := range m.peers {
		if m.isLive(p) {
			return false
		}
		recently = recently || p.lastHeard > 0 && m.now.Sub(p.lastHeard) < PledgeDuration
	}
	return recently
}

// isDraining reports whether the view has the named node as a member that hands over all partitions, to leave.
func (m *core) isDraining(name string) bool {
	member, ok := m.view.Member(name)
	return ok && member.Draining
}

// isAside reports whether the view has set the named node aside, because it is slow.
func (m *core) isAside(name string) bool {
	if m.view == nil {
		return false
	}
	member, ok := m.view.Member(name)
	return ok && member.Aside
}

// sheds reports whether the named node should have neither partitions nor copies.
func (m *core) sheds(name string) bool { return m.isDraining(name) || m.isAside(name) }

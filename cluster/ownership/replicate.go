package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// Limits of replication from a holder to its copies.
const (
	maxSnapshotBytes  = 4 << 20               // of snapshots on their way to one node: above that no other is sent,
	maxSnapshots      = 16                    // nor with that many, so that urgent changes do not wait for long
	minSnapshotRate   = 4 << 20               // bytes a second that a link carries at least
	installTimeout    = 2 * time.Second       // how long a snapshot may take beyond that before the holder starts anew
	resendAfter       = 2 * HeartbeatInterval // without an acknowledgement
	minRewindInterval = 20 * time.Millisecond // between two times that changes are sent again as the copy reports a gap
)

// copyProgress is what a holder knows of one of its copies. A copy is registered from its first pledge with a complete
// state on, until it is deleted, says that it has no state, or is dropped in a round.
type copyProgress struct {
	name       string // of the node
	boot       uint64 // of its process
	registered bool
	leaving    bool            // the holder wants it to be deleted
	pledged    limiter.Instant // when the holder asked for its latest pledge; 0: there is none
	// askedToDelete is when the holder last asked its node to delete it; 0: never. Unless it has pledged since, it may be gone.
	askedToDelete limiter.Instant
	// knowsGeneration says that its last reply was a pledge with a complete state of the holder's generation. It then
	// needn't be told how that generation began.
	knowsGeneration bool

	state         copyState
	acked         uint64          // the last change that it is known to have
	sent          uint64          // the last change that was sent; at least acked
	lastProgress  limiter.Instant // when it last acknowledged something new, or was sent changes while it lacked none
	lastRewind    limiter.Instant // when changes were last sent again
	snapshotBytes int             // of the snapshot on its way; 0 if there is none
}

// A copyState says what the holder sends to a copy.
type copyState uint8

const (
	copyUnknown       copyState = iota // nothing: the reply to a pledge request will say how far it has come
	copyNeedsSnapshot                  // a snapshot, once there is room for it
	copyInstalling                     // changes, behind a snapshot that it has not acknowledged
	copyFollowing                      // changes: it has all up to acked
)

// Replicate puts the changes that the store has recorded into messages to the copies. The driver calls it a few
// milliseconds after the store reports that there are some. All else that is due waits for the next other event.
func (m *core) Replicate(now limiter.Instant) {
	m.advanceClock(now)
	m.outbox.delayAcks = true
	m.dirty = m.Store.Dirty(m.dirty[:0])
	for _, id := range m.dirty {
		if pt := &m.parts[id]; pt.holding != nil {
			m.logChanges(pt)
			m.sendToCopies(pt)
		}
	}
}

// LinkReset reports that batches to the named node may have been lost. Its copies are asked what they have, and get the rest.
func (m *core) LinkReset(now limiter.Instant, name string) {
	m.advanceClock(now)
	for i := range m.parts {
		if pt := &m.parts[i]; pt.holding != nil && pt.holding.findCopy(name) != nil {
			m.resetProgress(pt.holding.findCopy(name))
			pt.pledgesDue = true
		}
	}
	m.enqueueAll()
	m.evaluateQueued()
}

// sendToCopies sends each copy what it lacks of the log, again if it was not acknowledged in time, or a snapshot if there is room
// for one. It does not call logChanges first. This node must hold pt.
func (m *core) sendToCopies(pt *partition) {
	log := &pt.holding.log
	for _, c := range pt.holding.copies {
		p := m.peers[c.name]
		if p == nil || p.ended || p.boot != c.boot || c.leaving && !c.registered {
			continue
		}
		transfer := time.Duration(c.snapshotBytes) * time.Second / minSnapshotRate
		if c.state == copyInstalling && m.now.Sub(c.lastProgress) > installTimeout+transfer {
			m.resetProgress(c)
		}
		if c.state == copyFollowing && c.acked < c.sent && m.now.Sub(c.lastProgress) > resendAfter {
			m.rewind(pt, c)
		}
		switch {
		case c.state >= copyInstalling && c.sent < log.last:
			if c.sent == c.acked {
				c.lastProgress = m.now
			}
			m.sendDeltas(c.name, pt, log.after(c.sent))
			c.sent = log.last
		case c.state == copyNeedsSnapshot && !c.leaving && p.snapshotBytes < maxSnapshotBytes && p.snapshots < maxSnapshots:
			state, last := m.Store.Capture(pt.id, m.hooks.snapshotScope(pt))
			m.logChanges(pt) // not earlier: requests are decided meanwhile, and the log must reach as far as the snapshot
			m.send(c.name, Snapshot{Partition: pt.id, Position: Position{pt.gen, last}, Captured: state})
			c.state, c.sent, c.acked, c.lastProgress, c.snapshotBytes = copyInstalling, last, last, m.now, state.Size()+64
			p.snapshots, p.snapshotBytes = p.snapshots+1, p.snapshotBytes+c.snapshotBytes
		}
	}
}

// updateCopy handles a copy's reply to a request for its pledge: it learns how far the copy has come, registers it or ends that,
// and sends what is missing. This node must hold pt in the generation of r. The caller then calls updatePermit.
func (m *core) updateCopy(pt *partition, c *copyProgress, r *PledgeReply) {
	c.knowsGeneration = r.Granted && r.Complete
	switch {
	case c.state == copyUnknown && r.Complete && pt.holding.log.hasAllAfter(r.Seq):
		c.state, c.sent, c.acked, c.lastProgress = copyFollowing, r.Seq, r.Seq, m.now
		if c.registered {
			m.markReplicated(pt)
		}
	case c.state == copyUnknown:
		c.state = copyNeedsSnapshot
	case c.state == copyInstalling:
		return
	case r.Complete:
		m.recordAck(pt, c, r.Seq)
	case r.Asked > c.lastProgress: // otherwise the reply is outdated
		c.state = copyNeedsSnapshot
	}
	if !r.Complete && c.registered && c.state == copyNeedsSnapshot {
		m.setRegistered(pt, c, false)
	}
	if r.Granted && r.Complete && c.state == copyFollowing {
		c.pledged = max(c.pledged, r.Asked)
		if !c.registered && !c.leaving {
			m.trace(pt, "registers the copy at %s", c.name)
			m.setRegistered(pt, c, true)
		}
	}
	m.sendToCopies(pt)
}

// handleAck records how far the copy at p has come, sends what it lacks and updates the permit. Without such a copy it ignores a.
func (m *core) handleAck(pt *partition, p *peer, a *Ack) {
	c := pt.copyAt(p)
	if c == nil {
		return
	}
	current := a.Position.Gen == pt.gen
	switch {
	case c.state == copyInstalling && current && a.Position.Seq >= c.acked:
		m.endSnapshotTransfer(c)
		c.state, c.lastProgress = copyFollowing, m.now
		pt.pledgesDue, m.capacityFreed = true, true
		m.enqueue(pt)
		m.recordAck(pt, c, a.Position.Seq)
	case c.state != copyFollowing:
	case current:
		m.recordAck(pt, c, a.Position.Seq)
		if a.Gap && m.now.Sub(c.lastRewind) > minRewindInterval {
			m.rewind(pt, c)
		}
	case a.Gap:
		// The changes came before the copy knew of this generation. To wait for the next regular request for its pledge
		// would leave 100 ms of changes without a copy.
		c.state, pt.pledgesDue = copyUnknown, true
		m.enqueue(pt)
	}
	m.sendToCopies(pt)
	m.updatePermit(pt)
}

// recordAck records that a copy has all changes up to number seq, unless that is old news, or more than there are. This node must
// hold pt. The caller must then call updatePermit.
func (m *core) recordAck(pt *partition, c *copyProgress, seq uint64) {
	if seq < c.acked || seq == c.acked && c.sent > seq || seq > pt.holding.log.last {
		return
	}
	if c.lastProgress = m.now; seq == c.acked {
		return
	}
	c.acked, c.sent = seq, max(c.sent, seq)
	if c.registered {
		m.markReplicated(pt)
	}
	if pt.holding.handoff != nil {
		m.enqueue(pt)
	}
}

// rewind has the next sendToCopies send again what c has not acknowledged, or a snapshot if the log lacks it. pt must be held.
func (m *core) rewind(pt *partition, c *copyProgress) {
	c.lastRewind, c.lastProgress = m.now, m.now
	if pt.holding.log.hasAllAfter(c.acked) {
		c.sent = c.acked
	} else {
		c.state = copyNeedsSnapshot
	}
}

// resetProgress sends a copy nothing until its next reply to a request for a pledge says what it has. It stays registered.
func (m *core) resetProgress(c *copyProgress) {
	m.endSnapshotTransfer(c)
	c.state = copyUnknown
}

// endSnapshotTransfer stops counting a copy's snapshot, if there is one, as on its way, whether it arrived or not.
func (m *core) endSnapshotTransfer(c *copyProgress) {
	if p := m.peers[c.name]; p != nil && p.boot == c.boot && c.snapshotBytes > 0 {
		p.snapshots, p.snapshotBytes = p.snapshots-1, p.snapshotBytes-c.snapshotBytes
	}
	c.snapshotBytes = 0
}

package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// A copy can have requests that the present holder lacks, and that no former holder will send. This file turns
// such a copy into unmerged writes: see merge.go.

// standbyTime is how long a copy stands in for a holder that is about to send its own changes.
const standbyTime = 3 * time.Second

// keepCopy turns this node's copy into unmerged writes, so that the present holder merges the requests
// that only the copy has. The partition must have no other unmerged writes, and the caller must
// delete or replace the copy next.
func (m *Machine) keepCopy(pt *partition) {
	s := &m.merges.parts[pt.id]
	s.unmerged = &unmergedWrites{
		log:      GenerationLog{Gen: pt.position.Gen, Last: pt.position.Seq},
		versions: m.unmergedVersions(pt), hasUnlisted: s.unlistedUntil > 0, sendsState: true,
	}
	m.offerRestored(pt)
	m.trace(pt, "offers its copy of %v/%d to %v", pt.position.Gen, pt.position.Seq, pt.holder.gen)
}

// offerCopy deletes this node's copy after keepCopy. It does nothing while the partition has other unmerged writes.
func (m *Machine) offerCopy(pt *partition) {
	if m.merges.parts[pt.id].unmerged == nil {
		m.keepCopy(pt)
		m.becomeNone(pt)
	}
}

// keepOrphan calls keepCopy if this node's copy, which is about to be replaced, may be all that is
// left of one side of a split. It is so if its holder has gone before the sides met. That is only
// worth a merge if there are lasting histories, because short ones soon expire.
//
// A holder that still runs sends its own changes, which can be added exactly. But it may fail first, so the copy of a
// side that has just met the other one is kept on standby.
func (m *Machine) keepOrphan(pt *partition) {
	s, g := &m.merges.parts[pt.id], pt.position.Gen
	isOfOtherHolder := pt.hasCopy && g != pt.latestGen && g.Name != m.Name
	if !isOfOtherHolder || s.unmerged != nil || m.LongestWindow <= limiter.ShortHistory {
		return
	}
	switch {
	case !m.stillRuns(g):
		m.keepCopy(pt)
	case m.isFromOtherSide(pt, pt.latestGen.Name):
		m.keepCopy(pt)
		s.unmerged.standbyUntil = m.now.Add(standbyTime)
	}
}

// stillRuns reports whether the process that held g can be reached.
func (m *Machine) stillRuns(g Generation) bool {
	return m.sameProcess(g.Name, g.Boot) && m.reachable(g.Name)
}

// reviewStandby reports whether the unmerged writes of pt must not be sent, because the holder that
// made them still runs. It forgets them once they aren't needed any more.
func (m *Machine) reviewStandby(pt *partition) (isOnStandby bool) {
	s := &m.merges.parts[pt.id]
	u := s.unmerged
	if u.standbyUntil == 0 || !m.stillRuns(u.log.Gen) {
		u.standbyUntil = 0
		return false
	}
	if has, known := s.versions.of(u.log.Gen); known && has >= u.log.Last || m.now > u.standbyUntil {
		s.forgetUnmerged()
	}
	return true
}

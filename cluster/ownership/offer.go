package ownership

import (
	"time"

	"github.com/overten/sluice/limiter"
)

// A partition may begin while the node with its newest state on disk is missing. When that node comes, it offers the state to the
// holder. The sections of both states, which package limiter explains, tell whether the holder lacks any of it.
//
//	late node                      holder
//	    │──── the sections only ─────▶│  Included or Dropped: the offer ends
//	    │◀─── Wanted ─────────────────│
//	    │──── the whole state ───────▶│  merges it, in batches that copies get as ordinary changes
//	    │◀─── Included ───────────────│
//	    │──── 3 s later: sections ───▶│  Included: the offer ends. Wanted: the holder was replaced by one that lacks the merge
//
//   - The node keeps its files until the offer has ended, and refuses a snapshot that lacks the state, as that would overwrite
//     them. So it may restart at any time, and then offers the state again.
//   - A snapshot that has all of the state ends the offer too. A merge that adds nothing sends the copies no change, so the next
//     holder may not know of it, and would ask for a state that the snapshot has replaced.
//   - Messages may be lost, repeated or late, because a second merge of a state changes nothing.
//   - After the merge the holder begins a generation above the stored one. Otherwise a disk that still has the stored state would win
//     the next start of all nodes.
//   - A holder that yields offers what it had from disks in the same way, as the other one may or may not have that.
//   - If the sections don't fit, as after a split, the holder keeps the higher count of each history: see overlap.go.
//   - If it can't use a state at all that has hits it may lack, it marks its answers as degraded, and the node counts a loss.

// An offer is a state that this node has from a disk, and the holder may lack.
type offer struct {
	Offer
	delivery
	sections limiter.Sections
	inStore  bool             // the state is this node's copy; otherwise it is in the Files, unless a snapshot has replaced them
	state    *limiter.Capture // nil until it is sent, or has to leave the store
	mergedAt limiter.Instant  // when the holder said that it has merged the state; 0: it has not
}

// confirmAfter is how long after a merge the offer is repeated. By then the merged state is on the disks of holder and copy.
const confirmAfter = 3 * time.Second

// offerStored prepares the offer of a state in the Files. It is sent once a holder is known.
func (m *Machine) offerStored(p limiter.PartitionID, at Position) {
	state := m.Files.State(p)
	state.Close(limiter.Version{Generation: at.Gen.Number, Holder: at.Gen.hash(), Seq: at.Seq})
	o := Offer{
		Position: at, HasHits: state.HasHits(m.now), HasLastingHits: state.HasLastingHits(m.now),
		HasForeignCosts: state.HasForeignCosts(),
	}
	m.disk.offers[p] = &offer{Offer: o, sections: state.Sections()}
}

// offerRestored prepares the offer of what a yielding holder had from a disk. Its unmerged writes have only the hits since.
func (m *Machine) offerRestored(pt *partition) {
	if m.disk.parts[pt.id].restored > 0 && m.disk.offers[pt.id] == nil {
		m.disk.offers[pt.id] = &offer{HasHits: true, sections: m.Store.Sections(pt.id), inStore: true}
	}
}

// noteStoredMerge records that this node's state has hits from another node's disk. If this node yields, it passes those on by an
// offer, and only the later ones as unmerged writes.
func (m *Machine) noteStoredMerge(pt *partition) {
	if sections := m.Store.Sections(pt.id); len(sections) > 0 && m.disk.parts[pt.id].restored == 0 {
		m.disk.parts[pt.id].restored = sections.Start()
	}
}

// saveOffered must be called before this node's copy is replaced or deleted.
func (m *Machine) saveOffered(pt *partition) {
	if o := m.disk.offers[pt.id]; o != nil && o.inStore {
		m.captureOffered(pt, o)
		o.inStore = false
	}
}

// captureOffered sets o.state, and reports whether this node still has the state.
func (m *Machine) captureOffered(pt *partition, o *offer) bool {
	switch {
	case o.state != nil:
	case o.inStore:
		o.state, _ = m.Store.Capture(pt.id, limiter.Scope{})
	case m.disk.parts[pt.id].stored != nil:
		o.state = m.Files.State(pt.id).Capture(m.now)
	}
	return o.state != nil
}

// acceptsState reports whether a snapshot with this state may replace what this node has of pt. If so, the offered state needn't
// be kept any more.
func (m *Machine) acceptsState(pt *partition, s *Snapshot, state *limiter.Decoded) bool {
	o := m.disk.offers[pt.id]
	if o == nil {
		return true
	}
	hasState := o.inStore || o.state != nil || m.disk.parts[pt.id].stored != nil
	end := o.sections.LastVersion()
	isIncluded := versions(s.Versions).include(end) || versions{s.Position}.include(end) || state.Sections().Has(end)
	fit := state.Sections().Fit(o.sections)
	lacksSections := fit == limiter.Missing || fit == limiter.Conflicting && m.awaitsMerge(pt, o)
	if hasState && (lacksSections || o.needsComparing() && !isIncluded) {
		return false
	}
	if fit == limiter.Included {
		m.endOffer(pt, Included)
	} else {
		o.inStore, o.state, o.Whole = false, nil, false
	}
	return true
}

// awaitsMerge reports whether o is what a yielding holder had from a disk, and must wait for that holder's unmerged writes.
// Those bring the lasting histories if the sections don't fit, so the disk must keep them until then.
func (m *Machine) awaitsMerge(pt *partition, o *offer) bool {
	return o.Position == Position{} && m.merges.parts[pt.id].unmerged != nil && m.LongestWindow > limiter.ShortHistory
}

// sendOffers sends the offers that are due, with about maxMergeBytes on their way to each holder.
func (m *Machine) sendOffers() {
	if len(m.disk.offers) == 0 {
		return
	}
	load := map[string]int{}
	for _, o := range m.disk.offers {
		if o.isUnderWay(m.now) {
			load[o.to] += o.bytes
		}
	}
	for i := range m.parts { // not in the map's order, which is random
		pt := &m.parts[i]
		o, to := m.disk.offers[pt.id], pt.holder.name
		switch {
		case o == nil || m.awaitsMerge(pt, o) || o.mergedAt > 0 && m.now.Sub(o.mergedAt) < confirmAfter:
		case pt.role() == roleHolder:
			m.endOffer(pt, m.judge(pt, &o.Offer, o.sections))
		case m.reachable(to) && o.due(to, m.now) && load[to] < maxMergeBytes:
			load[to] += m.sendOffer(pt, o, to)
		}
	}
}

// sendOffer returns the size of the request.
func (m *Machine) sendOffer(pt *partition, o *offer, to string) int {
	r := MergeRequest{Partition: pt.id, Offer: new(o.Offer), Captured: o.sections.Capture(m.now)}
	if o.Whole {
		if !m.captureOffered(pt, o) {
			m.endOffer(pt, Dropped)
			return 0
		}
		r.Captured = o.state
	}
	o.noteSent(to, m.now, r.size())
	m.send(to, r)
	return o.bytes
}

// handleOffer answers an offer for a partition that this node holds, or begins to merge its state.
func (m *Machine) handleOffer(pt *partition, p *peer, r *MergeRequest) {
	reply, offset := MergeReply{Partition: pt.id, Verdict: Included}, p.clockOffset.upperBound()
	if r.Offer.Whole {
		m.trace(pt, "merges the stored state of %s, at %v/%d", p.name, r.Offer.Position.Gen, r.Offer.Position.Seq)
		if m.beginMerge(pt, &merging{from: p.name, reply: reply, offer: r.Offer}, r, nil, offset) {
			m.send(p.name, reply)
		}
		return
	}
	r.Encode()
	summary, err := m.Store.Decode(r.State, nil, offset, m.now)
	if err != nil {
		m.reportRejected(pt, p.name, err)
		return
	}
	defer summary.Release()
	reply.Verdict = m.judge(pt, r.Offer, summary.Sections())
	m.send(p.name, reply)
}

// judge decides what becomes of an offered state. This node must hold pt. If it drops the state, its answers are degraded until
// those hits would have expired.
func (m *Machine) judge(pt *partition, o *Offer, sections limiter.Sections) Verdict {
	fit := m.Store.Sections(pt.id).Fit(sections)
	if fit == limiter.Missing || m.mayLackOffered(pt, o, sections) {
		return Wanted
	}
	if fit == limiter.Included {
		m.outnumber(pt, o.Position.Gen) // in case the holder that merged it ended too early for that
		return Included
	}
	seq, known := m.merges.parts[pt.id].versions.of(o.Position.Gen)
	if !o.HasHits || known && seq >= o.Position.Seq || fit == limiter.Unclear && !pt.hasBypassed(o.Position.Gen) {
		return Included
	}
	m.Store.Doubt(pt.id, limiter.Degraded, min(sections.End(), m.now), false)
	if store, ok := m.Store.(firstStartNoter); ok {
		store.ForgetFirstStart(pt.id)
	}
	m.logChanges(pt)
	return Dropped
}

// hasBypassed reports whether the latest generation can't descend from g, as its number is no higher.
func (pt *partition) hasBypassed(g Generation) bool {
	return pt.latestGen != g && pt.latestGen.Number <= g.Number
}

// outnumber has this node, which holds pt and has merged a stored state of generation g, go on with a higher generation.
func (m *Machine) outnumber(pt *partition, g Generation) {
	if pt.hasBypassed(g) {
		m.disk.parts[pt.id].mergedNumber = g.Number
		m.freeze(pt, m.Name, m.Boot)
		m.enqueue(pt)
	}
}

// handleVerdict handles the holder's answer to an offer.
func (m *Machine) handleVerdict(pt *partition, p *peer, v Verdict) {
	o := m.disk.offers[pt.id]
	if o == nil || o.to != p.name || o.tries == 0 {
		return
	}
	switch {
	case v == Wanted:
		if !o.Whole {
			o.Whole, o.tries, o.mergedAt = true, 0, 0
		}
	case v == Included && o.Whole:
		if o.Whole, o.tries, o.mergedAt = false, 0, m.now; m.disk.parts[pt.id].stored != nil {
			o.state = nil // the Files have it
		}
	default:
		m.endOffer(pt, v)
	}
}

// endOffer gives an offer up. reviewStored may delete the state from the Files then.
func (m *Machine) endOffer(pt *partition, v Verdict) {
	if o := m.disk.offers[pt.id]; o.HasHits && (v == Dropped || v == Wanted) {
		m.trace(pt, "drops its stored state, at %v/%d", o.Position.Gen, o.Position.Seq)
		m.disk.lateCounts.Dropped++
	}
	delete(m.disk.offers, pt.id)
}

// hasWantedOffer reports whether the holder of p waits for a state that this node has offered.
func (m *Machine) hasWantedOffer(p limiter.PartitionID) bool {
	o := m.disk.offers[p]
	return o != nil && o.Whole
}

// OffersHits reports whether this node has stored hits that a holder may still merge.
func (m *Machine) OffersHits() bool {
	for _, o := range m.disk.offers {
		if o.HasHits {
			return true
		}
	}
	return false
}

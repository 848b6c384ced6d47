package limiter

// Tombstones say how many units a release gives back. This file keeps the rest of what a release has done
// during a split, so that a merge can repeat it on the side that has the lease, or undo it if both sides have
// counted it. See split.go and mergereleases.go.

// A releaseReport is what a release has said.
type releaseReport struct {
	cost    *Cost
	used    Meters // only the names and the costs
	at      Instant
	counted []countedUnits // what the release has added to histories
	// lacksLease says that the lease was unknown or adopted, so that its estimate is still counted where
	// it was granted.
	lacksLease bool
}

type countedUnits struct {
	record Identity
	units  uint32
}

func newReport(cost *Cost, used Meters, lacksLease bool, now Instant) *releaseReport {
	r := &releaseReport{at: now, lacksLease: lacksLease}
	if cost != nil {
		r.cost = new(min(*cost, MaxCost))
	}
	for i := range used {
		r.used = append(r.used, Meter{Name: used[i].Name, Cost: min(used[i].Cost, MaxCost)})
	}
	return r
}

// settleAndReport is settleLease. During a split it keeps a report, if another side may need one.
func (t *Table) settleAndReport(p *partition, ref LeaseRef, l Lease, cost *Cost, used Meters, now Instant) (settled bool) {
	if !p.splits.areOpen() || cost == nil && len(used) == 0 {
		return t.settleLease(p, ref, l, cost, used, now)
	}
	return t.settleAs(p, ref, l, newReport(cost, used, l.Adopted, now), used, now)
}

// settleAs is settleLease for the release that r describes, and fills in r.counted. used must equal r.used.
// p.splits must not be nil.
func (t *Table) settleAs(p *partition, ref LeaseRef, l Lease, r *releaseReport, used Meters, now Instant) (settled bool) {
	id, e := p.splits.entry(leaseID{ref.Key.ID, l.Run, l.Nonce})
	p.splits.counting = r
	settled = t.settleLease(p, ref, l, r.cost, used, now)
	p.splits.counting = nil
	if r.lacksLease && p.splitRoom.has(roomForForeign) || e.lease != nil && len(r.counted) > 0 {
		p.keepReport(id, r, now)
	}
	return settled
}

// noteCounted adds units to the report of the release that is being settled, if it has one. It returns when
// that release was made.
func (s *splits) noteCounted(record Identity, units uint32, now Instant) Instant {
	if s == nil || s.counting == nil {
		return now
	}
	s.counting.counted = append(s.counting.counted, countedUnits{record, units})
	return s.counting.at
}

// reportUnknown keeps what the release of an unknown lease says, if another side may have the lease and
// there is room.
func (p *partition) reportUnknown(ref LeaseRef, cost *Cost, used Meters, now Instant) {
	if p.splits.areOpen() && (cost != nil || len(used) > 0) && p.splitRoom.has(roomForForeign) {
		p.keepReport(leaseID{ref.Key.ID, ref.run(), ref.Nonce}, newReport(cost, used, true, now), now)
	}
}

// keepReport stores the report of a lease for as long as any present split lasts, unless it has one.
func (p *partition) keepReport(id leaseID, r *releaseReport, now Instant) {
	if id, e := p.splits.entry(id); e.report == nil {
		e.last, e.report = p.splits.lastNumber(), r
		p.recordEntry(id, e, now)
	}
}

// HasForeignCosts reports whether d has the real cost of a lease that another side of a split has
// granted. Only nodes need it.
func (d *Decoded) HasForeignCosts() bool {
	if !d.state.splits.haveNames() {
		return false
	}
	for _, e := range d.state.splits.entries {
		if e.report != nil && e.report.lacksLease {
			return true
		}
	}
	return false
}

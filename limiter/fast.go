package limiter

// checkFast decides, counts and records a request without an evaluation, which takes a third of the time and gives the same
// answer. It handles the usual request: one that a tier with a single window allows, for a key whose history is kept for just
// that window. For any other it returns false, has counted nothing and has not changed d: the general path must decide.
//
// r is the key's record, and may be nil. d is zero but for its Permit. Before, the caller asks mayDecide and calls raiseLargest.
func (p *partition) checkFast(r *record, tier *Tier, cost Cost, now Instant, d *Decision) bool {
	w := &tier.windows[0]
	if r == nil || tier.n > 1 || int64(r.retention) != w.per || cost == 0 {
		return false
	}
	var half bool
	exactness := Exact
	if now.Sub(p.lastDoubt) < tier.Longest() { // so that the compiler puts no call into every decision
		if exactness, half = p.exactness(tier, now); half {
			return false
		}
	}
	if r.isLong() {
		r.prefetchChunks(w.per, now, &p.chunks)
	}
	h := history{record: r, chunks: &p.chunks}
	h.load()
	h.expire(now)
	if uint64(h.total)+uint64(cost) > uint64(w.limit) {
		return false
	}
	if grown := h.add(uint32(cost), tier.quantum, now); w.per > longPeriod {
		if periods := p.periods.with(tier); grown {
			h.thin(periods, now)
		}
	}
	if p.recorder != nil {
		p.recorder.hit(r.id, uint32(cost), tier.quantum, w.per, now)
	}
	d.Allowed, d.Exactness = true, exactness
	d.Limit, d.Remaining = w.limit, w.limit-h.total
	d.Reset = roundUp(h.expiry(h.oldest, w.per).Sub(now))
	return true
}

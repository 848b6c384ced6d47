package limiter

// A settlement above the estimate may overdraw a token bucket by one burst. Nothing else may: a key that
// comes from a larger plan has at worst an empty bucket. A history doesn't say where its units came from,
// so an overdraft also counts one hit in a record of its own. Like a meter's record, that one is copied,
// stored and merged as any key is. It outlives the entries that have overdrawn the bucket.

// overdraftOf returns the identity of the overdraft record of a key or meter. Each rule has its own record,
// so an overdraft doesn't follow a key to another plan.
func (b *bucket) overdraftOf(id Identity) Identity { return Key{ID: id}.shifted(b.rule).ID }

func (s *state) hasOverdraft(id Identity, b *bucket, now Instant) bool {
	h := s.history(s.find(b.overdraftOf(id)))
	return h.total > 0 && h.counted(now) > 0
}

// extendOverdraft adds a hit to the overdraft record of the key or meter id, so that the record expires
// later. It does nothing if there is no such record.
func (p *partition) extendOverdraft(id Identity, b *bucket, now Instant) {
	if r := p.find(b.overdraftOf(id)); r != nil {
		p.recordHit(r, 1, b.refundRetention/1000, b.refundRetention, now)
	}
}

// settleInBucket counts units that a lease has used beyond what it took, in the bucket of tier, as far as
// the overdraft allows. The key or meter id must have a record. It invalidates record pointers.
func (t *Table) settleInBucket(p *partition, id Identity, tier *Tier, units uint32, now Instant) {
	b, h := tier.bucket, p.history(p.find(id))
	h.expire(now)
	k := p.readBucket(b, &h, now)
	room := max(2*b.capacity-k.level.debt, 0) / b.perUnit
	if units = min(units, uint32(room)); units == 0 {
		return
	}
	quantum, retention := p.prepareHit(&k, p.awaitsRefunds(h.record))
	chunks := h.chunkCount()
	if k.level.debt+int64(units)*b.perUnit > b.capacity {
		p.dropForgiven(&k)
		t.recordOf(p, b.overdraftOf(id))
		p.extendOverdraft(id, b, now)
	}
	p.countMore(p.find(id), units, quantum, retention, now)
	if h = p.history(p.find(id)); h.total > 0 && !p.read { // a state that is being merged keeps its entries
		k = p.readBucket(b, &h, now)
		p.shorten(&k, tier, h.chunkCount() > chunks)
	}
}

// dropForgiven removes the units from the history that didn't fit into the bucket, so that they don't count
// as part of an overdraft.
func (p *partition) dropForgiven(k *keyBucket) {
	if k.h.total == 0 || k.replay.ceiling > k.capacity || p.read {
		return
	}
	_, last := k.replayUntil(k.h.newest)
	if last.units == 0 {
		return
	}
	head := timeline{int64(k.h.retention), millis(last.tick), []entry{{last.tick, k.used(k.capacity)}}}
	p.summarize(k.h, &summary{kept: k.h.total - last.units, head: head}, k.now)
}

package limiter

import "slices"

// MaxTogether is how many keys a client's call may name together. CheckAll itself takes any number.
const MaxTogether = 8

// A KeyCheck is the request for one key in a call over several.
type KeyCheck struct {
	Key     Key
	Tier    *Tier
	Cost    Cost    // 0 to MaxCost
	Peek    bool    // the cost is decided, and never counted
	Explain bool    // KeyDecision.Windows is wanted
	Meters  *Meters // gets their answers; nil: it names none
	// Pending is set if the caller also asks other tables for other keys, and may give the units back.
	Pending *PendingCheck
	// ID makes the check count only once if it is repeated within RepeatWindow. It is optional.
	ID CheckID
	// Sponsor is the customer for whose request the key counts, unless the key is that customer. It is optional.
	Sponsor Sponsor
}

// A KeyDecision is the answer to a KeyCheck.
type KeyDecision struct {
	Decision               // whether this key lets its cost and its meters pass. They were counted only if the call as a whole was allowed
	Windows  []WindowState // with Explain, and if a check with meters was denied
}

// CheckAll decides requests for several keys together: all of them are counted, or none if a key denies its request. No key may
// be there twice. The decisions are in the order of the checks, and all have the earliest Permit. allowed says whether the call
// passes. If it does not, a key's decision may still be Allowed, although nothing was counted. Never counted are a Peek, and
// the keys of shadow tiers if one of them is over its limit. CheckAll locks the partitions of all keys.
//
// With a shadow tier a key denies nothing here, but its Decision still says what the limits do: the caller passes it to
// Shade. A key for which the table has no room is treated as Config.WhenFull says. A key that was displaced to make room
// stays displaced, even if another key then denies its request.
//
// If one of the partitions may not be decided for at now, nothing is decided or counted, and the Exactness of all
// decisions is Undecided.
func (t *Table) CheckAll(checks []KeyCheck, now Instant) (decisions []KeyDecision, allowed bool) {
	var roomForPartitions [MaxTogether]PartitionID
	partitions := roomForPartitions[:0]
	for i := range checks {
		partitions = append(partitions, checks[i].Key.Partition)
	}
	partitions = t.lockAll(partitions)
	defer t.unlockAll(partitions)

	decisions = make([]KeyDecision, len(checks))
	permit, decided := t.mayDecideAll(partitions, now)
	for i := range decisions {
		decisions[i].Permit = permit
	}
	if !decided {
		return decisions, false
	}
	var room [MaxTogether]checkedKey
	keys := room[:0]
	for i := range checks {
		keys = append(keys, checkedKey{KeyCheck: checks[i], named: checks[i].Meters.list()})
	}
	allowed = t.checkAllLocked(keys, now)
	for i := range keys {
		decisions[i] = keys[i].answer
		decisions[i].Permit = permit
	}
	return decisions, allowed
}

// CheckMeters decides a request for one key and its meters, if any, and counts all of their costs or none. It ignores check.Meters, and
// sets the answer of each meter in meters. d is that of the whole call; with a shadow tier the caller passes it to Shade. If the
// partition may not be decided for at now, its Exactness is Undecided and nothing is counted. For a few meters that allow a
// check without Explain it allocates nothing. It locks the key's partition.
func (t *Table) CheckMeters(check KeyCheck, meters Meters, now Instant) (d KeyDecision) {
	p := &t.partitions[check.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	switch now = p.advanceClock(now); {
	case !t.mayDecide(p, now):
	case check.Explain && t.explainFast(p, &check, meters, now, &d):
	case !check.Explain && p.checkMetersFast(&check, meters, now, &d.Decision):
	default:
		keys := [1]checkedKey{{KeyCheck: check, named: meters}}
		t.checkAllLocked(keys[:], now)
		d = keys[0].answer
	}
	d.Permit = p.permit
	return d
}

// checkAllLocked decides the checks together, and counts them if allowed is true: no key denies, or only one of a shadow tier,
// and then no shadow tier counts. Of each key the caller sets only KeyCheck, and named to its meters or nil, and no key may be there
// twice. Each result is in the key's answer field, where the caller sets the Permit. It makes missing records itself. The
// partitions must be locked, and mayDecide must be true of each.
func (t *Table) checkAllLocked(keys []checkedKey, now Instant) (allowed bool) {
	var room [2]meterTally
	meters := room[:0] // of all keys
	allowed = true
	allFit := true
	for i := range keys {
		k := &keys[i]
		if k.Tier.n == 0 {
			k.Cost = 0 // no window would read it
		}
		k.firstMeter = len(meters)
		meters = t.decideMeters(meters, k.Key, k.Tier, k.Sponsor, k.named, now)
		k.endMeter = len(meters)
		k.begin(t, k.Key, k.Tier, k.Sponsor, now)
		if k.answer.Repeat = k.partition.counted.has(k.ID, k.ev.now); k.answer.Repeat {
			allowMeters(meters[k.firstMeter:])
		}
		k.ev.unasked = k.answer.Repeat || k.Cost == 0 && len(k.named) > 0
		k.ev.measure()
		k.ev.decide(k.Cost, &k.answer.Decision)
		if !k.allows() {
			allowed, allFit = allowed && k.Tier.Shadow(), false
		}
	}
	for i := 0; allowed && !allFit && i < len(keys); i++ {
		keys[i].Peek = keys[i].Peek || keys[i].Tier.Shadow()
	}
	allowed = allowed && t.insertAll(keys, meters)
	for i := range keys {
		k := &keys[i]
		k.conclude(meters[k.firstMeter:k.endMeter], allowed)
	}
	return allowed
}

// lockAll locks partitions, each once, and returns their sorted list for unlockAll. All calls lock in ascending order, so
// that none waits for another in a circle. It waits for each lock, so the caller must hold none. It sorts and overwrites the
// given slice.
func (t *Table) lockAll(partitions []PartitionID) []PartitionID {
	slices.Sort(partitions)
	partitions = slices.Compact(partitions)
	for _, p := range partitions {
		t.partitions[p].mu.Lock()
	}
	return partitions
}

// unlockAll unlocks what lockAll has locked.
func (t *Table) unlockAll(partitions []PartitionID) {
	for _, p := range partitions {
		t.partitions[p].mu.Unlock()
	}
}

// mayDecideAll reports whether all of the partitions may be decided for at now, and returns the earliest of their permits, also
// with false. They must be locked. It advances their clocks to now, up to the first that may not be decided for.
func (t *Table) mayDecideAll(partitions []PartitionID, now Instant) (permit Instant, decided bool) {
	permit, decided = forEver, true
	for _, id := range partitions {
		p := &t.partitions[id]
		permit = min(permit, p.permit)
		decided = decided && t.mayDecide(p, p.advanceClock(now))
	}
	return permit, decided
}

// A tally is a history that a call decides together with others: that of a key, or of a meter. Its methods need the lock of its partition.
type tally struct {
	id        Identity
	partition *partition
	ev        evaluation
	isNew     bool // insert has made its record
	uncounted bool // there is no room for its record, and its decision says so
}

// begin sets s up to decide key by tier at now: it finds the history, if there is one, and applies the partition's doubts. It
// also advances the partition's clock and calls raiseLargest. s must be new, and the partition locked. The caller goes on with
// s.ev.measure.
func (s *tally) begin(t *Table, key Key, tier *Tier, sponsor Sponsor, now Instant) {
	p := &t.partitions[key.Partition]
	now = p.advanceClock(now)
	p.raiseLargest(tier.maxLimit, now)
	s.id, s.partition, s.ev.sponsor = key.ID, p, sponsor
	s.ev.tier, s.ev.h, s.ev.now = tier, p.history(p.find(key.ID)), now
	s.ev.readPeriods(t, &p.state, key.ID)
	s.ev.applyDoubts(p.doubts)
}

// findAgain finds the record once more: those of other tallies may have moved it since begin.
func (s *tally) findAgain() { s.ev.h.record = s.partition.records.find(s.id) }

// insert makes the key's record unless begin has found one, and counts it in Table.keys. It returns true if the key has a record
// then, and false if the table has no room. With Displace it may remove another key, but none in kept, which may be nil. The
// partition must be locked. Pointers to other records are void afterwards: their tallies need findAgain.
func (s *tally) insert(t *Table, kept []Identity) bool {
	if s.ev.h.record != nil {
		return true
	}
	s.ev.kept = kept
	s.isNew = t.insertKey(s.partition, &s.ev, s.id)
	return s.isNew
}

// insertWithPeriods is insert for a tally that will count units, and so also needs the records of its periods. Those stay
// after a failure or removeNew; they are empty, and Sweep removes them.
func (s *tally) insertWithPeriods(t *Table, kept []Identity) bool {
	s.ev.kept = kept
	return s.insert(t, kept) && t.insertPeriods(s.partition, &s.ev, s.id)
}

// insertToCount makes the records that are needed to count cost. If the table has no room, d becomes the answer for that.
func (s *tally) insertToCount(t *Table, kept []Identity, cost Cost, d *Decision) {
	if cost > 0 && !s.insertWithPeriods(t, kept) {
		s.uncounted = true
		s.findAgain()
		t.answerFull(&s.ev, d)
	}
}

// removeNew removes the record that insert has made, if it has: nothing was counted in it.
func (s *tally) removeNew(t *Table) {
	if s.isNew {
		before := s.partition.records.n
		s.partition.forget(s.id)
		t.keys.Add(int64(s.partition.records.n) - int64(before))
	}
}

// conclude counts cost if counts is set, and completes d.
func (s *tally) conclude(cost Cost, d *Decision, counts bool) {
	if s.findAgain(); !s.uncounted {
		s.partition.conclude(s.id, &s.ev, cost, d, counts)
	}
}

// A checkedKey is a key of CheckAll.
type checkedKey struct {
	tally
	KeyCheck
	named                Meters // in place of KeyCheck.Meters
	firstMeter, endMeter int    // where the tallies of its meters are among those of all keys
	answer               KeyDecision
}

// allows reports whether the key's windows and meters let the check pass.
func (k *checkedKey) allows() bool { return k.answer.Allowed && k.named.allow() }

// insertAll makes the records that are missing to count the checks and their meters, and counts them in Table.keys. keys must
// have been decided, and their partitions be locked. meters has the tallies of all keys. Where there is no room, the decision
// becomes what Config.WhenFull says. If that denies a key that is not of a shadow tier, insertAll removes the records that it has
// made, and returns false; displaced keys stay removed. Pointers to records are void afterwards: the caller goes on with
// conclude, also after false, which finds them again.
func (t *Table) insertAll(keys []checkedKey, meters []meterTally) bool {
	var kept []Identity
	if t.whenFull == Displace {
		for i := range keys {
			kept = append(kept, keys[i].id)
		}
		kept = appendIdentities(kept, meters)
	}
	for i := range keys {
		k := &keys[i]
		if k.Peek || k.answer.Repeat || !k.allows() {
			continue
		}
		k.insertToCount(t, kept, k.Cost, &k.answer.Decision)
		for j := k.firstMeter; j < k.endMeter; j++ {
			meters[j].insertToCount(t, kept, meters[j].Cost, &meters[j].Decision)
		}
		if !k.allows() && !k.Tier.Shadow() {
			for i := range keys {
				keys[i].removeNew(t)
			}
			removeNewMeters(t, meters)
			return false
		}
	}
	return true
}

// conclude completes k.answer, but for its Permit, and the answers of the meters. meters has the tallies of this key only. counts
// says that the whole call is allowed and Table.insertAll has made the records. Then conclude counts the costs of the key and its
// meters, unless it is a Peek or a repeat, or one of its limits denies it. The partition must be locked.
func (k *checkedKey) conclude(meters []meterTally, counts bool) {
	d, allows := &k.answer.Decision, k.allows()
	counts = counts && allows && !k.Peek
	explain := k.Explain || !allows && len(k.named) > 0
	switch {
	case counts && d.Repeat:
		k.keepFirstCount(meters)
		counts = false
	case counts && !k.ID.IsZero():
		k.remember(meters)
	}
	if counts && k.Pending != nil {
		k.reservePending(meters)
	}
	k.tally.conclude(k.Cost, d, counts)
	k.partition.suggestEarlyRetry(&k.ev, k.Cost, k.Cost, d)
	if explain {
		k.answer.Windows = k.ev.windowStates(&k.partition.state, k.Cost, d.Allowed)
	}
	for i := range meters {
		meters[i].conclude(counts, explain)
	}
	k.named.join(d)
}

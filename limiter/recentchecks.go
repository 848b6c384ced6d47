package limiter

import "time"

// A slow node is handed off just when many of its checks have a second try on the way. So that those
// count once, the next leader takes over the latest entries of the memory of checks. That memory
// can't be listed by partition, so each partition keeps a short list while the cluster has delays.

// maxListedChecks is the length of a partition's list.
const maxListedChecks = 64

// A RecentCheck is a counted check that a leader passes on with its partition.
type RecentCheck struct {
	Hash RunHash
	Age  time.Duration
}

// A checkList is a ring buffer.
type checkList struct {
	added  uint
	checks [maxListedChecks]struct {
		hash RunHash
		at   Instant
	}
}

// ListChecks turns the lists for RecentChecks on or off. They make each check a little slower.
func (t *Table) ListChecks(on bool) { t.repeats.listing.Store(on) }

func (c *countedChecks) list(hash RunHash, at Instant) {
	if !c.memory.listing.Load() {
		return
	}
	if c.listed == nil {
		c.listed = new(checkList)
	}
	slot := &c.listed.checks[c.listed.added%maxListedChecks]
	slot.hash, slot.at = hash, at
	c.listed.added++
}

// RecentChecks returns the listed checks of a partition whose repeats would count nothing. The
// latest come first, because a check that was undone may be listed again.
func (t *Table) RecentChecks(id PartitionID, now Instant) (checks []RecentCheck) {
	p := &t.partitions[id]
	p.mu.Lock()
	defer p.mu.Unlock()
	list := p.counted.listed
	if list == nil {
		return nil
	}
	for i := range min(list.added, maxListedChecks) {
		c := list.checks[(list.added-1-i)%maxListedChecks]
		if age := max(now.Sub(c.at), 0); age < RepeatWindow && t.repeats.set.has(p.counted.entry(c.hash), now) {
			checks = append(checks, RecentCheck{c.hash, age})
		}
	}
	return checks
}

// AdoptChecks remembers the previous leader's RecentChecks for the rest of their RepeatWindow. The
// partition must have exactly that leader's last state, or a repeat could pass without any count.
func (t *Table) AdoptChecks(id PartitionID, checks []RecentCheck, now Instant) {
	p := &t.partitions[id]
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range checks {
		if c.Age < 0 || c.Age >= RepeatWindow {
			continue
		}
		lifetime := repeatMillis - wrappedMillis(c.Age.Milliseconds())
		if known, _ := t.repeats.set.addFor(p.counted.entry(c.Hash), lifetime, now); !known {
			p.counted.list(c.Hash, now.Add(-c.Age))
		}
	}
}

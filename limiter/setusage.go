package limiter

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file replaces the count of a key's current day or month.
//
// Copies and files get a usage mark, a noteRewrite for each period record, which empties it, and then
// one hit with the new count. All of that is recorded under one lock, so it travels in one batch.
//
// What holds:
//   - Right after the call, the period's count is the given one, whatever came before. So repeating
//     the call is harmless.
//   - Sliding windows, the other calendar unit, leases and their slots stay as they are.
//   - A lease from before the call never lowers the new count, because its reserved units are no
//     longer there. It still adds what it uses beyond its reservation, unless it belongs to an
//     earlier period.
//   - No stored state that is merged later brings the old count back: see usagemark.go.
//   - A holder that yields doesn't pass the new count on as admitted requests. Its operator
//     got an error if the copy lacks the count, and repeats the call, so a merge would double the count.

// ErrTableFull is an error of [Table.SetUsage].
var ErrTableFull = errors.New("the key table is full")

// A UsageUpdate is a new count for the current period of a key or a meter.
type UsageUpdate struct {
	Key      Key           // that of a key, or a result of Key.Meter
	Per      time.Duration // CalendarDay or CalendarMonth
	RenewsOn int           // the renewal day, from 1 to MaxRenewalDay; ignored for CalendarDay
	Used     uint32        // 0 to MaxLimit

	// Realign says that the count is for the period that the date and RenewsOn give, even if the key's
	// stored month has another renewal day. Otherwise such a month is extended, as it is for a request.
	Realign bool
	// DryRun asks only for the result, and changes nothing.
	DryRun bool
	// Zone is that of the key's tier: see TierSpec.Zone.
	Zone *time.Location
}

// A UsageChange is the result of a [UsageUpdate].
type UsageChange struct {
	Before uint32 // the count that was replaced
	End    Date   // when the period ends
	// OldEnd is the end of the stored period, if Realign has replaced it by one with another end. Otherwise it is 0.
	OldEnd Date
	// EndAt and OldEndAt are when those two dates begin in UsageUpdate.Zone. They are zero without one.
	EndAt, OldEndAt Boundary
}

// EndTime returns when the period ends, with the offset of its time zone.
func (c *UsageChange) EndTime() time.Time { return endTime(c.End, c.EndAt) }

// OldEndTime is EndTime for OldEnd. It returns the zero time if that is 0.
func (c *UsageChange) OldEndTime() time.Time { return endTime(c.OldEnd, c.OldEndAt) }

// unit returns the kind of the period, or an error that names the invalid field.
func (u *UsageUpdate) unit() (calendarUnit, error) {
	switch {
	case u.Used > MaxLimit:
		return 0, fmt.Errorf("used is %d, must be from 0 to %d", u.Used, MaxLimit)
	case u.Per == CalendarDay:
		return days, nil
	case u.Per != CalendarMonth:
		return 0, errors.New("per must be calendar_day or calendar_month")
	case u.RenewsOn < 1 || u.RenewsOn > MaxRenewalDay:
		return 0, fmt.Errorf("renews_on is %d, must be from 1 to %d", u.RenewsOn, MaxRenewalDay)
	}
	return months, nil
}

// SetUsage replaces the count of the period in which the key counts at now, and records that for the
// copies. The error is ErrUndecided, ErrTableFull, or names an invalid field. Nothing has changed then.
//
// The table remembers for 63 days that the count was set. It does so for up to Config.MaxKeys counts,
// beyond which the error is ErrTableFull too.
func (t *Table) SetUsage(u UsageUpdate, now Instant) (UsageChange, error) {
	unit, err := u.unit()
	if err != nil {
		return UsageChange{}, err
	}
	p := &t.partitions[u.Key.Partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	now = p.advanceClock(now)
	if !t.mayDecide(p, now) {
		return UsageChange{}, ErrUndecided
	}
	clock := t.wallClock(newZone(u.Zone))
	of, change := p.planUpdate(&u, unit, clock.date(now), now)
	change.EndAt, change.OldEndAt = clock.boundary(change.End), clock.boundary(change.OldEnd)
	target := u.Key.ID.ofPeriod(unit, of)
	if u.Used > 0 && p.find(target) == nil && !t.hasRoomFor(p, u.Key.ID) || !t.hasRoomForMark(p, u.Key.ID.count(unit)) {
		return UsageChange{}, ErrTableFull
	}
	if u.DryRun {
		return change, nil
	}
	p.detachLeases(u.Key.ID, unit, of, forEver, now)
	p.markUsage(u.Key.ID.count(unit), of, now)
	for _, id := range p.periodRecords(u.Key.ID) {
		if of, _ := id.period(); of == unit && (id != target || u.Used == 0) {
			p.recordRewrite(id, now)
		}
	}
	if u.Used > 0 {
		r := t.recordOf(p, target)
		if r.origin() == unknownOrigin && t.hasCustomers() {
			t.reserve.track(r, ofCustomer)
		}
		p.noteRewrite(target, now)
		p.countMore(r, u.Used, 1, unit.retention(), now)
	}
	return change, nil
}

// planUpdate returns the period that gets the count of u, and the result of the update.
func (s *state) planUpdate(u *UsageUpdate, unit calendarUnit, today Date, now Instant) (period, UsageChange) {
	current := s.currentPeriod(u.Key.ID, unit, uint8(u.RenewsOn), today, now)
	if !u.Realign && u.Used > 0 {
		return current.period, UsageChange{Before: current.used, End: current.renewal}
	}
	byDate := periodAt(today, unit, uint8(u.RenewsOn)) // also after a count of 0, which leaves no period behind
	change := UsageChange{Before: current.used, End: byDate.end}
	if u.Realign && current.end != byDate.end {
		change.OldEnd = current.end
	}
	return byDate, change
}

// hasRoomFor reports whether the family of id may get another record. It follows insertRecord for
// a customer, but displaces no other key.
func (t *Table) hasRoomFor(p *partition, id Identity) bool {
	return t.records.hasRoom() && t.chunks.hasRoom() && (t.HasRoomForCustomers() || p.knowsFamily(id))
}

// noteRewrite empties the history of id, and records that for the copies. Unlike after a reset, the
// key's leases can still return their units.
func (p *partition) noteRewrite(id Identity, now Instant) {
	rewrite := &note{kind: noteRewrite, key: id}
	p.applyNote(rewrite)
	if p.recorder != nil {
		p.recorder.note(rewrite, now)
	}
}

// recordRewrite is noteRewrite followed by a changeReset, which frees the empty record on the copies.
func (p *partition) recordRewrite(id Identity, now Instant) {
	p.noteRewrite(id, now)
	if p.recorder != nil {
		p.recorder.reset(id, now)
	}
}

// detachLeases makes the live leases of the key or meter id forget their period of this unit, so that
// they return nothing to the count that is set for the period target. It leaves out leases that were
// acquired after until. Call it before the new mark is stored. It records the leases for the copies.
//
// A lease of an earlier period keeps that period, or its excess would count in the new one. For the same
// reason it gets its period back if an earlier SetUsage has detached it.
func (p *partition) detachLeases(id Identity, unit calendarUnit, target period, until, now Instant) {
	set := p.sets.get(p.find(id))
	if set == nil {
		return
	}
	previous, _ := p.marks.get(id.count(unit), now)
	for _, list := range set.lists() {
		for _, l := range slices.Collect(list.liveAt(now)) {
			periods, dated := l.granted.periods()
			own := periods[unit]
			if dated && own == (period{}) && l.granted.Acquired <= previous.at {
				own = previous.period
			}
			if own.end > target.start {
				own = period{}
			}
			if own == periods[unit] || l.granted.Acquired > until {
				continue
			}
			granted, details := list.current(l), *l.granted.details
			details.periods[unit], granted.details = own, &details
			list.replaceGranted(l, granted)
			if p.recorder != nil {
				p.recorder.renewed(id, granted, now)
			}
		}
	}
	set.tidy()
}

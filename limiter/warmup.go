package limiter

import "time"

// NoteFirstStart marks the Degraded doubt of p with the same since, given before or after, as that of a
// first start: no counts are known to be lost. Explain then reports WindowState.WarmUp. It changes no decision.
//
// The mark is a Recovering doubt one nanosecond earlier, which the Degraded one always outranks. In this
// form it follows the partition to its copies and to the disk, whose existing readers would
// reject a new kind of doubt. Any later doubt moves one of the two, and so removes the mark.
func (t *Table) NoteFirstStart(p PartitionID, since Instant) { t.Doubt(p, Recovering, since-1, false) }

// ForgetFirstStart removes the mark of NoteFirstStart, because counts from before the start are known to be
// lost. It changes no decision.
func (t *Table) ForgetFirstStart(p PartitionID) {
	part := &t.partitions[p]
	part.mu.Lock()
	start, marked := part.firstStart()
	part.mu.Unlock()
	if marked {
		t.Doubt(p, Recovering, start, false)
	}
}

// FollowsLoss reports whether counts of p may have been lost within the last reach, as opposed to
// starting empty in a new cluster. After a later failover the two can't be told apart, and it returns
// false. Only nodes call it.
func (t *Table) FollowsLoss(p PartitionID, reach time.Duration, now Instant) bool {
	part := &t.partitions[p]
	part.mu.Lock()
	defer part.mu.Unlock()
	if part.wasFull || part.doubts.active(reach, now).exactness != Degraded {
		return false
	}
	degraded, recovering := part.doubts[0], part.doubts[1]
	return recovering.exactness == 0 || recovering.since < degraded.since-1
}

// firstStart returns when the history began. ok is false if the history may lack anything but what came
// before a first start.
func (s *state) firstStart() (at Instant, ok bool) {
	if s.doubts == nil || s.wasFull {
		return 0, false
	}
	degraded, mark := s.doubts[0], s.doubts[1]
	return degraded.since, degraded.exactness != 0 && mark.exactness != 0 && mark.since == degraded.since-1
}

// warmUp returns WindowState.WarmUp for window i of the tier.
func (ev *evaluation) warmUp(s *state, i int) time.Duration {
	start, ok := s.firstStart()
	if !ok || s.doubts.acceptedSet() != 0 {
		return 0
	}
	end := start.Add(ev.tier.spec.Windows[i].Per)
	switch w := ev.tier.windows[i]; w.kind {
	case fixedWindow:
		if ev.fixed.start > start {
			return 0
		}
		end = ev.fixed.end
	case calendarWindow:
		period := ev.calendar.of[w.unit]
		if period.end == 0 || ev.calendar.clock.instant(period.start) > start {
			return 0
		}
		end = ev.calendar.clock.instant(period.renewal)
	}
	return roundUp(max(0, end.Sub(ev.now)))
}

package lookup

import "time"

// idleTTLs is after how many TTLs without a request a key is no longer refreshed.
const idleTTLs = 10

// isInUse reports whether the sweep keeps e's answer fresh.
func (e *entry) isInUse(now instant, ttl time.Duration) bool {
	return e.inUse && now-e.used < idleTTLs*ttl
}

// mayHaveMissedChange reports whether e may have changed without the feed having updated it.
func (w *worker) mayHaveMissedChange(e *entry) bool {
	return e.doubtful || e.asked <= instant(w.feedStart.Load())
}

func (w *worker) isOutdated(e *entry, now instant, ttl time.Duration) bool {
	return now-e.asked >= ttl || w.mayHaveMissedChange(e)
}

// isCurrent reports whether e's answer may be used without waiting for a lookup.
func (w *worker) isCurrent(e *entry, now instant) bool {
	ttl := w.settings().TTL
	return e.record.exists() && (e.isInUse(now, ttl) || !w.isOutdated(e, now, ttl))
}

// useLocked notes a request with e's key, and reports whether its answer is current.
func (w *worker) useLocked(s *shard, e *entry, now instant) bool {
	skipped := !e.inUse && e.asked < s.visited // by the sweep, whose next visit would be too late
	e.inUse = w.isCurrent(e, now)
	e.used = now
	if e.inUse && (skipped || w.isOutdated(e, now, w.settings().TTL)) {
		w.refreshSoonLocked(s, e, now)
	}
	return e.inUse
}

// refreshSoonLocked has e looked up in the background, and adds it to its shard s.
func (w *worker) refreshSoonLocked(s *shard, e *entry, now instant) {
	if e.refreshing || e.waiting != nil || s.rejection(&e.hash, now) != nil {
		return
	}
	j := &job{entry: e, due: now, deadline: now, suspect: s.isSuspect(&e.hash)}
	e.refreshing = w.enqueueLocked(s, &w.queue.refreshes, j)
}

// awaitLocked returns the job that looks e up for waiting callers, and adds e to its shard s. It
// returns nil if too many keys are queued.
func (w *worker) awaitLocked(s *shard, e *entry, now instant) *job {
	if j := e.waiting; j != nil {
		if j.woken && !w.health.condition(now).down { // it is worth waiting for again
			j.done, j.woken = make(chan struct{}), false
		}
		return j
	}
	list := &w.queue.new
	if e.record.exists() {
		list = &w.queue.idle
	}
	j := &job{entry: e, due: now, awaited: true, suspect: s.isSuspect(&e.hash), done: make(chan struct{})}
	if !w.enqueueLocked(s, list, j) {
		w.health.dropped(now)
		return nil
	}
	e.waiting = j
	return j
}

func (w *worker) enqueueLocked(s *shard, list *[]*job, j *job) bool {
	added, first := w.queue.add(list, j, j.entry.record.exists())
	if added {
		s.entries[slotOf(&j.entry.hash)] = j.entry
	}
	if first || j.awaited && w.health.condition(j.due).seemsDown { // see startBorrowing
		w.signal()
	}
	return added
}

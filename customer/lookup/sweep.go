package lookup

import (
	"sort"
	"time"
)

// catchUpGap is the time between two refreshes of a sweep that is behind, unless twice its regular pace is
// faster. At full speed it would swamp an application that has just come back, and delay waiting callers.
const catchUpGap = time.Second / 2500

// A sweep refreshes the keys in use at an even rate, however they arrived. It visits one shard after
// the other, and spreads a shard's refreshes over the time until it visits the next. It also
// removes expired answers. Only the dispatcher's goroutine uses it.
//
// A round takes 15/16 of the TTL. The rest is slack for a key's varying place within its shard's
// time (1/64 of a round), and for refreshes that linger to fill a request (1/32 of the TTL).
type sweep struct {
	worker *worker
	ttl    time.Duration
	since  instant // when ttl was set
	shard  int     // the next to visit
	due    instant // when that visit is due by the regular pace
	next   instant // when it will happen, which is later while the sweep catches up
	jobs   []*job  // sorted by due

	unchecked int // how many shards recheck has yet to search
}

func (s *sweep) round() time.Duration { return s.ttl - s.ttl/16 }

// linger returns for how long a refresh may wait for others to share a request with.
func (s *sweep) linger() time.Duration { return min(s.ttl/32, time.Second) }

// nextStep returns when step has something to do. The sweep pauses while refreshes are backed up.
func (s *sweep) nextStep() instant {
	switch {
	case s.mayRecheck():
		return 0
	case len(s.jobs) >= MaxBatch:
		return never
	}
	return s.next
}

// step does the next piece of work, if one is due.
func (s *sweep) step(now instant) {
	if ttl := s.worker.settings().TTL; ttl != s.ttl { // visit the last shard again, at the new pace
		s.ttl, s.since, s.due, s.next, s.jobs, s.shard = ttl, now, now, now, nil, (s.shard+shards-1)%shards
	}
	if s.worker.wantRecheck.Swap(false) {
		s.unchecked = shards
		s.worker.table.expireRejections(now)
	}
	if s.mayRecheck() {
		s.unchecked--
		s.recheck(&s.worker.table.shards[s.unchecked], now)
	}
	if len(s.jobs) < MaxBatch && now >= s.next {
		s.schedule(s.visit(&s.worker.table.shards[s.shard], now), now)
		s.shard = (s.shard + 1) % shards
	}
}

// schedule spreads the refreshes of a shard over the time until the next visit.
func (s *sweep) schedule(jobs []*job, now instant) {
	start, length := s.due, s.round()/shards
	s.due = max(s.due, now-s.round()) + length // one round is enough to catch up
	if s.due < now {
		start, length = now, min(length/2, time.Duration(len(jobs))*catchUpGap)
	}
	for i, j := range jobs {
		j.due = start + length/time.Duration(len(jobs))*time.Duration(i)
	}
	s.jobs, s.next = append(s.jobs, jobs...), start+length
}

// visit returns a refresh for each key of a shard that is in use.
func (s *sweep) visit(sh *shard, now instant) (jobs []*job) {
	oldest := now - s.worker.settings().MaxStale
	if s.worker.health.condition(now).down { // an organization would look unknown, rather than unverified
		oldest = longAgo
	}
	sh.mu.Lock()
	defer sh.mu.Unlock()
	deadline := max(sh.visited, s.since) + s.ttl
	sh.visited = now
	for _, e := range sh.entries {
		switch e.inUse = e.isInUse(now, s.ttl); {
		case e.inUse:
			jobs = append(jobs, &job{entry: e, deadline: deadline, suspect: sh.isSuspect(&e.hash)})
		case e.record.exists() && e.asked < oldest && e.waiting == nil:
			s.worker.table.removeLocked(sh, e)
		}
	}
	return jobs
}

func (s *sweep) mayRecheck() bool {
	if s.unchecked == 0 {
		return false
	}
	backlog, _ := s.worker.queue.refreshBacklog()
	return backlog < MaxBatch
}

// recheck refreshes the keys in use whose change the feed may have missed, without waiting for their turn.
func (s *sweep) recheck(sh *shard, now instant) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, e := range sh.entries {
		if e.isInUse(now, s.ttl) && s.worker.mayHaveMissedChange(e) {
			s.worker.refreshSoonLocked(sh, e, now)
		}
	}
}

// dueAt returns when n refreshes are due, or the first has lingered long enough.
func (s *sweep) dueAt(n int) instant {
	switch {
	case len(s.jobs) == 0:
		return never
	case len(s.jobs) < n:
		return s.jobs[0].due + s.linger()
	}
	return min(s.jobs[0].due+s.linger(), s.jobs[n-1].due)
}

// take moves up to limit refreshes that are due to list.
func (s *sweep) take(list []*job, limit int, now instant) []*job {
	due := sort.Search(len(s.jobs), func(i int) bool { return s.jobs[i].due > now })
	return moveFirst(list, &s.jobs, min(due, limit))
}

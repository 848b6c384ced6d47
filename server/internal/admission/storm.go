package admission

import "time"

// Some gRPC callers, such as a pool of workers, send their next call as soon as one ends. Rejecting
// them early brings more calls, until the node does little else. Letting them wait stops that. But it
// doesn't slow down a gateway, and makes each rejection cost twice as much. So the node tries it, and
// keeps doing it only while it at least halves the number of rejections.
const (
	stormWindow = 200 * time.Millisecond // over which calls are counted
	stormRatio  = 6                      // rejected calls for each accepted one, that start a trial
	stormPause  = 3 * time.Second        // after a failed trial
	stormShare  = 0.6                    // of its timeout, that a call may wait in a storm
)

// A storm detects that rejections cause more calls. The zero value is ready to use.
type storm struct {
	since              time.Time // the start of the window
	accepted, rejected int       // in the window
	abandoned          int       // rejected calls whose callers had given up before their deadline
	limit              int       // on rejected, during a storm

	mildAt               time.Time // the end of the last window that was within stormRatio
	rejectedAt, failedAt time.Time
}

func (s *storm) isOn(now time.Time) bool { return s.limit > 0 && now.Sub(s.rejectedAt) < calmAfter }

func (s *storm) noteRejection(r *Request, now time.Time) {
	if now.Sub(s.rejectedAt) >= calmAfter {
		*s = storm{since: now, mildAt: now}
	} else if now.Sub(s.since) >= stormWindow {
		s.endWindow(r.Timeout, now)
	}
	s.rejected++
	s.rejectedAt = now
	if r.inStorm && !r.IsStale(now) && r.Err() != nil {
		s.abandoned++
	}
	if s.limit > 0 && (s.rejected > s.limit || s.abandoned > s.limit/8) {
		s.limit, s.failedAt = 0, now
	}
}

func (s *storm) endWindow(timeout time.Duration, now time.Time) {
	if s.rejected <= stormRatio*s.accepted {
		s.mildAt = now
	}
	// After the tolerance has fallen, any node accepts little until its queue has shrunk.
	lasting := now.Sub(s.mildAt) > max(timeout, stormWindow*3/2)
	if s.limit == 0 && lasting && now.Sub(s.failedAt) >= stormPause {
		s.limit = s.rejected / 2
	}
	s.since, s.accepted, s.rejected, s.abandoned = now, 0, 0, 0
}

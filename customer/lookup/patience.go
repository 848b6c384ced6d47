package lookup

import (
	"errors"
	"time"
)

const (
	// impatientFor is how long timeouts stay short after requests have hung.
	impatientFor = time.Minute
	// minTimeout is added to a short timeout, so that jitter doesn't end a request.
	minTimeout = 40 * time.Millisecond
	// hangingShare is the share of requests that must exceed a short timeout for it to stay. A few slow
	// requests are normal.
	hangingShare = 0.15
)

// A patience chooses timeouts. Usually a request may take requestTimeout. But if one of the application's
// servers hangs, its requests would block all connections. So once a request has timed out, the next ones
// are given up and sent again as soon as they take much longer than usual.
type patience struct {
	impatientUntil instant
	share          float64 // moving average of the requests that time out
	timingOut      bool    // a request has timed out since the last success
	timingOutSince instant
	recovered      instant // when the last long outage ended
}

func (p *patience) isImpatient(now instant) bool { return now < p.impatientUntil }

// timeout returns the timeout for a request after so many failures. It grows with them, in case the
// application is just slow.
func (p *patience) timeout(usual latency, failures int, now instant) time.Duration {
	if !p.isImpatient(now) {
		return requestTimeout
	}
	if usual == 0 {
		usual = latency(hangAfter)
	}
	return min((minTimeout+time.Duration(usual)*3/2)<<min(failures/2, 8), requestTimeout)
}

// ended notes the result of a request.
func (p *patience) ended(took time.Duration, err error, now instant) {
	const weight = 1.0 / 16
	p.share -= weight * p.share
	switch {
	case now-took < p.recovered: // left over from the outage
	case errors.Is(err, errTimeout):
		if p.share += weight; took >= requestTimeout || p.share > hangingShare {
			p.impatientUntil = now + impatientFor
		}
		if !p.timingOut {
			p.timingOut, p.timingOutSince = true, now
		}
	case err == nil && p.timingOut && now-p.timingOutSince > requestTimeout:
		*p = patience{recovered: now} // all servers were down. They may be slow now, and retries would add to their load.
	case err == nil:
		p.timingOut = false
	}
}

// A latency is the moving average of how long successful requests take. It is 0 before the first.
type latency time.Duration

func (l *latency) add(took time.Duration) {
	sample := latency(max(took, time.Nanosecond))
	if *l == 0 {
		*l = sample
	}
	*l += (sample - *l) / 4
}

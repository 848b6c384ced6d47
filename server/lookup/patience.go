package lookup

import (
	"errors"
	"time"
)

const (
	// impatientFor is how long timeouts stay short after a request has hung although the next was quick.
	impatientFor = time.Minute
	// minTimeout is added to a short timeout, so that jitter doesn't end a request.
	minTimeout = 40 * time.Millisecond
)

// A patience chooses the timeouts for one kind of request. Usually each may take requestTimeout. But if
// one of the application's servers hangs, its requests would block all connections. So once that has
// happened, a request is given up and sent again as soon as it takes much longer than usual.
type patience struct {
	latency        time.Duration // moving average of successful requests
	timedOutAfter  time.Duration // 0 unless a request has timed out since the last success
	timedOutAt     instant       // when the first of those ended
	impatientUntil instant
}

// timeout returns the timeout for a request that has failed so often before. It grows with the failures,
// in case the request is just slow.
func (p *patience) timeout(failures int, now instant) time.Duration {
	if now >= p.impatientUntil {
		return requestTimeout
	}
	return min((minTimeout+p.latency*3/2)<<min(failures/2, 8), requestTimeout)
}

// ended notes the result of a request.
func (p *patience) ended(took time.Duration, err error, now instant) {
	if errors.Is(err, errTimeout) && p.timedOutAfter == 0 {
		p.timedOutAfter, p.timedOutAt = took, now
	}
	if err != nil {
		return
	}
	// After a longer outage the application may be slow, and more requests would only add to its load.
	if took < p.timedOutAfter && now-p.timedOutAt <= requestTimeout+time.Second {
		p.impatientUntil = now + impatientFor
	}
	if p.timedOutAfter = 0; p.latency == 0 {
		p.latency = took
	}
	p.latency += (took - p.latency) / 4
}

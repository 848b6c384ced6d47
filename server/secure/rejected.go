package secure

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// rejectedFor is how long a caller is remembered after its last rejection.
	rejectedFor = time.Minute
	// maxRejected limits the callers that a port remembers, because anyone can be rejected.
	maxRejected = 64

	// A caller is persistent once it has been rejected this often, over at least this time.
	persistentCount = 5
	persistentAfter = 10 * time.Second
)

// A RejectedCaller is a host that a port has recently rejected for one cause. It contains nothing
// that the caller has sent.
type RejectedCaller struct {
	Host        string
	Cause       Cause
	Count       uint64 // rejections from First to Last
	First, Last time.Time
}

// IsPersistent reports whether the caller keeps trying, as a gateway does and a stray call doesn't.
func (c RejectedCaller) IsPersistent() bool {
	return c.Count >= persistentCount && c.Last.Sub(c.First) >= persistentAfter
}

// RejectedCallers returns the callers that the port has rejected in the last minute, with the most
// frequent first. If there are too many, the least frequent ones are missing.
func (g *Guard) RejectedCallers() []RejectedCaller { return g.rejected.list(time.Now()) }

type rejectedCallers struct {
	mu      sync.Mutex
	callers []RejectedCaller
}

func (r *rejectedCallers) add(host string, cause Cause, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLocked(now)
	if i := slices.IndexFunc(r.callers, func(c RejectedCaller) bool { return c.Host == host && c.Cause == cause }); i >= 0 {
		r.callers[i].Count++
		r.callers[i].Last = now
		return
	}
	if len(r.callers) == maxRejected { // a scan from many addresses must not push out a gateway
		rarest := slices.Index(r.callers, slices.MinFunc(r.callers, byCount))
		r.callers = slices.Delete(r.callers, rarest, rarest+1)
	}
	r.callers = append(r.callers, RejectedCaller{Host: host, Cause: cause, Count: 1, First: now, Last: now})
}

func (r *rejectedCallers) list(now time.Time) []RejectedCaller {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.expireLocked(now)
	return slices.SortedStableFunc(slices.Values(r.callers), func(a, b RejectedCaller) int { return byCount(b, a) })
}

func (r *rejectedCallers) expireLocked(now time.Time) {
	r.callers = slices.DeleteFunc(r.callers, func(c RejectedCaller) bool { return now.Sub(c.Last) >= rejectedFor })
}

func byCount(a, b RejectedCaller) int { return cmp.Compare(a.Count, b.Count) }

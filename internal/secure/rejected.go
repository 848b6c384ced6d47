package secure

import (
	"cmp"
	"regexp"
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

// stray is no cause of a rejection. It marks a host whose plain text is no call to a node.
const stray Cause = ""

// IsPersistent reports whether the caller keeps trying, as a gateway does and a stray call doesn't.
func (c RejectedCaller) IsPersistent() bool {
	return c.Count >= persistentCount && c.Last.Sub(c.First) >= persistentAfter
}

// RejectedCallers returns the callers that the port has rejected in the last minute, with the most
// frequent first. If there are too many, the least frequent ones are missing.
func (g *Guard) RejectedCallers() []RejectedCaller {
	return slices.DeleteFunc(g.rejected.list(time.Now()), func(c RejectedCaller) bool { return c.Cause == stray })
}

// LocksOutCaller reports whether the port keeps rejecting a caller that is probably no port scanner.
func (g *Guard) LocksOutCaller() bool {
	all := g.rejected.list(time.Now())
	return slices.ContainsFunc(all, func(c RejectedCaller) bool { return c.IsPersistent() && !c.isScanner(all) })
}

// isScanner reports whether c is a part of a scan. A gateway with a wrong setting speaks one of the node's
// protocols, and fails in the same way each time. A scanner tries several, and has no credentials.
func (c RejectedCaller) isScanner(all []RejectedCaller) bool {
	if c.Cause == OtherHandshake {
		return true
	}
	return c.Cause.needsNoCredentials() && slices.ContainsFunc(all, func(other RejectedCaller) bool {
		return other.Host == c.Host && other.Cause != c.Cause && other.Cause.needsNoCredentials()
	})
}

func (c Cause) needsNoCredentials() bool {
	return slices.Contains([]Cause{stray, PlainText, Encrypted, OldTLS, OtherHandshake, NoCertificate, Distrusted, NoToken}, c)
}

// callStart matches the beginning of a gRPC connection, and of an HTTP request for a page of a node.
var callStart = regexp.MustCompile(`^(PRI \* HTTP/2|[A-Z]+ /(v1/|readyz|livez|healthcheck))`)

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

package admit

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/limiter/contract"
)

// LastKnownKeys is the usual size of a LastKnown, which then takes a few megabytes.
const LastKnownKeys = 50_000

// A LastKnown remembers the last decision about each key, so that responses without a decision can
// have rate-limit headers too. It keeps only hashes of keys, and is safe for concurrent use.
// A nil *LastKnown remembers nothing.
type LastKnown struct {
	seed maphash.Seed
	half int // entries in each of the two maps

	mu sync.Mutex // guards the rest
	// New entries go to recent. When recent is full it becomes older, and the older ones are forgotten. So at least the
	// last half keys are known.
	recent, older map[uint64]known
}

// A counter names the request windows or a meter, of either a key or an organization.
type counter struct{ key, organization, meter string }

type known struct {
	limit, remaining uint32 // both 0 if there is no limit
	reset            time.Time
}

// NewLastKnown returns an empty LastKnown for at most size keys, which must be 2 or more.
func NewLastKnown(size int) *LastKnown {
	return &LastKnown{seed: maphash.MakeSeed(), half: size / 2, recent: map[uint64]known{}}
}

// numbers returns the numbers of d, and remembers them, or that there is no limit. Without a decision
// it returns the last that are known about key, or else limit. A key without a known plan gets limit too.
func (l *LastKnown) numbers(key counter, limit uint32, d client.Decision, now time.Time) Numbers {
	switch {
	case !d.Decided():
	case d.Limit > 0:
		n := Numbers{contract.RateLimit{Limit: d.Limit, Remaining: d.Remaining, Reset: d.Reset}, d.ResetAt}
		l.keep(key, known{d.Limit, d.Remaining, n.Origin(now).Add(d.Reset)})
		return n
	case d.Reason == client.KeyUnknown || d.Reason == client.KeyRevoked || d.Reason == client.LookupPending:
		return Numbers{Limit: limit}
	case d.Reason == client.KeySuspended || d.Reason == client.TableFull: // these say nothing about the plan
		return Numbers{}
	default:
		l.keep(key, known{})
		return Numbers{}
	}
	k, ok := l.find(key)
	if !ok {
		return Numbers{Limit: limit, Remaining: limit}
	}
	return Numbers{Limit: k.limit, Remaining: k.remaining, Reset: max(0, k.reset.Sub(now))}
}

func (l *LastKnown) find(key counter) (k known, ok bool) {
	if l == nil {
		return k, false
	}
	id := maphash.Comparable(l.seed, key)
	l.mu.Lock()
	defer l.mu.Unlock()
	if k, ok = l.recent[id]; !ok {
		k, ok = l.older[id]
	}
	return k, ok
}

// keep remembers k for key. It may forget older entries.
func (l *LastKnown) keep(key counter, k known) {
	if l == nil {
		return
	}
	id := maphash.Comparable(l.seed, key)
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, ok := l.recent[id]; !ok && len(l.recent) >= l.half {
		l.older, l.recent = l.recent, make(map[uint64]known, l.half)
	}
	l.recent[id] = k
}

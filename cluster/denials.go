package cluster

import (
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
)

// denials remembers the keys that have nothing left at other nodes. Without it, all nodes would pass a flood on one key to its
// holder. It is safe for concurrent use.
//
// The invariant: a denial is repeated only while no request of its tier can pass, so that none can change the answer. That holds
// for the denial of one unit, until its wait ends. It does not hold for a larger cost: smaller ones may pass before, and make its
// wait longer. A denial with meters is repeated only for the same meters and costs, none above one unit: other calls may pass meanwhile, so
// its other numbers may be up to maxRepeatedFor old.
//
// A settlement, a reset, another policy or a request in another tier can still change the answer. If one goes through this node,
// the node forgets the denial. Otherwise it learns of the change within maxRepeatedFor.
//
// A check with an idempotency key may be the retry of one that took the last unit, and only the holder
// knows. So it gets a denial from here only once the key has had no room for limiter.RepeatWindow.
type denials struct {
	shards [1024]denialShard
}

const (
	maxKeysOfShard = 32 // beyond that all are forgotten
	maxRepeatedFor = time.Second
)

type denialShard struct {
	mu     sync.Mutex // guards what follows
	denied map[limiter.Key]denial
	forgot limiter.Instant // when a key was last forgotten: a denial that was asked for earlier may be outdated when it comes
}

type denial struct {
	limiter.Decision
	windows []limiter.WindowState // of a call with Explain or meters
	meters  limiter.Meters
	cost    uint32
	tier    string
	quota   limiter.Quota
	came    limiter.Instant // when the answer came: its waits count from then
	until   limiter.Instant // it is repeated before this
	since   limiter.Instant // the key has had no room since then
	ends    limiter.Instant // the earliest at which its wait can end
}

func (d *denials) shard(k limiter.Key) *denialShard {
	_, lo := k.ID.Words()
	return &d.shards[lo%uint64(len(d.shards))]
}

// isRepeatable reports whether c checks one unit of each limit, as a peek does too. A read of usage
// is not repeatable, because it is about the present numbers.
func isRepeatable(c *peer.Call) bool {
	largest := limiter.Cost(c.Cost)
	for i := range c.Meters {
		largest = max(largest, c.Meters[i].Cost)
	}
	return c.Kind == peer.Check && (largest == 1 || largest == 0 && !c.Explain)
}

// isOf reports whether the denial is that of a call like c, which is repeatable.
func (d *denial) isOf(c *peer.Call) bool {
	return d.tier == c.Tier && d.quota == c.TierQuota() && (len(c.Meters) == 0 || d.cost == c.Cost) &&
		slices.EqualFunc(d.meters, c.Meters, func(a, b limiter.Meter) bool { return a.Name == b.Name && a.Cost == b.Cost })
}

// continuesAt reports whether a denial that comes at this instant follows d without a gap in which
// the key may have had room.
func (d *denial) continuesAt(came limiter.Instant) bool {
	return came < min(d.ends, d.until.Add(maxRepeatedFor))
}

// note remembers or forgets the denial of c.Key by the answer a to a call that was sent to another node at asked and answered at
// came. It remembers only a rate-limit denial of a repeatable call, and only if direct: the node was asked as the holder, so did
// not itself repeat a denial. It forgets if a shows that the key may have room. A denial ends as if it was decided at asked, so
// that no key is denied that has room again. Its waits count from came, so that no caller is back too early. It locks the key's
// shard.
func (d *denials) note(c *peer.Call, a *peer.Answer, asked, came limiter.Instant, direct bool) {
	of := a.Decision
	switch {
	case c.Kind == peer.Release && len(c.Meters) > 0: // units may have come back even if one meter failed to settle
		d.forget(c.Key, came)
	case a.Unknown || a.Settled || a.Grant.Granted || of.Allowed || of.Remaining > 0 && len(c.Meters) == 0:
		d.forget(c.Key, came)
	case of.IsProvisional():
	case direct && isRepeatable(c) && of.Reason == limiter.ReasonRateLimited:
		s := d.shard(c.Key)
		s.mu.Lock()
		defer s.mu.Unlock()
		if asked < s.forgot {
			return
		}
		kept := aged(*a, 0)
		next := denial{
			Decision: of, windows: kept.Windows, meters: kept.Meters, cost: c.Cost, tier: c.Tier, quota: c.TierQuota(),
			came: came, until: asked.Add(min(of.RetryAfter, maxRepeatedFor)), since: came, ends: asked.Add(of.RetryAfter - time.Millisecond),
		}
		if old, ok := s.denied[c.Key]; ok && old.isOf(c) && old.continuesAt(came) {
			next.since = old.since
		}
		if s.denied == nil || len(s.denied) >= maxKeysOfShard {
			s.denied = make(map[limiter.Key]denial)
		}
		s.denied[c.Key] = next
	}
}

// forget forgets the denial of a key whose units may have changed, and those that are on their way at now.
func (d *denials) forget(k limiter.Key, now limiter.Instant) {
	s := d.shard(k)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgot = now
	delete(s.denied, k)
}

// forgetAll forgets all denials. note will also ignore the answers to calls that were sent before now. It locks one shard after
// the other.
func (d *denials) forgetAll(now limiter.Instant) {
	for i := range d.shards {
		s := &d.shards[i]
		s.mu.Lock()
		s.denied, s.forgot = nil, now
		s.mu.Unlock()
	}
}

// find returns the denial to repeat for a call, with its waits as they are now; false if there is none. The caller may change the
// answer. It locks the key's shard.
func (d *denials) find(c *peer.Call, now limiter.Instant) (peer.Answer, bool) {
	if !isRepeatable(c) {
		return peer.Answer{}, false
	}
	s := d.shard(c.Key)
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.denied[c.Key]
	if !ok || !known.isOf(c) || now >= known.until || !c.CheckID.IsZero() && now.Sub(known.since) < limiter.RepeatWindow {
		return peer.Answer{}, false
	}
	a := peer.Answer{Decision: known.Decision, Meters: known.meters}
	if c.Explain || len(c.Meters) > 0 { // a denial with meters always lists its windows
		a.Windows = known.windows
	}
	if c.Explain && len(c.Meters) == 0 && len(a.Windows) == 0 {
		return peer.Answer{}, false
	}
	passed := max(now.Sub(known.came), 0).Truncate(time.Millisecond) // the caller may have read the clock before the answer came
	return aged(a, passed), true
}

// aged returns a deep copy of a denial, with the time that has passed taken off its waits.
func aged(a peer.Answer, passed time.Duration) peer.Answer {
	shorten(&a.Decision, passed)
	a.Windows, a.Meters = agedWindows(a.Windows, passed), slices.Clone(a.Meters)
	for i := range a.Meters {
		m := &a.Meters[i]
		shorten(&m.Decision, passed)
		m.Windows = agedWindows(m.Windows, passed)
	}
	return a
}

func agedWindows(windows []limiter.WindowState, passed time.Duration) []limiter.WindowState {
	windows = slices.Clone(windows)
	for i := range windows {
		w := &windows[i]
		w.Reset, w.RetryAfter, w.WarmUp = max(w.Reset-passed, 0), max(w.RetryAfter-passed, 0), max(w.WarmUp-passed, 0)
	}
	return windows
}

// shorten takes the time that has passed since d was decided off its waits.
func shorten(d *limiter.Decision, passed time.Duration) {
	if d.Reset = max(d.Reset-passed, 0); d.RetryAfter > 0 {
		d.RetryAfter = max(d.RetryAfter-passed, time.Millisecond)
		d.Reset = d.RetryAfter
	}
	if d.EarlyRetryAfter > 0 {
		d.EarlyRetryAfter = max(d.EarlyRetryAfter-passed, time.Millisecond)
	}
}

// repeatDenial answers a check with a denial that its holder gave lately and would repeat. It returns false if none is known, or
// if this node holds the partition itself. i is the check's index in r.calls, and route that of its partition. After false the
// call is still to be answered.
func (r *request) repeatDenial(i int, route *route, now limiter.Instant) bool {
	if route.Held {
		return false
	}
	a, known := r.node.denials.find(r.calls[i], now)
	if known {
		r.answer(i, a)
	}
	return known
}

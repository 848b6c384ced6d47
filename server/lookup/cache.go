package lookup

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/limiter/policy"
)

// DefaultMaxKeys is the default of Config.MaxKeys.
const DefaultMaxKeys = 1_000_000

// Config is the configuration of a Cache. All fields are optional.
type Config struct {
	Log *slog.Logger
	// MaxKeys limits the known keys in the cache. Beyond it, keys that have been idle longer make room.
	MaxKeys int
	// Identify returns the identity of a key, which the cache keeps for [Cache.All].
	Identify func(key string) limiter.Key
	// Fallback is asked about new keys whose lookup has failed.
	Fallback Fallback
	// Members is asked about organizations of which the cache has no key.
	Members MemberSource
	Dial    DialFunc // replaces TCP in tests
}

// A Cache looks up keys, and keeps the answers fresh. It takes no memory and runs no goroutine while
// its policy has no key_lookup. Its methods are safe for concurrent use.
type Cache struct {
	config Config
	worker atomic.Pointer[worker] // nil: the policy has no key_lookup

	mu     sync.Mutex // guards closed, and is held while the worker or its client is replaced
	closed bool
}

// New returns a Cache without a policy. End it with Close.
func New(c Config) *Cache {
	c.Log, c.MaxKeys = cmp.Or(c.Log, slog.Default()), cmp.Or(c.MaxKeys, DefaultMaxKeys)
	return &Cache{config: c}
}

// SetPolicy makes the cache follow p. Call it before Get is called with p. The cache keeps its
// answers as long as the policy has a key_lookup, even if the URL changes.
func (c *Cache) SetPolicy(p *policy.Policy) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch w, l := c.worker.Load(), p.KeyLookup(); {
	case l == nil || c.closed:
		c.stopLocked()
	case w == nil:
		c.worker.Store(startWorker(&c.config, p))
	default:
		if old := w.policy.Swap(p); !SameConnection(old.KeyLookup(), l) {
			w.setClient(nil)
		}
		w.signal()
	}
}

// Reload reads the token and the CA at once. After an error the old ones stay in use.
func (c *Cache) Reload() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.worker.Load()
	if w == nil {
		return nil
	}
	client, err := newClient(w.settings(), c.config.Dial, c.config.Log)
	if err == nil {
		w.setClient(client)
	}
	return err
}

// Close ends all lookups and empties the cache.
func (c *Cache) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.stopLocked()
}

func (c *Cache) stopLocked() {
	if w := c.worker.Swap(nil); w != nil {
		w.stop()
	}
}

// Get returns the answer about a key for which p.Resolve has set LookUp and this hash. It never
// blocks, and allocates nothing for a key in use. If the key has to be looked up first, the Answer
// is zero and the Pending is not nil. The lookup finishes whether or not anybody waits for it.
func (c *Cache) Get(p *policy.Policy, key string, hash Hash) (Answer, *Pending) {
	w := c.worker.Load()
	if w == nil {
		return Answer{}, nil
	}
	now := w.now()
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	e, taken := s.find(&hash)
	if taken {
		return Answer{}, nil
	}
	var last Answer
	if e != nil {
		e.used = now
		// A new key in use awaits a retry. It must stay out of other keys' requests, which it might make fail.
		if last = e.answer(p, now); e.inUse && (last.Answered || !e.record.exists()) {
			return last, nil
		}
	}
	if r := s.rejection(&hash, now); r != nil {
		if r.unknown {
			return unknownKey, nil
		}
		return last, nil
	}
	if e == nil {
		e = &entry{hash: hash, used: now}
		if c.config.Identify != nil {
			k := c.config.Identify(key)
			e.identity, e.partition = k.ID, k.Partition
		}
	}
	if e.batch == nil && !w.enqueueLocked(s, e, now) || last.Answered && w.health.seemsDown(now-e.batch.began) {
		return last, nil
	}
	return Answer{}, &Pending{worker: w, entry: e, began: e.batch.began, done: e.batch.done, known: last.Answered}
}

// enqueueLocked has e looked up, and adds it to its shard s. It returns false if too many keys wait.
func (w *worker) enqueueLocked(s *shard, e *entry, now instant) bool {
	b, first := w.queue.add(e, e.record.exists(), now)
	if b == nil {
		w.health.dropped()
		return false
	}
	e.batch, s.entries[slotOf(&e.hash)] = b, e
	if first {
		w.signal()
	}
	return true
}

// A Pending is a lookup that had not finished when Get or GetOrganization returned.
type Pending struct {
	worker *worker
	entry  *entry  // nil for an organization
	search *search // nil for a key
	began  instant
	done   chan struct{}
	known  bool // there is a last answer to fall back on
}

// maxFutileWaiters is how many calls may wait for new keys while most of them wait in vain. Gateways
// limit their in-flight calls, and fail open beyond that limit. So a flood of random keys must not
// hold their calls.
const maxFutileWaiters = 128

// minIdleWait is how long an idle key waits for even a fast application before it gets its last
// answer, if its caller has the time. A hiccup must not let a revoked key in.
const minIdleWait = 200 * time.Millisecond

// Wait blocks until all the lookups have finished or failed, for timeout at most, or until ctx ends.
// It may return at once in a flood of unknown keys, or while lookups fail.
func Wait(ctx context.Context, timeout time.Duration, all ...*Pending) {
	if len(all) == 0 || timeout <= 0 {
		return
	}
	w := all[0].worker
	defer w.waiters.Add(-1)
	if w.waiters.Add(1) > maxFutileWaiters && !all[0].known && (w.health.waitingIsFutile() || w.hangs()) {
		return
	}
	needsOtherCaches := slices.ContainsFunc(all, func(l *Pending) bool { return l.search != nil })
	if w.settings().UseDefaultTier && w.health.seemsDown(0) && !needsOtherCaches {
		return // each request would be slow for the length of the outage, only to pass anyway
	}
	if !slices.ContainsFunc(all, func(l *Pending) bool { return !l.known }) { // each has a last answer to fall back on
		newest := slices.MaxFunc(all, func(a, b *Pending) int { return cmp.Compare(a.began, b.began) })
		timeout = min(timeout, newest.began+w.health.idleWait()-w.now())
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for _, pending := range all {
		select {
		case <-pending.done:
			continue
		case <-timer.C:
		case <-ctx.Done():
		case <-w.ctx.Done():
		}
		return
	}
}

// Answer returns what is known of the key now, without blocking. p is the policy that Get had. If
// the lookup of an idle key has failed or is overdue, that is the key's last answer. So it is if
// the key would otherwise get the default tier, which a revoked key must not.
func (l *Pending) Answer(p *policy.Policy) Answer {
	if l.search != nil {
		return l.organizationAnswer(p)
	}
	w, e := l.worker, l.entry
	now := w.now()
	s := w.table.lock(&e.hash)
	defer s.mu.Unlock()
	switch {
	case e.unknown:
		return unknownKey
	case e.batch != nil && e.batch.done == l.done && !p.KeyLookup().UseDefaultTier && !w.health.seemsDown(now-l.began):
		return Answer{}
	}
	return e.answer(p, now)
}

// Peek returns the last answer about a key, or the zero Answer. It neither starts a lookup nor
// counts as a use of the key.
func (c *Cache) Peek(hash Hash) Answer {
	w := c.worker.Load()
	if w == nil {
		return Answer{}
	}
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	if e, _ := s.find(&hash); e != nil {
		return e.answer(w.policy.Load(), w.now())
	}
	return Answer{}
}

// A KnownKey is a key in the cache, with its last answer.
type KnownKey struct {
	Hash Hash
	Key  limiter.Key   // see Config.Identify
	Age  time.Duration // since the application was asked
	Answer
}

func (e *entry) known(a Answer, now instant) KnownKey {
	return KnownKey{e.hash, limiter.Key{Partition: e.partition, ID: e.identity}, now - e.asked, a}
}

// Known is Peek with the key's identity and the age of its answer.
func (c *Cache) Known(hash Hash) (KnownKey, bool) {
	w := c.worker.Load()
	if w == nil {
		return KnownKey{}, false
	}
	s := w.table.lock(&hash)
	defer s.mu.Unlock()
	e, _ := s.find(&hash)
	if e == nil {
		return KnownKey{}, false
	}
	now := w.now()
	a := e.answer(w.policy.Load(), now)
	return e.known(a, now), a.Answered
}

// All yields the known keys in any order. It holds no lock while the caller has one.
func (c *Cache) All() iter.Seq[KnownKey] {
	return func(yield func(KnownKey) bool) {
		w := c.worker.Load()
		if w == nil {
			return
		}
		var copies []entry
		for i := range w.table.shards {
			copies = w.table.shards[i].appendEntries(copies[:0])
			p, now := w.policy.Load(), w.now()
			for j := range copies {
				e := &copies[j]
				if a := e.answer(p, now); a.Answered && !yield(e.known(a, now)) {
					return
				}
			}
		}
	}
}

// Ask is the package's Ask with the cache's policy and connections. It is for operators' calls, and
// changes nothing in the cache.
func (c *Cache) Ask(ctx context.Context, hashes ...Hash) ([]Report, error) {
	w := c.worker.Load()
	if w == nil {
		return nil, errors.New("the policy has no key_lookup")
	}
	client, err := w.openClient()
	if err != nil {
		return nil, err
	}
	return client.report(ctx, w.policy.Load(), hashes)
}

// Status returns how lookups are going, or nil if the policy has no key_lookup.
func (c *Cache) Status() *Status {
	w := c.worker.Load()
	if w == nil {
		return nil
	}
	now, ttl := w.now(), w.settings().TTL
	s := w.health.snapshot(now, ttl)
	s.Keys, s.RefreshLag = int(w.table.known.Load()), w.queue.lag(now, ttl)
	s.Full = s.Keys >= c.config.MaxKeys
	return s
}

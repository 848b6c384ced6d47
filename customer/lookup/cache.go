package lookup

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/limiter"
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
	// Fallback is asked about the keys that callers wait for while the application seems to be down.
	Fallback Fallback
	// Members is asked about organizations of which the cache has no key.
	Members MemberSource
	Dial    DialFunc // replaces TCP in tests
	// WatchPolicy has the cache keep asking about the keys and organizations that the policy lists.
	WatchPolicy bool
	// MemberFile is where a cache with WatchPolicy remembers a key of each of those organizations.
	MemberFile string
	Secret     []byte // encrypts MemberFile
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
		w.setPolicy(p)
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
		c.identifyLocked(e, key)
		if last = e.answer(p, now); w.useLocked(s, e, now) && last.Answered {
			return w.servedLocked(s, e, last, now), nil
		}
	}
	if r := s.rejection(&hash, now); r != nil {
		return w.rejectedAnswer(r, &last, now), nil
	}
	if e == nil {
		e = &entry{hash: hash, used: now}
		c.identifyLocked(e, key)
	}
	j := w.awaitLocked(s, e, now)
	if j == nil || last.Answered && w.health.condition(now).down {
		return last, nil
	}
	return Answer{}, &Pending{worker: w, job: j, done: j.done, known: last.Answered}
}

// servedLocked returns a, the current answer about e, for a request. An unknown status is a mistake that
// is fixed in the application's code, which no feed reports. So such a key doesn't wait for its next refresh.
func (w *worker) servedLocked(s *shard, e *entry, a Answer, now instant) Answer {
	if a.Status == policy.Unrecognized {
		w.health.deniedForStatus(now)
		w.refreshSoonLocked(s, e, now)
	}
	return a
}

func (w *worker) rejectedAnswer(r *reject, last *Answer, now instant) Answer {
	if r.why == noSuchKey {
		return unknownKey
	}
	if !last.Answered {
		w.health.unverifiedAsInvalid(now)
	}
	return *last
}

func (c *Cache) identifyLocked(e *entry, key string) {
	if e.identity == (limiter.Identity{}) && c.config.Identify != nil {
		k := c.config.Identify(key)
		e.identity, e.partition = k.ID, k.Partition
	}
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
	Key  limiter.Key   // see Config.Identify; zero for a key from the feed that has had no request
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
// changes nothing in the cache. An unusable field has the value that the cache keeps for it.
func (c *Cache) Ask(ctx context.Context, hashes ...Hash) ([]Report, error) {
	w := c.worker.Load()
	if w == nil {
		return nil, errors.New("the policy has no key_lookup")
	}
	client, err := w.openClient()
	if err != nil {
		return nil, err
	}
	return client.report(ctx, w.policy.Load(), hashes, w.table.lastRecord)
}

// Status returns how lookups are going, or nil if the policy has no key_lookup.
func (c *Cache) Status() *Status {
	w := c.worker.Load()
	if w == nil {
		return nil
	}
	now, ttl := w.now(), w.settings().TTL
	s := w.health.snapshot(now, ttl)
	s.Keys, s.RefreshLag = int(w.table.known.Load()), max(now-instant(w.lateSince.Load()), 0)
	if f := w.feed.Load(); f != nil {
		s.Feed = f.status(now)
	}
	s.Full = s.Keys >= c.config.MaxKeys
	s.RemovedTiers, s.RemovedTiersInUse = removedNames(w.policy.Load()), w.removed.describe()
	return s
}

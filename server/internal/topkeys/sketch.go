package topkeys

import (
	"cmp"
	"crypto/sha256"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/limiter"
)

const (
	maxRecorded = 2_000   // events recorded per period, roughly; above that each recorded one stands for several
	maxStride   = 1 << 20 // events that one recorded event stands for at most
)

// A Sketch has the keys with the most events in the current minute and the one before, by the wall clock. It is
// safe for concurrent use.
//
// To count an event, ask a [Picker] whether to record it, and call [Sketch.Add] if so.
type Sketch struct {
	period time.Duration // in which about maxRecorded events are recorded; 0: all are
	stride atomic.Uint32 // on average one of stride events is recorded; a power of two, 1 to maxStride

	mu                sync.Mutex // guards the fields below
	current, previous *window    // the two minutes
	recordedSince     time.Time
	recorded          int // events recorded since then
}

// New returns an empty Sketch for denials. now is the wall clock.
func New(now time.Time) *Sketch { return newSketch(now, time.Second) }

// NewSparse returns an empty Sketch for all requests. It records an eighth as many, as allowed checks pay for that.
func NewSparse(now time.Time) *Sketch { return newSketch(now, 8*time.Second) }

// NewExact returns an empty Sketch that never samples. Call Add for every event, without a Picker.
func NewExact(now time.Time) *Sketch { return newSketch(now, 0) }

func newSketch(now time.Time, period time.Duration) *Sketch {
	s := &Sketch{period: period, current: newWindow(), previous: newWindow(), recordedSince: now}
	s.stride.Store(1)
	s.current.began, s.previous.began = now, now
	return s
}

// A Name identifies a key without revealing it.
type Name struct {
	ID        limiter.Identity
	Partition limiter.PartitionID
	SHA256    [sha256.Size]byte // hash under which the policy lists the key; zero: the policy does not list it
	TierRef   string            // of the tier that counted last, or of its meter that denied: see limiter.Tier.Ref
	Quota     limiter.Quota     // of that tier
}

// A Picker chooses which events of one call to record. The zero Picker is ready. It is for one goroutine.
type Picker struct {
	left   uint32 // the left-th event from here is recorded next; 0: not drawn yet
	stride uint32 // the Sketch's stride when left was drawn; 0: there was no event yet
}

// Pick must be called for each event. It returns the number of events to pass to [Sketch.Add], or 0 if this event is
// not recorded.
func (p *Picker) Pick(s *Sketch) uint32 {
	if p.left > 1 {
		p.left--
		return 0
	}
	return p.pick(s)
}

// pick decides for one event, when p.left is 0 or 1. It returns how many events this one stands for, or 0 if it is not recorded.
// It updates p, and draws anew itself. It is apart from Pick so that the compiler can inline Pick.
func (p *Picker) pick(s *Sketch) uint32 {
	if p.stride == 0 { // most calls have one event, for which draw would cost several times as much
		if p.stride = s.stride.Load(); rand.Uint32()&(p.stride-1) != 0 {
			return 0
		}
		return p.stride
	}
	if p.left == 0 {
		p.draw(s)
	}
	if p.left--; p.left > 0 {
		return 0
	}
	return p.stride
}

// draw chooses the next event to record. Each event has the same probability, whether it is alone in its call or one
// of many.
func (p *Picker) draw(s *Sketch) {
	p.stride, p.left = s.stride.Load(), 1
	if p.stride > 1 {
		p.left += uint32(min(rand.ExpFloat64()/-math.Log1p(-1/float64(p.stride)), math.MaxInt32))
	}
}

// Add counts events of a key in a tier. at is the wall clock. The Sketch copies key. events is the result of [Picker.Pick], and
// must be above 0. tier is the name that reports show. It locks s.mu.
func (s *Sketch) Add(key *Name, tier string, events uint32, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotateLocked(at)
	s.recorded++
	s.adaptLocked(at)
	s.current.add(key, tier, uint64(events), at, func() time.Time {
		if i, known := s.previous.index[key.ID]; known {
			return s.previous.counters[i].since
		}
		return at
	})
}

// rotateLocked starts a new window if at, the wall clock, is in a later minute than the current window. It drops counts from
// before the previous minute. The caller holds s.mu.
func (s *Sketch) rotateLocked(at time.Time) {
	if at.Unix()/60 <= s.current.began.Unix()/60 {
		return
	}
	minute := at.Truncate(time.Minute)
	s.current, s.previous = s.previous, s.current
	s.current.reset(minute)
	if before := minute.Add(-time.Minute); s.previous.began.Before(before) {
		s.previous.reset(before)
	}
}

// Tick tells the Sketch the wall clock. Call it often: after a flood few events are recorded, so without Tick the Sketch would
// notice only much later that it can record all again.
func (s *Sketch) Tick(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotateLocked(now)
	s.adaptLocked(now)
}

// adaptLocked adjusts the stride, so that about maxRecorded events are recorded per period. It computes the stride anew each
// period. If more are recorded within one, it doubles the stride at once. at is the wall clock. The caller holds s.mu.
func (s *Sketch) adaptLocked(at time.Time) {
	if s.period == 0 {
		return
	}
	stride := s.stride.Load()
	s.current.sampled = s.current.sampled || stride > 1
	switch d := at.Sub(s.recordedSince); {
	case d >= s.period:
		events := float64(s.recorded) * float64(stride) * float64(s.period) / float64(d)
		stride = 1
		for events > maxRecorded*float64(stride) && stride < maxStride {
			stride *= 2
		}
	case s.recorded > maxRecorded:
		stride = min(2*stride, maxStride)
	case d >= 0:
		return
	}
	s.stride.Store(stride)
	s.recordedSince, s.recorded = at, 0
}

// A Key is a key that had from Count to Count+Missing events.
type Key struct {
	Name
	Tier    string
	Count   uint64
	Missing uint64
	Since   time.Time // first event after a whole minute of the clock without any
	Last    time.Time // latest recorded event, which Tier and TierRef are from
}

// A Report lists the keys with the most events.
type Report struct {
	From    time.Time // start of the time that the counts cover
	Unseen  uint64    // a key without a counter had so many events at most
	Sampled bool      // not all events were recorded
	Keys    []Key     // most events first
}

// Top returns the n keys with the most events in the current minute and the one before. now is the wall clock. If fewer keys have
// a counter, it returns these. n must not be negative. It locks s.mu, and the result is the caller's.
func (s *Sketch) Top(n int, now time.Time) Report {
	r := s.report(now)
	slices.SortFunc(r.Keys, func(a, b Key) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.Since.Compare(b.Since), compare(a.ID, b.ID))
	})
	r.Keys = r.Keys[:min(n, len(r.Keys))]
	return r
}

// report returns all keys that have a counter, in any order, with the counts of both minutes added up. now is the wall clock, by
// which it first drops older counts. It takes s.mu.
func (s *Sketch) report(now time.Time) Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rotateLocked(now)
	r := Report{From: s.previous.began, Unseen: s.current.unseen() + s.previous.unseen(), Sampled: s.current.sampled || s.previous.sampled}
	for i := range s.current.counters {
		c := &s.current.counters[i]
		k := c.key(s.previous.unseen())
		if j, known := s.previous.index[c.ID]; known {
			before := s.previous.counters[j].key(0)
			k.Count, k.Missing = k.Count+before.Count, c.inherited+before.Missing
		}
		r.Keys = append(r.Keys, k)
	}
	for i := range s.previous.counters {
		c := &s.previous.counters[i]
		if _, known := s.current.index[c.ID]; !known {
			r.Keys = append(r.Keys, c.key(s.current.unseen()))
		}
	}
	return r
}

// key returns the key of c. elsewhere is how many more events the key may have in the other window.
func (c *counter) key(elsewhere uint64) Key {
	return Key{Name: c.Name, Tier: c.tier, Count: c.count - c.inherited, Missing: c.inherited + elsewhere, Since: c.since, Last: c.last}
}

func compare(a, b limiter.Identity) int {
	aHi, aLo := a.Words()
	bHi, bLo := b.Words()
	return cmp.Or(cmp.Compare(aHi, bHi), cmp.Compare(aLo, bLo))
}

// Package throttle limits how often a message is logged, for events that may happen with every
// request. Without it one wrong gateway would write a line for each of its calls.
package throttle

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A Throttle lets the first event of a kind have a line, and then one at most so often. Its zero value is ready, and it is safe for
// concurrent use.
type Throttle struct {
	last   atomic.Int64 // when the last line was due, in nanoseconds since 1970
	events atomic.Int64 // since then
}

// Due reports whether an event at now is to have a line, as none had one within every. It counts nothing, and costs one atomic load if
// the result is false. A clock that is set back holds lines up for twice every at most.
func (t *Throttle) Due(now time.Time, every time.Duration) bool {
	last := t.last.Load()
	return passed(last, now, every) && t.last.CompareAndSwap(last, now.UnixNano())
}

// passed reports whether now is at least every away from last, which is in nanoseconds since 1970.
func passed(last int64, now time.Time, every time.Duration) bool {
	return time.Duration(now.UnixNano()-last).Abs() >= every
}

// Count counts an event. If a line is Due, it returns how many events that line stands for, this one included. Otherwise it returns 0.
func (t *Throttle) Count(now time.Time, every time.Duration) (events int64) {
	return t.Add(1, now, every)
}

// Add is Count for n events at once.
func (t *Throttle) Add(n int64, now time.Time, every time.Duration) (events int64) {
	t.events.Add(n)
	if !t.Due(now, every) {
		return 0
	}
	return t.events.Swap(0)
}

// A Set has a Throttle for each of some names, which callers may choose. Its zero value is ready, and it is safe for concurrent use.
type Set struct {
	mu     sync.Mutex // guards byName
	byName map[string]*Throttle
}

// Of returns the Throttle of name, and adds one if name is new. It returns nil instead if the set already has maxNames names; Of
// forgets none. It keeps no reference to name. It locks s.mu.
func (s *Set) Of(name string, maxNames int) *Throttle {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[name] == nil && len(s.byName) >= maxNames {
		return nil
	}
	return s.ofLocked(name)
}

// MaxNames is how many names [Set.Count] keeps apart.
const MaxNames = 256

// Count counts an event of name at now. If no line of that name was due within every, it returns how many events the caller's
// line stands for, this one included; if one was, 0. A set that has MaxNames forgets those that had no line within every. If it
// is still full, the event of a new name counts under fallback, which must be one of a few constant names. It locks s.mu.
func (s *Set) Count(name, fallback string, now time.Time, every time.Duration) (events int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[name] == nil && len(s.byName) >= MaxNames {
		maps.DeleteFunc(s.byName, func(_ string, t *Throttle) bool { return passed(t.last.Load(), now, every) })
		if len(s.byName) >= MaxNames {
			name = fallback
		}
	}
	return s.ofLocked(name).Count(now, every)
}

// ofLocked returns the Throttle of name, and adds it if the set has none. The caller must hold s.mu. It does not bound the
// number of names.
func (s *Set) ofLocked(name string) *Throttle {
	t := s.byName[name]
	if t == nil {
		if s.byName == nil {
			s.byName = make(map[string]*Throttle)
		}
		t = new(Throttle)
		s.byName[strings.Clone(name)] = t
	}
	return t
}

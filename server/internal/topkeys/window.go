package topkeys

import (
	"container/heap"
	"time"

	"github.com/overten/sluice/limiter"
)

// maxCounters is how many keys a window can count at a time.
const maxCounters = 4096

// A counter counts the events of one key. The count may be too high: a key that takes over a counter keeps its value.
type counter struct {
	Name
	tier      string
	count     uint64
	inherited uint64    // part of count that was there when this key took over the counter
	since     time.Time // first event after a whole minute of the clock without any
	last      time.Time // latest recorded event
	heapIndex int       // index in window.order
}

// A window counts the events of one minute of the clock.
type window struct {
	began    time.Time
	sampled  bool // a recorded event stood for several
	counters []counter
	order    []int                    // heap of indexes into counters, the smallest count first
	index    map[limiter.Identity]int // index into counters by key
}

func newWindow() *window { return &window{index: make(map[limiter.Identity]int)} }

// reset empties the window for a minute that began at began.
func (w *window) reset(began time.Time) {
	w.began, w.sampled, w.counters, w.order = began, false, w.counters[:0], w.order[:0]
	clear(w.index)
}

// add counts n events of a key. If the key has no counter and none is free, it takes over the smallest. at is the time of the
// events. since returns the time of the first event; add calls it only for a key that had no counter.
// It copies *key. The caller holds Sketch.mu.
func (w *window) add(key *Name, tier string, n uint64, at time.Time, since func() time.Time) {
	i, known := w.index[key.ID]
	switch {
	case known:
		w.counters[i].count += n
		w.counters[i].Name, w.counters[i].tier, w.counters[i].last = *key, tier, at
		heap.Fix(w, w.counters[i].heapIndex)
	case len(w.counters) < maxCounters:
		w.index[key.ID] = len(w.counters)
		w.counters = append(w.counters, counter{Name: *key, tier: tier, count: n, since: since(), last: at})
		heap.Push(w, len(w.counters)-1)
	default:
		i = w.order[0]
		c := &w.counters[i]
		delete(w.index, c.ID)
		w.index[key.ID] = i
		*c = counter{Name: *key, tier: tier, count: c.count + n, inherited: c.count, since: since(), last: at}
		heap.Fix(w, 0)
	}
}

// unseen returns how many events a key without a counter may have: the smallest count, or 0 while counters are free.
func (w *window) unseen() uint64 {
	if len(w.counters) < maxCounters {
		return 0
	}
	return w.counters[w.order[0]].count
}

// The methods below implement heap.Interface for order.

func (w *window) Len() int { return len(w.order) }
func (w *window) Less(i, j int) bool {
	return w.counters[w.order[i]].count < w.counters[w.order[j]].count
}

func (w *window) Swap(i, j int) {
	w.order[i], w.order[j] = w.order[j], w.order[i]
	w.counters[w.order[i]].heapIndex, w.counters[w.order[j]].heapIndex = i, j
}

// Push implements heap.Interface. x is an index into counters.
func (w *window) Push(x any) {
	i := x.(int)
	w.counters[i].heapIndex = len(w.order)
	w.order = append(w.order, i)
}

// Pop implements heap.Interface. It returns an index into counters.
func (w *window) Pop() any {
	last := len(w.order) - 1
	i := w.order[last]
	w.order = w.order[:last]
	return i
}

package limiter

import (
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
)

// An arena provides the memory for the records or the chunks of all partitions, by the page. It takes memory
// from the system in large slabs that hold no pointers: the garbage collector neither scans nor counts them,
// nothing is copied as a table grows, and all but the first are backed by huge pages. Any partition may reuse
// a page that another has freed.
//
// A line, which is one record or chunk, is known by its number. Its address follows from that and the table
// of slabs, which is small enough to stay in the nearest cache.
//
// The arena takes each slab before it needs it. When the system gives no more, hasRoom reports false: the
// table turns new keys away, and the spare slab is left to those that exist.
//
// The slabs go back to the system when the arena is garbage. So whoever keeps a pointer to a line must keep
// the arena too, as every partition does.
type arena[T any] struct {
	// slabs are the addresses of all slabs. When the arena grows it is replaced by a longer slice, never changed.
	slabs    atomic.Pointer[[]unsafe.Pointer]
	page     uint32      // lines in a page: a power of two
	hasSpare atomic.Bool // the system has not refused, so there is a spare slab or will be
	system   *mapping

	mu      sync.Mutex     // guards all below
	next    uint32         // the number of pages that were ever in use
	free    []uint32       // the numbers of those that are free
	spare   unsafe.Pointer // the next slab; nil: there is none yet
	refused bool           // the system gave no slab when it was last asked
}

// A slab is the memory that an arena takes from the system at a time.
type slab[T any] [slabLines]T

// slabLines is the number of lines in a slab: 2 MiB of 64 bytes each, which is a huge page of most
// processors. Line numbers reach to 256 GiB.
const slabLines = 1 << 15

// newArena returns an empty arena whose pages have so many lines, a power of two.
func newArena[T any](page uint32) *arena[T] {
	a := &arena[T]{page: page, system: new(mapping)}
	runtime.AddCleanup(a, (*mapping).release, a.system)
	return a
}

// at returns the line with number ref, which must be in a page that is in use. It takes no lock: that of the partition
// guards the content. The pointer is valid until the page is freed, and as long as something else keeps the arena.
//
// It computes the address by itself: indexing a *slab would make Go check it for nil by reading its first line, and
// those of all slabs compete for the same few places in each cache.
func (a *arena[T]) at(ref uint32) *T {
	start := (*a.slabs.Load())[ref/slabLines]
	return (*T)(unsafe.Add(start, uintptr(ref%slabLines)*unsafe.Sizeof(*(*T)(nil))))
}

// allocPage returns the number of the first line of a free page, whose content is undefined. The others follow it. Give the page
// back with freePage. If the system has refused memory, and no page is free, allocPage takes Go's heap: so ask hasRoom before you
// add a key. It locks a.mu.
func (a *arena[T]) allocPage() uint32 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if n := len(a.free); n > 0 {
		page := a.free[n-1]
		a.free = a.free[:n-1]
		return page * a.page
	}
	first := a.next * a.page
	if first%slabLines == 0 {
		a.grow()
	}
	a.next++
	return first
}

// grow adds a slab: the spare one or, if there is none to be had, one from Go's heap. It then takes the next spare slab from the
// system. It never fails. The caller must hold a.mu.
func (a *arena[T]) grow() {
	var slabs []unsafe.Pointer
	if old := a.slabs.Load(); old != nil {
		slabs = *old
	}
	a.takeSpare()
	more := a.spare
	if more == nil {
		more = unsafe.Pointer(new(slab[T]))
	}
	slabs = append(slabs[:len(slabs):len(slabs)], more)
	a.slabs.Store(&slabs)
	a.spare = nil
	a.takeSpare()
}

// takeSpare takes a slab from the system into a.spare if there is none, and notes in a.refused whether the system
// refused. a.mu must be held.
func (a *arena[T]) takeSpare() {
	if ownMemory && a.spare == nil {
		a.spare = a.system.alloc(unsafe.Sizeof(slab[T]{}))
		a.refused = a.spare == nil
	}
	a.hasSpare.Store(!a.refused)
}

// hasRoom reports whether there is memory for new keys. It reserves none. Once the system has refused to give more, hasRoom
// returns true only while free pages add up to a slab or more, and does not ask the system again until allowRetry. It may lock
// a.mu, so the caller must not hold that.
func (a *arena[T]) hasRoom() bool {
	if a.hasSpare.Load() {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.refused {
		a.takeSpare()
	}
	return !a.refused || len(a.free) >= slabLines/int(a.page)
}

// allowRetry lets the next hasRoom ask the system for memory again, if the system has refused. It does not ask by itself. It may
// lock a.mu, so the caller must not hold that.
func (a *arena[T]) allowRetry() {
	if a.hasSpare.Load() {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.refused = false
}

// freePage makes the page that begins with line first free for any partition. Nobody may use its lines any more. The
// system does not get the memory back. It takes a.mu.
func (a *arena[T]) freePage(first uint32) { a.freePages([]uint32{first}) }

// freePages makes the pages that begin with the given lines free for any partition. Nobody may use their lines any
// more. It does not keep the slice. It takes a.mu.
func (a *arena[T]) freePages(first []uint32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, line := range first {
		a.free = append(a.free, line/a.page)
	}
}

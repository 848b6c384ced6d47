package client

import (
	"slices"
	"sync/atomic"
	"time"
)

// The table holds up to 65,536 denials, in sets that are chosen by the key's hash. Sets are large
// because one key can have a denial for each of many costs or items. A full set drops its oldest
// denial, whose request then goes to a node again.
const tableSets, maxOfSet = 1024, 64

// A denialTable finds denials by the hash of their key. Sets are copy-on-write, so it is safe for
// concurrent use.
type denialTable [tableSets]atomic.Pointer[denialSet]

// A denialSet lists denials, the oldest first.
type denialSet []denialEntry

// A denialEntry repeats the hash of the key, so that a search doesn't load the denials of other keys.
type denialEntry struct {
	hash uint64
	*denial
}

func (t *denialTable) setOf(hash uint64) denialSet {
	if set := t[hash%tableSets].Load(); set != nil {
		return *set
	}
	return nil
}

// find returns the denial of a key about this subject, or nil.
func (t *denialTable) find(hash uint64, about subject, now time.Time) *denial {
	for _, e := range t.setOf(hash) {
		if e.hash == hash && e.about == about && !e.isForgotten(now) {
			return e.denial
		}
	}
	return nil
}

// outdate marks the denials of a key as outdated if pred is true for them.
func (t *denialTable) outdate(hash uint64, pred func(*denial) bool) {
	for _, e := range t.setOf(hash) {
		if e.hash == hash && pred(e.denial) {
			e.outdated.Store(true)
		}
	}
}

// put adds e in place of an older denial of the same request.
func (t *denialTable) put(e *denial, now time.Time) {
	t.update(e.key, func(set denialSet) denialSet {
		set = slices.DeleteFunc(set, func(old denialEntry) bool { return old.hash == e.key && old.about == e.about })
		// All denials are forgotten at about the same age, so it is enough to look at the oldest.
		for len(set) == maxOfSet || len(set) > 0 && set[0].isForgotten(now) {
			set = slices.Delete(set, 0, 1)
		}
		return append(set, denialEntry{e.key, e})
	})
}

// replace puts next in the place of old, unless old is gone already. If next is nil, it removes old.
func (t *denialTable) replace(old, next *denial) {
	t.update(old.key, func(set denialSet) denialSet {
		switch i := slices.Index(set, denialEntry{old.key, old}); {
		case i >= 0 && next == nil:
			return slices.Delete(set, i, i+1)
		case i >= 0:
			set[i].denial = next
		}
		return set
	})
}

// update calls change with a copy of the key's set, and stores the result. If another goroutine has
// replaced the set meanwhile, it tries again.
func (t *denialTable) update(hash uint64, change func(denialSet) denialSet) {
	for place := &t[hash%tableSets]; ; {
		var set denialSet
		old := place.Load()
		if old != nil {
			set = append(make(denialSet, 0, len(*old)+1), *old...)
		}
		if place.CompareAndSwap(old, new(change(set))) {
			return
		}
	}
}

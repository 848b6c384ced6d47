// Package budget limits the memory that all clients together can make the gateway hold.
//
// Whatever holds memory for a client has a [Claim] on a [Budget]. When the budget is exceeded, it
// evicts claims instead of rejecting new ones, because otherwise whoever filled it first would lock
// all others out. It evicts, in this order:
//
//  1. spare claims, whose loss does no harm;
//  2. the oldest claim of the largest owner, if that owner holds more than a quarter of the limit;
//  3. the oldest claim of all.
//
// The second rule makes a flood from one owner displace itself. The third covers floods from many
// owners: to displace a request, they must fill the whole budget while that request is in progress.
//
// The package only counts bytes. It is up to the holder of an evicted claim to free them.
//
// # Invariants
//
//   - After a claim has grown, all claims together are within the limit.
//   - A claim is evicted at most once, and holds nothing afterwards.
//   - The holder learns of an eviction in the goroutine whose claim grew, without the budget's lock.
//     It never learns of one after [Claim.Close] has returned.
package budget

import (
	"container/list"
	"sync"
)

// A Budget is an amount of memory that claims share. It and its claims are safe for concurrent use.
type Budget struct {
	evicted func() // called for each eviction, without the lock

	mu     sync.Mutex // guards the rest, and the marked fields of claims
	limit  int64
	used   int64     // the sum of all claims; at most limit after any claim has grown
	claims list.List // those that hold bytes: spare ones first, then oldest first
	owners map[string]*owner
	large  map[*owner]struct{} // owners with more than a quarter of the limit
}

// An owner is an API key or a client address that has claims.
type owner struct {
	used   int64
	claims list.List // oldest first
}

// New returns a budget with a limit of 0 bytes. It calls evicted after each eviction.
func New(evicted func()) *Budget {
	return &Budget{evicted: evicted, owners: map[string]*owner{}, large: map[*owner]struct{}{}}
}

// SetLimit changes the limit. A lower one takes effect when the next claim grows.
func (b *Budget) SetLimit(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = bytes
}

// Used returns the bytes that all claims hold.
func (b *Budget) Used() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

// A Claim is the memory that one buffer, connection or stream holds. Its age counts from when it
// last held nothing.
type Claim struct {
	budget *Budget
	owner  string

	// Guarded by budget.mu.
	bytes          int64
	inAll, inOwner *list.Element // nil while bytes is 0
	spare          bool
	ended          bool // evicted or closed: it holds nothing from now on

	evictMu sync.Mutex // guards evict, and is held while it runs
	evict   func()     // nil once the claim is closed
}

// NewClaim returns an empty claim, which the caller must close. If the claim is evicted, evict is
// called once, from any goroutine. It must make the holder free the memory, and must not use the
// claim.
func (b *Budget) NewClaim(owner string, evict func()) *Claim {
	return &Claim{budget: b, owner: owner, evict: evict}
}

// NewSibling is like NewClaim, with the budget and the owner of c.
func (c *Claim) NewSibling(evict func()) *Claim { return c.budget.NewClaim(c.owner, evict) }

// Resize makes c hold this many bytes, and evicts claims until the budget is kept. It returns false
// if c itself is evicted, now or earlier, or closed.
func (c *Claim) Resize(bytes int64) bool {
	b := c.budget
	var victims []*Claim
	b.mu.Lock()
	grows := !c.ended && bytes > c.bytes
	if !c.ended {
		b.resizeLocked(c, bytes)
	}
	for grows && b.used > b.limit {
		victim := b.victimLocked()
		b.endLocked(victim)
		victims = append(victims, victim)
	}
	alive := !c.ended
	b.mu.Unlock()
	for _, victim := range victims {
		victim.notify()
	}
	return alive
}

func (c *Claim) notify() {
	c.evictMu.Lock()
	defer c.evictMu.Unlock()
	if c.evict != nil {
		c.evict()
		c.budget.evicted()
	}
}

// MarkSpare makes c the first claim to be evicted.
func (c *Claim) MarkSpare() {
	b := c.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if c.inAll != nil {
		c.spare = true
		b.claims.MoveToFront(c.inAll)
	}
}

// Close gives the memory back. Once it has returned, evict is not running and won't be called.
func (c *Claim) Close() {
	c.evictMu.Lock()
	c.evict = nil
	c.evictMu.Unlock()
	c.budget.mu.Lock()
	defer c.budget.mu.Unlock()
	c.budget.endLocked(c)
}

func (b *Budget) endLocked(c *Claim) {
	b.resizeLocked(c, 0)
	c.ended = true
}

func (b *Budget) resizeLocked(c *Claim, bytes int64) {
	if bytes == c.bytes {
		return
	}
	o := b.owners[c.owner]
	if o == nil {
		o = &owner{}
		b.owners[c.owner] = o
	}
	if c.bytes == 0 {
		c.inAll, c.inOwner = b.claims.PushBack(c), o.claims.PushBack(c)
	}
	b.used += bytes - c.bytes
	o.used += bytes - c.bytes
	c.bytes = bytes
	if bytes == 0 {
		b.claims.Remove(c.inAll)
		o.claims.Remove(c.inOwner)
		c.inAll, c.inOwner = nil, nil
	}
	if o.used > b.limit/4 {
		b.large[o] = struct{}{}
	} else {
		delete(b.large, o)
	}
	if o.used == 0 {
		delete(b.owners, c.owner)
	}
}

// victimLocked returns the claim to evict next. The budget must not be empty.
func (b *Budget) victimLocked() *Claim {
	var largest *owner
	for o := range b.large {
		if largest == nil || o.used > largest.used {
			largest = o
		}
	}
	if first := firstClaim(&b.claims); first.spare || largest == nil {
		return first
	}
	return firstClaim(&largest.claims)
}

func firstClaim(claims *list.List) *Claim {
	c, _ := claims.Front().Value.(*Claim)
	return c
}

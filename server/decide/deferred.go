package decide

import (
	"slices"
	"sync"

	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster/peer"
)

// deferred is an item that the cluster is to decide.
type deferred struct {
	resolved
	requestID string // the item's own, as it may be logged; "" if it has none
	peek      bool   // it is decided together with a key that the policy refuses, and takes nothing
	second    bool   // it is about the organization's part of a paired lease, and no item of the call
}

// A scratch is the memory for the deferred items of a call. End gives it back for later calls, which
// saves a forwarded check half of what it would allocate.
type scratch struct {
	deferred []deferred
	calls    []*peer.Call
	checks   []peer.Call
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

// maxScratchItems is for how many items a scratch is kept.
const maxScratchItems = 2048

func (c *Call) deferItem(it *resolved, item *Item) {
	d := c.addDeferred(it)
	if item.RequestID != "" {
		d.requestID = c.requestIDOf(item)
	}
}

// addDeferred appends an item to c.deferred. The result is valid until the next one is added.
func (c *Call) addDeferred(it *resolved) *deferred {
	if c.scratch == nil {
		c.scratch = scratches.Get().(*scratch)
	}
	s := c.scratch
	s.deferred = append(s.deferred[:len(c.deferred)], deferred{resolved: *it})
	c.deferred = s.deferred
	return &c.deferred[len(c.deferred)-1]
}

// releaseScratch must be called only when the cluster has answered all deferred items.
func (c *Call) releaseScratch() {
	s := c.scratch
	if c.scratch, c.deferred = nil, nil; s == nil || cap(s.deferred) > maxScratchItems {
		return
	}
	clear(s.deferred)
	clear(s.calls)
	clear(s.checks)
	s.deferred, s.calls, s.checks = s.deferred[:0], s.calls[:0], s.checks[:0]
	scratches.Put(s)
}

// callsForEach returns what the cluster is asked for the deferred items if each is decided by itself.
// They are valid until the call ends.
func (c *Call) callsForEach() []*peer.Call {
	s := c.scratch
	s.calls, s.checks = s.calls[:0], slices.Grow(s.checks[:0], len(c.deferred))
	for i := range c.deferred {
		call := c.deferred[i].lease
		if call == nil {
			s.checks = append(s.checks, peer.Call{})
			call = &s.checks[len(s.checks)-1]
		}
		s.calls = append(s.calls, call)
	}
	return c.completeCalls(s.calls, c.flow())
}

// callsTogether is callsForEach for items that are allowed together. The calls have memory of their own,
// because the cluster still uses them while it gives back what a denied call has taken.
func (c *Call) callsTogether() []*peer.Call {
	calls, memory := make([]*peer.Call, len(c.deferred)), make([]peer.Call, len(c.deferred))
	for i := range c.deferred {
		if calls[i] = &memory[i]; c.deferred[i].lease != nil {
			memory[i] = *c.deferred[i].lease
		}
	}
	return c.completeCalls(calls, nil)
}

// completeCalls fills in and returns calls, which has an empty call for each deferred check, and the
// lease call of each other item.
func (c *Call) completeCalls(calls []*peer.Call, flow any) []*peer.Call {
	deadline, trace := c.Deadline(), c.trace()
	for i, call := range calls {
		d := &c.deferred[i]
		if d.lease == nil {
			call.Kind, call.Key, call.Tier, call.Of, call.Cost, call.Explain = peer.Check, d.key, d.tier.Ref(), d.tier, uint32(d.cost), d.explain
		}
		call.Deadline, call.Trace, call.Peek, call.Flow = deadline, trace, d.peek, flow
		call.ExpectsReport, call.MayBeReport = d.expectsReport, d.ofRule && d.cost > 1
		call.IsOrganization = d.countsForOrganization()
		call.Meters = slices.Clone(d.meters) // the call may wait to be sent after the item's memory is used again
	}
	return calls
}

// flow returns the peer.Call.Flow of the deferred items. All batches of a gRPC connection share one.
// Over HTTP each batch has its own.
func (c *Call) flow() any {
	if c.list == "" {
		return nil
	}
	if client, ok := grpcpeer.FromContext(c.ctx); ok {
		return client.Addr
	}
	return &c.deferred[0]
}

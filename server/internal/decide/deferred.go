package decide

import (
	"slices"
	"strings"
	"sync"

	grpcpeer "google.golang.org/grpc/peer"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/internal/bitset"
	"github.com/overten/sluice/limiter"
)

// deferred is an item that the cluster is to decide.
type deferred struct {
	resolved
	requestID string // the item's own, as it may be logged; "" if it has none
	second    bool   // it is about the organization's part of a paired lease, and no item of the call
}

// A deferredList has the memory of Call.deferred, which End gives back for later calls.
type deferredList struct {
	items []deferred
	// undecided has the partitions for which this node could not decide a check. It may get a permit
	// at any moment, so later checks are deferred too, to keep those of a key in order.
	undecided bitset.Set[limiter.PartitionID]
	// companions has the partitions of the companions that this node has decided, for Call.confirm.
	companions bitset.Set[limiter.PartitionID]
}

var deferredLists = sync.Pool{New: func() any { return new(deferredList) }}

// maxPooledItems is the capacity up to which a list is reused.
const maxPooledItems = 2048

func (c *Call) deferItem(it *resolved, item *Item) {
	d := c.addDeferred(it)
	if item.RequestID != "" {
		d.requestID = c.requestIDOf(item)
	}
}

// addDeferred appends an item to c.deferred. The result is valid until the next one is added.
func (c *Call) addDeferred(it *resolved) *deferred {
	c.usePool()
	c.pooled.items = append(c.pooled.items[:len(c.deferred)], deferred{resolved: *it})
	c.deferred = c.pooled.items
	return &c.deferred[len(c.deferred)-1]
}

func (c *Call) usePool() {
	if c.pooled == nil {
		c.pooled = deferredLists.Get().(*deferredList)
	}
}

func (c *Call) noteCompanionPartitions(companions []resolved) {
	c.usePool()
	for i := range companions {
		c.pooled.companions.Add(companions[i].key.Partition)
	}
}

func (c *Call) releaseDeferred() {
	if list := c.pooled; list != nil && cap(list.items) <= maxPooledItems {
		clear(list.items)
		list.items, list.undecided, list.companions = list.items[:0], list.undecided[:0], list.companions[:0]
		deferredLists.Put(list)
	}
	c.pooled, c.deferred = nil, nil
}

// finishDeferred finishes resolving the deferred items. It decides those that turn out to be rejected, and
// leaves the others in c.deferred.
func (c *Call) finishDeferred(results []Result) {
	rest := c.deferred[:0]
	for i := range c.deferred {
		d := &c.deferred[i]
		r, item := &results[d.place], &Item{RequestID: d.requestID}
		switch err := c.finishResolving(&d.resolved); {
		case err != nil:
			*r = Result{Err: err}
			c.recordFailure(item, err)
		case d.refused != limiter.ReasonNone:
			d.refuse(r)
			c.record(&d.resolved, item, r, decidedBy{wall: c.wall})
		default:
			rest = append(rest, *d)
		}
	}
	c.deferred = rest
}

// deferredCalls returns what the cluster is asked for the deferred items, in their order. It sends nothing.
func (c *Call) deferredCalls(flow any) []*peer.Call {
	calls := make([]*peer.Call, len(c.deferred))
	var checks []peer.Call
	for i := range c.deferred {
		d := &c.deferred[i]
		var room *peer.Call
		if d.lease == nil {
			if checks == nil {
				checks = make([]peer.Call, len(c.deferred))
			}
			room = &checks[i]
		}
		calls[i] = c.callOf(&d.resolved, room)
		calls[i].Flow = flow
	}
	return calls
}

// callOf returns what the cluster is asked for an item. A check uses the memory of room.
func (c *Call) callOf(it *resolved, room *peer.Call) *peer.Call {
	call := it.lease
	if call == nil {
		call = room
		call.Kind, call.Key, call.Tier, call.Of = peer.Check, it.key, it.tier.Ref(), it.tier
		call.Cost, call.CheckID = uint32(it.cost), it.checkID()
	} else if call.Kind == peer.Acquire {
		it.bind(call, &c.service.Hasher)
		call.RequestID = strings.Clone(c.RequestID()) // the lease outlives the request's headers
	}
	call.Deadline, call.Trace, call.Peek, call.Explain = c.Deadline(), c.trace(), it.peek, it.explain
	call.ExpectsReport, call.MayBeReport = it.expectsReport, it.ofRule && it.cost > 1
	call.IsOrganization, call.Sponsor = it.countsForOrganization(), it.sponsor
	call.Meters = slices.Clone(it.meters) // the call may wait to be sent after the item's memory is used again
	return call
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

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
	peek      bool   // it is decided together with a key that the policy refuses, and takes nothing
	second    bool   // it is about the organization's part of a paired lease, and no item of the call
}

// A deferredList has the memory of Call.deferred, which End gives back for later calls.
type deferredList struct {
	items []deferred
	// undecided has the partitions for which this node could not decide a check. It may get a permit
	// at any moment, so later checks are deferred too, to keep those of a key in order.
	undecided bitset.Set[limiter.PartitionID]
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
	if c.pooled == nil {
		c.pooled = deferredLists.Get().(*deferredList)
	}
	c.pooled.items = append(c.pooled.items[:len(c.deferred)], deferred{resolved: *it})
	c.deferred = c.pooled.items
	return &c.deferred[len(c.deferred)-1]
}

func (c *Call) releaseDeferred() {
	if list := c.pooled; list != nil && cap(list.items) <= maxPooledItems {
		clear(list.items)
		list.items, list.undecided = list.items[:0], list.undecided[:0]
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
	deadline, trace := c.Deadline(), c.trace()
	var checks []peer.Call
	for i := range c.deferred {
		d := &c.deferred[i]
		call := d.lease
		if call == nil {
			if checks == nil {
				checks = make([]peer.Call, len(c.deferred))
			}
			call = &checks[i]
			call.Kind, call.Key, call.Tier, call.Of, call.Cost, call.Explain = peer.Check, d.key, d.tier.Ref(), d.tier, uint32(d.cost), d.explain
			call.CheckID = d.checkID()
		} else if call.Kind == peer.Acquire {
			d.bind(call, &c.service.Hasher)
			call.RequestID = strings.Clone(c.RequestID()) // the lease outlives the request's headers
		}
		call.Deadline, call.Trace, call.Peek, call.Flow = deadline, trace, d.peek, flow
		call.ExpectsReport, call.MayBeReport = d.expectsReport, d.ofRule && d.cost > 1
		call.IsOrganization, call.Sponsor = d.countsForOrganization(), d.sponsor
		call.Meters = slices.Clone(d.meters) // the call may wait to be sent after the item's memory is used again
		calls[i] = call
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

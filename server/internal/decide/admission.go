package decide

import (
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/admission"
)

// Await is the way in for every call. It submits the request unless the port has done that, and blocks
// until the call may start. If it returns false, Reject returns the call's error.
//
// Each and Together call it themselves. Only a port that admits a batch before parsing it needs to.
func (c *Call) Await(r *admission.Request) bool {
	c.request = r
	c.service.Admission.Submit(r)
	busy := r.FoundBusy()
	if busy {
		c.Deadline() // fixes it, while the call's beginning is still the present
	}
	outcome, waited := r.Wait()
	if busy {
		c.now, c.wall = c.service.Clock() // units count from when they are admitted
	}
	if outcome == admission.Admitted {
		c.service.Metrics.Waited(c.stripe, waited)
	}
	return outcome == admission.Admitted
}

// admit blocks until the node has time for the call's items, or returns the error of a rejection.
//
// Two kinds of call are decided even if they are rejected. Nobody would repeat the report of a cost, and
// a gateway that fails open would let a flooding key pass.
func (c *Call) admit(items []Item) error {
	if c.followUp {
		return nil
	}
	r := admission.Claim(c.ctx)
	if r == nil {
		return nil
	}
	r.Work = admission.Work{Checks: len(items), Acquires: len(items) > 0 && items[0].Run != nil}
	report, denied := hasReport(items), r.FoundBusy() && c.hasDeniedKey(items)
	r.NoteItems(report, denied)
	if c.Await(r) || report {
		return nil
	}
	// At the start of a flood, the key is first denied while the call waits. The key may also have room
	// again, so an expired call must not be decided.
	if (denied || c.hasDeniedKey(items)) && !r.IsExpired() {
		return nil
	}
	return c.Reject(len(items))
}

// hasReport reports whether a small call may report the cost of a request that has already run.
func hasReport(items []Item) bool {
	for i := 0; i < len(items) && len(items) < cluster.TurnCalls; i++ {
		if items[i].MayBeReport {
			return true
		}
	}
	return false
}

// MustDecide reports whether a single call for key is decided even if it is rejected.
func (s *Service) MustDecide(r *admission.Request, key string) bool {
	return s.denied.has(&Item{Key: key}, s.Now()) && !r.IsExpired()
}

// hasDeniedKey reports whether a small call checks a key that was just denied.
func (c *Call) hasDeniedKey(items []Item) bool {
	for i := 0; i < len(items) && len(items) < cluster.TurnCalls; i++ {
		if items[i].Run == nil && c.service.denied.has(&items[i], c.wall) {
			return true
		}
	}
	return false
}

// noteDenials remembers the denied items of a small call. An idle node does that too, because in a
// sudden surge none of a flooding key's calls may get through the queue.
func (c *Call) noteDenials(items []Item, results []Result) {
	if c.request == nil || len(items) >= cluster.TurnCalls {
		return
	}
	for i := range items {
		if r := &results[i]; r.Err == nil && r.Lease == nil && r.Reason != limiter.ReasonNone && !r.Allowed {
			c.service.denied.add(&items[i], c.wall)
		}
	}
}

// deniedKeys has the keys that were denied in this second or the last. A key can displace another,
// which a flooding key gets over with its next denial.
type deniedKeys struct {
	seed  maphash.Seed
	slots [1024]atomic.Uint64 // a key's hash plus the Unix time of its denial
}

func (d *deniedKeys) find(item *Item) (slot *atomic.Uint64, hash uint64) {
	if item.Rule != nil {
		hash = maphash.Comparable(d.seed, item.Rule.Key)
	} else {
		hash = maphash.String(d.seed, item.Key)
	}
	return &d.slots[hash%uint64(len(d.slots))], hash
}

func (d *deniedKeys) add(item *Item, now time.Time) {
	slot, hash := d.find(item)
	// In a flood, a write for each call would make the processors compete for the slot.
	if entry := hash + uint64(now.Unix()); slot.Load() != entry {
		slot.Store(entry)
	}
}

func (d *deniedKeys) has(item *Item, now time.Time) bool {
	slot, hash := d.find(item)
	age := int64(hash + uint64(now.Unix()) - slot.Load())
	return -1 <= age && age <= 1 // another call may have read the clock later than this one
}

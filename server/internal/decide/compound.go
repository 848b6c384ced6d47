package decide

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/overten/sluice/cluster/peer"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/internal/admission"
)

// This file has what Each does for an item with companions. It decides the item at once if this node
// leads all its counts. Otherwise the cluster decides them together, which takes several steps, so
// the next item of the same key has to wait for it.

// maxConcurrentKeys is for how many keys with companions a batch asks the cluster at a time.
const maxConcurrentKeys = 256

// countsOf appends an item and its companions to room, which must be empty. The place of each is its
// index in the result.
func (r *resolver) countsOf(room []resolved, it *resolved) []resolved {
	counts := r.appendCompanions(append(room, *it), 0)
	counts[0].place = 0
	return counts
}

// decideCompoundHere is decideHere for a check with companions. It reports whether it has decided.
//
//go:noinline
func (c *Call) decideCompoundHere(it *resolved, item *Item, r *Result, now limiter.Instant, wall time.Time) bool {
	var room [maxCounts]resolved
	var results [maxCounts]Result
	counts := c.resolver.countsOf(room[:0], it)
	if !c.checkHere(counts, results[:], now) {
		return false
	}
	for i := range counts {
		c.permits.add(results[i].partition, results[i].Permit)
	}
	c.noteCompanionPartitions(counts[1:])
	*r = c.recordCompound(counts, results[:len(counts)], item, decidedBy{wall: wall})
	return true
}

// recordCompound records the results of an item's counts, and returns the one result of the item.
func (c *Call) recordCompound(counts []resolved, results []Result, item *Item, by decidedBy) Result {
	c.recordTogether(counts, results, item, by)
	alignEarlyRetries(results)
	if last := len(counts) - 1; counts[last].hasOnlyQuotas {
		joinWindows(&results[0], &results[last])
	}
	for i := 1; i < len(results); i++ {
		results[0].fold(&results[i], c.service.Sealer)
	}
	return results[0]
}

// A compound is a deferred item that the cluster decides by itself, with its companions if it has any.
type compound struct {
	requestID string // see deferred
	counts    []resolved
	calls     []*peer.Call
	answers   []peer.Answer
}

// askEach is ask for items that are decided one by one, and may have companions.
func (c *Call) askEach(results []Result) {
	queues := c.takeCompounds()
	switch ctx, cluster := c.ctx, c.service.Cluster; {
	case len(queues) == 0:
		c.ask(results, false)
	case len(queues) == 1 && len(c.deferred) == 0:
		askInOrder(ctx, cluster, queues[0])
	default:
		wait := askConcurrently(ctx, cluster, queues)
		c.ask(results, false)
		wait()
	}
	for _, queue := range queues {
		for _, one := range queue {
			results[one.counts[0].origin] = c.resultOfCompound(one)
		}
	}
}

// takeCompounds removes the items with companions from c.deferred, and with them all others of the same
// keys. It returns a queue for each of these keys.
func (c *Call) takeCompounds() (queues [][]*compound) {
	queueOf := make(map[limiter.Key]int)
	for i := range c.deferred {
		if d := &c.deferred[i]; c.resolver.hasCompanions(&d.resolved) {
			if _, ok := queueOf[d.key]; !ok {
				queueOf[d.key], queues = len(queues), append(queues, nil)
			}
		}
	}
	if len(queues) == 0 {
		return nil
	}
	c.deferred = slices.DeleteFunc(c.deferred, func(d deferred) bool {
		i, ok := queueOf[d.key]
		if ok {
			queues[i] = append(queues[i], c.newCompound(&d))
		}
		return ok
	})
	return queues
}

func (c *Call) newCompound(d *deferred) *compound {
	one := &compound{requestID: d.requestID, counts: c.resolver.countsOf(make([]resolved, 0, maxCounts), &d.resolved)}
	checks := make([]peer.Call, len(one.counts))
	one.calls = make([]*peer.Call, len(one.counts))
	for i := range one.counts {
		one.calls[i] = c.callOf(&one.counts[i], &checks[i])
		one.calls[i].MayBeReport = d.mayBeReport
	}
	return one
}

// askConcurrently starts to ask for all queues, and returns a function that waits for their answers.
func askConcurrently(ctx context.Context, cluster Cluster, queues [][]*compound) (wait func()) {
	waiting := make(chan []*compound, len(queues))
	for _, queue := range queues {
		waiting <- queue
	}
	close(waiting)
	var done sync.WaitGroup
	for range min(len(queues), maxConcurrentKeys) {
		done.Go(func() {
			for queue := range waiting {
				askInOrder(ctx, cluster, queue)
			}
		})
	}
	return done.Wait
}

func askInOrder(ctx context.Context, cluster Cluster, queue []*compound) {
	for _, one := range queue {
		one.answers = cluster.AskAll(ctx, one.calls)
	}
}

// resultOfCompound records and returns the result of an item whose counts have their answers.
func (c *Call) resultOfCompound(one *compound) Result {
	var room [maxCounts]Result
	results, item := room[:len(one.counts)], &Item{RequestID: one.requestID}
	by, late := decidedBy{wall: c.service.Now()}, admission.Admitted
	if !slices.ContainsFunc(one.answers, func(a peer.Answer) bool { return a.Unknown }) {
		late = c.whyUndecidedInBatch(one.answers)
	}
	for i := range results {
		a := &one.answers[i]
		if cause := rejectionIn(a, late); c.list != "" && cause != admission.Admitted {
			results[i].Err = withRetryDelay(c.reject(cause))
		} else {
			results[i] = c.resultOf(&one.counts[i], a)
		}
		if err := results[i].Err; err != nil {
			c.recordFailure(item, err)
			return Result{Err: err}
		}
		by.other = by.other || a.Forwarded
	}
	return c.recordCompound(one.counts, results, item, by)
}

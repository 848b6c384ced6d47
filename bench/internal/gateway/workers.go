package gateway

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/overten/sluice/bench/internal/audit"
	"github.com/overten/sluice/client"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// Workers reserve units for jobs, and settle the real cost when a job ends. Some only release, and some abandon
// their reservations as if they had crashed. Half of them use the Go client, and half gRPC and a list of addresses.
type Workers struct {
	*Desk
	Client *client.Client
	Circle *Circle
	Seed   uint64
}

// So many workers share so few keys that some are always denied, in so short a window that units leave it again and again.
const (
	workerCount    = 200
	reservedKeys   = 20
	reservedTier   = "reserved"
	reservedLimit  = 800
	reservedWindow = 3 * time.Second
)

const (
	maxReserved  = 60                     // units at a time
	maxWork      = 300 * time.Millisecond // and as long a pause before the next
	reservedFor  = 5 * time.Second
	abandonedFor = time.Second
)

// Run runs the workers until ctx ends, and returns their reservations once no call is under way. If a node does not
// count a cost, the log has a failed call.
func (w *Workers) Run(ctx context.Context) (all []audit.Reservation) {
	var mu sync.Mutex // guards all
	var workers sync.WaitGroup
	for i := range workerCount {
		workers.Go(func() {
			worker := &worker{Workers: w, number: i, random: rand.New(rand.NewPCG(w.Seed, uint64(i)))}
			worker.run(ctx)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, worker.reserved...)
		})
	}
	workers.Wait()
	return all
}

// A worker is one of them.
type worker struct {
	*Workers
	number   int
	random   *rand.Rand
	reserved []audit.Reservation
}

// An end releases a reservation with its real cost. If cost is nil, all units stay counted. settled is false if the node
// did not count the cost.
type end func(ctx context.Context, cost *uint32) (settled bool, err error)

func (w *worker) run(ctx context.Context) {
	calls := context.WithoutCancel(ctx) // none is cut off
	for n := 0; Wait(ctx, w.pause()) == nil; n++ {
		one := audit.Reservation{Key: w.number % len(w.Keys.Names), Units: 1 + w.random.Uint32N(maxReserved), Began: w.Log.Now()}
		reserve, abandons := w.reserveByClient, false
		if w.number/len(w.Keys.Names)%2 == 0 { // so that each key has workers of both kinds
			reserve, abandons = w.reserve, w.random.IntN(10) == 0
		}
		ttl := reservedFor
		if abandons {
			ttl = abandonedFor
		}
		end, err := reserve(calls, w.Keys.Names[one.Key], fmt.Sprintf("%d-%d", w.number, n), one.Units, ttl)
		one.Ended, one.Outcome = w.Log.Now(), audit.Allowed
		switch {
		case err != nil:
			one.Outcome = audit.Failed
		case end == nil:
			one.Outcome = audit.Denied
		}
		w.Log.Call(audit.Call{Key: one.Key, Group: Patient, Units: one.Units, Began: one.Began, Ended: one.Ended, Outcome: one.Outcome, Err: err})
		if one.Outcome == audit.Allowed && !abandons {
			_ = Wait(ctx, w.pause())
			one.Settlement = w.settle(calls, &one, end)
		}
		w.reserved = append(w.reserved, one)
	}
}

// pause returns how long the worker waits before its next call.
func (w *worker) pause() time.Duration { return time.Duration(w.random.Int64N(int64(maxWork))) }

// settle ends a reservation, mostly with a cost below what it took. It returns nil if it names no cost.
func (w *worker) settle(ctx context.Context, of *audit.Reservation, end end) *audit.Settlement {
	var cost *uint32
	s := &audit.Settlement{Began: w.Log.Now()}
	if kind := w.random.IntN(10); kind > 0 {
		s.Cost = w.random.Uint32N(of.Units + 1)
		if kind < 3 {
			s.Cost = of.Units + w.random.Uint32N(maxReserved)
		}
		cost = &s.Cost
	}
	settled, err := end(ctx, cost)
	if err == nil && cost != nil && !settled {
		err = errNotSettled
	}
	s.Ended, s.Failed = w.Log.Now(), err != nil
	call := audit.Call{Key: of.Key, Group: Patient, Began: s.Began, Ended: s.Ended, Outcome: audit.Allowed, Err: err}
	if s.Failed {
		call.Outcome = audit.Failed
	}
	w.Log.Call(call)
	if cost == nil {
		return nil
	}
	return s
}

var errNotSettled = errors.New("the cost does not count")

// reserve reserves units at any node. It returns nil if they are denied.
func (w *worker) reserve(ctx context.Context, key, run string, units uint32, ttl time.Duration) (end, error) {
	var resp *sluicev1.AcquireResponse
	req := &sluicev1.AcquireRequest{
		Key: key, Tier: w.Tier, RunId: run, TtlMs: uint32(ttl.Milliseconds()), RequestCost: &units, WithoutSlot: true, Attempt: w.random.Uint64(),
	}
	err := w.Circle.Call(ctx, w.random.IntN(len(w.Circle.Conns)), func(ctx context.Context, node sluicev1.RateLimiterServiceClient) (err error) {
		resp, err = node.Acquire(ctx, req)
		return err
	})
	if err != nil || !resp.GetGranted() {
		return nil, err
	}
	return func(ctx context.Context, cost *uint32) (settled bool, err error) {
		err = w.Circle.Call(ctx, w.random.IntN(len(w.Circle.Conns)), func(ctx context.Context, node sluicev1.RateLimiterServiceClient) error {
			resp, err := node.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: resp.GetLeaseId(), Cost: cost})
			settled = resp.GetSettled()
			return err
		})
		return settled, err
	}, nil
}

// reserveByClient does the same by the Go client.
func (w *worker) reserveByClient(ctx context.Context, key, run string, units uint32, ttl time.Duration) (end, error) {
	g, err := w.Client.Acquire(ctx, client.AcquireRequest{Key: key, Tier: w.Tier, RunID: run, TTL: ttl, RequestCost: &units, WithoutSlot: true})
	if err != nil || !g.Granted {
		return nil, err
	}
	return func(ctx context.Context, cost *uint32) (settled bool, err error) {
		if cost == nil {
			return false, g.Lease.Release(ctx)
		}
		err = g.Lease.Settle(ctx, *cost)
		if errors.Is(err, client.ErrNotSettled) {
			return false, nil
		}
		return err == nil, err
	}, nil
}

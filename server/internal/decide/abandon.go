package decide

import (
	"context"
	"time"

	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/server/metrics"
)

// abandonTime is how long a node tries to free a slot: longer than another node needs to take a partition over.
const abandonTime = 3 * time.Second

// Abandon ends the lease that a proxy's run has got, or may have got, if the
// proxy can't learn of it. It gives back the run's meters, which nobody could settle. The cost
// stays counted, because the proxy may have let the request pass. leaseID is "" if it is not known.
//
// Abandon works in the background, also after ctx has ended. If it fails, the lease expires.
func (s *Service) Abandon(ctx context.Context, requestID string, run Item, leaseID string) {
	var unused limiter.Meters
	for i := range run.Meters {
		unused = append(unused, limiter.Meter{Name: run.Meters[i].Name})
	}
	join := Item{Key: run.Key, Scope: run.Scope, Tier: run.Tier, Run: &Run{ID: run.Run.ID, TTL: limiter.MinTTL, SeeksLostLease: true}}
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTime)
		defer cancel()
		if leaseID == "" {
			joined, err := s.join(ctx, requestID, join)
			if err != nil || !joined.Lease.Granted {
				return
			}
			leaseID = joined.Lease.ID
		}
		_ = s.release(ctx, requestID, leaseID, unused)
	}()
}

func (s *Service) join(ctx context.Context, requestID string, run Item) (_ Result, err error) {
	c := s.Begin(ctx, metrics.Acquire, requestID)
	defer c.End(&err)
	c.ForProxy()
	return c.One(run)
}

func (s *Service) release(ctx context.Context, requestID, leaseID string, used limiter.Meters) (err error) {
	c := s.Begin(ctx, metrics.Release, requestID)
	defer c.End(&err)
	_, err = c.Release(leaseID, nil, used)
	return err
}

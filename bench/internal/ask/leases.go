package ask

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"time"

	"google.golang.org/grpc"

	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// The number of leases that a key can hold at once, with each limiter.
const (
	Concurrent     = 50
	ConcurrentFree = 2 // in the tier free
)

const (
	leaseTTL    = 30 * time.Second
	shortestTTL = time.Second // the minimum that a node accepts
)

func newRunID() string { return strconv.FormatUint(rand.Uint64(), 36) }

// newAcquireRequest returns a request for the lease of a new run.
func newAcquireRequest(key, tier string, ttl time.Duration) *sluicev1.AcquireRequest {
	return &sluicev1.AcquireRequest{Key: key, Tier: tier, RunId: newRunID(), TtlMs: uint32(ttl.Milliseconds())}
}

// byLease returns an Asker that acquires, renews and releases a lease of one key.
func byLease(conn *grpc.ClientConn, tier string) Asker {
	rpc := sluicev1.NewRateLimiterServiceClient(conn)
	return func(ctx context.Context, keys []string) (int, error) {
		granted, err := rpc.Acquire(ctx, newAcquireRequest(keys[0], tier, leaseTTL))
		if err != nil || !granted.GetGranted() {
			return 1, err
		}
		renewal := &sluicev1.LeaseRenewal{LeaseId: granted.GetLeaseId(), TtlMs: uint32(leaseTTL.Milliseconds())}
		renewed, err := rpc.Renew(ctx, &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{renewal}})
		if err != nil {
			return 0, err
		}
		if failure := renewed.GetResults()[0].GetError(); failure != nil {
			return 0, errors.New("a lease was not renewed: " + failure.GetMessage())
		}
		_, err = rpc.Release(ctx, &sluicev1.ReleaseRequest{LeaseId: granted.GetLeaseId()})
		return 0, err
	}
}

// byAcquire returns an Asker that only calls Acquire, so its latency is that of one call. The
// leases are left to expire after a second, so that keys stay below their limit.
func byAcquire(conn *grpc.ClientConn, tier string) Asker {
	rpc := sluicev1.NewRateLimiterServiceClient(conn)
	return func(ctx context.Context, keys []string) (int, error) {
		granted, err := rpc.Acquire(ctx, newAcquireRequest(keys[0], tier, shortestTTL))
		if err != nil || !granted.GetGranted() {
			return 1, err
		}
		return 0, nil
	}
}

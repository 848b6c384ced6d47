package ask

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strconv"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// byCall returns an Asker that asks for one key by Check, and for several by CheckBatch.
func byCall(conn *grpc.ClientConn, tier string) Asker {
	one, several := check(tier).over(conn), checkBatch(tier).over(conn)
	return func(ctx context.Context, keys []string) (int, error) {
		if len(keys) == 1 {
			return one(ctx, keys)
		}
		return several(ctx, keys)
	}
}

// byClient returns an Asker that does the same by the Go client.
func byClient(c *client.Client, tier string) Asker {
	var batch []client.CheckRequest
	return func(ctx context.Context, keys []string) (denied int, err error) {
		if len(keys) == 1 {
			d, err := c.Check(ctx, client.CheckRequest{Key: keys[0], Tier: tier})
			if err != nil || d.Allowed {
				return 0, err
			}
			return 1, nil
		}
		batch = batch[:0]
		for _, key := range keys {
			batch = append(batch, client.CheckRequest{Key: key, Tier: tier})
		}
		results, err := c.CheckBatch(ctx, batch)
		for i := range results {
			err = cmp.Or(err, results[i].Err)
			if !results[i].Decision.Allowed {
				denied++
			}
		}
		return denied, err
	}
}

// byRedisRate returns an Asker for one key, by go-redis' redis_rate.
func byRedisRate(pool *redis.Client) Asker {
	limiter := redis_rate.NewLimiter(pool)
	return func(ctx context.Context, keys []string) (int, error) {
		result, err := limiter.Allow(ctx, keys[0], redis_rate.PerMinute(Limit))
		if err != nil {
			return 0, err
		}
		return 1 - result.Allowed, nil
	}
}

// byLease returns an Asker that takes, renews and releases a lease of one key.
func byLease(conn *grpc.ClientConn, tier string) Asker {
	const ttl = 30_000 // ms
	rpc := sluicev1.NewRateLimiterServiceClient(conn)
	return func(ctx context.Context, keys []string) (int, error) {
		granted, err := rpc.Acquire(ctx, &sluicev1.AcquireRequest{Key: keys[0], Tier: tier, RunId: strconv.FormatUint(rand.Uint64(), 36), TtlMs: ttl})
		if err != nil || !granted.GetGranted() {
			return 1, err
		}
		renewed, err := rpc.Renew(ctx, &sluicev1.RenewRequest{Leases: []*sluicev1.LeaseRenewal{{LeaseId: granted.GetLeaseId(), TtlMs: ttl}}})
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

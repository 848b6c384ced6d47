package ask

import (
	"context"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"
	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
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

// byClient returns an Asker that checks one key with the Go client. That has no batches, so several
// keys go straight to their leaders in the ring, which is read only then.
func byClient(c *client.Client, sharedRing func() (*ring, error), tier string) Asker {
	var several Asker
	return func(ctx context.Context, keys []string) (int, error) {
		if len(keys) == 1 {
			d, err := c.Check(ctx, client.CheckRequest{Key: keys[0], Tier: tier})
			if err != nil || d.Allowed {
				return 0, err
			}
			return 1, nil
		}
		if several == nil {
			r, err := sharedRing()
			if err != nil {
				return 0, err
			}
			several = r.asker(tier)
		}
		return several(ctx, keys)
	}
}

// byClientRun returns an Asker that acquires a lease with the Go client, and releases it at once.
func byClientRun(c *client.Client, tier string) Asker {
	return func(ctx context.Context, keys []string) (int, error) {
		grant, err := c.Acquire(ctx, client.AcquireRequest{Key: keys[0], Tier: tier, TTL: leaseTTL})
		if err != nil || !grant.Granted {
			return 1, err
		}
		return 0, grant.Lease.Release(ctx)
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

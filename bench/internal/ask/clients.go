package ask

import (
	"cmp"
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

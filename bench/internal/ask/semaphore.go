package ask

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

// A Semaphore limits the concurrent runs of each key in Redis. A key is a sorted set of run IDs,
// scored by their expiry times on Redis's clock. The set expires with its last lease.
//
// Unlike a node's Acquire, its calls don't wait for the replica.
type Semaphore struct {
	Redis *redis.Client
	Limit int           // runs for each key
	TTL   time.Duration // of a lease, in whole milliseconds
}

// scriptPrelude names the arguments that both scripts take, and reads the time in milliseconds.
const scriptPrelude = `
local key, run, ttl = KEYS[1], ARGV[1], ARGV[2]
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
`

var acquireScript = redis.NewScript(scriptPrelude + `
redis.call('ZREMRANGEBYSCORE', key, '-inf', now)
if redis.call('ZCARD', key) >= tonumber(ARGV[3]) then
	return 0
end
redis.call('ZADD', key, now + ttl, run)
redis.call('PEXPIRE', key, ttl)
return 1
`)

var renewScript = redis.NewScript(scriptPrelude + `
local expires = redis.call('ZSCORE', key, run)
if not expires or tonumber(expires) <= now then
	return 0
end
redis.call('ZADD', key, now + ttl, run)
redis.call('PEXPIRE', key, ttl)
return 1
`)

// Acquire gives the run a lease, and reports false if the key is at its limit.
func (s Semaphore) Acquire(ctx context.Context, key, run string) (bool, error) {
	return acquireScript.Run(ctx, s.Redis, []string{key}, run, s.TTL.Milliseconds(), s.Limit).Bool()
}

// Renew extends the run's lease, and reports false if the lease has expired or was released.
func (s Semaphore) Renew(ctx context.Context, key, run string) (bool, error) {
	return renewScript.Run(ctx, s.Redis, []string{key}, run, s.TTL.Milliseconds()).Bool()
}

// Release ends the run's lease. It is a single command, so it needs no script.
func (s Semaphore) Release(ctx context.Context, key, run string) error {
	return s.Redis.ZRem(ctx, key, run).Err()
}

// bySemaphore returns an Asker that acquires and releases a lease of a Semaphore. With renew, it
// also renews the lease in between, as byLease does.
func bySemaphore(pool *redis.Client, tier string, renew bool) Asker {
	s := Semaphore{Redis: pool, Limit: Concurrent, TTL: leaseTTL}
	if tier == "free" {
		s.Limit = ConcurrentFree
	}
	return func(ctx context.Context, keys []string) (int, error) {
		key, run := keys[0], newRunID()
		if granted, err := s.Acquire(ctx, key, run); err != nil || !granted {
			return 1, err
		}
		if !renew {
			return 0, s.Release(ctx, key, run)
		}
		renewed, err := s.Renew(ctx, key, run)
		if err != nil {
			return 0, err
		}
		if !renewed {
			return 0, errors.New("a lease was not renewed")
		}
		return 0, s.Release(ctx, key, run)
	}
}

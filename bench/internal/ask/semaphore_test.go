package ask_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/overten/sluice/bench/internal/ask"
	"github.com/overten/sluice/bench/internal/target"
)

// startSemaphore returns a semaphore on a new Redis. It skips the test if Redis isn't installed.
func startSemaphore(t *testing.T, limit int) ask.Semaphore {
	server, err := target.Start(t.Context(), target.Config{Kind: "redis", Nodes: 1, Dir: t.TempDir()})
	if errors.Is(err, target.ErrNoProgram) {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	pool := redis.NewClient(&redis.Options{Addr: server.Addrs[0], Protocol: 2})
	t.Cleanup(func() {
		if err := errors.Join(pool.Close(), server.Close()); err != nil {
			t.Error(err)
		}
	})
	return ask.Semaphore{Redis: pool, Limit: limit, TTL: time.Hour}
}

// expect returns a function that checks the result of Acquire or Renew.
func expect(t *testing.T, want bool) func(bool, error) {
	return func(got bool, err error) {
		t.Helper()
		if err != nil || got != want {
			t.Fatalf("got %v (%v), want %v", got, err, want)
		}
	}
}

func TestSemaphoreLimitsEachKey(t *testing.T) {
	s, ctx := startSemaphore(t, 2), t.Context()
	granted, denied := expect(t, true), expect(t, false)
	granted(s.Acquire(ctx, "key", "a"))
	granted(s.Acquire(ctx, "key", "b"))
	denied(s.Acquire(ctx, "key", "c"))
	granted(s.Acquire(ctx, "other key", "c"))
	granted(s.Renew(ctx, "key", "a"))
	denied(s.Renew(ctx, "key", "c"))

	if err := s.Release(ctx, "key", "a"); err != nil {
		t.Fatal(err)
	}
	denied(s.Renew(ctx, "key", "a"))
	granted(s.Acquire(ctx, "key", "c"))
	denied(s.Acquire(ctx, "key", "d"))
}

func TestSemaphoreFreesExpiredLeases(t *testing.T) {
	s, ctx := startSemaphore(t, 2), t.Context()
	granted, denied := expect(t, true), expect(t, false)
	brief := s
	brief.TTL = 100 * time.Millisecond
	granted(brief.Acquire(ctx, "key", "expires"))
	granted(s.Acquire(ctx, "key", "stays")) // keeps the set alive, so the scripts must notice the expiry
	time.Sleep(2 * brief.TTL)

	denied(s.Renew(ctx, "key", "expires"))
	granted(s.Acquire(ctx, "key", "next"))
	denied(s.Acquire(ctx, "key", "too many"))
}

func TestSemaphoreAskerUsesTheLimitOfItsTier(t *testing.T) {
	s, ctx := startSemaphore(t, ask.Concurrent), t.Context()
	way, err := ask.Connect(ask.Config{Via: "semaphore", Addrs: []string{s.Redis.Options().Addr}, Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	for run := range ask.ConcurrentFree {
		expect(t, true)(s.Acquire(ctx, "key", string(rune('a'+run))))
	}
	for tier, want := range map[string]int{"free": 1, "enterprise": 0} {
		if denied, err := way(ctx, 0, tier)(ctx, []string{"key"}); err != nil || denied != want {
			t.Errorf("%s: %d denied (%v), want %d", tier, denied, err, want)
		}
	}
	if held, err := s.Redis.ZCard(ctx, "key").Result(); err != nil || held != ask.ConcurrentFree {
		t.Errorf("the key has %d leases (%v), want %d", held, err, ask.ConcurrentFree)
	}
}

func TestRedisRunReleasesWithoutRenewing(t *testing.T) {
	s, ctx := startSemaphore(t, ask.Concurrent), t.Context()
	way, err := ask.Connect(ask.Config{Via: "redis_run", Addrs: []string{s.Redis.Options().Addr}, Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	for run := range ask.ConcurrentFree + 1 {
		if denied, err := way(ctx, 0, "free")(ctx, []string{"key"}); err != nil || denied != 0 {
			t.Fatalf("run %d: %d denied (%v), want a free slot", run, denied, err)
		}
	}
	// Only a renewal calls ZSCORE.
	if commands, err := s.Redis.Info(ctx, "commandstats").Result(); err != nil || strings.Contains(commands, "zscore") {
		t.Errorf("want no renewal, got the commands %s (%v)", commands, err)
	}
}

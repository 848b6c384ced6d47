package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

// Callers ask, cancel, panic, forget to release and close each other's client, while the limiter fails, is slow and
// ends leases. Nothing panics, no goroutine is left, and no slot stays taken for longer than the time to live of its
// lease.
func TestEverythingAtRandom(t *testing.T) {
	shorttest.Skip(t)
	const callers, steps, seed = 8, 125, 1
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Units, limiter.Slots = 1_000_000, 20
		r := &randomRun{t: t, limiter: limiter}
		r.replace(nil)
		for round := range uint64(2 * racetest.Few(5)) {
			var all sync.WaitGroup
			for i := range uint64(callers) {
				all.Go(func() {
					one := &randomCaller{randomRun: r, rand: rand.New(rand.NewPCG(seed, round*callers+i))}
					for range steps {
						one.step()
					}
					for _, l := range one.leases {
						_ = l.Release(t.Context())
					}
				})
			}
			all.Wait()
			for _, method := range randomMethods {
				limiter.Before(method, nil)
				limiter.After(method, nil)
			}
			pass(longestTTL + 10*time.Second) // the client lives, and would renew what it has forgotten
			if held := limiter.Held(); len(held) != 0 {
				t.Errorf("after round %d: held %v", round, held)
			}
		}
		if err := r.client.Load().Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}) // which waits for all goroutines
}

const longestTTL = 5 * time.Second

var randomMethods = []string{"Check", "CheckAll", "Acquire", "Renew", "Release", "CheckStream"}

// A randomRun is shared by its callers.
type randomRun struct {
	t       *testing.T
	limiter *fakelimiter.Limiter
	client  atomic.Pointer[client.Client]
}

// replace makes a new client, and has end close the old one, which others may still use.
func (r *randomRun) replace(end func(*client.Client)) {
	c, err := client.New(fakelimiter.Target, client.WithDialOptions(r.limiter.DialOption()),
		client.WithLogger(slog.New(slog.DiscardHandler)), client.WithObserver(client.Observer{Decided: func(context.Context, client.Observation) {}}))
	if err != nil {
		r.t.Error(err)
		return
	}
	if old := r.client.Swap(c); old != nil {
		end(old)
	}
}

type randomCaller struct {
	*randomRun
	rand   *rand.Rand
	leases []*client.Lease
}

var errAtWork = errors.New("panicked at work")

func (r *randomCaller) step() {
	ctx, cancel := context.WithCancel(r.t.Context())
	defer cancel()
	if r.rand.IntN(4) == 0 {
		time.AfterFunc(r.upTo(60*time.Millisecond), cancel)
	}
	c := r.client.Load()
	run := client.RunRequest{Key: "k", ID: fmt.Sprint("run ", r.rand.IntN(1000)), TTL: time.Second + r.upTo(longestTTL-time.Second)}
	switch n := r.rand.IntN(100); {
	case n < 30:
		_, _ = c.Check(ctx, client.CheckRequest{Key: "k"})
	case n < 35:
		_, _ = c.CheckAll(ctx, client.CheckRequest{Key: "a"}, client.CheckRequest{Key: "b"})
	case n < 50:
		if g, err := c.Start(ctx, run); err == nil && g.Granted {
			r.leases = append(r.leases, g.Lease)
		}
	case n < 65:
		r.work(ctx, c, run)
	case n < 70:
		r.leases = append(r.leases, c.Attach(fmt.Sprint("lease-", n), run.TTL))
	case n < 90:
		r.useLease(ctx)
	case n < 99:
		r.disturb()
	case r.rand.IntN(4) > 0: // the client lives for some hundred steps
	case r.rand.IntN(2) == 0:
		r.replace(func(c *client.Client) { _ = c.Close() })
	default:
		r.replace(func(c *client.Client) { _ = c.Shutdown(ctx) })
	}
}

func (r *randomCaller) upTo(d time.Duration) time.Duration {
	return time.Duration(r.rand.Int64N(int64(d)))
}

// work does a run that returns, panics, or lasts until its context ends.
func (r *randomCaller) work(ctx context.Context, c *client.Client, run client.RunRequest) {
	takes, panics := r.upTo(500*time.Millisecond), r.rand.IntN(4) == 0
	defer func() {
		if p := recover(); p != nil && p != errAtWork {
			panic(p)
		}
	}()
	_, _ = c.Run(ctx, run, func(ctx context.Context) error {
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		if panics {
			panic(errAtWork)
		}
		return ctx.Err()
	})
}

// useLease does something with one of the caller's leases.
func (r *randomCaller) useLease(ctx context.Context) {
	if len(r.leases) == 0 {
		return
	}
	i := r.rand.IntN(len(r.leases))
	switch l := r.leases[i]; r.rand.IntN(5) {
	case 0:
		r.leases = append(r.leases, l.Share())
	case 1:
		_ = l.Detach(ctx)
	case 2:
		r.limiter.End(l.ID())
	default:
		_ = l.Release(ctx)
		r.leases = append(r.leases[:i], r.leases[i+1:]...)
	}
}

// disturb makes calls of one method fail, take longer or work again.
func (r *randomCaller) disturb() {
	set := r.limiter.Before
	if r.rand.IntN(2) == 0 {
		set = r.limiter.After
	}
	slow := r.upTo(100 * time.Millisecond)
	hooks := []fakelimiter.Hook{
		nil, nil, nil, fakelimiter.Lose, fakelimiter.Fail(codes.Unavailable), fakelimiter.Fail(codes.Unauthenticated),
		during(func() { time.Sleep(slow) }),
	}
	set(randomMethods[r.rand.IntN(len(randomMethods))], hooks[r.rand.IntN(len(hooks))])
}

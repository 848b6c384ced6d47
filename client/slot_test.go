package client_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

// A slot with several holders is freed, or left to a worker, when the last of them has let go, in any order. The first
// lease is acquired, and the others are attached by the same client.
func TestSlotIsHeldUntilEachHolderHasLetGo(t *testing.T) {
	const release, detach = "release", "detach"
	for _, tt := range []struct {
		does []string // what the holders do, by their order in acts
		acts []int    // who acts next
		held bool     // whether the run has its slot in the end
	}{
		{[]string{release, release}, []int{0, 1}, false},
		{[]string{release, release}, []int{1, 0}, false},
		{[]string{detach, release}, []int{0, 1}, false},
		{[]string{detach, release}, []int{1, 0}, false}, // the worker was done before the handler
		{[]string{release, detach}, []int{0, 1}, true},
		{[]string{detach, detach}, []int{0, 1}, true},
		{[]string{detach, release, release}, []int{1, 0, 2}, false},
		{[]string{release, release, release}, []int{2, 1, 0}, false},
	} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := newClient(t, limiter)
			leases := []*client.Lease{acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})}
			for len(leases) < len(tt.does) {
				leases = append(leases, c.Attach(leases[0].ID(), 0))
			}
			for n, i := range tt.acts {
				pass(time.Minute) // only renewals keep the slot as long
				if len(limiter.Held()) != 1 {
					t.Fatalf("%v: the slot is free before holder %d, the last but %d, has let go", tt, i, len(tt.acts)-1-n)
				}
				for range 2 { // to let go twice is to let go once
					letGo := leases[i].Release
					if tt.does[i] == detach {
						letGo = leases[i].Detach
					}
					if err := letGo(t.Context()); err != nil {
						t.Errorf("%v: holder %d: %v", tt, i, err)
					}
				}
			}
			if got := len(limiter.Held()) == 1; got != tt.held {
				t.Errorf("%v: held in the end: %v, want %v", tt, got, tt.held)
			}
			for i, l := range leases {
				if isLost(l) {
					t.Errorf("%v: holder %d lost its lease: %v", tt, i, l.Err())
				}
			}
		})
	}
}

// A caller that repeats Acquire gets the same lease, and must release it once.
func TestAcquiredTwiceReleasedOnce(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		first := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		worker := first.Share()
		if again := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"}); again != first {
			t.Error("one run, two leases")
		}
		for _, l := range []*client.Lease{worker, first} {
			if held := limiter.Held(); len(held) != 1 {
				t.Errorf("held %v", held)
			}
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		if held := limiter.Held(); len(held) != 0 {
			t.Errorf("held when both have released: %v", held)
		}
	})
}

// When a slot is lost each holder's lease is lost, but not the leases that were released before.
func TestAllHoldersLearnOfALoss(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		first := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		second, gone := first.Share(), first.Share()
		if err := gone.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		limiter.End(first.ID())
		pass(10 * time.Second)
		if !isLost(first) || !isLost(second) || first.Err() == nil || second.Err() == nil {
			t.Errorf("lost: %v and %v", first.Err(), second.Err())
		}
		if isLost(gone) || gone.Err() != nil {
			t.Errorf("a holder that had released is notified of the loss: %v", gone.Err())
		}
		if second.RunID() != "r" {
			t.Errorf("the shared lease is of run %q", second.RunID())
		}
	})
}

// The longest time to live of all holders counts.
func TestHoldersWithTheirOwnTTL(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		l := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r", TTL: 30 * time.Second})
		worker := c.Attach(l.ID(), 5*time.Minute)
		pass(time.Millisecond)
		if left := time.Until(limiter.Expires(l.ID())); left < 4*time.Minute {
			t.Errorf("the slot lives for %v, want the worker's 5 minutes", left)
		}
		if err := worker.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		pass(10 * time.Minute)
		if left := time.Until(limiter.Expires(l.ID())); left <= 0 || left > 30*time.Second {
			t.Errorf("the slot lives for %v, want at most 30 s", left)
		}
	})
}

// A run that passed without a decision has no lease id. Its worker can attach that all the same.
func TestAttachOfNoLease(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		if l := c.Attach("", 0); l != nil || l.Share() != nil || l.Release(t.Context()) != nil {
			t.Errorf("Attach of the empty id is %v", l)
		}
		pass(time.Minute)
		if n := len(limiter.Calls("Renew")); n != 0 {
			t.Errorf("%d renewals", n)
		}
	})
}

// An invalid lease id must not keep the leases that are renewed along with it from being renewed.
func TestAttachOfABadIDHarmsNoOther(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		good := acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})
		for id, ttl := range map[string]time.Duration{"\xff": 0, strings.Repeat("x", 129): 0, "negative": -time.Second} {
			if bad := c.Attach(id, ttl); !isLost(bad) || bad.Err() == nil || errors.Is(bad.Err(), client.ErrUndecided) {
				t.Errorf("%q for %v: lost %v, %v", id, ttl, isLost(bad), bad.Err())
			}
		}
		pass(time.Minute)
		if isLost(good) {
			t.Errorf("lost: %v", good.Err())
		}
	})
}

// Whatever the holders do, in any order: while one of them holds the slot it stays taken and is not lost, and in the
// end it is free.
func TestHoldersAtRandom(t *testing.T) {
	for seed := range uint64(60) {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			random := rand.New(rand.NewPCG(seed, 0))
			c := newClient(t, limiter)
			holds := []*client.Lease{acquire(t, c, client.AcquireRequest{Key: "k", RunID: "r"})}
			id := holds[0].ID()
			for len(holds) > 0 {
				if len(limiter.Held()) != 1 {
					t.Fatalf("seed %d: %d hold the slot, and it is free", seed, len(holds))
				}
				i := random.IntN(len(holds))
				switch random.IntN(6) {
				case 0:
					holds = append(holds, holds[i].Share())
				case 1:
					holds = append(holds, c.Attach(id, time.Duration(1+random.IntN(60))*time.Second))
				case 2:
					pass(time.Duration(random.IntN(60)) * time.Second)
				default:
					letGo := []func(context.Context) error{holds[i].Release, holds[i].Detach}[random.IntN(2)]
					if err := letGo(t.Context()); err != nil || isLost(holds[i]) {
						t.Fatalf("seed %d: %v, %v", seed, err, holds[i].Err())
					}
					holds = append(holds[:i], holds[i+1:]...)
				}
			}
			if len(limiter.Held()) == 1 {
				l := c.Attach(id, 0) // as the worker does to whom it was handed
				pass(time.Minute)
				if err := l.Release(t.Context()); err != nil || isLost(l) {
					t.Errorf("seed %d: %v, %v", seed, err, l.Err())
				}
			}
			if held := limiter.Held(); len(held) != 0 {
				t.Errorf("seed %d: held in the end: %v", seed, held)
			}
		})
	}
}

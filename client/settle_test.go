package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

const settleKey = "sk_live_secret"

// unsettledLines collects the log lines about failed settlements.
type unsettledLines struct {
	mu    sync.Mutex
	lines []string
}

func (u *unsettledLines) Write(line []byte) (int, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if strings.Contains(string(line), "not be settled") {
		u.lines = append(u.lines, string(line))
	}
	return len(line), nil
}

// expect checks how many leases each line reports.
func (u *unsettledLines) expect(t *testing.T, counts ...int) {
	t.Helper()
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.lines) != len(counts) {
		t.Fatalf("the log has %q, want lines for %v leases", u.lines, counts)
	}
	for i, line := range u.lines {
		if !strings.Contains(line, fmt.Sprintf("leases=%d ", counts[i])) || strings.Contains(line, settleKey) {
			t.Errorf("the log has %q, want %d leases and no key", line, counts[i])
		}
	}
}

type settleRig struct {
	*fakelimiter.Limiter
	t      *testing.T
	client *client.Client
	log    unsettledLines
}

func settleBubble(t *testing.T, f func(t *testing.T, r *settleRig)) {
	t.Helper()
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		r := &settleRig{Limiter: limiter, t: t}
		r.client = newClient(t, limiter, client.WithLogger(slog.New(slog.NewTextHandler(&r.log, nil))))
		f(t, r)
	})
}

func reservation(key string) client.AcquireRequest {
	return client.AcquireRequest{Key: key, WithoutSlot: true, Meters: client.Meter("tokens", 32_000)}
}

func (r *settleRig) reserve(n int) (leases []*client.Lease) {
	for range n {
		leases = append(leases, acquire(r.t, r.client, reservation(settleKey)))
	}
	return leases
}

// settleInOutage makes releases fail, and settles 130 tokens for each lease.
func (r *settleRig) settleInOutage(leases ...*client.Lease) {
	r.Before("Release", fakelimiter.Fail(codes.Unavailable))
	begun := time.Now()
	var callers sync.WaitGroup
	for _, l := range leases {
		callers.Go(func() {
			if err := l.SettleMeters(r.t.Context(), nil, client.Meter("tokens", 130)); !errors.Is(err, client.ErrUndecided) {
				r.t.Errorf("SettleMeters = %v, want ErrUndecided", err)
			}
		})
	}
	callers.Wait()
	if took := time.Since(begun); took != client.DefaultTimeout {
		r.t.Errorf("callers waited for %v, want the timeout", took)
	}
}

// expectAfterOutage ends the outage, and checks the tokens of a key half a second later.
func (r *settleRig) expectAfterOutage(key string, tokens uint32) {
	r.t.Helper()
	r.Before("Release", nil)
	pass(500 * time.Millisecond)
	if used := r.MeterUsed(key, "tokens"); used != tokens {
		r.t.Errorf("%d tokens count, want %d", used, tokens)
	}
}

func TestSettlementSucceedsJustBeforeTheLeaseEnds(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		g, err := r.client.AcquireAll(t.Context(), reservation(settleKey), reservation("organization"))
		if err != nil {
			t.Fatal(err)
		}
		plain := acquire(t, r.client, client.AcquireRequest{Key: "k"})
		r.Before("Release", fakelimiter.Lose)
		g.SettleMeters(t.Context(), nil, client.Meter("tokens", 130))
		plain.Release(t.Context())
		pass(client.DefaultTTL - 2*time.Second)
		r.Before("Release", nil)
		pass(time.Second)
		if key, org := r.MeterUsed(settleKey, "tokens"), r.MeterUsed("organization", "tokens"); key != 130 || org != 130 {
			t.Errorf("%d and %d tokens count, want 130", key, org)
		}
		if held := r.Held(); len(held) != 0 {
			t.Errorf("%v still have a lease", held)
		}
		r.log.expect(t)
	})
}

func TestSettlementIsRetriedWhileNodesMayExtendTheLease(t *testing.T) {
	shorttest.Skip(t)
	settleBubble(t, func(t *testing.T, r *settleRig) {
		leases := r.reserve(3)
		r.settleInOutage(leases[0])
		pass(time.Second)
		r.settleInOutage(leases[1:]...)
		pass(client.DefaultTTL + 10*time.Minute - 2*time.Second)
		r.log.expect(t)
		pass(15 * time.Second)
		r.log.expect(t, 1, 2)
		calls := len(r.Calls("Release"))
		pass(time.Minute)
		if more := len(r.Calls("Release")) - calls; more != 0 {
			t.Errorf("%d tries after the leases must have expired", more)
		}
	})
}

func TestCallerWithALongTimeoutWaitsForThreeSeconds(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		lease := r.reserve(1)[0]
		r.Before("Release", fakelimiter.Fail(codes.Unavailable))
		begun := time.Now()
		err := lease.SettleMeters(client.WithCallTimeout(t.Context(), 10*time.Second), nil, client.Meter("tokens", 130))
		if took := time.Since(begun); took != 3*time.Second || !errors.Is(err, client.ErrUndecided) {
			t.Errorf("%v after %v, want ErrUndecided after 3s", err, took)
		}
		r.expectAfterOutage(settleKey, 130)
	})
}

func TestRejectedRetryIsLogged(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		r.settleInOutage(r.reserve(1)...)
		r.Before("Release", fakelimiter.Fail(codes.PermissionDenied))
		pass(time.Second)
		r.log.expect(t, 1)
		r.expectAfterOutage(settleKey, 32_000)
	})
}

func TestLeaseThatOnlyTheClientLostIsSettled(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		lease, plain := r.reserve(1)[0], acquire(t, r.client, client.AcquireRequest{Key: "k", RunID: "joined elsewhere"})
		r.After("Renew", fakelimiter.Fail(codes.Unavailable)) // the node has the leases for longer than the client knows
		pass(client.DefaultTTL + time.Second)
		if !isLost(lease) || !isLost(plain) {
			t.Fatal("the leases are not lost")
		}
		plain.Release(t.Context())
		r.settleInOutage(lease)
		r.expectAfterOutage(settleKey, 130)
		if len(r.HeldBy("k")) != 1 {
			t.Error("a lost lease with nothing to settle was released")
		}
	})
}

func TestRetrySparesARunThatWasAcquiredAgain(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		run := client.AcquireRequest{Key: "k", RunID: "nightly"}
		r.Before("Release", fakelimiter.Fail(codes.Unavailable))
		acquire(t, r.client, run).Release(t.Context())
		pass(5 * time.Second)
		acquire(t, r.client, run)
		r.Before("Release", nil)
		pass(time.Second)
		if len(r.Held()) != 1 {
			t.Error("the earlier release has freed the slot")
		}
	})
}

func TestManyPendingSettlementsTakeTurns(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		const pending = 300
		leases := r.reserve(pending + 1)
		r.settleInOutage(leases[:pending]...)
		pass(5 * time.Second)
		calls := len(r.Calls("Release"))
		pass(5 * time.Second)
		if rate := (len(r.Calls("Release")) - calls) / 5; rate == 0 || rate >= 100 {
			t.Errorf("%d retries a second, want 1 to 99", rate)
		}

		r.settleInOutage(leases[pending])
		calls = len(r.Calls("Release"))
		pass(600 * time.Millisecond)
		if !strings.Contains(fmt.Sprint(r.Calls("Release")[calls:]), leases[pending].ID()) {
			t.Error("a new release waits behind the old ones")
		}
		r.expectAfterOutage(settleKey, 130*(pending+1))
	})
}

func TestShutdownSettlesUntilItsDeadline(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		r.settleInOutage(r.reserve(1)...)
		time.AfterFunc(15*time.Second, func() { r.Before("Release", nil) })
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		if err := r.client.Shutdown(ctx); err != nil || ctx.Err() != nil || r.MeterUsed(settleKey, "tokens") != 130 {
			t.Errorf("Shutdown = %v, its context: %v; %d tokens count, want 130", err, ctx.Err(), r.MeterUsed(settleKey, "tokens"))
		}
	})
}

func TestClosingReportsWhatStaysUnsettled(t *testing.T) {
	for name, tt := range map[string]struct {
		end  func(*client.Client) error
		want string
	}{
		"Close":    {(*client.Client).Close, "<nil>"},
		"Shutdown": {func(c *client.Client) error { return c.Shutdown(context.Background()) }, "40 leases not released"},
	} {
		t.Run(name, func(t *testing.T) {
			settleBubble(t, func(t *testing.T, r *settleRig) {
				r.settleInOutage(r.reserve(1)...)
				pass(2 * client.DefaultTTL)
				r.settleInOutage(r.reserve(39)...)
				begun := time.Now()
				err := tt.end(r.client)
				if took := time.Since(begun); took != 3*time.Second || !strings.Contains(fmt.Sprint(err), tt.want) {
					t.Errorf("%v after %v, want %s after 3s", err, took, tt.want)
				}
				r.log.expect(t, 40)
			})
		})
	}
}

func TestLostReservationIsSoughtAfterItsTimeToLive(t *testing.T) {
	settleBubble(t, func(t *testing.T, r *settleRig) {
		r.After("Acquire", fakelimiter.Lose)
		r.client.Acquire(t.Context(), reservation(settleKey))
		r.After("Acquire", nil)
		r.Before("Acquire", fakelimiter.Fail(codes.Unavailable))
		pass(2 * client.DefaultTTL)
		r.Before("Acquire", nil)
		pass(3 * time.Second)
		if releases := len(r.Calls("Release")); releases != 1 {
			t.Errorf("%d releases, want 1", releases)
		}
	})
}

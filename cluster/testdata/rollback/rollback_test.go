// Package rollback tests that the released version reads today's data directory. It needs the packages
// that cluster/sim/testdata/base/prepare writes, so only make compatible runs it.
package rollback

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	oldcluster "github.com/overten/sluice/bin/testdata/base/cluster"
	oldlimiter "github.com/overten/sluice/bin/testdata/base/limiter"
	"github.com/overten/sluice/cluster"
	"github.com/overten/sluice/cluster/gossip/gossiptest"
	"github.com/overten/sluice/cluster/ownership"
	"github.com/overten/sluice/internal/testkit/testwait"
	"github.com/overten/sluice/limiter"
)

const origin = 5000 * time.Hour // of the monotonic clocks

var (
	january = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	secret  = []byte("the secret of the cluster")
	monthly = limiter.Key{ID: limiter.IdentityOf(1, 2)}
	hourly  = limiter.Key{ID: limiter.IdentityOf(3, 4)}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// runToday runs a node of today's version on dir, at the given time after the start of January.
func runToday(t *testing.T, dir string, at time.Duration, use func(*limiter.Table, limiter.Instant)) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // memberlist leaves running probes to their timeouts
		start := time.Now()
		n := must(cluster.Start(cluster.Config{
			Name: "a", Partitions: 1, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Secret: secret, MaxKeys: 100, DataDir: dir,
			BootstrapAfter: time.Millisecond, Log: slog.New(slog.DiscardHandler), Network: new(gossiptest.Network),
			Rules: cluster.Rules{Tier: func(string) *limiter.Tier { return nil }, Horizon: 31 * 24 * time.Hour, LargestLimit: 1000},
			Clock: func() limiter.Instant { return limiter.Instant(origin + time.Since(start)) },
			Wall:  func() time.Time { return january.Add(at + time.Since(start)) },
		}))
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
		defer cancel()
		if err := n.AwaitSettled(ctx); err != nil {
			t.Error(err)
		}
		time.Sleep(ownership.TickInterval + 1) // the files name the members from the next tick on
		use(n.Table(), n.Clock())
		if err := n.Close(ctx); err != nil {
			t.Error(err)
		}
	})
}

// runReleased is runToday for the released version, which needs real sockets and the real clock.
func runReleased(t *testing.T, dir string, at time.Duration, use func(*oldlimiter.Table, oldlimiter.Instant)) {
	start := time.Now()
	n := must(oldcluster.Start(oldcluster.Config{
		Name: "a", Partitions: 1, Peer: "127.0.0.1:0", Gossip: "127.0.0.1:0", Secrets: must(oldlimiter.NewSecrets(secret)).Fingerprint(), MaxKeys: 100, DataDir: dir,
		BootstrapAfter: time.Millisecond, Log: slog.New(slog.DiscardHandler),
		Rules: oldcluster.Rules{Tier: func(string) *oldlimiter.Tier { return nil }, Horizon: 31 * 24 * time.Hour, LargestLimit: 1000},
		Clock: func() oldlimiter.Instant { return oldlimiter.Instant(origin + time.Since(start)) },
		Wall:  func() time.Time { return january.Add(at + time.Since(start)) },
	}))
	ctx, cancel := context.WithTimeout(t.Context(), testwait.Deadline)
	defer cancel()
	if err := n.AwaitSettled(ctx); err != nil {
		t.Error(err)
	}
	if damage := n.Disk().Damage; damage != "" {
		t.Errorf("the released version can't read the files: %s", damage)
	}
	use(n.Table(), n.Clock())
	if err := n.Close(ctx); err != nil {
		t.Error(err)
	}
}

// The month's hits span more than the 30 days of the longest sliding window, and a reservation that
// names its periods is still live. The released version must continue the quotas exactly.
func TestTheReleaseReadsFilesWithCalendarWindows(t *testing.T) {
	const day, last = 24 * time.Hour, 30*24*time.Hour + 22*time.Hour
	dir, hour := t.TempDir(), limiter.Window{Limit: 100, Per: time.Hour}
	sliding := must(limiter.NewTier(limiter.TierSpec{Name: "free", Windows: []limiter.Window{hour}}))
	plan := must(limiter.NewTier(limiter.TierSpec{Name: "plan", Windows: []limiter.Window{
		hour, {Limit: 500, Per: limiter.CalendarDay}, {Limit: 1000, Per: limiter.CalendarMonth},
	}}))
	for _, at := range []time.Duration{time.Hour, 15 * day} {
		runToday(t, dir, at, func(table *limiter.Table, now limiter.Instant) { table.Check(monthly, plan, 10, now) })
	}
	var grant limiter.Grant
	runToday(t, dir, last, func(table *limiter.Table, now limiter.Instant) {
		table.Check(hourly, sliding, 7, now)
		table.Check(monthly, plan, 10, now)
		grant, _ = table.Acquire(&limiter.Acquisition{
			Key: monthly, Tier: plan, Run: limiter.RunHashOf(5, 6), RunID: "run", Nonce: 7, TTL: 10 * time.Minute, Cost: new(limiter.Cost(20)), NoSlot: true,
		}, now)
		if _, windows := table.Explain(monthly, plan, 0, now); !grant.Granted || len(windows) != 3 || windows[2].Used != 50 {
			t.Errorf("before the rollback, the grant is %+v and the windows are %+v", grant, windows)
		}
	})

	runReleased(t, dir, last+time.Minute, func(table *oldlimiter.Table, now oldlimiter.Instant) {
		tier := must(oldlimiter.NewTier(oldlimiter.TierSpec{Name: "plan", Windows: []oldlimiter.Window{{Limit: 100, Per: time.Hour}}}))
		keyOf := func(k limiter.Key) oldlimiter.Key { return oldlimiter.Key{ID: oldlimiter.IdentityOf(k.ID.Words())} }
		wantLeft := func(what string, k limiter.Key, want uint32) {
			if d := table.Check(keyOf(k), tier, 0, now); d.Remaining != want || d.Exactness != oldlimiter.Exact {
				t.Errorf("%s: %+v, want exactly %d remaining", what, d, want)
			}
		}
		wantLeft("the key without calendar windows", hourly, 93)
		wantLeft("the key that has them", monthly, 70)
		ref := oldlimiter.LeaseRef{Key: keyOf(monthly), Run: oldlimiter.RunHashOf(5, 6), Nonce: grant.Nonce, NoSlot: true}
		if released, settled, err := table.SettleMeters(ref, new(oldlimiter.Cost(5)), nil, now); !released || !settled || err != nil {
			t.Errorf("the reservation: released %t, settled %t, %v", released, settled, err)
		}
		wantLeft("after the settlement", monthly, 85)

		quota := must(oldlimiter.NewTier(oldlimiter.TierSpec{Name: "plan", Windows: []oldlimiter.Window{
			{Limit: 100, Per: time.Hour}, {Limit: 500, Per: oldlimiter.CalendarDay}, {Limit: 1000, Per: oldlimiter.CalendarMonth},
		}}))
		if _, windows := table.Explain(keyOf(monthly), quota, 0, now); len(windows) != 3 || windows[1].Used != 15 || windows[2].Used != 35 {
			t.Errorf("after the rollback, the windows are %+v", windows)
		}
		table.Check(keyOf(monthly), quota, 3, now)
	})

	runToday(t, dir, last+2*time.Minute, func(table *limiter.Table, now limiter.Instant) {
		_, windows := table.Explain(monthly, plan, 0, now)
		if len(windows) != 3 || windows[0].Used != 18 || windows[1].Used != 18 || windows[2].Used != 38 {
			t.Errorf("after the second upgrade, the windows are %+v", windows)
		}
	})
}

// The released version skips the marks of counts that were set, in states and in changes.
func TestTheReleaseReadsFilesWithCountsThatWereSet(t *testing.T) {
	const keys = 20
	dir := t.TempDir()
	keyOf := func(i int) limiter.Key { return limiter.Key{ID: limiter.IdentityOf(uint64(i+1)<<40, uint64(i)<<56)} }
	plan := must(limiter.NewTier(limiter.TierSpec{Name: "plan", Windows: []limiter.Window{{Limit: 1000, Per: limiter.CalendarMonth}}}))
	for run := range 2 { // the second run writes the state that it has loaded, and then its own changes
		runToday(t, dir, time.Duration(run+1)*time.Hour, func(table *limiter.Table, now limiter.Instant) {
			for i := run; i < keys; i += 2 {
				table.Check(keyOf(i), plan, 900, now)
				must(table.SetUsage(limiter.UsageUpdate{Key: keyOf(i), Per: limiter.CalendarMonth, RenewsOn: 1, Used: uint32(i)}, now))
			}
		})
	}

	runReleased(t, dir, 3*time.Hour, func(table *oldlimiter.Table, now oldlimiter.Instant) {
		tier := must(oldlimiter.NewTier(oldlimiter.TierSpec{Name: "plan", Windows: []oldlimiter.Window{{Limit: 1000, Per: oldlimiter.CalendarMonth}}}))
		for i := range keys {
			key := oldlimiter.Key{ID: oldlimiter.IdentityOf(keyOf(i).ID.Words())}
			before := must(table.SetUsage(oldlimiter.UsageUpdate{Key: key, Per: oldlimiter.CalendarMonth, RenewsOn: 1, Used: uint32(2 * i)}, now)).Before
			if table.Check(key, tier, 1, now); before != uint32(i) {
				t.Errorf("after the rollback, key %d has used %d", i, before)
			}
		}
	})

	runToday(t, dir, 4*time.Hour, func(table *limiter.Table, now limiter.Instant) {
		for i := range keys {
			if d := table.Check(keyOf(i), plan, 0, now); d.Remaining != uint32(1000-2*i-1) {
				t.Errorf("after the second upgrade, key %d has %d left", i, d.Remaining)
			}
		}
	})
}

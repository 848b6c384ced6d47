package clienttest_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/clienttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func check(t *testing.T, c *client.Client, req client.CheckRequest) client.Decision {
	t.Helper()
	d, err := c.Check(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func acquire(t *testing.T, c *client.Client, key, run string) client.Grant {
	t.Helper()
	g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: key, RunID: run, RequestCost: client.Cost(1)})
	if err != nil {
		t.Fatal(err)
	}
	return g
}

func TestEverythingIsAllowed(t *testing.T) {
	c := clienttest.New(t).Client()
	for i := range 100 {
		if d := check(t, c, client.CheckRequest{Key: "k", Tier: "pro"}); !d.Allowed || d.Limit != 60 || d.Remaining != 59 || d.Reset != time.Minute {
			t.Fatalf("request %d: %+v", i, d)
		}
		if g := acquire(t, c, "k", fmt.Sprint("run-", i)); !g.Granted || g.InUse != uint32(i+1) || g.Limit != max(2, g.InUse) {
			t.Fatalf("run %d: %+v", i, g)
		}
	}
}

func TestLimitsOfTheCall(t *testing.T) {
	c := clienttest.New(t).Client()
	limits := client.PerHour(500).And(client.PerMinute(30)).Runs(7)
	if d := check(t, c, client.CheckRequest{Key: "k", Limits: limits}); !d.Allowed || d.Limit != 30 {
		t.Errorf("%+v", d)
	}
	if g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", Limits: limits}); err != nil || !g.Granted || g.Limit != 7 {
		t.Errorf("%+v, %v", g, err)
	}
}

func TestDeny(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	l.Deny("k", 17*time.Second)
	for range 3 {
		if d := check(t, c, client.CheckRequest{Key: "k"}); d.Allowed || d.Reason != client.RateLimited || d.RetryAfter != 17*time.Second || d.Limit != 10 || d.Remaining != 0 {
			t.Errorf("%+v", d)
		}
		if g := acquire(t, c, "k", "run"); g.Granted || g.RetryAfter != 17*time.Second || g.Decision.Limit != 10 {
			t.Errorf("%+v", g)
		}
		if g, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "bare"}); err != nil || g.Granted || g.RetryAfter != 17*time.Second {
			t.Errorf("a run that takes no units: %+v, %v", g, err)
		}
	}
	if !check(t, c, client.CheckRequest{Key: "other"}).Allowed {
		t.Error("another key is denied too")
	}
	l.Allow("k")
	if !check(t, c, client.CheckRequest{Key: "k"}).Allowed {
		t.Error("denied after Allow")
	}
}

// Denials do not end by themselves, also if hours pass in a bubble.
func TestDenialsLastUntilTheTestEndsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clienttest.New(t)
		c := l.Client()
		l.Deny("k", 17*time.Second)
		time.AfterFunc(time.Hour, func() { l.Allow("k") })
		begun := time.Now()
		for d := check(t, c, client.CheckRequest{Key: "k"}); !d.Allowed; d = check(t, c, client.CheckRequest{Key: "k"}) {
			time.Sleep(d.RetryAfter)
		}
		if took := time.Since(begun); took < time.Hour || took > time.Hour+17*time.Second {
			t.Errorf("it passed after %v, want an hour", took)
		}
	})
}

func TestRefuse(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	l.Refuse("k", client.KeySuspended)
	if d := check(t, c, client.CheckRequest{Key: "k"}); d.Allowed || d.Reason != client.KeySuspended || d.RetryAfter != 0 {
		t.Errorf("%+v", d)
	}
	if g := acquire(t, c, "k", "run"); g.Granted || g.Reason != client.KeySuspended || g.RetryAfter != 0 {
		t.Errorf("%+v", g)
	}
}

func TestLimit(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	l.Limit("k", 3)
	for _, step := range []struct {
		cost    uint32
		reason  client.Reason
		left    uint32
		toWait  time.Duration
		allowed bool
	}{
		{cost: 2, left: 1, allowed: true},
		{cost: 2, left: 1, reason: client.RateLimited, toWait: time.Minute},
		{cost: 4, left: 1, reason: client.CostExceedsLimit},
		{cost: 0, left: 1, allowed: true},
		{cost: 1, left: 0, allowed: true},
		{cost: 0, left: 0, reason: client.RateLimited, toWait: time.Minute},
	} {
		d := check(t, c, client.CheckRequest{Key: "k", Cost: &step.cost})
		if d.Allowed != step.allowed || d.Limit != 3 || d.Remaining != step.left || d.Reason != step.reason || d.RetryAfter != step.toWait {
			t.Errorf("cost %d: %+v, want %+v", step.cost, d, step)
		}
	}
	if g := acquire(t, c, "k", "run"); g.Granted || g.Reason != client.RateLimited || g.RetryAfter != time.Minute {
		t.Errorf("a run that takes a unit: %+v", g)
	}
	if len(l.Runs("k")) != 0 {
		t.Error("the run that was denied has a slot")
	}
}

func TestLimitRuns(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	l.LimitRuns("k", 1)
	l.Limit("k", 2)
	first := acquire(t, c, "k", "first")
	if g := acquire(t, c, "k", "second"); g.Granted || g.Reason != client.ConcurrencyLimited || g.RetryAfter <= 0 || g.InUse != 1 || g.Limit != 1 || g.Decision.Remaining != 1 {
		t.Errorf("%+v", g)
	}
	if got := l.Runs("k"); !slices.Equal(got, []string{"first"}) {
		t.Errorf("runs are %v", got)
	}
	if !acquire(t, c, "other", "second").Granted {
		t.Error("another key's run is denied too")
	}
	if err := first.Lease.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !acquire(t, c, "k", "third").Granted {
		t.Error("the slot that was released is not free")
	}
	l.Allow("k")
	l.LimitRuns("k", 0)
	if g := acquire(t, c, "k", "fourth"); g.Granted || g.RetryAfter != 0 {
		t.Errorf("of a tier without runs: %+v", g)
	}
}

// When Lose returns each holder has lost its lease, whatever the time to live.
func TestLose(t *testing.T) {
	l := clienttest.New(t)
	gateway, worker := l.Client(), l.Client()
	g, err := gateway.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "run", TTL: 10 * time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	kept := acquire(t, gateway, "k", "other").Lease
	attached := worker.Attach(g.Lease.ID(), 0)
	l.Lose(g.Lease)
	for name, lease := range map[string]*client.Lease{"gateway": g.Lease, "worker": attached} {
		select {
		case <-lease.Lost():
		default:
			t.Errorf("the %s's lease is not lost", name)
		}
	}
	if kept.Err() != nil || !slices.Equal(l.Runs("k"), []string{"other"}) {
		t.Errorf("runs are %v; the other lease: %v", l.Runs("k"), kept.Err())
	}
}

// A test of a handler cannot get at the leases of its requests.
func TestLoseRuns(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	other := acquire(t, c, "other", "run").Lease
	started, ended := make(chan struct{}), make(chan error)
	for range 2 {
		go func() {
			_, err := c.Run(t.Context(), client.RunRequest{Key: "k"}, func(ctx context.Context) error {
				started <- struct{}{}
				<-ctx.Done()
				return ctx.Err()
			})
			ended <- err
		}()
	}
	<-started
	<-started
	l.LoseRuns("k")
	for range 2 {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("a run ended with %v", err)
		}
	}
	if len(l.Runs("k")) > 0 || other.Err() != nil {
		t.Errorf("runs are %v; that of the other key: %v", l.Runs("k"), other.Err())
	}
}

func TestDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clienttest.New(t)
		closed, open := l.Client(), l.Client(client.WithPolicy(client.FailOpen))
		begun := time.Now()
		l.SetDown(true)
		if _, err := closed.Check(t.Context(), client.CheckRequest{Key: "k"}); !errors.Is(err, client.ErrUndecided) {
			t.Errorf("fail closed: %v", err)
		}
		if d, err := open.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || !d.Allowed || d.Decided() {
			t.Errorf("fail open: %+v, %v", d, err)
		}
		if g, err := open.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "run"}); err != nil || !g.Granted || g.Decided() {
			t.Errorf("fail open: %+v, %v", g, err)
		}
		if took := time.Since(begun); took != 0 {
			t.Errorf("that took %v: calls are tried again", took)
		}
		l.SetDown(false)
		if d := check(t, closed, client.CheckRequest{Key: "k"}); !d.Decided() {
			t.Errorf("after the outage: %+v", d)
		}
	})
}

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clienttest.New(t)
		c := l.Client(client.WithTimeout(50 * time.Millisecond))
		for delay, decided := range map[time.Duration]bool{40 * time.Millisecond: true, time.Second: false} {
			l.SetDelay(delay)
			var calls sync.WaitGroup
			for range 10 {
				calls.Go(func() {
					if _, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); decided != (err == nil) {
						t.Errorf("answers take %v: %v", delay, err)
					}
				})
			}
			calls.Wait()
		}
	})
}

func TestRequests(t *testing.T) {
	l := clienttest.New(t)
	c := l.Client()
	l.Refuse("k", client.KeyRevoked)
	check(t, c, client.CheckRequest{Key: "k", Tier: "pro"})
	if _, err := c.CheckAll(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(7)}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Acquire(t.Context(), client.AcquireRequest{Key: "k", RunID: "run", TaskID: "task", RequestCost: client.Cost(2)}); err != nil {
		t.Fatal(err)
	}
	l.SetDown(true)
	_, _ = c.Check(client.WithRequestID(t.Context(), "req-1"), client.CheckRequest{Key: "last"})
	want := []clienttest.Request{
		{Key: "k", Tier: "pro", Cost: 1}, {Key: "k", Cost: 7}, {Key: "k", Cost: 2, RunID: "run", TaskID: "task"}, {Key: "last", Cost: 1, RequestID: "req-1"},
	}
	if got := l.Requests(); !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// Each test has its own limiter, which serves many goroutines.
func TestParallel(t *testing.T) {
	for i := range 4 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			l := clienttest.New(t)
			c := l.Client()
			l.LimitRuns("k", 3)
			var all sync.WaitGroup
			for g := range 20 {
				all.Go(func() {
					key := fmt.Sprint("key-", g)
					l.Deny(key, time.Second)
					if d, err := c.Check(context.Background(), client.CheckRequest{Key: key}); err != nil || d.Allowed {
						t.Errorf("%+v, %v", d, err)
					}
					grant, err := c.Acquire(context.Background(), client.AcquireRequest{Key: "k", RunID: key})
					if err != nil {
						t.Error(err)
					}
					if grant.Lease != nil {
						l.Lose(grant.Lease)
					}
					l.Requests()
				})
			}
			all.Wait()
			if runs := l.Runs("k"); len(runs) != 0 {
				t.Errorf("runs are %v", runs)
			}
		})
	}
}

// complaints is a testing.TB that records errors and log lines in place of failing.
type complaints struct {
	testing.TB
	said []string
	ends []func()
}

func (c *complaints) Failed() bool     { return len(c.said) > 0 }
func (c *complaints) Cleanup(f func()) { c.ends = append(c.ends, f) }
func (c *complaints) Logf(format string, args ...any) {
	c.said = append(c.said, fmt.Sprintf(format, args...))
}
func (c *complaints) Error(args ...any)                 { c.said = append(c.said, fmt.Sprint(args...)) }
func (c *complaints) Errorf(format string, args ...any) { c.Logf(format, args...) }
func (c *complaints) Fatalf(format string, args ...any) { c.Logf(format, args...); runtime.Goexit() }

// end runs the cleanups, as at the end of a test.
func (c *complaints) end() {
	for _, f := range slices.Backward(c.ends) {
		f()
	}
}

func TestMisuseFailsTheTest(t *testing.T) {
	for want, misuse := range map[string]func(*clienttest.Limiter, *client.Lease){
		"key is empty":        func(l *clienttest.Limiter, _ *client.Lease) { l.Deny("", time.Second) },
		"not of 0s":           func(l *clienttest.Limiter, _ *client.Lease) { l.Deny("k", 0) },
		"rate_limited is no":  func(l *clienttest.Limiter, _ *client.Lease) { l.Refuse("k", client.RateLimited) },
		"at least 1 unit":     func(l *clienttest.Limiter, _ *client.Lease) { l.Limit("k", 0) },
		"no lease to lose":    func(l *clienttest.Limiter, _ *client.Lease) { l.Lose(nil) },
		"has no such lease":   func(l *clienttest.Limiter, lease *client.Lease) { l.Lose(lease); l.Lose(lease) },
		"k2\" has no runs":    func(l *clienttest.Limiter, _ *client.Lease) { l.LoseRuns("k2") },
		"option 2 of Client":  func(l *clienttest.Limiter, _ *client.Lease) { l.Client(client.WithoutDenyCache(), nil) },
		"while the limiter i": func(l *clienttest.Limiter, lease *client.Lease) { l.SetDown(true); l.Lose(lease) },
	} {
		tb := &complaints{TB: t}
		l := clienttest.New(tb)
		g := acquire(t, l.Client(), "k", "run")
		var wg sync.WaitGroup
		wg.Go(func() { misuse(l, g.Lease) }) // Fatalf ends its goroutine
		wg.Wait()
		if len(tb.said) != 1 || !strings.Contains(tb.said[0], want) {
			t.Errorf("want one complaint that says %q, got %q", want, tb.said)
		}
		l.SetDown(false)
		tb.end()
	}
}

// If a test fails, its log names each key that the test has limited and that no client used.
func TestMisspelledKeyIsNamedWhenTheTestFails(t *testing.T) {
	for _, fails := range []bool{false, true} {
		tb := &complaints{TB: t}
		l := clienttest.New(tb)
		l.Deny("org_17", time.Second)
		l.Deny("org_18", time.Second)
		check(t, l.Client(), client.CheckRequest{Key: "org_18"})
		want := 0
		if fails {
			tb.Error("it is not denied")
			want = 2
		}
		tb.end()
		if len(tb.said) != want || fails && !strings.Contains(tb.said[1], `"org_17"`) {
			t.Errorf("the test got the errors %q", tb.said)
		}
	}
}

func TestSlowAnswerIsATimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := clienttest.New(t)
		c := l.Client(client.WithTimeout(100 * time.Millisecond))
		l.SetDelay(time.Second)
		_, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no answer within 100ms") {
			t.Errorf("Check = %v", err)
		}
	})
}

package client_test

import (
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// waiters are callers that ask about the same key at the same time.
type waiters struct {
	t       *testing.T
	client  *client.Client
	limiter *fakelimiter.Limiter
	answers chan checkResult
}

// A checkResult is what Check returns.
type checkResult struct {
	Decision client.Decision
	Err      error
}

// ask starts n callers. It returns how many calls have reached the limiter when each caller has its answer or waits.
func (w *waiters) ask(n int) (calls int) {
	w.t.Helper()
	before := len(w.limiter.Calls("Check"))
	answers := make(chan checkResult, n)
	w.answers = answers
	for range n {
		go func() {
			d, err := w.client.Check(w.t.Context(), client.CheckRequest{Key: "k"})
			answers <- checkResult{d, err}
		}()
	}
	synctest.Wait()
	return len(w.limiter.Calls("Check")) - before
}

// When a denial must be renewed one caller asks the limiter, and the others repeat the denial.
func TestOneCallerRenewsADenial(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		w := waiters{t: t, limiter: limiter, client: newClient(t, limiter, client.WithTimeout(time.Second))}
		exhaust(t, w.client, "k")
		limiter.After("Check", during(func() { time.Sleep(10 * time.Millisecond) }))
		time.Sleep(time.Second)
		if got := w.ask(50); got != 1 {
			t.Errorf("50 at once cost %d calls, want 1", got)
		}
		if n := len(w.answers); n != 49 {
			t.Errorf("%d were answered at once, want 49", n)
		}
		time.Sleep(10 * time.Millisecond)
		if got := w.ask(50); got != 0 {
			t.Errorf("50 at once cost %d calls after the renewal, want 0", got)
		}
	})
}

// A slow renewal doesn't send the flood to the limiter, unless the denial was already stale when it began.
func TestDenialIsRepeatedDuringASlowRenewal(t *testing.T) {
	for pause, want := range map[time.Duration]int{time.Second: 0, 1500 * time.Millisecond: 10} {
		bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
			c := slowClient(t, limiter, 400*time.Millisecond, client.WithTimeout(time.Second))
			exhaust(t, c, "k")
			pass(pause)
			go callKinds["Check"].flood(t, c, "k", 1)
			pass(300 * time.Millisecond)
			before := len(limiter.Calls("Check"))
			if got := callKinds["Check"].flood(t, c, "k", 10); got.denied != 10 || len(limiter.Calls("Check"))-before != want {
				t.Errorf("after %v: %+v for %d calls, want %d", pause, got, len(limiter.Calls("Check"))-before, want)
			}
			pass(time.Second)
		})
	}
}

// When a denial has ended one caller asks the limiter, and its answer decides what the others do.
func TestProbeAnswersForTheOthers(t *testing.T) {
	const took = 10 * time.Millisecond
	denied := &sluicev1.Decision{Limit: 10, Reason: sluicev1.Reason_REASON_RATE_LIMITED, RetryAfterMs: proto.Uint32(5000), Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	allowed := func(remaining, resetMs uint32) *sluicev1.Decision {
		return &sluicev1.Decision{Allowed: true, Limit: 10, Remaining: remaining, ResetAfterMs: resetMs, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
	}
	for name, tt := range map[string]struct {
		told                  []*sluicev1.Decision // in this order, the last again and again
		calls, passed, failed int
	}{
		"it is denied again":       {[]*sluicev1.Decision{denied}, 1, 0, 0},
		"it had the only unit":     {[]*sluicev1.Decision{allowed(0, 5000)}, 1, 1, 0},
		"the next unit is due":     {[]*sluicev1.Decision{allowed(0, 5), denied}, 2, 1, 0},
		"it had the first of two":  {[]*sluicev1.Decision{allowed(0, 5), allowed(0, 10), denied}, 3, 2, 0},
		"there is enough for all":  {[]*sluicev1.Decision{allowed(16, 5000)}, 5, 5, 0},
		"a few are left":           {[]*sluicev1.Decision{allowed(1, 5000), allowed(0, 5000)}, 2, 2, 0},
		"its call failed: all ask": {[]*sluicev1.Decision{{}, allowed(9, 5000)}, 5, 4, 1},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				limiter.Wait = 40 * time.Millisecond
				w := waiters{t: t, limiter: limiter, client: newClient(t, limiter, client.WithTimeout(time.Second))}
				exhaust(t, w.client, "k")
				time.Sleep(limiter.Wait)
				before, told := len(limiter.Calls("Check")), 0
				limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
					told++
					return tt.told[min(told, len(tt.told))-1]
				}
				limiter.After("Check", during(func() { time.Sleep(took) }))
				if got := w.ask(5); got != 1 {
					t.Errorf("5 at once cost %d calls before one was answered, want 1", got)
				}
				passed, failed := 0, 0
				for range 5 {
					switch a := <-w.answers; {
					case a.Err != nil:
						failed++
					case a.Decision.Allowed:
						passed++
					}
				}
				if calls := len(limiter.Calls("Check")) - before; calls != tt.calls || passed != tt.passed || failed != tt.failed {
					t.Errorf("%d calls, %d passed, %d failed; want %d, %d, %d", calls, passed, failed, tt.calls, tt.passed, tt.failed)
				}
			})
		})
	}
}

// A caller waits 50 ms at most for the answer of another.
func TestNobodyWaitsLongForAProbe(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Wait = 40 * time.Millisecond
		w := waiters{t: t, limiter: limiter, client: newClient(t, limiter, client.WithTimeout(time.Second))}
		exhaust(t, w.client, "k")
		time.Sleep(limiter.Wait)
		unblock := make(chan struct{})
		limiter.After("Check", during(func() { <-unblock }))
		before := len(limiter.Calls("Check"))
		if got := w.ask(5); got != 1 {
			t.Errorf("%d calls at first, want 1", got)
		}
		synctest.Sleep(49 * time.Millisecond)
		if got := len(limiter.Calls("Check")) - before; got != 1 {
			t.Errorf("%d calls after 49 ms, want 1", got)
		}
		synctest.Sleep(time.Millisecond)
		close(unblock)
		for range 5 {
			<-w.answers
		}
		if got := len(limiter.Calls("Check")) - before; got < 5 {
			t.Errorf("%d calls after 50 ms, want all 5", got)
		}
	})
}

// The limit is raised while a denial is remembered: the callers that waited for the probe are not denied by the old
// one.
func TestWaitersPassAfterTheLimitWasRaised(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		w := waiters{t: t, limiter: limiter, client: newClient(t, limiter, client.WithTimeout(time.Second))}
		exhaust(t, w.client, "k")
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
			return &sluicev1.Decision{Allowed: true, Limit: 20, Remaining: 9, ResetAfterMs: 40000, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
		}
		limiter.After("Check", during(func() { time.Sleep(10 * time.Millisecond) }))
		time.Sleep(time.Second)
		if d, err := w.client.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || !d.Allowed {
			t.Fatalf("%+v, %v", d, err)
		}
		w.ask(5)
		time.Sleep(time.Second)
		for range 5 {
			if a := <-w.answers; !a.Decision.Allowed || a.Decision.RetryAfter < 0 {
				t.Errorf("after the limiter had said that 9 are left: %+v", a.Decision)
			}
		}
	})
}

// The time that a caller waited for a probe does not count as the node's: otherwise a second node would be asked too
// early, and could count the request again.
func TestWaitersAskOneNode(t *testing.T) {
	clusterBubble(t, 2, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		key := cluster.Key(0)
		decide := func(d *sluicev1.Decision) {
			cluster.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return d }
		}
		decide(&sluicev1.Decision{
			Limit: 10, Reason: sluicev1.Reason_REASON_RATE_LIMITED, RetryAfterMs: proto.Uint32(40), Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
		})
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: key}); err != nil || d.Allowed {
			t.Fatalf("%+v, %v", d, err)
		}
		pass(40 * time.Millisecond)
		decide(&sluicev1.Decision{Allowed: true, Limit: 100, Remaining: 50, ResetAfterMs: 5000, Exactness: sluicev1.Exactness_EXACTNESS_EXACT})
		cluster.After("Check", during(func() { time.Sleep(22 * time.Millisecond) })) // about half of a try's least time
		before := cluster.Asked("Check")
		const n = 5
		done := make(chan error, n)
		for range n {
			go func() {
				_, err := c.Check(both["as a call of its own"](t.Context()), client.CheckRequest{Key: key})
				done <- err
			}()
		}
		for range n {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		pass(time.Second)
		after := cluster.Asked("Check")
		if holder, other := after[0]-before[0], after[1]-before[1]; holder != n || other != 0 {
			t.Errorf("%d checks: the holder was asked %d times, the other node %d times", n, holder, other)
		}
	}, client.WithTimeout(client.DefaultTimeout))
}

package client_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
)

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// The process reads the response 400 ms late, and its probe is just as late.
func TestBusyCallerGetsItsDecision(t *testing.T) {
	forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
		c := slowClient(t, limiter, 400*time.Millisecond, failOpen)
		client.DelayProbes(c, always(400*time.Millisecond))
		d, err := call.do(t.Context(), c, "k")
		if err != nil || !d.Decided() || len(limiter.Calls(call.method)) != 1 {
			t.Errorf("%+v, %v after %d calls; want the decision of one call", d, err, len(limiter.Calls(call.method)))
		}
		pass(time.Second)
	})
}

func TestTimeoutInAnOutage(t *testing.T) {
	const ms = time.Millisecond
	for name, tt := range map[string]struct {
		late                    []time.Duration // of the first probes; the last is repeated
		timeout, deadline, want time.Duration
	}{
		"idle":                  {[]time.Duration{0}, 50 * ms, time.Hour, 50 * ms},
		"imprecise timers":      {[]time.Duration{4 * ms}, 50 * ms, time.Hour, 50 * ms},
		"paused once":           {[]time.Duration{199 * ms, 0}, 50 * ms, time.Hour, 250 * ms},
		"always busy":           {[]time.Duration{300 * ms}, 50 * ms, time.Hour, time.Second},
		"the caller's deadline": {[]time.Duration{300 * ms}, 50 * ms, 120 * ms, 120 * ms},
		"a longer timeout":      {[]time.Duration{300 * ms}, 2 * time.Second, time.Hour, 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
				c := newClient(t, limiter, client.WithTimeout(tt.timeout))
				late := tt.late
				client.DelayProbes(c, func() time.Duration {
					d := late[0]
					late = late[min(1, len(late)-1):]
					return d
				})
				limiter.Before(call.method, fakelimiter.Lose)
				ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
				defer cancel()
				begun := time.Now()
				_, err := call.do(ctx, c, "k")
				if took := time.Since(begun); took != tt.want || !errors.Is(err, client.ErrUndecided) {
					t.Errorf("%v after %v, want no decision after %v", err, took, tt.want)
				}
				limiter.Before(call.method, nil)
				pass(5 * time.Second)
			})
		})
	}
}

// Otherwise a second node would count the request again, and the healthy node would be avoided.
func TestBusyCallerAsksNoSecondNode(t *testing.T) {
	for name, with := range both {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := fakelimiter.StartClusterInMemory(t, 3)
				c := clusterClient(t, cluster.Target(), readingLate(t, 200*time.Millisecond, cluster.DialNode))
				pass(time.Second)
				client.DelayProbes(c, always(200*time.Millisecond))
				for range 5 {
					if d, err := c.Check(with(t.Context()), client.CheckRequest{Key: cluster.Key(1)}); err != nil || !d.Decided() {
						t.Fatalf("%+v, %v", d, err)
					}
					pass(time.Second)
				}
				if asked := cluster.Asked("Check"); asked[0] != 0 || asked[1] != 5 || asked[2] != 0 {
					t.Errorf("the nodes got %v checks, want all 5 at the holder", asked)
				}
			})
		})
	}
}

func TestBusyCallerGetsAUnaryCheckAndARelease(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := slowClient(t, limiter, 300*time.Millisecond)
		client.DelayProbes(c, always(400*time.Millisecond))
		if d, err := c.Check(alone(t.Context()), client.CheckRequest{Key: "k"}); err != nil || !d.Decided() {
			t.Errorf("Check: %+v, %v", d, err)
		}
		if err := acquire(t, c, client.AcquireRequest{Key: "k"}).Release(t.Context()); err != nil {
			t.Errorf("Release: %v", err)
		}
		pass(time.Second)
	})
}

func TestBusyProcessRepeatsDenialsLate(t *testing.T) {
	const ms = time.Millisecond
	for _, tt := range []struct{ lag, deadline, want time.Duration }{
		{40 * ms, time.Hour, 0}, {200 * ms, time.Hour, 200 * ms}, {700 * ms, time.Hour, 500 * ms}, {200 * ms, 30 * ms, 30 * ms},
	} {
		forEachCall(t, func(t *testing.T, limiter *fakelimiter.Limiter, call callKind) {
			c := slowClient(t, limiter, 10*ms)
			exhaust(t, c, "k")
			pass(time.Second)
			client.DelayProbes(c, always(tt.lag))
			begun := time.Now()
			call.flood(t, c, "k", 1)
			pass(time.Until(begun.Add(5*ms + tt.lag))) // the call's only probe ends now
			ctx, cancel := context.WithTimeout(t.Context(), tt.deadline)
			defer cancel()
			begun = time.Now()
			if d, err := call.do(ctx, c, "k"); err != nil || !d.Cached || time.Since(begun) != tt.want {
				t.Errorf("%+v: %+v, %v after %v", tt, d, err, time.Since(begun))
			}
			pass(10 * time.Second)
			client.DelayProbes(c, always(0))
			call.flood(t, c, "k", 1)
			begun = time.Now()
			if call.flood(t, c, "k", 1); time.Since(begun) != 0 {
				t.Errorf("%+v: a denial is still %v late after the process has calmed down", tt, time.Since(begun))
			}
		})
	}
}

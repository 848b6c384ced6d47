package client_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/internal/testkit/shorttest"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// exhaust takes all units, and one more request by which the client learns that none are left. It returns that denial.
func exhaust(t *testing.T, c *client.Client, key string) client.Decision {
	t.Helper()
	if d, err := c.Check(t.Context(), client.CheckRequest{Key: key, Cost: client.Cost(10)}); err != nil || !d.Allowed {
		t.Fatalf("%+v, %v", d, err)
	}
	d, err := c.Check(t.Context(), client.CheckRequest{Key: key})
	if err != nil || d.Allowed || d.Cached || d.Reason != client.RateLimited {
		t.Fatalf("%+v, %v", d, err)
	}
	return d
}

func TestAbusiveKeyCostsOneCallASecond(t *testing.T) {
	shorttest.Skip(t)
	for name, tt := range map[string]struct {
		opts []client.Option
		want int
	}{
		"with the cache": {nil, 10},
		"without":        {[]client.Option{client.WithoutDenyCache()}, 10_000},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := newClient(t, limiter, tt.opts...)
				exhaust(t, c, "k")
				calls := len(limiter.Calls("Check"))
				for range 10_000 {
					time.Sleep(time.Millisecond)
					d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
					if err != nil || d.Allowed || d.Reason != client.RateLimited || !d.Decided() {
						t.Fatalf("%+v, %v", d, err)
					}
				}
				if got := len(limiter.Calls("Check")) - calls; got != tt.want {
					t.Errorf("10,000 checks in 10 s cost %d calls, want %d", got, tt.want)
				}
			})
		})
	}
}

func TestCachedDenialCountsDown(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		first := exhaust(t, c, "k")
		time.Sleep(300*time.Millisecond + 700*time.Microsecond)
		d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"})
		want := first
		want.Cached = true
		want.RetryAfter -= 300 * time.Millisecond // rounded up: never too early
		want.Reset = want.RetryAfter
		if err != nil || d.Limit != want.Limit || d.RetryAfter != want.RetryAfter || d.Reset != want.Reset ||
			d.Reason != want.Reason || d.Exactness != want.Exactness || !d.Cached {
			t.Errorf("%+v, %v; want %+v", d, err, want)
		}
	})
}

// Units that a run did not need are free at once for the client that says so.
func TestSettledUnitsEndDenials(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		l := acquire(t, c, client.AcquireRequest{Key: "k", RequestCost: client.Cost(10), WithoutSlot: true})
		for i := range 2 {
			if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || d.Allowed || d.Cached != (i > 0) {
				t.Fatalf("check %d while all is reserved: %+v, %v", i, d, err)
			}
		}
		if err := l.Settle(t.Context(), 4); err != nil {
			t.Fatal(err)
		}
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || !d.Allowed || d.Remaining != 5 {
			t.Errorf("after 6 units were returned: %+v, %v", d, err)
		}
	})
}

// Denials of many keys do not replace each other.
func TestManyDenialsAreRemembered(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		c := newClient(t, limiter)
		exhaust(t, c, "k")
		const keys = 2000
		for range 3 {
			for i := range keys {
				if _, err := c.Check(t.Context(), client.CheckRequest{Key: fmt.Sprint("k", i)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		if calls := len(limiter.Calls("Check")); calls != keys+2 {
			t.Errorf("%d keys, each asked for three times, cost %d calls", keys, calls)
		}
	})
}

// A denial ends when the limiter would allow the request, counted from its decision and not from the arrival of its
// answer.
func TestDenialEndsOnTime(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Wait = 40 * time.Millisecond
		c := newClient(t, limiter)
		limiter.After("Check", during(func() { time.Sleep(10 * time.Millisecond) }))
		exhaust(t, c, "k") // its answer takes 10 ms
		limiter.After("Check", nil)
		calls := len(limiter.Calls("Check"))
		time.Sleep(29 * time.Millisecond)
		c.Check(t.Context(), client.CheckRequest{Key: "k"})
		if got := len(limiter.Calls("Check")) - calls; got != 0 {
			t.Errorf("39 of 40 ms after the decision it was asked again")
		}
		time.Sleep(time.Millisecond)
		c.Check(t.Context(), client.CheckRequest{Key: "k"})
		if got := len(limiter.Calls("Check")) - calls; got != 1 {
			t.Errorf("40 ms after the decision it was not asked again")
		}
	})
}

// Only a request that the limiter would certainly deny again is answered from memory.
func TestWhatTheDenyCacheAnswers(t *testing.T) {
	denied := client.CheckRequest{Key: "k", Tier: "pro"}
	for name, tt := range map[string]struct {
		req    client.CheckRequest
		cached bool
	}{
		"the same":        {denied, true},
		"a larger cost":   {client.CheckRequest{Key: "k", Tier: "pro", Cost: client.Cost(2)}, false}, // it passes later
		"above the limit": {client.CheckRequest{Key: "k", Tier: "pro", Cost: client.Cost(11)}, false},
		"a peek":          {client.CheckRequest{Key: "k", Tier: "pro", Cost: client.Cost(0)}, true},
		"another key":     {client.CheckRequest{Key: "l", Tier: "pro"}, false},
		"another tier":    {client.CheckRequest{Key: "k", Tier: "pr"}, false},
		"an organization": {client.CheckRequest{Key: "k", Tier: "@organization"}, false},
		"moved border":    {client.CheckRequest{Key: "ok", Tier: "pr"}, false},
		"explain":         {client.CheckRequest{Key: "k", Tier: "pro", Explain: true}, false}, // the denial has no windows
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				c := newClient(t, limiter)
				c.Check(t.Context(), client.CheckRequest{Key: "k", Cost: client.Cost(10)})
				if d, err := c.Check(t.Context(), denied); err != nil || d.Allowed {
					t.Fatalf("%+v, %v", d, err)
				}
				calls := len(limiter.Calls("Check"))
				d, err := c.Check(t.Context(), tt.req)
				asked := len(limiter.Calls("Check")) > calls
				if err != nil || d.Cached != tt.cached || asked == tt.cached {
					t.Errorf("%+v, %v; the limiter was asked: %v", d, err, asked)
				}
			})
		})
	}
}

// Units that a call over several keys has taken may come back at any moment.
func TestDenialForPendingUnitsIsNotRepeated(t *testing.T) {
	bubble(t, func(t *testing.T, fake *fakelimiter.Limiter) {
		fake.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
			return &sluicev1.Decision{
				Limit: 10, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
				RetryAfterMs: proto.Uint32(250), FullRetryAfterMs: proto.Uint32(60_000),
			}
		}
		c := newClient(t, fake)
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || d.Reason != client.RateLimited {
			t.Fatalf("%+v, %v", d, err)
		}
		if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || d.Cached {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

// Denials for other reasons may end at any time.
func TestWhatIsNeverRemembered(t *testing.T) {
	change := func(c *fakelimiter.Limiter, reason sluicev1.Reason, exactness sluicev1.Exactness) {
		c.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision {
			return &sluicev1.Decision{Reason: reason, Exactness: exactness, Limit: 10, RetryAfterMs: proto.Uint32(5000)}
		}
	}
	remembered := []string{}
	for number, name := range sluicev1.Reason_name {
		for exactness := sluicev1.Exactness_EXACTNESS_EXACT; exactness <= sluicev1.Exactness_EXACTNESS_DEGRADED; exactness++ {
			if number == 0 {
				continue
			}
			bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
				change(limiter, sluicev1.Reason(number), exactness)
				c := newClient(t, limiter)
				for range 2 {
					if d, err := c.Check(t.Context(), client.CheckRequest{Key: "k"}); err != nil || d.Allowed {
						t.Fatalf("%+v, %v", d, err)
					}
				}
				if len(limiter.Calls("Check")) == 1 {
					remembered = append(remembered, name+" "+exactness.String())
				}
			})
		}
	}
	slices.Sort(remembered)
	want := []string{"REASON_RATE_LIMITED EXACTNESS_DEGRADED", "REASON_RATE_LIMITED EXACTNESS_EXACT", "REASON_RATE_LIMITED EXACTNESS_RECOVERING"}
	if !slices.Equal(remembered, want) {
		t.Errorf("remembered: %q, want %q", remembered, want)
	}
}

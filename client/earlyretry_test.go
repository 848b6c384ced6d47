package client_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func deniedByReservations() *sluicev1.Decision {
	return &sluicev1.Decision{
		Limit: 5, Reason: sluicev1.Reason_REASON_RATE_LIMITED, Exactness: sluicev1.Exactness_EXACTNESS_EXACT,
		ResetAfterMs: 900_000, RetryAfterMs: new(uint32(900_000)), EarlyRetryAfterMs: new(uint32(15_000)),
	}
}

func TestCachedDenialKeepsItsEarlyRetry(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return deniedByReservations() }
		c, req := newClient(t, limiter), client.CheckRequest{Key: "k"}
		c.Check(t.Context(), req)
		pass(500 * time.Millisecond)
		if d, err := c.Check(t.Context(), req); err != nil || !d.Cached || d.EarlyRetryAfter != 14500*time.Millisecond {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

// Reservations may still hold most of the window, which only a node knows.
func TestLastUnitAfterAnEarlyRetryMakesNoDenial(t *testing.T) {
	bubble(t, func(t *testing.T, limiter *fakelimiter.Limiter) {
		responses := make(chan *sluicev1.Decision, 3)
		responses <- deniedByReservations()
		responses <- &sluicev1.Decision{Allowed: true, Limit: 5, ResetAfterMs: 900_000, Exactness: sluicev1.Exactness_EXACTNESS_EXACT}
		responses <- deniedByReservations()
		limiter.Decide = func(*sluicev1.CheckRequest) *sluicev1.Decision { return <-responses }
		c, req := newClient(t, limiter), client.CheckRequest{Key: "k"}
		c.Check(t.Context(), req)
		pass(time.Second)
		mustCheck(t, c, "k")
		if d, err := c.Check(t.Context(), req); err != nil || d.EarlyRetryAfter != 15*time.Second {
			t.Errorf("%+v, %v", d, err)
		}
	})
}

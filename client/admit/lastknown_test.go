package admit_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit"
	"github.com/overten/sluice/limiter/contract"
)

// rateLimit returns the numbers of the request limit for a response to key.
func rateLimit(known *admit.LastKnown, key string, limit uint32, d client.Decision, now time.Time) contract.RateLimit {
	verdict := admit.Local(&admit.Request{}, d)
	return known.Limits(key, "", limit, &verdict, now).Requests.RateLimit
}

func TestLastKnown(t *testing.T) {
	const size = 100
	known := admit.NewLastKnown(size)
	now := time.Unix(1_700_000_000, 0)
	see := func(key string, remaining uint32) {
		rateLimit(known, key, 10, client.Decision{
			Allowed: true, Limit: 60, Remaining: remaining, Reset: 30 * time.Second, Exactness: client.Exact,
		}, now)
	}
	look := func(key string, after time.Duration) contract.RateLimit {
		return rateLimit(known, key, 10, client.Decision{Allowed: true}, now.Add(after))
	}

	nothing := contract.RateLimit{Limit: 10, Remaining: 10}
	if got := look("a", 0); got != nothing {
		t.Errorf("never seen: %+v", got)
	}
	see("a", 41)
	see("a", 40)
	if got, want := look("a", 20*time.Second), (contract.RateLimit{Limit: 60, Remaining: 40, Reset: 10 * time.Second}); got != want {
		t.Errorf("20 s later: %+v, want %+v", got, want)
	}
	if got := look("a", time.Minute); got.Reset != 0 {
		t.Errorf("a minute later: %+v, want no reset in the past", got)
	}

	// A key that is seen again and again stays; of the others the oldest go.
	for i := range 10 * size {
		see(fmt.Sprint("other", i), 1)
		see("a", 40)
	}
	if got := look("a", 0); got.Remaining != 40 {
		t.Errorf("a busy key was forgotten: %+v", got)
	}
	if got := look("other0", 0); got != nothing {
		t.Errorf("the oldest key of many is still known: %+v", got)
	}
	remembered := 0
	for i := range 10 * size {
		if look(fmt.Sprint("other", i), 0) != nothing {
			remembered++
		}
	}
	if remembered < size/2-1 || remembered > size {
		t.Errorf("%d keys are remembered, want at most %d and at least half", remembered, size)
	}
}

func TestAnAbsentLimitReplacesOlderNumbers(t *testing.T) {
	known, now := admit.NewLastKnown(2), time.Now()
	rateLimit(known, "a", 10, client.Decision{Allowed: true, Limit: 60, Remaining: 41, Exactness: client.Exact}, now)
	for _, d := range []client.Decision{{Allowed: true, Exactness: client.Exact}, {Allowed: true}} {
		if got := rateLimit(known, "a", 10, d, now); got != (contract.RateLimit{}) {
			t.Errorf("decided %v: %+v, want no numbers", d.Decided(), got)
		}
	}
}

func TestLastKnownHoldsNoKey(t *testing.T) {
	known := admit.NewLastKnown(2)
	rateLimit(known, "sk_live_secret", 1, client.Decision{Limit: 1, Exactness: client.Exact}, time.Now())
	if s := fmt.Sprintf("%#v", known); strings.Contains(s, "sk_live_secret") {
		t.Errorf("the key is in %s", s)
	}
}

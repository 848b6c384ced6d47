package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/limiter/contract"
)

// wantWait sends a request, and requires a 429 whose Retry-After and reset are so many seconds away.
func (r *rig) wantWait(t *testing.T, path string, seconds int64) result {
	t.Helper()
	res := r.wantStatus(t, http.StatusTooManyRequests, path, free)
	wait, reset := res.number(t, contract.HeaderRetryAfter), res.number(t, contract.HeaderReset)-time.Now().Unix()
	if wait != seconds || reset < seconds || reset > seconds+1 {
		t.Fatalf("Retry-After is %d and the reset in %d s, want %d", wait, reset, seconds)
	}
	return res
}

func TestLockout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `tiers: {t: {windows: [{limit: 1, per: 1s}], meters: {lockout: [{limit: 1, per: 30s}]}}}`,
			"on_denial: {lockout: 1}\nroutes: [{pattern: /health, unlimited: true}]"))
		lines := r.logAccess(t)
		for name := range r.wantStatus(t, 200, "/", free).header {
			if strings.Contains(name, "Lockout") {
				t.Errorf("the client got the header %s", name)
			}
		}
		r.wantWait(t, "/", 30).wantBody(t, "blocked for a while")
		r.wantStatus(t, 200, "/", pro)
		r.wantStatus(t, 200, "/health", free)
		for wait := int64(29); wait > 0; wait-- {
			time.Sleep(time.Second)
			if res := r.wantWait(t, "/", wait); res.number(t, contract.HeaderRemaining) != 0 {
				t.Fatalf("a locked key has requests left: %v", res.header)
			}
		}
		if got := lastDenial(lines(), "denied_by"); got != "reason:rate_limited,subject:key,meter:lockout,limit:1,window:30s,retry_after_seconds:1" {
			t.Errorf("denied_by is %s", got)
		}
		time.Sleep(time.Second)
		r.wantStatus(t, 200, "/", free)
		r.wantWait(t, "/", 30)
	})
}

func TestLockoutAfterSeveralStrikes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `tiers: {t: {windows: [{limit: 1, per: 5s}], meters: {lockout: [{limit: 5, per: 1m}]}}}`, "on_denial: {lockout: 2}"))
		r.wantStatus(t, 200, "/", free)
		for _, wait := range []int64{5, 5, 60, 60} {
			r.wantWait(t, "/", wait)
		}
	})
}

// The client asks again every ten seconds. Its first Retry-After must hold.
func TestLockoutNeverProlongsALongerWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `tiers: {t: {windows: [{limit: 100, per: 1s}], meters: {search: [{limit: 1, per: 1220s}], lockout: [{limit: 1, per: 45s}]}}}`,
			"on_denial: {lockout: 1}\nroutes: [{pattern: /search, meters: {search: 1}}]"))
		r.wantStatus(t, 200, "/search", free)
		r.wantWait(t, "/search", 1220).wantBody(t, "search limit")
		r.wantWait(t, "/", 45)
		for wait := int64(1220); wait > 0; wait -= 10 {
			r.wantWait(t, "/search", wait)
			time.Sleep(10 * time.Second)
		}
		r.wantStatus(t, 200, "/search", free)
	})
}

func TestFloodIsLockedOutInEachWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, `tiers: {t: {windows: [{limit: 1, per: 4s}], meters: {lockout: [{limit: 1, per: 3s}]}}}`, "on_denial: {lockout: 1}"))
		for range 3 {
			r.wantStatus(t, 200, "/", free)
			for i := range 40 {
				r.wantStatus(t, 429, "/", free)
				if i == 10 {
					r.wantUsed(t, free, "lockout", 1)
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
	})
}

// The lock is over, but the limit that started it has no room yet.
func TestFloodAfterALockCostsFewCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, `tiers: {t: {windows: [{limit: 1, per: 1m}], meters: {lockout: [{limit: 1, per: 3s}]}}}`, "on_denial: {lockout: 1}")
		spy := new(spyLimiter)
		s.limiter = func(c *client.Client) gateway.Limiter {
			spy.Limiter = c
			return spy
		}
		r := newRig(t, s)
		r.wantStatus(t, 200, "/", free)
		r.wantWait(t, "/", 60)
		time.Sleep(10 * time.Second)
		before := spy.calls
		for range 250 {
			r.wantStatus(t, 429, "/", free)
			time.Sleep(20 * time.Millisecond)
		}
		// Each second has a strike, a check of the lock, and a new denial. The first denial is one more.
		if calls := spy.calls - before; calls != 5*3+1 {
			t.Errorf("%d calls in 5 s", calls)
		}
		r.wantUsed(t, free, "lockout", 0)
	})
}

// An overtakenLimiter calls overtake before its first Acquire.
type overtakenLimiter struct {
	spyLimiter
	overtake func()
}

func (l *overtakenLimiter) Acquire(ctx context.Context, req client.AcquireRequest) (client.Grant, error) {
	if overtake := l.overtake; overtake != nil {
		l.overtake = nil
		overtake()
	}
	return l.spyLimiter.Acquire(ctx, req)
}

// Another gateway starts the lock just after this one has cached a denial without a lock.
func TestFloodLearnsOfAnotherGatewaysLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, `tiers: {t: {windows: [{limit: 2, per: 1m}], meters: {lockout: [{limit: 1, per: 30s}]}}}`,
			"on_denial: {lockout: 1}\nroutes: [{pattern: /double, cost: 2}]")
		other := newRig(t, s)
		c, err := other.newClient()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		spy := &overtakenLimiter{spyLimiter{Limiter: c}, func() { other.wantWait(t, "/double", 60) }}
		s.limiter = func(*client.Client) gateway.Limiter { return spy }
		r := newRig(t, s)
		r.wantStatus(t, 200, "/", free)
		time.Sleep(40 * time.Second)
		r.wantStatus(t, 200, "/", free)
		for range 40 {
			r.wantWait(t, "/", 30).wantBody(t, "blocked for a while")
			time.Sleep(20 * time.Millisecond)
		}
		if spy.calls != 5 {
			t.Errorf("%d calls, want two allowed checks, a denial, a strike and a check of the lock", spy.calls)
		}
		other.wantUsed(t, free, "lockout", 1)
	})
}

func TestOnlyRateLimitsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := files(t, `tiers: {t: {windows: [{limit: 9, per: 1s}], concurrent: 1, meters: {calls: [{limit: 1, per: 1h}], lockout: [{limit: 1, per: 30s}]}}}`, `
on_denial: {lockout: 1}
charge: {meters: [calls], statuses: [2xx]}
routes: [{pattern: /run, run: true}, {pattern: /large, cost: 10}, {pattern: /call, meters: {calls: 1}}]`)
		s.upstream = func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(5 * time.Second)
			w.WriteHeader(http.StatusBadRequest)
		}
		r := newRig(t, s)
		done := make(chan result)
		for _, path := range []string{"/run", "/call"} {
			go func() { done <- r.request(t, http.MethodGet, path, free, nil) }()
		}
		time.Sleep(2 * time.Second)
		r.wantStatus(t, 429, "/run", free)
		r.wantStatus(t, 422, "/large", free)
		if wait := r.wantStatus(t, 429, "/call", free).number(t, contract.HeaderRetryAfter); wait > 20 {
			t.Errorf("Retry-After is %d, although the call in the way may be free", wait)
		}
		<-done
		<-done
		r.wantUsed(t, free, "lockout", 0)
	})
}

func TestLockoutOnAModelRoute(t *testing.T) {
	for name, body := range map[string]string{"short prompt": chat, "long prompt": strings.Replace(chat, "0123", strings.Repeat("x", 4<<20), 1)} {
		runInBubble(t, name, func(t *testing.T) {
			s := files(t, `tiers: {t: {windows: [{limit: 1, per: 1s}], meters: {tokens: [{limit: 9000000}], lockout: [{limit: 1, per: 30s}]}}}`,
				"on_denial: {lockout: 1}\nroutes: [{pattern: /, api: openai, usage: tokens}]")
			s.upstream = replying(200, `{"usage": {"total_tokens": 42}}`)
			r := newRig(t, s)
			r.post(t, chatPath, free, chat)
			for _, want := range []int64{30, 20} {
				if res := r.post(t, chatPath, free, body); res.status != 429 || res.number(t, contract.HeaderRetryAfter) != want {
					t.Fatalf("status %d, %v, want a wait of %d", res.status, res.header, want)
				}
				time.Sleep(10 * time.Second)
			}
			r.wantUsed(t, free, "tokens", 42)
		})
	}
}

package lookup_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/internal/testkit/shorttest"
)

func TestRefreshesAreSpreadEvenly(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		const keys, perSecond = 30_000, 1000
		r.fill(keys, pro)
		pass(2 * time.Second)
		start := r.app.Stats()
		for before, i := start, 0; i < 60; i++ {
			pass(time.Second)
			now := r.app.Stats()
			if n := now.Hashes - before.Hashes; n < perSecond*7/10 || n > perSecond*14/10 {
				t.Fatalf("%d refreshes in second %d", n, i)
			}
			before = now
		}
		if s := r.app.Stats(); s.Hashes-start.Hashes > 2*keys*11/10 || s.Requests-start.Requests > 60*5 || r.Status().RefreshLag > 0 {
			t.Errorf("from %+v to %+v: %+v", start, s, r.Status())
		}
	})
}

func TestRefreshesCatchUpGentlyAfterAnOutage(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		const keys = 15_000
		r.fill(keys, pro)
		pass(2 * time.Second)
		r.app.Override(lookuptest.Fail)
		r.fill(keys, free)
		pass(3 * ttl)
		r.app.Override(nil)
		for i := range 7 {
			before := r.app.Stats().Hashes
			if pass(time.Second); r.app.Stats().Hashes-before > 4000 {
				t.Fatalf("%d refreshes in second %d", r.app.Stats().Hashes-before, i)
			}
		}
		r.wantsAll(keys, "free")
		r.wantsNoProblem()
	})
}

func TestNewKeysDoNotWaitBehindRefreshes(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		r.intercept(func(hashes []string) int {
			time.Sleep(time.Duration(len(hashes)) * time.Millisecond)
			return http.StatusOK
		})
		r.use(tiers, "ttl: 5s")
		r.app.SetLatency(2 * time.Millisecond)
		r.fill(15_000, pro) // more than the application can refresh
		pass(20 * time.Second)
		for i := range 100 {
			r.app.Set(fmt.Sprint("new", i), pro)
			if got, waited := r.ask(fmt.Sprint("new", i), time.Second); got != "pro" || waited != 3*time.Millisecond {
				t.Fatalf("got %q after %v", got, waited)
			}
			pass(250 * time.Millisecond)
		}
		if r.Status().RefreshLag == 0 {
			t.Error("refreshes were not backed up")
		}
	})
}

func TestBothLanesShareTheRequestRate(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.intercept(func(hashes []string) int { return statusIf(len(hashes) > 20, http.StatusForbidden) })
		r.use(tiers, "ttl: 1s")
		r.app.SetLatency(time.Millisecond)
		r.fill(2000, pro)
		pass(8 * time.Second)
		before := r.Status()
		if before.Failed > 20 {
			t.Errorf("%d requests have failed before the size was found", before.Failed)
		}
		r.flood(5000, time.Second, func(int) {})
		s := r.Status()
		if s.Succeeded+s.Failed-before.Succeeded-before.Failed > 84 || s.Found-before.Found < 400 || s.Unknown-before.Unknown < 400 {
			t.Errorf("from %+v to %+v", before, s)
		}
	})
}

func TestANewTTLAppliesAtOnce(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		const keys = 2000
		r.use(tiers, "ttl: 1h")
		r.fill(keys, pro)
		pass(10 * time.Minute)
		r.fill(keys, free)
		r.use(tiers, "ttl: 5s")
		for range 52 {
			pass(100 * time.Millisecond)
			r.wantsNoProblem()
		}
		r.wantsAll(keys, "free")
	})
}

// The sweep skips a key that isn't in use, so its first request must make up for that.
func TestAKeyThatComesIntoUseIsFreshWithinTheTTL(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		const keys = 500
		r.useFeed(tiers)
		pass(time.Second)
		for i := range keys {
			r.app.Set(fmt.Sprint(i), pro)
		}
		pass(time.Second)
		r.use(tiers, "") // the feed has left the keys in the cache as idle ones
		for i := range keys {
			r.app.Set(fmt.Sprint(i), revoked)
		}
		pass(ttl / 2)
		for i := range keys {
			r.wants(fmt.Sprint(i), "pro", false)
		}
		pass(ttl / 2)
		r.wantsAll(keys, "revoked")
	})
}

package lookup_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

const revoked = `{"status": "revoked"}`

func statusIf(fails bool, status int) int {
	if fails {
		return status
	}
	return http.StatusOK
}

func TestBrokenServersBehindARoundRobinBalancer(t *testing.T) {
	for servers := int64(2); servers <= 4; servers++ { // one of them works
		inRig(t, 0, func(r *rig) {
			var turn atomic.Int64
			r.intercept(func([]string) int { return statusIf(turn.Add(1)%servers != 0, http.StatusBadGateway) })
			r.app.SetLatency(2 * time.Millisecond)
			for i := range 50 {
				r.app.Set(fmt.Sprint(i), pro)
				r.wants(fmt.Sprint(i), "pro", true)
				pass(time.Second)
			}
			for i := range 50 {
				r.app.Set(fmt.Sprint(i), revoked)
			}
			pass(ttl + 2*time.Second)
			r.wantsAll(50, "revoked")
			if s := r.Status(); s.Invalid > 0 || s.Unverified != "" {
				t.Errorf("one of %d servers works: %+v", servers, s)
			}
		})
	}
}

func TestAServerThatHangsBehindARoundRobinBalancer(t *testing.T) {
	shorttest.Skip(t)
	for _, withFeed := range []bool{false, true} {
		inRig(t, 0, func(r *rig) {
			var turn atomic.Int64
			r.serve(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
				if turn.Add(1)%2 == 0 {
					_, _ = io.Copy(io.Discard, req.Body)
					lookuptest.Hang(w, req)
				} else {
					r.app.ServeHTTP(w, req)
				}
			}))
			within := ttl + 2*time.Second
			if withFeed {
				r.useFeed(tiers)
				within = 2 * time.Second
			}
			r.app.SetLatency(5 * time.Millisecond)
			const keys, learning = 1000, 150 // the first requests have to time out
			for i := range keys {
				r.app.Set(fmt.Sprint(i), pro)
				if got, waited := r.ask(fmt.Sprint(i), time.Second); got != "pro" && i >= learning {
					t.Fatalf("key %d got %q after %v: %+v", i, got, waited, r.Status())
				}
				pass(100 * time.Millisecond)
			}
			for i := range 50 {
				r.app.Set(fmt.Sprint(i), revoked)
			}
			pass(within)
			r.wantsAll(50, "revoked")
			if s := r.Status(); s.Invalid > 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

func TestSlowRequestsAreNotRepeatedAfterALongHang(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Override(lookuptest.Hang)
		r.get("first")
		pass(time.Minute)
		r.app.Override(nil)
		pass(6 * time.Second)
		r.wants("second", "unknown", true)
		r.app.SetLatency(9 * latency)
		r.wantsPatiently("third", "unknown")
	})
}

func TestASlowApplicationIsNotCutOffAfterAHang(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.SetLatency(time.Millisecond)
		r.app.Override(lookuptest.Hang)
		r.get("first")
		pass(time.Second)
		r.app.Override(nil)
		pass(5 * time.Second)
		r.wants("second", "unknown", true)
		r.app.SetLatency(2 * time.Second)
		r.app.Set("a", pro)
		for range 10 {
			r.get("a")
			pass(500 * time.Millisecond)
		}
		r.wants("a", "pro", false)
	})
}

func TestRandomFailuresNeitherShrinkRequestsNorDelayChanges(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		const keys = 10_000
		var mu sync.Mutex
		random, broken := testrand.New(t), false
		r.intercept(func([]string) int {
			mu.Lock()
			defer mu.Unlock()
			return statusIf(broken && random.IntN(4) == 0, http.StatusInternalServerError)
		})
		r.fill(keys, pro)
		pass(time.Second)
		mu.Lock()
		broken = true
		mu.Unlock()
		pass(3 * ttl)
		before := r.app.Stats()
		for i := range keys {
			r.app.Set(fmt.Sprint(i), free)
		}
		pass(ttl + 2*time.Second)
		r.wantsAll(keys, "free")
		if s := r.app.Stats(); (s.Hashes-before.Hashes)/(s.Requests-before.Requests) < 100 {
			t.Errorf("from %+v to %+v", before, s)
		}
	})
}

// Such an application breaks the protocol, but passes every test with a real key.
func TestAnApplicationThatFailsWhenItFindsNothing(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		var rows sync.Map
		r.intercept(func(hashes []string) int {
			found := slices.ContainsFunc(hashes, func(hash string) bool { _, ok := rows.Load(hash); return ok })
			return statusIf(!found, http.StatusNotFound)
		})
		r.app.SetLatency(2 * time.Millisecond)
		r.wants("typo", "no answer", true)
		for _, key := range []string{"stays", "goes"} {
			pass(time.Second)
			rows.Store(policy.HashKey(key), true)
			r.app.Set(key, pro)
			r.wants(key, "pro", true)
		}
		r.wants("another typo", "unknown", true)
		rows.Delete(policy.HashKey("goes"))
		r.app.Set("goes", "")
		r.app.Set("stays", revoked)
		pass(ttl + 2*time.Second)
		r.wants("goes", "unknown", true)
		r.wants("stays", "revoked", false)
		r.wantsNoProblem()
	})
}

func TestOnlyRealKeysAreLookedUpInAnOutage(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.intercept(func(hashes []string) int {
			if !slices.Equal(hashes, []string{policy.HashKey("a")}) {
				t.Errorf("looked up %q", hashes)
			}
			return http.StatusInternalServerError
		})
		r.wants("a", "no answer", true)
		pass(time.Minute)
		if s := r.Status(); s.Failed < 110 || s.Failed > 135 || s.Invalid > 0 {
			t.Errorf("%+v", s)
		}
	})
}

func TestStatusReportsCustomersWithoutAnAnswer(t *testing.T) {
	for name, c := range map[string]struct {
		entry   string
		latency time.Duration
		want    string
	}{
		"invalid entry": {`{"tier": "gold"}`, latency, "no tier gold"},
		"failing row":   {"not JSON", time.Millisecond, "requests fail when they include this key"},
		"slow response": {pro, 3 * latency, "could not wait for its lookup, which took 300ms"},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, 0, func(r *rig) {
				r.app.Set("known", pro)
				r.wants("known", "pro", true)
				r.app.SetLatency(c.latency)
				r.ask("random", time.Nanosecond) // it is no customer
				pass(time.Second)
				r.wantsNoProblem()

				r.app.Set("a", c.entry)
				r.wants("a", "no answer", true)
				pass(time.Second)
				r.wants("known", "pro", false)
				r.wantsProblem(lookup.KeysUnverified, c.want)
				pass(11 * time.Second)
				r.wantsNoProblem()
			})
		})
	}
}

// Lookups of unknown keys succeed here, so the application never stays down for long.
func TestStatusReportsAnApplicationThatFailsWheneverItFindsAKey(t *testing.T) {
	for _, typos := range []bool{false, true} {
		inRig(t, 0, func(r *rig) {
			r.app.SetLatency(time.Millisecond)
			for i := range 100 {
				r.app.Set(fmt.Sprint(i%20), "not JSON")
				r.wants(fmt.Sprint(i%20), "no answer", true)
				if typos {
					r.ask(fmt.Sprint("typo", i), time.Second)
				}
				if pass(time.Second); r.Status().Diagnose() == nil {
					t.Fatalf("after %d requests: %+v", i+1, r.Status())
				}
			}
		})
	}
}

func TestARevokedIdleKeyWaitsForASlowResponse(t *testing.T) {
	for _, took := range []time.Duration{150 * time.Millisecond, 500 * time.Millisecond, 950 * time.Millisecond} {
		inRig(t, 0, func(r *rig) {
			r.app.SetLatency(2 * time.Millisecond)
			r.app.Set("a", pro)
			r.wants("a", "pro", true)
			pass(12 * ttl)
			r.app.Set("a", revoked)
			r.app.SetLatency(took)
			var callers sync.WaitGroup
			for range 100 {
				callers.Go(func() {
					if got, waited := r.ask("a", time.Second); got != "revoked" {
						t.Errorf("the lookup takes %v: got %q after %v", took, got, waited)
					}
				})
				time.Sleep(10 * time.Millisecond)
			}
			callers.Wait()
		})
	}
}

func TestARevokedIdleKeyStaysOutDuringOneVerySlowLookup(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.fill(1, pro)
		pass(12 * ttl)
		r.app.Set("0", revoked)
		r.app.SetLatency(4500 * time.Millisecond)
		for range 22 {
			r.wants("0", "no answer", true)
		}
		r.wants("0", "revoked", true)
	})
}

func TestAnApplicationThatIsAlwaysSlowDoesNotSeemDown(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.SetLatency(2 * time.Second)
		r.fill(1, pro)
		pass(12 * ttl)
		r.app.Set("0", revoked)
		for i := range 9 {
			r.wants("0", "no answer", true)
			r.get(fmt.Sprint("random", i)) // these take all connections
		}
		r.wantsPatiently("0", "revoked")
	})
}

func TestAnIdleKeyIsNotTrustedRightAfterALongOutage(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		const keys = 5000 // enough to pause the sweep
		r.fill(keys, pro)
		pass(time.Second)
		r.app.Override(lookuptest.Fail)
		pass(20 * ttl)
		for i := range keys {
			r.app.Set(fmt.Sprint(i), revoked)
		}
		r.app.Override(nil)
		for r.Status().Failure != "" {
			pass(time.Millisecond)
		}
		for i := range keys {
			if a, _ := r.get(fmt.Sprint(i)); a.Answered && a.Status == policy.Active {
				t.Fatalf("key %d got in", i)
			}
		}
	})
}

func TestRequestsShrinkToWhatTheApplicationAccepts(t *testing.T) {
	shorttest.Skip(t)
	for name, refuse := range map[string]func() int{
		"firewall": func() int { return http.StatusForbidden },
		"database": func() int { return http.StatusInternalServerError },
		"timeout":  func() int { time.Sleep(6 * time.Second); return http.StatusGatewayTimeout },
	} {
		for _, accepted := range []int64{30, 122} {
			t.Run(fmt.Sprint(name, accepted), func(t *testing.T) {
				inRig(t, 0, func(r *rig) {
					const keys = 5000
					var limit atomic.Int64
					limit.Store(lookup.MaxBatch)
					r.intercept(func(hashes []string) int {
						if int64(len(hashes)) > limit.Load() {
							return refuse()
						}
						return http.StatusOK
					})
					r.app.SetLatency(30 * time.Millisecond)
					r.fill(keys, pro)
					pass(time.Second)
					limit.Store(accepted)
					pass(3 * ttl)
					before := r.Status()
					for i := range keys {
						r.app.Set(fmt.Sprint(i), free)
					}
					for i := range 320 {
						r.app.Set(fmt.Sprint("new", i), pro)
						r.wants(fmt.Sprint("new", i), "pro", true)
						pass(70 * time.Millisecond)
					}
					r.wantsAll(keys, "free")
					pass(ttl + 5*time.Second)
					if s := r.Status(); s.Failed != before.Failed || s.Invalid > 0 {
						t.Errorf("from %+v to %+v", before, s)
					}
				})
			})
		}
	}
}

func TestRequestsGrowAgainWhenTheyHaveTo(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		const keys = 8000
		var limited atomic.Bool
		limited.Store(true)
		r.intercept(func(hashes []string) int { return statusIf(limited.Load() && len(hashes) > 10, http.StatusForbidden) })
		r.app.SetLatency(time.Millisecond)
		r.use(tiers, "ttl: 10s")
		r.fill(keys, pro)
		pass(50 * time.Second)
		r.wantsProblem(lookup.RefreshesLate, "behind")
		limited.Store(false)
		pass(40 * time.Second)
		if lag := r.Status().RefreshLag; lag > 0 {
			t.Errorf("refreshes are %v behind", lag)
		}
	})
}

func TestAKeyThatMakesRequestsFailStaysOutOfOtherRequests(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.fill(1, pro)
		pass(time.Second)
		r.app.Set("bad", "not JSON")
		r.ask("bad", time.Minute)
		for i := range 20 {
			pass(1100 * time.Millisecond)
			r.app.Set(fmt.Sprint("new", i), pro)
			r.get("bad")
			r.wants(fmt.Sprint("new", i), "pro", true)
		}
		if notes := r.Status().Notes(); len(notes) != 1 || !strings.Contains(notes[0], policy.HashKey("bad")[:16]) {
			t.Errorf("notes: %q", notes)
		}
	})
}

package lookup_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/internal/testkit/racetest"
	"github.com/overten/sluice/internal/testkit/testrand"
)

const pro, free = `{"tier": "pro"}`, `{"tier": "free"}`

func TestANewKeyWaitsForOneLookup(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", pro)
		var callers sync.WaitGroup
		for range 50 {
			callers.Go(func() {
				if got, waited := r.ask("a", time.Second); got != "pro" || waited != latency {
					t.Errorf("got %q after %v", got, waited)
				}
			})
		}
		callers.Wait()
		r.wants("a", "pro", false)
		if n := r.app.Asked("a"); n != 1 {
			t.Errorf("the application was asked %d times", n)
		}
	})
}

func TestALookupFinishesWithoutItsCaller(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", pro)
		if got, waited := r.ask("a", latency/4); got != "no answer" || waited != latency/4 {
			t.Errorf("got %q after %v", got, waited)
		}
		pass(latency)
		r.wants("a", "pro", false)
	})
}

// The oracle is the application's history: an answer must have been true at some moment in the last
// TTL and two lookups, however the keys are used. A key in use must not wait.
func TestAnswersAreFresh(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		const ttl = 2 * time.Second
		r.use(tiers, "ttl: 2s")
		type change struct {
			at     time.Time
			answer string
		}
		states := [][2]string{{pro, "pro"}, {free, "free"}, {`{"status": "revoked"}`, "revoked"}, {"", "unknown"},
			{`{"tier": "pro", "organization": {"id": "o", "status": "suspended"}}`, "suspended"}}
		random := testrand.New(t)
		history, known := map[string][]change{}, map[string]time.Time{}
		for range 1500 {
			key := fmt.Sprint("key-", random.IntN(1+random.IntN(30))) // some keys are rare, and go idle
			if history[key] == nil || random.IntN(6) == 0 {
				state := states[random.IntN(len(states))]
				r.app.Set(key, state[0])
				history[key] = append(history[key], change{time.Now(), state[1]})
			}
			got, waited := r.ask(key, time.Second)
			valid, deleted := false, false
			for i, c := range history[key] {
				last := i == len(history[key])-1
				valid = valid || c.answer == got && (last || time.Since(history[key][i+1].at) <= ttl+3*latency)
				deleted = deleted || c.answer == "unknown" && (last || known[key].Sub(history[key][i+1].at) <= ttl+3*latency)
			}
			if !valid || waited > 0 && !deleted && time.Since(known[key]) < 10*ttl {
				t.Fatalf("%s got %q after %v at %v; it was last known at %v, and its history is %v", key, got, waited, time.Now(), known[key], history[key])
			}
			if got != "unknown" {
				known[key] = time.Now().Add(-waited)
			}
			time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
		}
	})
}

func TestAnIdleKeyIsLookedUpAgain(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", pro)
		r.wants("a", "pro", true)
		pass(11 * ttl)
		asked := r.app.Asked("a")
		if pass(20 * ttl); asked != 12 || r.app.Asked("a") != asked {
			t.Errorf("it was asked for %d times in 11 TTLs, and %d times in 31", asked, r.app.Asked("a"))
		}
		r.app.Set("a", `{"status": "revoked"}`)
		if got, _ := r.ask("a", latency/4); got != "no answer" {
			t.Errorf("while the application responds as usual, an impatient caller got %q", got)
		}
		r.wants("a", "revoked", true)
	})
}

func TestAnswersOutlastAnOutage(t *testing.T) {
	for name, outage := range map[string]http.HandlerFunc{"errors": lookuptest.Fail, "hangs": lookuptest.Hang} {
		t.Run(name, func(t *testing.T) {
			inRig(t, 0, func(r *rig) {
				r.use(tiers, "max_stale: 12m")
				for _, key := range []string{"idle", "idle too", "busy", "new"} {
					r.app.Set(key, pro)
				}
				r.wants("idle", "pro", true)
				r.wants("idle too", "pro", true)
				pass(12 * ttl)
				r.wants("busy", "pro", true)

				r.app.Override(outage)
				r.wants("new", "no answer", true)
				r.wants("random", "no answer", true)
				if name == "hangs" { // before a request has timed out
					pass(400 * time.Millisecond)
				}
				r.wants("idle", "pro", true)
				for range 60 {
					pass(5 * time.Second)
					r.wants("busy", "pro", false)
				}
				r.wants("idle too", "pro", false)
				if s := r.Status(); s.FailingFor < 290*time.Second || s.Failed > 700 || len(s.Diagnose()) != 1 {
					t.Errorf("after five minutes: %+v", s)
				}
				if n := len(r.log.Lines("a key lookup failed")); n < 5 || n > 6 {
					t.Errorf("%d warnings in five minutes", n)
				}
				pass(7*time.Minute + time.Second)
				r.wants("busy", "no answer", true)

				r.app.Override(nil)
				pass(6 * time.Second)
				r.wants("busy", "pro", false)
				r.wants("new", "pro", true)
				if s := r.Status(); s.Diagnose() != nil || len(r.log.Lines("working again")) != 1 {
					t.Errorf("after the outage: %+v\n%s", s, r.log.String())
				}
			})
		})
	}
}

func TestStatusRecoversWithoutTraffic(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Override(lookuptest.Fail)
		r.ask("a", latency*3/2) // it gives up during the first retry
		if problems := r.Status().Diagnose(); len(problems) != 1 || !strings.Contains(problems[0].Text, "status 500") {
			t.Errorf("problems: %q", problems)
		}
		r.app.Override(nil)
		pass(time.Minute)
		if s := r.Status(); s.Diagnose() != nil || r.app.Stats().Requests != 3 { // with two retries
			t.Errorf("%+v after %d requests", s, r.app.Stats().Requests)
		}
	})
}

func TestExpiredAnswersFreeTheirMemory(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(tiers, "ttl: 1s, max_stale: 1m")
		r.app.Set("a", pro)
		r.wants("a", "pro", true)
		if pass(time.Minute); r.Status().Keys != 1 {
			t.Error("the answer is gone before max_stale")
		}
		if pass(90 * time.Second); r.Status().Keys != 0 {
			t.Error("the answer is still there")
		}
	})
}

func TestAnUnknownKeyIsRememberedBriefly(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.wants("a", "unknown", true)
		r.app.Set("a", pro)
		pass(4 * time.Second)
		r.wants("a", "unknown", false)
		pass(time.Second)
		r.wants("a", "pro", true)
	})
}

func TestAnInvalidEntryAffectsOnlyItsKey(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("old", pro)
		r.wants("old", "pro", true)
		r.app.Set("old", `{"tier": "gold"}`)
		r.app.Set("bad", `{"tier": "gold"}`)
		r.app.Set("good", pro)
		r.get("bad")
		r.wants("good", "pro", true)
		r.wants("bad", "no answer", false)
		pass(2 * ttl)
		r.wants("old", "pro", false)
		if s := r.Status(); s.Failed != 0 || s.Diagnose() != nil || !strings.Contains(s.Notes()[0], "no tier gold") || len(r.log.Lines("invalid entry", "no tier gold")) == 0 {
			t.Errorf("%+v\n%s", s, r.log.String())
		}
		r.use(strings.Replace(tiers, "free:", "gold:", 1), "")
		pass(3 * ttl)
		r.wants("old", "gold", false)
		r.wants("bad", "gold", true)
		if notes := r.Status().Notes(); notes != nil {
			t.Errorf("after the fix: %q", notes)
		}
	})
}

func TestAnswersFollowThePolicy(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", free)
		r.wants("a", "free", true)
		r.use(strings.Replace(tiers, "limit: 10}", "limit: 11}", 1), "")
		if a, _ := r.get("a"); a.Tier.Limit() != 11 {
			t.Errorf("the limit is %d after the tier has changed", a.Tier.Limit())
		}
		r.app.Set("a", `{"tier": "basic"}`)
		r.use(strings.Replace(tiers, "free:", "basic:", 1), "")
		r.wants("a", "basic", true) // without waiting for the refresh

		r.SetPolicy(parse(t, tiers))
		before := r.app.Stats().Requests
		r.wants("a", "no answer", false) // as for a call that began under the old policy
		if pass(2 * ttl); r.Status() != nil || r.app.Stats().Requests != before {
			t.Error("lookups go on without key_lookup")
		}
	})
}

// flood asks for random keys at a rate for a while, and calls each after every 10 ms.
func (r *rig) flood(perSecond int, length time.Duration, each func(tick int)) {
	for tick := range int(length / (10 * time.Millisecond)) {
		for i := range perSecond / 100 {
			r.get(fmt.Sprint("random-", tick, "-", i))
		}
		each(tick)
		time.Sleep(10 * time.Millisecond)
	}
}

func TestAFloodOfRandomKeys(t *testing.T) {
	for _, took := range []time.Duration{time.Millisecond, latency} {
		inRig(t, 10, func(r *rig) {
			r.use(tiers, "ttl: 1s")
			r.app.SetLatency(took)
			r.app.Set("old", free)
			r.app.Set("new", pro)
			r.wants("old", "free", true)
			r.app.Set("old", pro)
			var customer sync.WaitGroup
			const seconds = 2
			r.flood(20_000, seconds*time.Second, func(tick int) {
				if tick == 100 {
					customer.Go(func() { r.wants("new", "pro", true) })
				}
			})
			customer.Wait()
			r.wants("old", "pro", false)
			if s := r.app.Stats(); s.Requests > 100*seconds || s.MostInFlight > 4 || s.LargestBatch > lookup.MaxBatch || r.Status().Dropped > 0 {
				t.Errorf("%+v, %+v", s, r.Status())
			}
		})
	}
}

func TestAnOverloadKeepsKnownKeysFresh(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(tiers, "ttl: 1s")
		r.app.Set("a", pro)
		r.wants("a", "pro", true)
		for r.app.Asked("a") < 2 {
			pass(time.Millisecond)
		}
		pass(840 * time.Millisecond) // the next refresh is due in 100 ms
		r.app.Set("a", free)
		for i := range 60_000 {
			r.get(fmt.Sprint("random-", i))
		}
		pass(3 * latency)
		r.wants("a", "free", false)
		if s := r.Status(); s.Dropped < 9000 || s.Keys != 1 || s.Unknown > 40_000 { // the flood is still queued
			t.Errorf("%+v", s)
		}
	})
}

// A gateway has few calls in flight, and fails open if random keys hold all of them.
func TestFewCallsWaitInAFloodButAllAtAColdStart(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		if cold, first, later := r.waitersOf("real", pro), r.waitersOf("first", ""), r.waitersOf("later", ""); cold != 400 || first != 400 || later != 128 {
			t.Errorf("%d real keys waited, then %d and %d random ones", cold, first, later)
		}
	})
}

func TestKnownKeysAreLimited(t *testing.T) {
	inRig(t, 500, func(r *rig) {
		for i := range 2000 {
			r.app.Set(fmt.Sprint(i), pro)
			r.get(fmt.Sprint(i))
		}
		pass(time.Second)
		cached := 0
		for range r.All() {
			cached++
		}
		if keys := r.Status().Keys; keys != cached || keys < 500 || keys > 564 { // a shard evicts only its own keys
			t.Errorf("the status has %d keys, and the cache %d", keys, cached)
		}
	})
}

func TestACachedKeyIsCheap(t *testing.T) {
	racetest.InOneGoroutine(t) // the detector would change the sizes
	inRig(t, 0, func(r *rig) {
		const keys = 30_000 // the maps have just grown, so this is a bad case
		r.use(tiers, "ttl: 1h")
		for i := range keys {
			r.app.Set(fmt.Sprint("sk_live_", i), fmt.Sprintf(
				`{"tier": "pro", "name": "Customer number %d", "organization": {"id": "org_%[1]d", "limits": "=600/1m;20", "name": "Company %[1]d"}}`, i))
		}
		for i := range keys {
			r.get(fmt.Sprint("sk_live_", i))
		}
		pass(5 * time.Second)
		hash := sha256.Sum256([]byte("sk_live_7"))
		if allocs := testing.AllocsPerRun(100, func() { r.Get(r.policy, "sk_live_7", hash) }); allocs > 0 || r.Status().Keys != keys {
			t.Errorf("%v allocations with %d keys", allocs, r.Status().Keys)
		}
		heap := func() int64 {
			var m runtime.MemStats
			runtime.GC()
			runtime.GC()
			runtime.ReadMemStats(&m)
			return int64(m.HeapAlloc)
		}
		pass(3 * time.Minute) // idle connections close, and free their buffers
		full := heap()
		r.SetPolicy(parse(t, tiers))
		r.SetPolicy(r.policy)
		perKey := (full - heap()) / keys
		if t.Logf("%d bytes for each key", perKey); perKey > 300 || perKey < 100 {
			t.Errorf("a key takes %d bytes", perKey)
		}
	})
}

func TestAKeyThatMakesRequestsFailIsIsolated(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(tiers, "ttl: 5s")
		for i := range 100 {
			r.app.Set(fmt.Sprint(i), pro)
			r.get(fmt.Sprint(i))
		}
		pass(time.Second)
		for i := range 100 {
			r.app.Set(fmt.Sprint(i), free)
		}
		r.app.Set("7", "not JSON, so the application responds with 500")
		r.app.Set("new and bad", "the same")
		r.app.Set("new", pro)
		r.get("new and bad")
		r.get("new")
		for range 80 {
			r.get("new and bad")
			pass(100 * time.Millisecond)
		}
		for i := range 100 {
			r.wants(fmt.Sprint(i), map[bool]string{true: "pro", false: "free"}[i == 7], false)
		}
		r.wants("new", "pro", false)
		r.wants("new and bad", "no answer", true)
		if notes := r.Status().Notes(); len(notes) != 1 || !strings.Contains(notes[0], "requests fail when they include this key") {
			t.Errorf("notes: %q", notes)
		}
	})
}

// Neither of these means that the application is down, so the key's old answer must not be used.
func TestARevokedIdleKeyIsLookedUpDespiteAFloodOrOneFailure(t *testing.T) {
	for i, disturb := range []func(r *rig){
		func(r *rig) { r.flood(600_000, 10*time.Millisecond, func(int) {}) },
		func(r *rig) {
			r.app.Override(func(w http.ResponseWriter, req *http.Request) {
				r.app.Override(nil) // before the response, because a retry follows at once
				lookuptest.Fail(w, req)
			})
			r.get("random")
			pass(latency)
		},
	} {
		inRig(t, 0, func(r *rig) {
			r.app.Set("idle", pro)
			r.wants("idle", "pro", true)
			pass(12 * ttl)
			r.app.Set("idle", `{"status": "revoked"}`)
			disturb(r)
			if got, waited := r.ask("idle", 3*latency); got != "revoked" {
				t.Errorf("disturbance %d: got %q after %v", i, got, waited)
			}
		})
	}
}

func TestFewCallsWaitWhileTheApplicationHangs(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Override(lookuptest.Hang)
		for i := range 3 {
			r.get(fmt.Sprint(i))
			pass(time.Second / 3)
		}
		if n := r.waitersOf("random", ""); n != 128 {
			t.Errorf("%d calls waited", n)
		}
	})
}

// waitersOf asks about 400 new keys with this entry at once, and returns how many callers waited.
func (r *rig) waitersOf(prefix, entry string) int64 {
	var callers sync.WaitGroup
	var waiters atomic.Int64
	for i := range 400 {
		r.app.Set(fmt.Sprint(prefix, i), entry)
		callers.Go(func() {
			if _, waited := r.ask(fmt.Sprint(prefix, i), time.Second); waited > 0 {
				waiters.Add(1)
			}
		})
	}
	callers.Wait()
	pass(time.Second)
	return waiters.Load()
}

// One request without a response may just be slow, and may revoke the key.
func TestAnIdleKeyGetsItsLastAnswerOnceTheApplicationHangs(t *testing.T) {
	for otherRequests, retry := range map[int]string{0: "no answer", 2: "pro"} {
		inRig(t, 0, func(r *rig) {
			r.app.Set("a", pro)
			r.wants("a", "pro", true)
			pass(12 * ttl)
			r.app.Override(lookuptest.Hang)
			r.wants("a", "no answer", true)
			for i := range otherRequests {
				r.wants(fmt.Sprint(i), "no answer", true)
			}
			pass(time.Second) // Retry-After
			r.wantsProblem(lookup.Failing, "not responding")
			r.wants("a", retry, true)
			pass(4 * time.Second)
			r.wants("a", "pro", false)
		})
	}
}

func TestEachOutageIsLogged(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		for i := range 2 {
			r.app.Override(lookuptest.Fail)
			r.get(fmt.Sprint(i))
			pass(3 * time.Second)
			r.app.Override(nil)
			pass(3 * time.Second)
		}
		if len(r.log.Lines("a key lookup failed")) != 2 || len(r.log.Lines("working again")) != 2 {
			t.Error(r.log.String())
		}
	})
}

package lookup_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/shorttest"
	"github.com/overten/sluice/internal/testkit/testrand"
	"github.com/overten/sluice/limiter"
)

const poll = 500 * time.Millisecond

func (r *rig) useFeed(file string) {
	r.use(file, "ttl: 1h, changes_url: '"+lookuptest.ChangesURL(r.url)+"'")
}

// inFeedRig is inRig with a feed that has got its first cursor.
func inFeedRig(t *testing.T, maxKeys int, test func(r *rig)) {
	inRig(t, maxKeys, func(r *rig) {
		r.useFeed(tiers)
		pass(time.Second + poll/2)
		test(r)
	})
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func TestChangesArriveWithoutALookup(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		r.wants("a", "unknown", true)
		for _, step := range [][2]string{{free, "free"}, {pro, "pro"}, {pro, "pro"}, {revoked, "revoked"}, {"", "unknown"}, {free, "free"}} {
			r.app.Set("a", step[0])
			pass(poll)
			r.wants("a", step[1], false)
		}
		polls := r.app.Polls()
		if pass(time.Minute); r.app.Polls()-polls != 120 || r.Status().Feed.Lag > poll {
			t.Errorf("%d polls in a minute: %+v", r.app.Polls()-polls, r.Status().Feed)
		}
	})
}

// The oracle is the application's database. Whatever has gone wrong before, the cache must agree with
// it two seconds after the application has recovered, long before any refresh is due.
func TestNoChangeIsMissed(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		const keys = 40
		random, truth := testrand.New(t), make([]string, keys)
		states := [][2]string{{pro, "pro"}, {free, "free"}, {revoked, "revoked"}, {"", "unknown"}}
		change := func(i int) {
			state := states[random.IntN(len(states))]
			r.app.Set(fmt.Sprint(i), state[0])
			truth[i] = state[1]
		}
		outages := []http.HandlerFunc{nil, nil, nil, lookuptest.Fail, lookuptest.Hang}
		for i := range keys {
			change(i)
		}
		r.useFeed(tiers)
		for round := range 150 {
			for range 30 {
				switch random.IntN(16) {
				case 0:
					r.app.SetLatency(time.Duration(random.IntN(3000)) * time.Millisecond)
				case 1:
					r.app.SetFeedLatency(time.Duration(random.IntN(1000)) * time.Millisecond)
				case 2:
					r.app.Override(outages[random.IntN(len(outages))])
				case 3:
					r.app.OverrideFeed(outages[random.IntN(len(outages))])
				case 4:
					r.app.ExpireCursors()
				case 5:
					r.SetPolicy(parse(t, tiers)) // as in a restart
					r.useFeed(tiers)
				case 6, 7, 8, 9, 10:
					change(random.IntN(keys))
				default:
					for range keys / 2 {
						r.get(fmt.Sprint(random.IntN(keys)))
					}
				}
				pass(time.Duration(random.IntN(300)) * time.Millisecond)
			}
			r.app.Override(nil)
			r.app.OverrideFeed(nil)
			r.app.SetLatency(latency)
			r.app.SetFeedLatency(0)
			pass(5*time.Second + 2*time.Second) // a request that hangs has to time out first
			for i, want := range truth {
				if got, _ := r.ask(fmt.Sprint(i), time.Second); got != want {
					t.Fatalf("round %d: key %d is %q, want %q: %+v", round, i, got, want, r.Status())
				}
			}
		}
	})
}

func TestASlowerLookupDoesNotOverwriteAChange(t *testing.T) {
	for before, after := range map[string][2]string{pro: {revoked, "revoked"}, free: {"", "unknown"}, "": {pro, "pro"}} {
		inRig(t, 0, func(r *rig) {
			r.app.Set("a", before)
			r.useFeed(tiers)
			pass(time.Second)
			r.app.SetLatency(3 * time.Second)
			r.get("a")
			pass(time.Millisecond)
			r.app.Set("a", after[0])
			if got, waited := r.ask("a", time.Second); got != after[1] || waited > poll {
				t.Errorf("the waiting caller got %q after %v, want %q", got, waited, after[1])
			}
			pass(3 * time.Second)
			r.wants("a", after[1], false)
		})
	}
}

func TestKeysAreLookedUpAgainWhenTheFeedHasAGap(t *testing.T) {
	const keys = 3000
	for name, gap := range map[string]func(r *rig){
		"before the first cursor": func(r *rig) {
			r.use(tiers, "ttl: 1h")
			r.fill(keys, revoked)
			r.useFeed(tiers)
		},
		"expired cursor": func(r *rig) {
			r.fill(keys, revoked)
			r.app.ExpireCursors()
		},
		"page too large": func(r *rig) {
			r.app.OverrideFeed(func(w http.ResponseWriter, req *http.Request) {
				r.app.OverrideFeed(nil)
				respond(http.StatusOK, strings.Repeat(" ", 5<<20))(w, req)
			})
			r.fill(keys, revoked)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inFeedRig(t, 0, func(r *rig) {
				r.app.Set("not in use", pro)
				r.fill(keys, pro)
				pass(5 * time.Second)
				r.app.Set("not in use", revoked)
				gap(r)
				pass(1500 * time.Millisecond)
				r.wantsAll(keys, "revoked")
				r.wants("not in use", "revoked", true)
				r.wantsNoProblem()
			})
		})
	}
}

// The other cache's answers claim to be newer than this one's first cursor.
func TestABorrowedAnswerIsLookedUpAgain(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		var outdated []lookup.KnownKey
		for _, key := range []string{"a", "b"} {
			r.join(key, memberOf("org "+key, "pro"))
			k, _ := r.Known(sha256.Sum256([]byte(key)))
			outdated = append(outdated, lookup.KnownKey{Hash: k.Hash, Age: time.Millisecond, Answer: k.Answer})
			r.app.Set(key, memberOf("org "+key, "free"))
		}
		r.Close()
		r.Cache = lookup.New(lookup.Config{
			Log: r.log.Logger(0), Dial: r.network.Dial,
			Fallback: func(context.Context, *policy.Policy, []lookup.Hash) []lookup.KnownKey { return outdated[:1] },
			Members: func(context.Context, *policy.Policy, []lookup.Hash) ([]lookup.KnownKey, bool) {
				return outdated[1:], true
			},
		})
		defer r.Close()
		r.useFeed(tiers)
		pass(time.Second)
		r.wantsOrganization("org b", "free", true)
		r.app.Override(lookuptest.Fail)
		r.wantsPatiently("a", "pro")
		r.app.Override(nil)
		pass(2 * time.Second)
		r.wants("a", "free", true)
	})
}

func TestADeletedKeyIsNotBorrowedBack(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.join("a", memberOf("o", "pro"))
		k, _ := r.Known(sha256.Sum256([]byte("a")))
		cached := time.Now()
		outdated := func() []lookup.KnownKey {
			return []lookup.KnownKey{{Hash: k.Hash, Age: time.Since(cached), Answer: k.Answer}}
		}
		r.Close()
		r.Cache = lookup.New(lookup.Config{
			Log: r.log.Logger(0), Dial: r.network.Dial,
			Fallback: func(context.Context, *policy.Policy, []lookup.Hash) []lookup.KnownKey { return outdated() },
			Members: func(context.Context, *policy.Policy, []lookup.Hash) ([]lookup.KnownKey, bool) {
				return outdated(), true
			},
		})
		defer r.Close()
		r.useFeed(tiers)
		pass(time.Second)
		r.app.Set("a", "")
		pass(time.Minute) // the feed reports the deletion of a key that isn't cached
		r.useFeed(tiers)
		r.app.Override(lookuptest.Fail)
		r.wantsPatiently("a", "no answer")
		r.wantsOrganization("o", "unknown", true)
	})
}

func TestTheNoteAboutAnInvalidEntryEndsWithItsFix(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		for _, step := range []struct {
			entry string
			notes int
		}{{`{"tier": "gold"}`, 1}, {pro, 0}} {
			r.app.Set("a", step.entry)
			r.app.Set("b", free)
			if pass(time.Second); len(r.Status().Notes()) != step.notes {
				t.Errorf("after %s: %q", step.entry, r.Status().Notes())
			}
		}
	})
}

func TestASignUpBeforeTheFirstCursorIsNotMissed(t *testing.T) {
	for _, took := range []time.Duration{latency, 2 * time.Second} { // the lookup ends before or after the first poll
		inRig(t, 0, func(r *rig) {
			r.use(tiers, "ttl: 1h")
			r.app.SetLatency(took)
			r.get("a")
			pass(time.Second)
			r.app.Set("a", pro)
			r.app.SetLatency(latency)
			r.useFeed(tiers)
			pass(1500 * time.Millisecond)
			r.wants("a", "pro", true)
		})
	}
}

func TestABacklogIsReadPageAfterPage(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		const keys = 30 * lookuptest.PageSize
		r.app.OverrideFeed(lookuptest.Fail)
		for i := range keys {
			r.app.Set(fmt.Sprint(i), pro)
		}
		pass(time.Minute)
		r.wantsProblem(lookup.FeedStopped, "status 500")
		r.app.OverrideFeed(nil)
		pass(poll + time.Second)
		r.wantsAll(keys, "pro")
		r.wantsNoProblem()
		if r.app.Stats().Requests > 0 || len(r.log.Lines("feed of key changes failed")) > 3 || len(r.log.Lines("feed of key changes is working")) != 1 {
			t.Errorf("%+v\n%s", r.app.Stats(), r.log.String())
		}
	})
}

func TestOnlyTheFirstPollThatHangsTakesLong(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		r.app.OverrideFeed(lookuptest.Hang)
		pass(6 * time.Second)
		r.app.OverrideFeed(nil)
		r.app.Set("a", pro)
		pass(time.Second)
		r.wants("a", "pro", false)
	})
}

func TestABusyFeedIsNotPolledWithoutAPause(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		before := r.app.Polls()
		for i := range 1000 {
			r.app.Set(fmt.Sprint(i), pro)
			pass(10 * time.Millisecond)
		}
		if polls := r.app.Polls() - before; polls > 40 {
			t.Errorf("%d polls in 10 seconds", polls)
		}
	})
}

func TestABrokenFeedIsReportedAndTheTTLStillHolds(t *testing.T) {
	rejectsEveryCursor := func(w http.ResponseWriter, req *http.Request) {
		if body, _ := io.ReadAll(req.Body); string(body) != `{"since":""}` {
			w.WriteHeader(http.StatusGone)
		}
		_, _ = io.WriteString(w, `{"keys": {}, "cursor": "1"}`)
	}
	for want, broken := range map[string]http.HandlerFunc{
		"key_lookup.changes_url accepts POST": respond(http.StatusNotFound, "secret"),
		"did not respond in time":             lookuptest.Hang,
		"must be a JSON object":               respond(http.StatusOK, "<html>secret"),
		`such as {"keys": {}, "cursor"`:       respond(http.StatusOK, `{"changes": {"secret": null}, "cursor": "1"}`),
		"has no cursor":                       respond(http.StatusOK, `{"keys": {}}`),
		"status 410":                          rejectsEveryCursor,
	} {
		inRig(t, 0, func(r *rig) {
			r.app.OverrideFeed(broken)
			r.use(tiers, "changes_url: '"+lookuptest.ChangesURL(r.url)+"?secret'")
			r.fill(1, pro)
			pass(time.Second)
			r.app.Set("0", revoked)
			pass(ttl + 2*time.Second)
			r.wants("0", "revoked", false)
			r.wantsProblem(lookup.FeedStopped, want)
			if all := r.log.String() + r.Status().Feed.Failure; strings.Contains(all, "secret") || r.app.Asked("0") > 4 || r.app.Polls() > 75 {
				t.Errorf("%s: %d lookups, %d polls\n%s", want, r.app.Asked("0"), r.app.Polls(), all)
			}
		})
	}
}

func TestASignUpGetsInDuringAFlood(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		r.flood(100_000, time.Second, func(tick int) {
			switch tick {
			case 30:
				r.app.Set("new", pro)
			case 99:
				r.wants("new", "pro", false)
			}
		})
		if r.Status().Dropped == 0 {
			t.Error("the flood has not filled the queue")
		}
	})
}

func TestKeysFromTheFeedNeverEvictKeysInUse(t *testing.T) {
	inFeedRig(t, 1000, func(r *rig) {
		r.fill(900, pro)
		pass(time.Second)
		for i := range 3000 {
			r.app.Set(fmt.Sprint("new", i), free)
		}
		pass(5 * time.Second)
		r.wantsAll(900, "pro")
		if keys := r.Status().Keys; keys != 1000 {
			t.Errorf("%d keys", keys)
		}
	})
}

func TestAKeyFromTheFeedGetsItsIdentityAndExpiresLikeOthers(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		hasher := limiter.NewHasher(limiter.Secrets{}, 7)
		r.Cache = lookup.New(lookup.Config{Log: r.log.Logger(0), Dial: r.network.Dial, Identify: hasher.Key})
		defer r.Close()
		r.useFeed(tiers)
		pass(time.Second)
		r.app.Set("a", pro)
		r.app.Set("unused", pro)
		pass(time.Second)
		r.wants("a", "pro", false)
		if k, _ := r.Known(sha256.Sum256([]byte("a"))); k.Key != hasher.Key("a") {
			t.Errorf("%+v", k)
		}
		r.app.OverrideFeed(lookuptest.Fail)
		r.app.Set("unused", revoked)
		pass(time.Hour)
		if r.app.Asked("unused") > 0 {
			t.Error("a key without a request was refreshed")
		}
		r.wants("unused", "revoked", true)
	})
}

func TestAnUpgradeToANewTierHoldsOnceThePolicyHasIt(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		r.fill(1, pro)
		pass(time.Second)
		r.app.Set("0", `{"tier": "gold"}`)
		pass(time.Minute)
		r.wantsAll(1, "pro")
		r.useFeed(strings.Replace(tiers, "free:", "gold:", 1))
		pass(time.Second)
		r.wantsAll(1, "gold")
	})
}

func TestTheFeedStopsWithItsSetting(t *testing.T) {
	inFeedRig(t, 0, func(r *rig) {
		r.use(tiers, "")
		polls := r.app.Polls()
		if pass(time.Minute); r.app.Polls() != polls || r.Status().Feed != nil {
			t.Errorf("%d more polls: %+v", r.app.Polls()-polls, r.Status())
		}
	})
}

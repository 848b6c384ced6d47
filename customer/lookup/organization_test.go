package lookup_test

import (
	"context"
	"fmt"
	"net/http"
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

// memberOf returns the entry of a key that has no limits of its own.
func memberOf(id, tier string) string {
	return fmt.Sprintf(`{"organization": {"id": %q, "tier": %q}}`, id, tier)
}

// join gives a key an entry, and looks it up.
func (r *rig) join(key, entry string) {
	r.app.Set(key, entry)
	r.ask(key, time.Second)
}

// askOrganization is ask for an organization.
func (r *rig) askOrganization(id string, timeout time.Duration) (string, time.Duration) {
	began := time.Now()
	a, pending := r.GetOrganization(r.policy, id)
	if pending != nil {
		lookup.Wait(r.t.Context(), timeout, pending)
		a = pending.Answer(r.policy)
	}
	if known := a.Answered && a.Status != policy.Unknown; known != (a.Organization.Name == id) || known != a.OrganizationOnly {
		r.t.Errorf("%s: %+v", id, a)
	}
	return describe(a), time.Since(began)
}

func (r *rig) wantsOrganization(id, want string, mayWait bool) {
	r.t.Helper()
	if got, waited := r.askOrganization(id, time.Second); got != want || waited > 0 && !mayWait {
		r.t.Fatalf("%s: got %q after %v, want %q (may wait: %t)", id, got, waited, want, mayWait)
	}
}

// A neighbor is a second cache, which can copy from the first.
type neighbor struct {
	*rig
	queries atomic.Int64
	cutOff  atomic.Bool
}

func (r *rig) neighbor() *neighbor {
	n := &neighbor{rig: &rig{t: r.t, app: r.app, url: r.url, policy: r.policy}}
	n.Cache = lookup.New(lookup.Config{
		Log: r.log.Logger(0), Dial: r.network.Dial,
		Members: func(ctx context.Context, _ *policy.Policy, organizations []lookup.Hash) (members []lookup.KnownKey, complete bool) {
			if n.queries.Add(1); n.cutOff.Load() {
				<-ctx.Done()
				return nil, false
			}
			for _, o := range organizations {
				members = append(members, r.Members(o)...)
			}
			time.Sleep(time.Millisecond)
			return members, true
		},
	})
	r.t.Cleanup(n.Close)
	n.SetPolicy(r.policy)
	return n
}

func TestAnOrganizationHasItsOwnTierAndStatus(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.wantsOrganization("o", "unknown", false)
		for i, entry := range []string{
			`{"tier": "free", "status": "revoked", "organization": {"id": "o", "tier": "pro"}}`,
			// These are valid only because they revoke their keys.
			`{"status": "revoked", "organization": {"id": "o"}}`,
			`{"status": "revoked", "organization": {"id": "o", "tier": "gold"}}`,
			`{"status": "revoked", "organization": {"id": "o", "tier": "free", "renews_on": 40}}`,
		} {
			r.join(fmt.Sprint(i), entry)
			r.wantsOrganization("o", "pro", false)
			r.neighbor().wantsOrganization("o", "pro", true)
		}
		r.join("a", `{"organization": {"id": "o", "status": "suspended"}}`)
		r.wantsOrganization("o", "suspended", false)
		r.neighbor().wantsOrganization("o", "suspended", true)
	})
}

func TestAnOrganizationInUseStaysFreshWithoutWaiting(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.join("a", memberOf("o", "free"))
		for i := range 30 { // its key has been idle for long by the end
			tier := []string{"pro", "free"}[i%2]
			r.app.Set("a", memberOf("o", tier))
			pass(ttl)
			r.wantsOrganization("o", tier, false)
		}
	})
}

func TestAnIdleOrganizationIsFoundThroughItsRemainingKey(t *testing.T) {
	for _, gone := range []int{1, 7, 30} {
		inRig(t, 0, func(r *rig) {
			other := r.neighbor()
			r.join("stays", memberOf("o", "free"))
			pass(12 * ttl)
			for i := range gone {
				r.join(fmt.Sprint(i), memberOf("o", "free"))
			}
			pass(12 * ttl)
			for i := range gone {
				r.app.Set(fmt.Sprint(i), []string{"", memberOf("elsewhere", "free")}[i%2])
			}
			r.app.Set("stays", memberOf("o", "pro"))
			if gone > 7 { // too many to copy at once, so the first cache sorts them out
				other.askOrganization("o", time.Second)
				pass(time.Second)
			}
			other.wantsOrganization("o", "pro", true)
			r.wantsOrganization("o", "pro", true)

			r.app.Set("stays", "")
			pass(ttl + 2*time.Second)
			other.wantsOrganization("o", "unknown", true)
			r.wantsOrganization("o", "unknown", false)
		})
	}
}

func TestAMissIsNotRememberedAndSilenceIsNoMiss(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		other := r.neighbor()
		other.wantsOrganization("o", "unknown", true)
		r.join("a", memberOf("o", "pro"))
		other.cutOff.Store(true)
		other.wantsOrganization("o", "no answer", true)
		other.cutOff.Store(false)
		other.wantsOrganization("o", "pro", true)
		other.wantsOrganization("o", "pro", false)
		if n := r.app.Asked("a"); n != 1 {
			t.Errorf("the application was asked %d times", n)
		}
	})
}

func TestAnIdleOrganizationOutlastsAnOutage(t *testing.T) {
	for _, outage := range []http.HandlerFunc{lookuptest.Fail, lookuptest.Hang} {
		inRig(t, 0, func(r *rig) {
			r.use(tiers+"default_tier: free\n", "max_stale: 12m, on_failure: default_tier")
			other := r.neighbor()
			r.join("a", memberOf("o", "pro"))
			pass(12 * ttl)
			r.app.Override(outage)
			other.get("b") // so that it knows of the outage
			r.wantsOrganization("o", "pro", true)
			pass(time.Minute)
			r.wantsOrganization("o", "pro", false)
			other.wantsOrganization("o", "pro", true)
			other.wantsOrganization("o", "pro", false)
			pass(12 * time.Minute)
			r.wantsOrganization("o", "no answer", true)
		})
	}
}

func TestAFloodOfUnknownOrganizations(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		other := r.neighbor()
		other.join("a", memberOf("idle", "free"))
		pass(12 * ttl)
		r.app.Set("a", memberOf("idle", "pro"))
		other.cutOff.Store(true)
		searches := 0
		for i := range 10_000 {
			if _, pending := other.GetOrganization(r.policy, fmt.Sprint(i)); pending != nil {
				searches++
			}
		}
		other.wantsOrganization("idle", "pro", true)
		if pass(time.Second); searches != 4000 || other.queries.Load() > 5 || other.Status().Keys != 1 {
			t.Errorf("%d searches, %d queries, %+v", searches, other.queries.Load(), other.Status())
		}
	})
}

func TestOrganizationsFollowEvictions(t *testing.T) {
	inRig(t, 100, func(r *rig) {
		for i := range 1000 {
			r.app.Set(fmt.Sprint(i), memberOf(fmt.Sprint("o", i%300), "pro"))
			r.get(fmt.Sprint(i))
		}
		pass(time.Second)
		cached := make(map[string]bool)
		for k := range r.All() {
			cached[k.Organization.Name] = true
		}
		for i := range 300 {
			id := fmt.Sprint("o", i)
			r.wantsOrganization(id, map[bool]string{true: "pro", false: "unknown"}[cached[id]], false)
		}
		if notes := r.Status().Notes(); len(notes) != 1 || !strings.Contains(notes[0], "is full") {
			t.Errorf("notes: %q", notes)
		}
	})
}

// Each organization has one key that stays. Others come, move and go, on either cache.
func TestOrganizationsAreFreshWhileKeysMove(t *testing.T) {
	shorttest.Skip(t)
	inRig(t, 0, func(r *rig) {
		const ttl = time.Second
		r.use(tiers, "ttl: 1s")
		caches, random := []*rig{r, r.neighbor().rig}, testrand.New(t)
		limits, homes := make([]int, 4), make(map[string]int)
		for o := range limits {
			homes[fmt.Sprint("stays", o)] = o
		}
		for round := range 100 {
			limits[random.IntN(len(limits))] = round
			moved := fmt.Sprint("moves", random.IntN(7))
			if homes[moved] = random.IntN(len(limits)); random.IntN(3) == 0 {
				delete(homes, moved)
				r.app.Set(moved, "")
			}
			for key, o := range homes {
				r.app.Set(key, fmt.Sprintf(`{"organization": {"id": "o%d", "limits": "=%d/1m"}}`, o, limits[o]+1))
				if round == 0 {
					r.ask(key, time.Second)
				}
			}
			caches[random.IntN(2)].get(moved)
			pass(ttl + 3*latency + time.Duration(random.IntN(2))*12*ttl)
			var callers sync.WaitGroup
			for range 3 {
				cache, o := caches[random.IntN(2)], random.IntN(len(limits))
				callers.Go(func() {
					if got, _ := cache.askOrganization(fmt.Sprint("o", o), time.Second); got != fmt.Sprintf("=%d/1m", limits[o]+1) {
						t.Errorf("round %d: o%d has %s, want %d", round, o, got, limits[o]+1)
					}
				})
			}
			callers.Wait()
		}
	})
}

// Another node's policy may have a tier that this one lacks. Its answer then arrives without a tier.
func TestABorrowedKeyKeepsItsKind(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.join("shares", memberOf("o", "pro"))
		r.join("own", `{"tier": "free", "organization": {"id": "o", "tier": "pro"}}`)
		other := &rig{t: r.t, policy: r.policy}
		other.Cache = lookup.New(lookup.Config{
			Log: r.log.Logger(0), Dial: r.network.Dial,
			Fallback: func(_ context.Context, _ *policy.Policy, hashes []lookup.Hash) []lookup.KnownKey {
				k, _ := r.Known(hashes[0])
				if !k.OrganizationOnly {
					k.Tier = nil
				}
				return []lookup.KnownKey{k}
			},
		})
		defer other.Close()
		other.SetPolicy(r.policy)
		r.app.Override(lookuptest.Fail)
		other.wantsPatiently("shares", "pro")
		if a, _ := other.get("shares"); !a.OrganizationOnly {
			t.Errorf("%+v", a)
		}
		if got, _ := other.ask("own", time.Second); got != "no answer" {
			t.Errorf("a key with a tier of its own got %q", got)
		}
	})
}

func TestEntriesWithoutATier(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use("tiers: {monthly: {windows: [{limit: 9, per: calendar_month}]}}\n", "")
		for _, own := range []string{``, `"tier": null, "limits": null,`, `"tier": "", "limits": "",`, `"tier": "@organization",`, `"renews_on": 5,`} {
			// All keys share one month, so a key's own billing day never counts.
			for day, want := range map[string]int{"17": 17, "null": 1} {
				r.app.Set(secretKey, `{`+own+`"organization": {"id": "o", "tier": "monthly", "renews_on": `+day+`}}`)
				rep, err := r.report(secretKey)
				if err != nil || !rep.OrganizationOnly || rep.Tier != rep.Organization.Tier || rep.Tier.RenewsOn() != want || rep.Ignored != nil {
					t.Errorf("%s with day %s: %+v, %v", own, day, rep, err)
				}
			}
		}
		for entry, want := range map[string]string{
			`{"organization": {"id": "o"}}`:                                             "invalid: organization: has neither tier nor limits",
			`{"organization": {"id": null, "tier": null}}`:                              "invalid: has neither tier nor limits",
			`{"organization": {"id": "o", "tier": "@organization"}}`:                    "invalid: organization: tier: @organization is only valid for a key",
			`{"tier": false, "organization": {"id": "o", "tier": "monthly"}}`:           "invalid: tier: must be a string",
			`{"tier": " ", "organization": {"id": "o", "tier": "monthly"}}`:             "invalid: tier: the policy has no tier",
			`{"status": "suspended", "organization": {"id": "o", "tier": "monthly"}}`:   "suspended in o",
			`{"tier": "@organization", "limits": "=1/1m", "organization": {"id": "o"}}`: "invalid: tier: cannot be combined",
		} {
			r.app.Set(secretKey, entry)
			if rep, err := r.report(secretKey); err != nil || !strings.HasPrefix(summary(rep), want) {
				t.Errorf("%s: got %q, %v, want %q", entry, summary(rep), err, want)
			}
		}
	})
}

// Until the response arrives, a paying customer can't be told from one that was revoked while it was
// idle. So while the application responds as usual, neither gets its last answer.
func TestAnIdleCustomerIsNotVerifiedIfTheCallerCannotWait(t *testing.T) {
	for entry, want := range map[string]string{
		memberOf("o", "pro"): "pro", `{"organization": {"id": "o", "status": "revoked"}}`: "revoked",
	} {
		for _, ask := range []func(*rig, string, time.Duration) (string, time.Duration){(*rig).ask, (*rig).askOrganization} {
			inRig(t, 0, func(r *rig) {
				r.join("o", memberOf("o", "pro"))
				pass(12 * ttl)
				r.app.Set("o", entry)
				if got, _ := ask(r, "o", latency/2); got != "no answer" {
					t.Errorf("the first request got %q", got)
				}
				pass(latency)
				if got, _ := ask(r, "o", 0); got != want {
					t.Errorf("the retry got %q, want %q", got, want)
				}
			})
		}
	}
}

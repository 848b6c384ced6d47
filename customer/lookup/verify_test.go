package lookup_test

import (
	"crypto/sha256"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
)

var listingTiers = tiers + "keys: [{sha256: '" + policy.HashKey("listed") + "', tier: pro}]\n"

// wantsListed sends a request with the listed key, and checks its status and how long it has waited.
func (r *rig) wantsListed(want policy.Status, maxWait time.Duration) {
	r.t.Helper()
	of, _ := r.policy.Resolve("listed", "")
	began := time.Now()
	a, pending := r.Verify(r.policy, "listed", of.SHA256, lookup.Patience)
	if pending != nil {
		lookup.Wait(r.t.Context(), time.Minute, pending)
		a = pending.Verified(r.policy)
	}
	if got := account.OfKey(&of).Over(a.Plan()); got.Status != want || got.Tier != of.Tier || time.Since(began) > maxWait {
		r.t.Fatalf("got %v in %v after %v, want %v within %v", got.Status, got.Tier.Name(), time.Since(began), want, maxWait)
	}
}

func TestAListedKeyWaitsOnceAndFollowsTheApplication(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(listingTiers, "")
		r.wantsListed(policy.Active, 2*latency)
		for _, step := range []struct {
			entry string
			want  policy.Status
		}{
			{"", policy.Active},
			{`{"status": "suspended"}`, policy.Suspended},
			{`{"status": "active"}`, policy.Active}, // it needs no tier
			{`{"tier": "gold", "status": "terminated"}`, policy.Unrecognized},
			{`{"tier": "gold"}`, policy.Active},
			{`{"organization": {"id": "o", "status": "canceled"}}`, policy.Suspended},
			{free, policy.Active},
			{"", policy.Active},
			{revoked, policy.Revoked},
			{"", policy.Revoked},
			{free, policy.Active},
		} {
			r.app.Set("listed", step.entry)
			pass(ttl + time.Second)
			r.wantsListed(step.want, 0)
		}
		if lines := r.log.Lines("WARN", "has deleted a key"); len(lines) != 1 || len(r.log.Lines("invalid entry")) > 0 {
			t.Errorf("want one warning of a deletion, and none of a missing tier:\n%s", r.log.String())
		}
	})
}

func TestARevokedListedKeyIsDeniedFromItsFirstRequest(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(listingTiers, "")
		r.app.Set("listed", revoked)
		r.wantsListed(policy.Revoked, 2*latency)
		r.app.Set("listed", pro)
		pass(20 * ttl)
		r.wantsListed(policy.Active, 2*latency)
		pass(20 * ttl)
		r.app.Set("listed", revoked) // while it is idle
		r.wantsListed(policy.Revoked, 2*latency)
	})
}

func TestANodeLearnsOfRevokedListedKeysWhenItStarts(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("listed", revoked)
		r.Close()
		r.Cache = lookup.New(lookup.Config{Log: r.log.Logger(slog.LevelInfo), Dial: r.network.Dial, WatchPolicy: true})
		r.t.Cleanup(r.Close)
		r.use(listingTiers, "")
		pass(2 * latency)
		r.wantsListed(policy.Revoked, 0)
	})
}

func TestTheFeedRevokesAListedKey(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.useFeed(listingTiers)
		pass(time.Second)
		r.wantsListed(policy.Active, 2*latency)
		for _, step := range []struct {
			entry string
			want  policy.Status
		}{{pro, policy.Active}, {"", policy.Active}, {`{"status": 7}`, policy.Unrecognized}, {revoked, policy.Revoked}, {"", policy.Revoked}} {
			r.app.Set("listed", step.entry)
			pass(time.Second)
			r.wantsListed(step.want, 0)
		}
	})
}

func TestAnOutageDelaysAListedKeyOnce(t *testing.T) {
	for name, outage := range map[string]http.HandlerFunc{"errors": lookuptest.Fail, "silence": lookuptest.Hang} {
		t.Run(name, func(t *testing.T) {
			inRig(t, 0, func(r *rig) {
				r.use(listingTiers, "")
				r.app.Override(outage)
				r.wantsListed(policy.Active, lookup.Patience)
				for range 600 {
					r.wantsListed(policy.Active, 0)
					pass(100 * time.Millisecond)
				}
				r.app.Set("listed", revoked)
				r.app.Override(nil)
				pass(10 * time.Second)
				r.wantsListed(policy.Revoked, 2*latency)
			})
		})
	}
}

func TestAnOutageLiftsNoRevocationOfAListedKey(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(listingTiers, "ttl: 1s, max_stale: 2s")
		r.app.Set("listed", revoked)
		r.wantsListed(policy.Revoked, 2*latency)
		r.app.Override(lookuptest.Fail)
		pass(time.Minute)
		r.wantsListed(policy.Revoked, 0)
	})
}

func TestAnOutageLiftsNoSuspensionOfAListedOrganization(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.use(tiers, "ttl: 1s, max_stale: 2s")
		r.app.Set("a", `{"organization": {"id": "listed", "status": "suspended"}}`)
		r.wants("a", "suspended", true)
		r.app.Override(lookuptest.Fail)
		pass(time.Minute)
		listed, _ := r.policy.Organization("listed")
		if o, _ := r.Listed(r.policy, listed); o.Status != policy.Suspended {
			t.Errorf("the organization is %v", o.Status)
		}
	})
}

func TestVerifyCachedSendsNoNewKey(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", revoked)
		hash := sha256.Sum256([]byte("a"))
		a, pending := r.VerifyCached(r.policy, "a", hash, lookup.Patience)
		if pass(time.Second); a.Answered || pending != nil || r.app.Stats().Requests > 0 {
			t.Errorf("got %+v after %d lookups", a, r.app.Stats().Requests)
		}
		r.wants("a", "revoked", true)
		if a, _ := r.VerifyCached(r.policy, "a", hash, lookup.Patience); a.Status != policy.Revoked {
			t.Errorf("got %+v", a)
		}
	})
}

func TestAnUnknownStatusEndsAccessUntilItIsFixed(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("a", pro)
		r.wants("a", "pro", true)
		r.app.Set("a", `{"tier": "pro", "status": "terminated"}`)
		pass(ttl + time.Second)
		r.wants("a", "unrecognized", false)
		r.wantsProblem(lookup.UnknownStatus, policy.HashKey("a")[:16]+": status: Sluice doesn't know terminated")
		if s := r.Status(); s.Invalid == 0 || !strings.Contains(s.InvalidEntry, "terminated") || len(r.log.Lines("WARN", "terminated")) != 1 {
			t.Errorf("the status is %+v, and the log:\n%s", s, r.log.String())
		}
		r.app.Set("a", pro)
		for range 6 { // much less than the TTL
			r.ask("a", 0)
			pass(time.Second)
		}
		r.wants("a", "pro", false)
		r.wantsNoProblem()
	})
}

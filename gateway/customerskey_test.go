package gateway_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway/config"
)

func TestUnrelatedTokenHidesNoListedKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, files(t, closedPolicy("windows: [{limit: 50}]")+listing(free, "tier: plan"), wrongKeyRoutes))
		key := header{"X-Api-Key", pro}
		for i, token := range []string{"session-1", strings.Repeat("eyJ.", 100), "two words", "é"} {
			r.wantStatus(t, 200, "/", token, key).wantPassed(t, 10, int64(9-i))
		}
		for _, other := range []string{free, revoked, "x," + free, `"` + free + `"`, free + ";x", "token=" + free, "a b c d e f g h " + free} {
			r.wantStatus(t, 401, "/", other, key)
		}
		r.wantStatus(t, 401, "/", "session-1", header{"X-Api-Key", revoked})
		r.wantStatus(t, 401, "/", "session-1", header{"X-Api-Key", unlisted})
		r.wantUsed(t, pro, "requests", 4)
		r.wantUsed(t, free, "requests", 0)
	})
}

func TestUnrelatedTokenHidesNoLookedUpKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newLookupRig(t, setup{config: func(c *config.Config) { c.KeyPrefixes = nil }}, "", "")
		r.app.Set(customer, `{"tier": "pro"}`)
		r.app.Set(colleague, `{"tier": "pro"}`)
		key := header{"X-Api-Key", customer}
		r.wantStatus(t, 200, "/", "session-1", key).wantPassed(t, 60, 59)
		r.wantStatus(t, 401, "/", colleague, key)
		r.wantStatus(t, 401, "/", "session-1", header{"X-Api-Key", "session-2"})

		r.app.Override(lookuptest.Hang)
		r.wantStatus(t, 200, "/", "session-3", key).wantPassed(t, 60, 58)
		begun := time.Now()
		r.wantStatus(t, 503, "/", "session-4", header{"X-Api-Key", "new-customer"})
		if waited := time.Since(begun); waited > config.Default().LookupTimeout {
			t.Errorf("the request waited for %v", waited)
		}
	})
}

func TestOnlyACustomersKeyMayHaveAComma(t *testing.T) {
	for _, prefixes := range []string{"", "key_prefixes: [ab_]"} {
		runInBubble(t, prefixes, func(t *testing.T) {
			r := newRig(t, files(t, hundredAndThree+"keys:\n"+listing("ab_c,d", "tier: plan")+listing("ab_e", "tier: plan"), prefixes))
			r.wantStatus(t, 200, "/", "ab_c,d").wantPassed(t, 100, 99)
			r.wantStatus(t, 401, "/", "ab_c,x")
			r.wantStatus(t, 401, "/", "ab_e,x")
		})
	}
}

package lookup_test

import (
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
)

func TestARemovedTierIsAProblemWhileCustomersHaveIt(t *testing.T) {
	const current, earlier = "tiers: {new: {windows: [{limit: 1}]}}\n",
		"tiers: {new: {windows: [{limit: 1}]}, old: {windows: [{limit: 2}]}, unused: {windows: [{limit: 3}]}}\n"
	for _, entry := range []string{`{"tier": "old"}`, `{"tier": "new", "organization": {"id": "o", "tier": "old", "renews_on": 3}}`} {
		inRig(t, 0, func(r *rig) {
			r.use(earlier, "ttl: 2s")
			r.app.Set("customer", entry)
			r.app.Set("canceled", `{"tier": "unused", "status": "revoked"}`)
			r.ask("customer", time.Second)
			r.ask("canceled", time.Second)
			pass(5 * time.Minute) // nothing refreshes an idle key

			r.reload(current, "ttl: 2s")
			r.wantsProblem(lookup.RemovedTierInUse, "others: old (such as the key with hash ")
			r.app.Override(lookuptest.Fail)
			pass(time.Minute)
			if r.Status().RemovedTiersInUse == "" {
				t.Error("an outage of the application has ended the problem")
			}
			r.app.Override(nil)
			r.app.Set("customer", `{"tier": "new"}`)
			pass(time.Minute)
			r.wantsNoProblem()

			r.app.Set("returning", entry)
			r.ask("returning", time.Second)
			pass(5 * time.Second)
			r.wantsProblem(lookup.RemovedTierInUse, ": old (")
			r.reload(earlier, "ttl: 2s")
			r.wantsNoProblem()
		})
	}
}

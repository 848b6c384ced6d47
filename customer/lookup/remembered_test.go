package lookup_test

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
)

const suspendedEntry = `{"organization": {"id": "acme", "status": "suspended"}}`

// restart replaces the cache with that of a node, whose policy lists acme and its key "listed".
func (r *rig) restart(memberFile string) {
	r.Close()
	r.Cache = lookup.New(lookup.Config{
		Log: r.log.Logger(slog.LevelInfo), Dial: r.network.Dial, WatchPolicy: true, MemberFile: memberFile, Secret: []byte("secret"),
	})
	r.t.Cleanup(r.Close)
	r.use("tiers: {a: {windows: [{limit: 1}]}}\norganizations: {acme: {tier: a}}\n"+
		"keys: [{sha256: '"+policy.HashKey("listed")+"', organization: acme}]\n", "ttl: 2s")
}

func (r *rig) wantsAcmeAfter(wait time.Duration, want policy.Status) {
	r.t.Helper()
	pass(wait)
	listed, _ := r.policy.Organization("acme")
	if got, _ := r.Listed(r.policy, listed); got.Status != want {
		r.t.Errorf("acme is %v, want %v", got.Status, want)
	}
}

func TestASuspensionIsLearnedFromAListedKey(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		r.app.Set("listed", suspendedEntry)
		r.restart("")
		r.wantsAcmeAfter(2*latency, policy.Suspended)
		r.app.Set("listed", `{"organization": {"id": "acme"}}`)
		r.wantsAcmeAfter(10*time.Second, policy.Active)
	})
}

func TestASuspensionSurvivesRestarts(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		file := filepath.Join(t.TempDir(), "keys")
		r.app.Set("other", suspendedEntry)
		r.restart(file)
		r.wantsAcmeAfter(time.Minute, policy.Active)
		r.ask("other", time.Second)
		r.wantsAcmeAfter(0, policy.Suspended)

		r.restart(file)
		r.wantsAcmeAfter(2*latency, policy.Suspended)
		text, err := os.ReadFile(file)
		if err != nil || strings.Contains(string(text), policy.HashKey("other")) {
			t.Errorf("the file has %q: %v", text, err)
		}

		r.app.Override(lookuptest.Fail)
		r.restart(file)
		pass(time.Minute)
		r.restart(file)
		pass(time.Minute)
		r.app.Override(nil)
		r.wantsAcmeAfter(5*time.Second, policy.Suspended)

		r.Close()
		if err := os.WriteFile(file, append([]byte("\x00damaged\r\n"), text...), 0o600); err != nil {
			t.Fatal(err)
		}
		r.restart(file)
		r.wantsAcmeAfter(2*latency, policy.Suspended)

		r.app.Set("other", `{"organization": {"id": "acme"}}`)
		r.restart(file)
		r.wantsAcmeAfter(2*latency, policy.Active)
	})
}

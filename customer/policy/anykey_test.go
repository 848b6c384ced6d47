package policy

import (
	"strings"
	"testing"
)

func TestAnyKey(t *testing.T) {
	file := `
tiers: {pro: {windows: [{limit: 9}]}, login: {windows: [{limit: 1}], any_key: true}}
default_tier: login
keys: [{sha256: ` + HashKey("listed") + `, tier: pro}]
`
	for _, setting := range []string{"require_known_keys: true", "key_lookup: {url: 'http://app/keys'}"} {
		p := mustParse(t, file+setting)
		if r, err := p.Resolve("ip:192.0.2.1", "login"); err != nil || r.Status != Active || r.LookUp || r.Tier.Name() != "login" {
			t.Errorf("%s: an unknown key in the tier: %+v, %v", setting, r, err)
		}
		for _, tier := range []string{"", "pro"} {
			if r, _ := p.Resolve("ip:192.0.2.1", tier); r.Status != Unknown {
				t.Errorf("%s: an unknown key with the tier %q: %+v", setting, tier, r)
			}
		}
		if r, _ := p.Resolve("listed", "login"); r.Tier.Name() != "pro" {
			t.Errorf("%s: a listed key: %+v", setting, r)
		}
	}

	p := mustParse(t, file)
	without, off := mustParse(t, strings.Replace(file, ", any_key: true", "", 1)), mustParse(t, strings.Replace(file, "true", "false", 1))
	if p.Fingerprint() == without.Fingerprint() || off.Fingerprint() != without.Fingerprint() {
		t.Errorf("the fingerprints are %s with, %s without and %s with false", p.Fingerprint(), without.Fingerprint(), off.Fingerprint())
	}
}

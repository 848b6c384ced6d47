package policy

import (
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func withLookup(fields string) string {
	return "tiers: {a: {windows: [{limit: 1}]}, b: {windows: [{limit: 2}]}}\nkey_lookup: {" + fields + "}\n"
}

func TestWhichKeysAreLookedUp(t *testing.T) {
	p := mustParse(t, withLookup("url: 'http://app', prefixes: [sk_, pk_]")+"default_tier: a\nkeys: [{sha256: "+HashKey("sk_listed")+", tier: b}]")
	for key, want := range map[string]string{"sk_listed": "b", "10.0.0.1": "a", "sk_new": "", "pk_new": ""} {
		r, err := p.Resolve(key, "")
		lookUp := Resolution{LookUp: true, SHA256: sha256.Sum256([]byte(key))}
		if err != nil || want == "" && r != lookUp || want != "" && (r.LookUp || r.Tier.Name() != want) {
			t.Errorf("%s: %+v, %v", key, r, err)
		}
	}
	if r, err := mustParse(t, withLookup("url: 'http://app'")).Resolve("10.0.0.1", ""); err != nil || !r.LookUp {
		t.Errorf("without prefixes and a default tier: %+v, %v", r, err)
	}
}

func TestKeyLookupFindsItsFilesNextToThePolicy(t *testing.T) {
	dir := t.TempDir()
	path, ca := filepath.Join(dir, "policy.yaml"), filepath.Join(t.TempDir(), "ca.pem")
	text := withLookup("url: 'https://app/keys', token_file: lookup.token, ca_file: '" + ca + "'")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	want := &KeyLookup{URL: "https://app/keys", TokenFile: filepath.Join(dir, "lookup.token"), CAFile: ca, TTL: 30 * time.Second, MaxStale: 24 * time.Hour}
	if !reflect.DeepEqual(p.KeyLookup(), want) || p.Fingerprint() != mustParse(t, text).Fingerprint() {
		t.Errorf("got %+v; the fingerprint must not depend on the folder", p.KeyLookup())
	}
}

func TestMistakesInKeyLookup(t *testing.T) {
	for fields, field := range map[string]string{
		"ttl: 5s": "url", "url: app.internal/keys": "url", "url: 'ftp://app'": "url", "url: 'https://me:hunter2@app'": "url",
		"url: 'http://app', ca_file: ca.pem": "ca_file", "url: 'http://app', token_file: ''": "token_file",
		"url: 'http://app', token_file: 0123456789abcdef0123hunter2": "token_file",
		"url: 'http://app', ttl: 30":                                 "ttl", "url: 'http://app', ttl: 10ms": "ttl", "url: 'http://app', max_stale: 59s": "max_stale",
		"url: 'http://app', prefixes: []": "prefixes", "url: 'http://app', prefixes: sk_": "prefixes",
		"url: 'http://app', prefixes: ['sk_*']": "prefixes[0]", "url: 'http://app', prefixes: [a, '']": "prefixes[1]",
		"url: 'http://app', changes_url: /changes": "changes_url", "url: 'http://app', changes_url: 'https://me:hunter2@app'": "changes_url",
		"url: 'http://app', on_failure: open": "on_failure", "url: 'http://app', on_failure: default_tier": "on_failure",
	} {
		_, err := Parse([]byte(withLookup(fields)))
		e, _ := errors.AsType[*Error](err)
		if e == nil || len(e.Problems) != 1 || e.Problems[0].Field != "key_lookup."+field || strings.Contains(e.Error(), "hunter2") {
			t.Errorf("%s: %v, want one problem with %s", fields, err, field)
		}
	}
}

func TestEachSettingForCustomersChangesTheFingerprint(t *testing.T) {
	base := withOrganizations("{acme: {tier: large}}", "acme")
	files := []string{base, base + "count_organizations: true", withOrganizations("{acme: {tier: large, status: suspended}}", "acme")}
	for _, fields := range []string{"", "token_file: a", "ca_file: a", "changes_url: 'https://app'", "prefixes: [a]", "ttl: 1m", "max_stale: 2d", "on_failure: default_tier"} {
		files = append(files, base+"key_lookup: {url: 'https://app', "+fields+"}")
	}
	seen := map[string]string{}
	for _, file := range append(files, base+"key_lookup: {url: 'https://other'}") {
		fingerprint := mustParse(t, file).Fingerprint()
		if other, twice := seen[fingerprint]; twice {
			t.Errorf("same fingerprint:\n%s\n%s", file, other)
		}
		seen[fingerprint] = file
	}
	if lost := mustParse(t, base).Lost(mustParse(t, files[3])); len(lost) != 1 || lost[0].Detail != "key_lookup" {
		t.Errorf("removing key_lookup loses %v", lost)
	}
}

func TestASuspendedOrganizationSuspendsItsKeys(t *testing.T) {
	p := mustParse(t, withOrganizations("{acme: {tier: large, status: suspended}}", "acme"))
	member, _ := p.Resolve("a", "")
	other, _ := p.Resolve("b", "")
	organization, _ := p.Resolve("acme", OrganizationTier)
	if member.Status != Suspended || other.Status != Active || organization.Status != Suspended {
		t.Errorf("member %v, other key %v, organization %v", member.Status, other.Status, organization.Status)
	}
}

package policy_test

import (
	"strings"
	"testing"

	"github.com/overten/sluice/customer/policy"
)

const namedKey = "2kXv7mQwTzR49bNpL0cYhJd8"

// withNames returns a policy file with one key and one organization, which have these further fields.
func withNames(key, organization string) []byte {
	return []byte("tiers: {free: {windows: [{limit: 10}]}}\norganizations: {acme: {tier: free" + organization + "}}\n" +
		"keys:\n- {sha256: " + policy.HashKey(namedKey) + key + "}\n")
}

func TestNamesAreTakenAsWritten(t *testing.T) {
	for written, want := range map[string]string{
		"Müller & Söhne": "Müller & Söhne", "007": "007", "1e3": "1e3", "2024-01-02": "2024-01-02", "NULL": "NULL", "true": "true",
		`"Acme, Inc."`: "Acme, Inc.", `" Acme\u00a0 \tGmbH\r\n"`: "Acme GmbH", `""`: "", "": "", "sk-telecom": "sk-telecom",
		strings.Repeat("ä", policy.MaxName): strings.Repeat("ä", policy.MaxName),
	} {
		p, err := policy.Parse(withNames(", name: "+written, ", name: "+written))
		if err != nil {
			t.Errorf("%s: %v", written, err)
			continue
		}
		r, _ := p.Resolve(namedKey, "")
		if o, _ := p.Organization("acme"); p.KeyName(r.SHA256) != want || o.DisplayName != want {
			t.Errorf("%s: the key is %q and the organization %q, want %q", written, p.KeyName(r.SHA256), o.DisplayName, want)
		}
	}
}

func TestNamesThatAreRefused(t *testing.T) {
	const secret = "seems to contain an API key, and names appear in logs: use the name of the key's owner instead"
	for written, want := range map[string]string{
		`"a\e[2J"`:                            "contains the control character U+001B: remove it",
		`"a\u202eb"`:                          "contains the control character U+202E: remove it",
		strings.Repeat("ä", policy.MaxName+1): "must have at most 200 characters, has 201",
		"[test]":                              "must be text, is a list: put it in quotes",
		"Acme, Inc.":                          "the name is cut off at a comma: put it in quotes",
		namedKey:                              secret,
		"Acme (" + namedKey + ")":             secret,
		"sk_live_abc":                         secret,
	} {
		for at, file := range map[string][]byte{
			"line 4: keys[0].name: ": withNames(", name: "+written, ""), "line 2: organizations.acme.name: ": withNames("", ", name: "+written),
		} {
			if _, err := policy.Parse(file); err == nil || err.Error() != at+want {
				t.Errorf("%s: %v, want %s", written, err, at+want)
			}
		}
	}
}

func TestNamesAreInTheFingerprint(t *testing.T) {
	fingerprint := func(key, organization string) string {
		p, err := policy.Parse(withNames(key, organization))
		if err != nil {
			t.Fatal(err)
		}
		return p.Fingerprint()
	}
	const without = "8eb7682318be2bef" // as nodes compute it that know no names
	if got, empty := fingerprint("", ""), fingerprint(`, name: ""`, ", name: "); got != without || empty != without {
		t.Errorf("%s without names and %s with empty ones, want %s", got, empty, without)
	}
	all := map[string]bool{without: true, fingerprint(", name: a", ""): true, fingerprint(", name: b", ""): true, fingerprint("", ", name: a"): true}
	if len(all) != 4 {
		t.Errorf("four policies have the fingerprints %v", all)
	}
}

package policycmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/policy"
)

// checkText returns what `sluice policy check` answers for a file with this text.
func checkText(t *testing.T, text string, args ...string) (code int, out, stderr string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return command(t, "", append([]string{"policy", "check", path}, args...)...)
}

func TestPolicyCheckExplainsAKey(t *testing.T) {
	const tiers = "tiers:\n  free: {windows: [{limit: 10}], concurrent: none}\n  pro: {windows: [{limit: 60}], concurrent: 5}\n  trial: {windows: [{limit: 20}], shadow: true, concurrent: none}\n"
	list := tiers + "default_tier: free\norganizations: {acme: {tier: pro}}\nkeys:\n" +
		"- {sha256: " + policy.HashKey("gold") + ", tier: pro, windows: [{limit: 90, per: 1s}], organization: acme}\n" +
		"- {sha256: " + policy.HashKey("banned") + ", status: revoked}\n" +
		"- {sha256: " + policy.HashKey("tried") + ", tier: trial}\n"
	for _, c := range []struct{ text, key, want string }{
		{list, "gold", "key     listed\ntier    pro, from its entry\nlimits  90 per 1s  from its entry\n        runs: 5    from the tier\n" +
			"member  of the organization acme, from its entry\nshared  60 per 1m, for all keys of the organization\n        runs: 5\nwarning \"90 per 1s\" is above"},
		{list, "banned", "key     revoked: all its requests are denied\ntier    free, by default\n"},
		{list, "tried", "key     listed\ntier    trial (shadow: limits are not enforced), from its entry\n"},
		{list, "other", "key     not listed: it gets the default tier, unless a request names another tier\ntier    free, by default\n"},
		{list + "require_known_keys: true\n", "other", "key     not listed: all its requests are denied\n\ntier "},
		{tiers, "other", "key     not listed: requests must name its tier\n\ntier "},
	} {
		if code, out, stderr := checkText(t, c.text, "--key", c.key); code != 0 || !strings.HasPrefix(out, c.want) {
			t.Errorf("%s: %d %s\n%s\nwant %s", c.key, code, stderr, out, c.want)
		}
	}
	if code, out, _ := checkText(t, list, "--key", "gold", "-o", "json"); code != 0 || !strings.Contains(out, `"own_limits": true,`+"\n"+`    "organization": "acme"`) {
		t.Errorf("%d %s", code, out)
	}
}

// In a script the variable with the key may not be set.
func TestPolicyCheckNeedsAKeyToExplain(t *testing.T) {
	if code, out, stderr := checkText(t, "tiers: {free: {windows: [{limit: 10}]}}\n", "--key", ""); code != cli.ExitFailed || !strings.Contains(stderr, "--key: is empty") {
		t.Errorf("%d %s%s", code, out, stderr)
	}
}

// `echo $KEY | sha256sum` hashes the line end too. The file is valid, and the key that it should ban is not listed.
func TestPolicyCheckNoticesAHashedLineEnd(t *testing.T) {
	const tiers = "tiers: {free: {windows: [{limit: 10}]}}\nkeys:\n- {status: revoked, sha256: "
	for _, end := range []string{"\n", "\r\n"} {
		if code, _, stderr := checkText(t, tiers+policy.HashKey("banned"+end)+"}\n", "--key", "banned"); code != cli.ExitFailed || !strings.Contains(stderr, "with a newline after this key") {
			t.Errorf("%q: %d %s", end, code, stderr)
		}
	}
	for _, nothing := range []string{"", "\n"} {
		if code, out, _ := checkText(t, tiers+policy.HashKey(nothing)+"}\n"); code != 0 || !strings.Contains(out, "is the SHA-256 of an empty string") {
			t.Errorf("%q: %d %s", nothing, code, out)
		}
	}
}

// A tier may have a window that another one makes pointless, mostly after only one of them was raised.
func TestPolicyCheckWarnsOfIdleWindows(t *testing.T) {
	for windows, want := range map[string]string{
		"{limit: 500, per: 1m}, {limit: 10, per: 1h}":                      "500 per 1m never denies a request, because 10 per 1h is reached first",
		"{limit: 10, per: 1s}, {limit: 601, per: 1m}":                      "601 per 1m never denies a request, because 10 per 1s is reached first",
		"{limit: 10, per: 1m}, {limit: 10, per: 1m}":                       "10 per 1m never denies a request, because 10 per 1m is reached first",
		"{limit: 10, per: 1s}, {limit: 600, per: 1m}":                      "",
		"{limit: 10, per: 1s}, {limit: 60, per: 1m}, {limit: 61, per: 1h}": "",
		"{limit: 10, per: 7s}, {limit: 20, per: 10s}":                      "",
	} {
		code, out, _ := checkText(t, "tiers: {free: {windows: ["+windows+"]}}\n")
		if n := strings.Count(out, "warning: "); code != 0 || want == "" && n != 0 || want != "" && (n != 1 || !strings.Contains(out, "warning: tier free: "+want)) {
			t.Errorf("%s: %d %s\nwant %s", windows, code, out, want)
		}
	}
}

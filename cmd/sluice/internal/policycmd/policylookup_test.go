package policycmd

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/overten/sluice/cmd/sluice/internal/cli"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
)

// lookupPolicy returns an application and a policy that asks it. All secrets contain "secret".
func lookupPolicy(t *testing.T) (*lookuptest.App, string) {
	app, token := new(lookuptest.App), filepath.Join(t.TempDir(), "lookup.token")
	server := httptest.NewServer(app)
	t.Cleanup(server.Close)
	if err := os.WriteFile(token, []byte("secret-token-0123456789\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return app, "tiers: {free: {windows: [{limit: 10}], concurrent: none}, pro: {windows: [{limit: 60}], concurrent: 5}}\ndefault_tier: free\n" +
		"organizations: {late: {tier: pro, status: suspended}}\n" +
		"keys: [{sha256: " + policy.HashKey("sk_secret_listed") + "}]\n" +
		"key_lookup: {url: '" + server.URL + "/keys?code=secret', prefixes: [sk_], token_file: '" + token + "'}\n"
}

func TestPolicyCheckShowsWhatTheApplicationAnswers(t *testing.T) {
	app, text := lookupPolicy(t)
	for _, c := range []struct {
		key, entry, outcome string
		code                int
		want                string
	}{
		{"sk_secret", `{"tier": "pro", "name": "CI", "organization": {"id": "o1", "name": "Acme", "tier": "free"}}`, lookupFound, 0,
			"name    CI\nkey     active, according to the application\ntier    pro, from the lookup\nlimits  60 per 1m  from the tier\n        runs: 5    from the tier\n" +
				"member  of the organization o1 (Acme), from the lookup\nshared  10 per 1m, for all keys of the organization\n        runs: none\n"},
		{"sk_secret", `{"organization": {"id": "o1", "tier": "pro"}}`, lookupFound, 0,
			"tier    pro, from its organization: the key has no limits of its own\nmember  of the organization o1, from the lookup\nshared  60 per 1m,"},
		{"sk_secret", `{"status": "revoked", "organization": {"id": "o1"}}`, lookupFound, 0, "key     revoked: nodes and gateways deny it once"},
		{"sk_secret", `{"tier": "pro", "organization": {"id": "late"}}`, lookupFound, 0, "suspended with its organization late"},
		{"sk_secret", `{"tier": "pro", "staus": "revoked"}`, lookupFound, 0, "ignored staus:"},
		{"sk_secret", `{"tier": "gold"}`, lookupInvalid, cli.ExitFailed, "invalid: tier: the policy has no tier gold"},
		{"sk_secret", "", lookupUnknown, 0, "unknown to the application"},
		{"sk_secret", `{"tier": "pro", "status": "terminated"}`, lookupInvalid, cli.ExitFailed, "invalid: status: Sluice doesn't know terminated"},
		{"sk_secret_listed", `{"tier": "pro"}`, lookupFound, 0, "key     listed\ntier    pro, from the lookup\n"},
		{"sk_secret_listed", `{"status": "active"}`, lookupFound, 0, "key     listed\n"},
		{"sk_secret_listed", "", lookupUnknown, 0, "key     listed\n"},
		{"sk_secret_listed", `{"status": "revoked"}`, lookupFound, 0, "key     listed, but revoked in the application"},
		{"sk_secret_listed", `{"organization": {"id": "late"}}`, lookupFound, 0, "key     suspended with its organization late"},
		{"sk_secret_listed", `{"status": 0}`, lookupInvalid, cli.ExitFailed, "key     has a status that Sluice doesn't know"},
		{"secret", `{"tier": "pro"}`, lookupNotCovered, 0, "doesn't start with any of key_lookup.prefixes"},
		{"sk_secret", "", lookupFailed, cli.ExitFailed, "the request failed: the application responded with status 500"},
		{"sk_secret_listed", "", lookupFailed, cli.ExitFailed, "key     listed\n"},
	} {
		if app.Set(c.key, c.entry); c.outcome == lookupFailed {
			app.Override(lookuptest.Fail)
		}
		code, out, stderr := checkText(t, text, "--key", c.key)
		jsonCode, encoded, _ := checkText(t, text, "--key", c.key, "-o", "json")
		var got policyJSON
		if err := json.Unmarshal([]byte(encoded), &got); err != nil || got.Key.Lookup.Outcome != c.outcome || jsonCode != c.code {
			t.Errorf("%s: %d %v %s", c.entry, jsonCode, err, encoded)
		}
		if code != c.code || !strings.Contains(out, c.want) || strings.Contains(out+stderr+encoded, "secret") {
			t.Errorf("%s: %d %s\n%s\nwant %s", c.entry, code, stderr, out, c.want)
		}
	}
}

func TestPolicyCheckAloneContactsNoApplication(t *testing.T) {
	app, text := lookupPolicy(t)
	code, out, _ := checkText(t, text)
	for _, want := range []string{"looked up if they begin with sk_,", "/keys, with the token in", "every 30s", "denied: late\n"} {
		if code != 0 || !strings.Contains(out, want) || app.Stats().Requests > 0 {
			t.Errorf("%d, %d requests\n%s\nwant %s", code, app.Stats().Requests, out, want)
		}
	}
	code, out, _ = checkText(t, strings.Replace(text, "lookup.token", "missing.token", 1))
	if code != 0 || !strings.Contains(out, "warning: key_lookup.token_file") {
		t.Errorf("without the token: %d %s", code, out)
	}
}

func TestPolicyCheckTriesTheFeed(t *testing.T) {
	app, text := lookupPolicy(t)
	app.Set("sk_secret", `{"tier": "pro"}`)
	if _, out, _ := checkText(t, text, "--key", "sk_secret", "-o", "json"); strings.Contains(out, "feed") || strings.Contains(out, "changes") {
		t.Errorf("without a feed: %s", out)
	}
	text = regexp.MustCompile(`url: '(.*)/keys\?code=secret'`).ReplaceAllString(text, "$0, changes_url: '$1/changes?code=secret'")
	if code, out, _ := checkText(t, text); code != 0 || !strings.Contains(out, "/changes\n") || app.Polls() > 0 {
		t.Errorf("without --key: %d, %d polls\n%s", code, app.Polls(), out)
	}
	for _, c := range []struct {
		feed http.HandlerFunc
		code int
		want string
	}{
		{nil, 0, "feed    the application returns a cursor\n"},
		{lookuptest.Fail, cli.ExitFailed, "feed    the poll failed: the application responded with status 500"},
	} {
		app.OverrideFeed(c.feed)
		code, out, stderr := checkText(t, text, "--key", "sk_secret")
		jsonCode, encoded, _ := checkText(t, text, "--key", "sk_secret", "-o", "json")
		if code != c.code || !strings.Contains(out, c.want) || !strings.Contains(out, "key     active") || strings.Contains(out+stderr+encoded, "secret") {
			t.Errorf("%d %s\n%s\nwant %s", code, stderr, out, c.want)
		}
		var got policyJSON
		if err := json.Unmarshal([]byte(encoded), &got); err != nil || jsonCode != c.code || got.Key.Status != "active" ||
			got.Key.Lookup.Feed.OK != (c.code == 0) || !strings.HasSuffix(got.KeyLookup.ChangesURL, "/changes") {
			t.Errorf("%d %v %s", jsonCode, err, encoded)
		}
	}
}

func TestPolicyCheckWarnsIfOnlyOneURLUsesTLS(t *testing.T) {
	for urls, want := range map[string]string{
		"url: 'https://app', changes_url: 'http://app'":  "warning: key_lookup.changes_url starts with http://",
		"url: 'http://app', changes_url: 'https://app'":  "warning: key_lookup.url starts with http://",
		"url: 'https://app', changes_url: 'https://app'": "",
		"url: 'http://app', changes_url: 'http://app'":   "",
		"url: 'https://app'":                             "",
	} {
		code, out, _ := checkText(t, "tiers: {free: {windows: [{limit: 10}]}}\nkey_lookup: {"+urls+"}")
		if code != 0 || !strings.Contains(out, want) || strings.Contains(out, "warning") != (want != "") {
			t.Errorf("%s: %d %s", urls, code, out)
		}
	}
}

func TestPolicyCheckShowsTheQuota(t *testing.T) {
	app, text := lookupPolicy(t)
	text = strings.ReplaceAll(text, "concurrent:", "meters: {tokens: none}, concurrent:")
	text = strings.Replace(text, "tiers: {", "tiers: {month: {concurrent: 1, windows: [{limit: 100, per: calendar_month}], meters: {tokens: [{limit: 7, per: calendar_month}]}}, ", 1)
	app.Set("sk_a", `{"tier": "month", "quota": {"tokens": 9}, "organization": {"id": "o", "tier": "month", "quota": {"requests": 150}}}`)
	_, out, stderr := checkText(t, text, "--key", "sk_a")
	for _, want := range []string{"quota   9 tokens a month, from the application, instead of the tier's 7\nmember ", "shared  150 ", "quota   150 requests a month"} {
		if !strings.Contains(out, want) {
			t.Errorf("%s%s\nwant %s", stderr, out, want)
		}
	}
	_, encoded, _ := checkText(t, text, "--key", "sk_a", "-o", "json")
	var got policyJSON
	if err := json.Unmarshal([]byte(encoded), &got); err != nil || got.Key.Quota["tokens"] != 9 || got.Key.OrganizationQuota["requests"] != 150 {
		t.Errorf("%v: %s", err, encoded)
	}
}

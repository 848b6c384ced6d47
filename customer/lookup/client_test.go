package lookup_test

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/pkitest"
)

const secretKey = "0123456789abcdef0123"

func (r *rig) report(key string) (lookup.Report, error) {
	reports, err := r.Ask(r.t.Context(), sha256.Sum256([]byte(key)))
	if err != nil {
		return lookup.Report{}, err
	}
	return reports[0], nil
}

func summary(rep lookup.Report) string {
	if rep.Invalid != nil {
		return "invalid: " + rep.Invalid.Error()
	}
	text := describe(rep.Answer)
	if rep.Name != "" {
		text += " named " + rep.Name
	}
	if o := rep.Organization; o.Tier != nil {
		text += fmt.Sprintf(" in %s (%s, %s)", o.Name, o.Tier.Name(), o.DisplayName)
	}
	if rep.Ignored != nil {
		text += fmt.Sprint(" ignoring ", rep.Ignored)
	}
	return text
}

func TestEntries(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		for entry, want := range map[string]string{
			`null`: "unknown",
			`{"tier": "pro", "limits": null, "status": null, "organization": null}`:          "pro",
			`{"limits": "=600/60s;20", "status": "ACTIVE"}`:                                  "=600/1m;20",
			`{"tier": "pro", "organization": {"id": null, "tier": null}}`:                    "pro",
			`{"tier": "pro", "organization": {"id": "sk-telecom-2", "tier": "pro"}}`:         "pro in sk-telecom-2 (pro, )",
			`{"tier": "pro", "plan": 1, "sk_live_1": 1}`:                                     "pro ignoring [plan]",
			`{"tier": "free", "organization": {"id": 17, "limits": "=5/1m", "name": "Inc"}}`: "free in 17 (=5/1m, Inc)",
			`{"tier": "free", "organization": {"id": "listed", "tier": "free"}}`:             "free in listed (pro, From the file)",
			`{"tier": "free", "organization": {"id": "listed", "status": "suspended"}}`:      "suspended in listed (pro, From the file)",
			`{"status": "revoked", "organization": {"id": "o", "status": "suspended"}}`:      "revoked",
			`{"status": "suspended", "tier": "gold", "limits": 7, "name": {}}`:               "suspended",
			`{"tier": "pro", "organization": {"status": "suspended"}}`:                       "suspended",

			`{"tier": "pro", "name": " A\n\u001b[2J\u202eB "}`:            "pro named A [2J B",
			`{"tier": "pro", "name": "` + strings.Repeat("ü", 999) + `"}`: "pro named " + strings.Repeat("ü", policy.MaxName),
			`{"tier": "pro", "name": "key ` + secretKey + `"}`:            "pro",
			`{"tier": "pro", "name": "Acme (sk_live_123)"}`:               "pro",

			// Empty values, as frameworks write them.
			`false`: "unknown",
			`{"tier": "pro", "limits": "", "name": "", "status": "", "renews_on": "", "organization": ""}`: "pro",
			`{"tier": "pro", "limits": false, "name": false, "renews_on": false, "organization": false}`:   "pro",
			`{"tier": "pro", "limits": [], "name": [], "renews_on": [], "organization": [ ]}`:              "pro",
			`{"tier": "pro", "limits": {}, "name": {}, "renews_on": {}, "organization": { }}`:              "pro",
			`{"tier": "pro", "renews_on": 0, "organization": 0}`:                                           "pro",
			`{"tier": "pro", "renews_on": "0", "organization": {"id": "0", "tier": "", "status": 0}}`:      "pro",
			`{"tier": "pro", "organization": {"id": "", "tier": "", "renews_on": 0, "limits": []}}`:        "pro",
			`{"tier": "pro", "organization": {"id": 0}}`:                                                   "pro",
			`{"tier": "pro", "organization": {"id": "00000000-0000-0000-0000-000000000000"}}`:              "pro",
			`{"tier": "pro", "organization": {"id": 0, "trial": {"ends": "0001-01-01T00:00:00Z"}}}`:        "pro ignoring [organization.trial]",
			`{"tier": "pro", "organization": {"id": 7, "id": null}}`:                                       "pro",
			`{"tier": false, "limits": "=5/1m", "name": 0}`:                                                "=5/1m named 0",
			`{"tier": "free", "organization": {"id": 0, "tier": "pro", "limits": {}, "renews_on": 0}}`:     "free in 0 (pro, )",
			`{"status": "suspended", "organization": []}`:                                                  "suspended",
			`{"tier": "pro", "status": "", "organization": {"id": 0, "status": "suspended"}}`:              "suspended",

			// These may be restrictions, or a real organization.
			`[]`: "invalid: has neither tier nor limits",
			`""`: "invalid: it must be a JSON object",
			`{"tier": "", "organization": {"id": 0}}`:                                    "invalid: has neither tier nor limits",
			`{"tier": "pro", "status": false}`:                                           "invalid: status: Sluice doesn't know",
			`{"tier": "pro", "status": "Off"}`:                                           "invalid: status: Sluice doesn't know off as",
			`{"tier": "pro", "status": true}`:                                            "invalid: status: Sluice doesn't know true as",
			`{"tier": "pro", "status": "sk_live_1"}`:                                     "invalid: status: Sluice doesn't know this value as",
			`{"tier": "pro", "status": 0}`:                                               "invalid: status: Sluice doesn't know",
			`{"tier": "pro", "status": []}`:                                              "invalid: status: Sluice doesn't know",
			`{"limits": 0, "organization": {"id": 1, "tier": "pro"}}`:                    "invalid: limits: must begin with",
			`{"tier": "pro", "organization": {"id": 1, "tier": "pro", "status": false}}`: "invalid: organization.status: Sluice doesn't know",
			`{"tier": "pro", "organization": {"id": "", "tier": "pro"}}`:                 "invalid: organization.id: is required",
			`{"tier": "pro", "organization": {"id": 0, "name": "Acme"}}`:                 "invalid: organization: has neither",
			`{"tier": "pro", "organization": {"ID": 7, "Tier": "pro"}}`:                  "invalid: organization.id: is required",
			`{"tier": "pro", "organization": [{"id": 7, "tier": "pro"}]}`:                "invalid: organization must be a JSON object",

			`"pro"`:                                      "invalid: it must be a JSON object",
			`{}`:                                         "invalid: has neither tier nor limits",
			`{"tier": "gold"}`:                           "invalid: tier: the policy has no tier gold",
			`{"tier": "` + secretKey + `"}`:              "invalid: tier: the policy has no tier with this name",
			`{"tier": "@organization"}`:                  "invalid: tier: @organization is only valid for a key that has an organization",
			`{"tier": "=5/1m"}`:                          "invalid: tier: must be the name",
			`{"tier": true}`:                             "invalid: tier: must be a string",
			`{"tier": "pro", "limits": "5/1m"}`:          "pro without limits",
			`{"tier": "pro", "limits": "=1001/1m"}`:      "invalid: limits: a limit is 1001",
			`{"tier": "pro~=5/1m"}`:                      "invalid: tier: must be the name of a tier",
			`{"limits": "5/1m"}`:                         "invalid: limits: must begin with",
			`{"limits": "=1001/1m"}`:                     "invalid: limits: a limit is 1001",
			`{"tier": "pro", "renews_on": -1}`:           "pro without renews_on",
			`{"tier": "pro", "renews_on": 1.5}`:          "pro without renews_on",
			`{"tier": "pro", "renews_on": "2027-01-17"}`: "pro without renews_on",
			`{"limits": "=5/calendar_month"}`:            "invalid: limits: window 1 is a calendar window",
			`{"tier": "pro", "organization": "org"}`:     "invalid: organization must be a JSON object",

			`{"tier": "pro", "organization": {"tier": "pro"}}`:                            "invalid: organization.id: is required",
			`{"organization": {"id": null, "tier": "pro"}}`:                               "invalid: organization.id: is required",
			`{"tier": "pro", "organization": {"id": "o"}}`:                                "invalid: organization: has neither",
			`{"tier": "pro", "organization": {"id": "` + secretKey + `", "tier": "pro"}}`: "invalid: organization.id: must not be the API key",
		} {
			r.app.Set(secretKey, entry)
			rep, err := r.report(secretKey)
			got := summary(rep)
			for _, warning := range rep.Warnings {
				field, _, _ := strings.Cut(warning, ":")
				got += " without " + field
			}
			if err != nil || got != want && (rep.Invalid == nil || !strings.HasPrefix(got, want)) || strings.Contains(got, secretKey) {
				t.Errorf("%s: got %q, %v, want %q", entry, got, err, want)
			}
		}
	})
}

func TestResponses(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		hash := policy.HashKey("a")
		for _, c := range []struct {
			status     int
			body, want string
		}{
			{200, `{"keys": {}}`, "unknown"}, {200, `{"keys": null}`, "unknown"}, {200, `{"keys": []}`, "unknown"},
			{200, "\ufeff" + `{"more": 1, "keys": {"` + strings.ToUpper(hash) + `": {"tier": "pro"}, "x": 1}}`, "pro"},
			{200, `{"keys": {"` + policy.HashKey("b") + `": {"tier": "pro"}}}`, "unknown"},
			// None of these may lock a customer out.
			{200, ``, "must be a JSON object"}, {200, `{}`, "must be a JSON object"}, {200, `<html>secret`, "must be a JSON object"},
			{200, `{"keys": {"` + hash + `": {"tier"`, "must be a JSON object"},
			{200, `{"Keys": {}}`, "must be a JSON object"}, {200, `{"cursor": "1"}`, "must be a JSON object"}, {200, `[]`, "must be a JSON object"},
			{200, `{"keys": false}`, "must be an object"}, {200, `{"keys": ""}`, "must be an object"},
			{200, `{"keys": {}, "a": ` + strings.Repeat("[", 1<<20), "must be a JSON object"},
			{200, `{"keys": [{"sha256": "` + hash + `"}]}`, "must be an object"},
			{200, `{"keys": {"\\x` + hash + `": {"tier": "pro"}}}`, "64 hex digits"},
			{200, `{"keys": {}}` + strings.Repeat(" ", 4<<20), "larger than 4 MiB"},
			{204, ``, "status 204"}, {404, `secret`, "status 404"}, {401, `secret`, "token_file"}, {307, ``, "redirects are not followed"},
		} {
			r.app.Override(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Location", r.url)
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, c.body)
			})
			before := r.app.Stats().Requests
			rep, err := r.report("a")
			got := summary(rep)
			if err != nil {
				got = err.Error()
			}
			if !strings.Contains(got, c.want) || strings.Contains(got, "secret") || r.app.Stats().Requests != before+1 {
				t.Errorf("%d %.60s: got %q, want %q", c.status, c.body, got, c.want)
			}
		}
	})
}

func TestTheTokenIsReloadedAndNeverLogged(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		file := filepath.Join(t.TempDir(), "token")
		r.url += "?secret=1"
		r.use(tiers, "token_file: '"+file+"'")
		r.wants("a", "no answer", true)
		if err := lookup.CheckFiles(r.policy); err == nil || !strings.Contains(r.Status().Failure, "key_lookup.token_file") || r.app.Stats().Requests > 0 {
			t.Errorf("without the file: %v, %+v", err, r.Status())
		}
		for _, token := range []string{"first-secret", "second-secret"} {
			pkitest.Write(t, file, []byte("\ufeff"+token+"\r\n"))
			pass(2 * time.Second)
			if r.wants(token, "unknown", true); r.app.Stats().Authorization != "Bearer "+token {
				t.Errorf("sent %q, want the token %s", r.app.Stats().Authorization, token)
			}
		}
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
		if r.Reload() == nil {
			t.Error("Reload accepts a missing file")
		}
		r.wants("b", "unknown", true)
		r.url = "http://127.0.0.1:1/keys?secret=1"
		r.use(tiers, "")
		r.wants("c", "no answer", true)
		if all := r.log.String() + r.Status().Failure; strings.Contains(all, "secret") || !strings.Contains(all, "refused") {
			t.Errorf("log and status: %s", all)
		}
	})
}

func TestTLSWithAPrivateCA(t *testing.T) {
	inRig(t, 0, func(r *rig) {
		ca, other := pkitest.New(r.t, "private"), pkitest.New(r.t, "other")
		pair := ca.Issue("127.0.0.1")
		certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		lis, err := r.network.Listen("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		config := &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12}
		r.url = strings.Replace(r.app.Serve(r.t, tls.NewListener(lis, config)), "http:", "https:", 1)
		r.app.Set("a", pro)
		r.use(tiers, "ca_file: '"+other.File+"'")
		if _, err := r.report("a"); err == nil || !strings.Contains(err.Error(), "key_lookup.ca_file") {
			t.Errorf("with another CA: %v", err)
		}
		r.use(tiers, "ca_file: '"+ca.File+"'")
		r.wants("a", "pro", true)

		pkitest.Copy(r.t, ca.File, other.File)
		for range 3 { // the connection stays in use
			pass(time.Second)
			_, err = r.report("a")
		}
		if err == nil || !strings.Contains(err.Error(), "key_lookup.ca_file") {
			t.Errorf("after the CA was removed from its file: %v", err)
		}
	})
}

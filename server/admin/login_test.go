package admin_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/overten/sluice/internal/secure"
	"github.com/overten/sluice/server/admin"
)

func TestABrowserLoginOpensOnlyTheStatusPage(t *testing.T) {
	const token = "a token: of an operator"
	file := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var guard *secure.Guard
	r := serve(t, &fakeCluster{members: threeUp}, tiers(t), withPage, func(c *admin.Config) {
		var err error
		if guard, err = secure.Open(secure.Port{Name: "admin", TokenFile: file}, c.Log, "h2", "http/1.1"); err != nil {
			t.Fatal(err)
		}
		c.Guard = guard
	})
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for _, c := range []struct {
		method, path, password, site string
		want                         int
		asksForLogin                 bool
	}{
		{"GET", "/statusz", "", "none", 401, true},
		{"GET", "/", "", "none", 401, true},
		{"GET", "/statusz", token + "x", "none", 401, true},
		{"GET", "/statusz", token, "none", 200, false},
		{"GET", "/", token, "none", 200, false},
		{"POST", "/statusz", token, "cross-site", 403, false},
		{"GET", "/metrics", token, "none", 401, false},
		{"GET", "/debug/pprof/cmdline", token, "none", 401, false},
		{"GET", "/statusz/../debug/pprof/cmdline", token, "none", 401, false},
		{"POST", "/sluice.admin.v1.AdminService/Reset", token, "none", 401, false},
	} {
		req, err := http.NewRequestWithContext(t.Context(), c.method, "http://"+r.addr+c.path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Sec-Fetch-Site", c.site)
		if c.password != "" {
			req.SetBasicAuth("anyone", c.password)
		}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if challenge := resp.Header.Get("WWW-Authenticate"); resp.StatusCode != c.want || strings.HasPrefix(challenge, "Basic") != c.asksForLogin {
			t.Errorf("%+v: got %d and the challenge %q", c, resp.StatusCode, challenge)
		}
	}
	if got := guard.Refusals(); got[secure.WrongToken] != 1 || got[secure.NoToken] != 4 {
		t.Errorf("the start of a login must not count as a rejected caller: %v", got)
	}
}

package gateway_test

import (
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

// A misspelled method is valid in HTTP, so the gateway accepts it and logs a warning.
func TestUnusualMethodIsWarnedOf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, setup{config: func(c *config.Config) {
			c.Routes = []route.Rule{{Pattern: "PSOT /run", Run: true}, {Pattern: "GTE\t/z"}, {Pattern: "PROPFIND /x"}, {Pattern: "/y"}}
		}})
		if log := r.logs.String(); strings.Count(log, "a route has an unusual HTTP method") != 2 || !strings.Contains(log, "PSOT /run") {
			t.Errorf("the log says %s", log)
		}
	})
}

// New refuses an upstream that cannot be reached because its URL is wrong.
func TestUpstreamsOfNoUse(t *testing.T) {
	for upstream, want := range map[string]string{
		"http://api:99999": "has a port that is not from 1 to 65535", "http://api:0": "has a port", "http://*:9000": "contains '*'",
		"http://a,b": "contains ','", "http://:9000": "has no host", "ftp://api": "must be a URL", "http://api?x": "must not contain a user, a query",
		"http://api": "", "https://[::1]/v1": "", "http://api:9000/": "", "http://127.0.0.1:80": "",
	} {
		u, err := url.Parse(upstream)
		if err != nil {
			t.Fatal(err)
		}
		cfg := config.Default()
		_, err = gateway.New(cfg, u, &client.Client{}, slog.New(slog.DiscardHandler))
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", upstream, err, want)
		}
	}
}

package config_test

import (
	"net/url"
	"testing"

	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

func TestOnlyANamelessUpstreamGetsTheClientsHost(t *testing.T) {
	for upstream, want := range map[string]route.Host{
		"http://127.0.0.1:9000": route.KeepHost, "http://10.0.0.7/v1": route.KeepHost, "http://[::1]:9000": route.KeepHost,
		"http://LocalHost:9000": route.KeepHost, "https://127.0.0.1": route.UpstreamHost, "https://localhost": route.UpstreamHost,
		"http://api.shop.svc:8080": route.UpstreamHost, "http://localhost.example": route.UpstreamHost,
	} {
		u, _ := url.Parse(upstream)
		if got := new(config.Default()).DefaultHost(u); got != want {
			t.Errorf("%s: %s, want %s", upstream, got, want)
		}
		for _, c := range []config.Config{{UpstreamKey: "secret"}, {Routes: []route.Rule{{Pattern: "/"}, {Pattern: "/v1/", API: "openai"}}}} {
			if got := c.DefaultHost(u); got != route.UpstreamHost {
				t.Errorf("%s with %+v: %s", upstream, c, got)
			}
		}
	}
}

package gateway_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/admit/modelapi"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/config"
	"github.com/overten/sluice/gateway/route"
)

func TestOnlyARequestThatNeverReachedTheAPIIsReturned(t *testing.T) {
	type prepare func(*testing.T, *setup) (started func(*rig))
	dialing := func(dial func(context.Context) error) prepare {
		return func(*testing.T, *setup) func(*rig) {
			return func(r *rig) {
				r.gateway.DialUpstreamWith(func(ctx context.Context, _, _ string) (net.Conn, error) { return nil, dial(ctx) })
			}
		}
	}
	secured := func(trusted bool, auth tls.ClientAuthType) prepare {
		return func(t *testing.T, s *setup) func(*rig) {
			certificate, upstream := serverCertificate(t), newUpstream(t, s.network, replying(200, "{}"))
			upstream.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, ClientAuth: auth}
			upstream.Config.ErrorLog = log.New(io.Discard, "", 0)
			upstream.StartTLS()
			s.at = upstream.URL
			return func(r *rig) {
				if trusted {
					r.gateway.TrustUpstream(certificate.Leaf)
				}
			}
		}
	}
	proxied := func(response string) prepare {
		return func(t *testing.T, s *setup) func(*rig) {
			proxy := startRawUpstream(t, s.network, response+"\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
			s.config = func(c *config.Config) { c.UpstreamProxy = proxy }
			return func(*rig) {}
		}
	}
	for name, c := range map[string]struct {
		prepare prepare
		reached bool
	}{
		"refused":             {func(_ *testing.T, s *setup) func(*rig) { s.at = nowhere; return func(*rig) {} }, false},
		"DNS":                 {dialing(func(context.Context) error { return &net.DNSError{IsNotFound: true} }), false},
		"dial timeout":        {dialing(func(context.Context) error { return context.DeadlineExceeded }), false},
		"unknown CA":          {secured(false, tls.NoClientCert), false},
		"client certificate":  {secured(true, tls.RequireAnyClientCert), false},
		"proxy's password":    {proxied("HTTP/1.1 407 No"), false},
		"proxy can't connect": {proxied("HTTP/1.1 502 No\r\nProxy-Status: p; error=connection_refused"), false},
		"proxy's timeout":     {proxied("HTTP/1.1 504 No\r\nProxy-Status: p; error=http_response_timeout"), true},
		"crash": {func(_ *testing.T, s *setup) func(*rig) {
			s.upstream = func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
			return func(*rig) {}
		}, true},
	} {
		runInBubble(t, name, func(t *testing.T) {
			s := setup{network: newMemoryNetwork(t), config: func(*config.Config) {}}
			started := c.prepare(t, &s)
			change := s.config
			s.config = func(c *config.Config) {
				change(c)
				c.Routes = []route.Rule{
					{Pattern: "/report", Cost: 4, CostFrom: reportedIn("X-Cost"), Meters: map[string]uint32{"tokens": 30}},
					{Pattern: chatPath, API: modelapi.OpenAI, Usage: "tokens"},
				}
			}
			r := modelRig(t, s)
			started(r)
			lines := r.logAccess(t)
			for _, path := range []string{"/report", chatPath} {
				if res := r.post(t, path, member, chat); res.status != http.StatusBadGateway {
					t.Fatalf("%s gets %d", path, res.status)
				}
			}
			synctest.Wait()
			var requests, tokens uint32
			if c.reached {
				requests, tokens = 5, 30
			}
			for key, tier := range map[string]string{member: "", "acme": policy.OrganizationTier} {
				r.wantTokens(t, key, tier, tokens)
				if d, err := r.client.Check(t.Context(), client.CheckRequest{Key: key, Tier: tier, Cost: client.Cost(0)}); err != nil || d.Limit-d.Remaining != requests {
					t.Errorf("%s has used %d requests, want %d: %v", key, d.Limit-d.Remaining, requests, err)
				}
			}
			if all := lines(); all[0].Units["requests"]+all[1].Units["requests"] != requests {
				t.Errorf("the log has %s%s", all[0].text, all[1].text)
			}
		})
	}
}

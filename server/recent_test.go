package server_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/cluster/diagnosis"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/internal/testkit/testwait"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
)

// noteOf returns the texts of the cluster's notes of one kind, and fails if the cluster isn't healthy.
func (m *member) noteOf(kind diagnosis.Kind) string {
	m.t.Helper()
	r := m.healthReport(m.t)
	if !r.Healthy() {
		m.t.Errorf("%s %q", r.Headline, r.Problems)
	}
	notes := slices.DeleteFunc(r.NoteDetails, func(note diagnosis.Message) bool { return note.Kind() != kind })
	return strings.Join(diagnosis.Texts(notes), "\n")
}

// A mistake is something that a caller does, and what the status then says.
type mistake struct {
	kind           diagnosis.Kind
	text, headline string
	make           func(m *member)
}

const mayAffect = "healthy: the nodes work, but customers may be affected. "

func checking(req *sluicev1.CheckRequest, pairs ...string) func(*member) {
	return func(m *member) { _, _ = m.rpc.Check(metadata.AppendToOutgoingContext(m.t.Context(), pairs...), req) }
}

func authorizing(query, key string) func(*member) {
	return func(m *member) {
		req, err := http.NewRequestWithContext(m.t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+"/v1/auth"+query, nil)
		if err != nil {
			m.t.Fatal(err)
		}
		req.Header.Set("X-Api-Key", key)
		resp, err := newTransport(m.t, nil).RoundTrip(req)
		if err != nil {
			m.t.Fatal(err)
		}
		resp.Body.Close()
	}
}

var mistakes = []mistake{
	{diagnosis.CallsFailing, `their tier is not in the policy`, mayAffect, checking(&sluicev1.CheckRequest{Key: "k", Tier: "gold"})},
	{diagnosis.CallsFailing, `"gold"`, mayAffect, checking(&sluicev1.CheckRequest{Key: "ip:192.0.2.1", Tier: "gold"}, gatewayv1.LookedUp, "1")},
	{diagnosis.CallsFailing, `"pro"`, mayAffect, checking(&sluicev1.CheckRequest{Key: "ip:192.0.2.1", Tier: "pro"})},
	{diagnosis.CallsFailing, `per-request limits`, mayAffect, checking(&sluicev1.CheckRequest{Key: "k", Tier: "=5/1m"})},
	{diagnosis.CallsFailing, `does not define`, mayAffect, checking(&sluicev1.CheckRequest{Key: "k", Meters: map[string]uint32{"pages": 1}})},
	{diagnosis.CallerMistake, "query string", unaffected, authorizing("?colour=red", "k")},
	{diagnosis.CallerMistake, "shortened to 30 days", unaffected, func(m *member) {
		_, _ = ratelimitv3.NewRateLimitServiceClient(m.conn).ShouldRateLimit(m.t.Context(), &ratelimitv3.RateLimitRequest{
			Domain: "shop", Descriptors: []*commonv3.RateLimitDescriptor{{
				Entries: []*commonv3.RateLimitDescriptor_Entry{{Key: "user", Value: "u"}},
				Limit:   &commonv3.RateLimitDescriptor_RateLimitOverride{RequestsPerUnit: 5, Unit: typev3.RateLimitUnit_YEAR},
			}},
		})
	}},
}

// The log has some of these only once, but the status has them whenever they go on.
func TestTheStatusNotesCallersMistakesWhileTheyGoOn(t *testing.T) {
	for _, tt := range mistakes {
		t.Run(tt.text, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				app, rules := new(lookuptest.App), filepath.Join(t.TempDir(), "shop.yaml")
				app.Set("sk_a", `{"tier": "ten", "organization": {"id": "initech", "tier": "ten"}}`)
				write(t, rules, shopOf(10))
				p := parsed(t, fmt.Sprintf("tiers: {ten: {windows: [{limit: 1000, per: 1h}]}}\ndefault_tier: ten\norganizations: {acme: {tier: ten}}\n"+
					"keys: [{sha256: '%s', tier: ten, organization: acme}]\nkey_lookup: {url: '%s', prefixes: [sk_], ttl: 1h}",
					policy.HashKey("listed"), app.Serve(t, listen(t))))
				a := newNodes(t).start("a", withAdmin, func(c *server.Config) {
					c.Policy, c.HTTP, c.EnvoyRateLimit, c.EnvoyConfig = p, "127.0.0.1:0", true, rules
				})
				wantNote := func() {
					t.Helper()
					tt.make(a)
					if note, r := a.noteOf(tt.kind), a.healthReport(t); !strings.Contains(note, tt.text) || !strings.HasPrefix(r.Headline, tt.headline) {
						t.Errorf("%s %q", r.Headline, r.Notes)
					}
				}
				wantNote()
				time.Sleep(diagnosis.RecentFor)
				if r := a.healthReport(t); len(r.Notes) > 0 || !strings.HasPrefix(r.Headline, unaffected) {
					t.Errorf("after the mistake has stopped: %s %q", r.Headline, r.Notes)
				}
				wantNote()
			})
		})
	}
}

// A gateway without the policy file has to try which tier there is for addresses.
func TestAGatewaysGuessOfTheTierForAddressesIsNoMistake(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := newNodes(t).start("a", withAdmin, func(c *server.Config) {
			c.Policy = parsed(t, "tiers: {a: {windows: [{limit: 1}]}, b: {windows: [{limit: 2}]}}")
		})
		for _, tier := range []string{"pro", ""} {
			ctx := metadata.AppendToOutgoingContext(t.Context(), gatewayv1.LookedUp, "1")
			if _, err := a.rpc.Check(ctx, &sluicev1.CheckRequest{Key: "ip:192.0.2.1", Tier: tier}); err == nil {
				t.Errorf("the tier %q is accepted", tier)
			}
		}
		if note := a.noteOf(diagnosis.CallsFailing); note != "" {
			t.Errorf("the note is %s", note)
		}
	})
}

func TestTheStatusNotesARejectedNodeAndStaysHealthy(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		c.launch("stranger", withNewSecret)
		testwait.Until(t, "the note appears", func() bool { return a.noteOf(diagnosis.NodeRejected) != "" })
		a.awaitHeadline(unaffected)
		c.kill("stranger")
		time.Sleep(diagnosis.RecentFor)
		if note := a.noteOf(diagnosis.NodeRejected); note != "" {
			t.Errorf("after the node has gone: %s", note)
		}
	})
}

func TestTheStatusNotesRepeatedPauses(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a := c.start("a", withAdmin)
		for pauses := 1; pauses <= 5; pauses++ {
			c.pass(time.Second)
			if note := a.noteOf(diagnosis.NodePaused); (note != "") != (pauses == 5) {
				t.Errorf("after %d pauses the note is %q", pauses, note)
			}
		}
		time.Sleep(diagnosis.RecentFor)
		if note := a.noteOf(diagnosis.NodePaused); note != "" {
			t.Errorf("after the pauses have ended: %s", note)
		}
	})
}

func TestTheStatusNotesLikelyMistakesInEnvoysRules(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		rules, file := filepath.Join(t.TempDir(), "shop.yaml"), filepath.Join(t.TempDir(), "policy.yaml")
		write(t, rules, shopOf(10)+"  - {key: forgotten}\n")
		write(t, file, clusterPolicy+"envoy: {charges: [{domain: shop, rule: user}]}")
		a := newNodes(t).start("a", withAdmin, func(c *server.Config) { c.EnvoyRateLimit, c.EnvoyConfig = true, rules })
		b := newNodes(t).start("b", withAdmin, func(c *server.Config) { c.PolicyFile = file })
		for m, want := range map[*member]string{a: "line 4: forgotten: has no rate_limit", b: "envoy.charges have no effect"} {
			if note := m.noteOf(diagnosis.ConfigWarning); !strings.Contains(note, want) {
				t.Errorf("the note is %q, want one with %q", note, want)
			}
		}
		write(t, rules, shopOf(10))
		write(t, file, clusterPolicy)
		testwait.Until(t, "the notes end", func() bool { return a.noteOf(diagnosis.ConfigWarning)+b.noteOf(diagnosis.ConfigWarning) == "" })
	})
}

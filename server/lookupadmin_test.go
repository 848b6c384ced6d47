package server_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
	"github.com/overten/sluice/server"
	"github.com/overten/sluice/server/admin/health"
)

// An operatorRig is three nodes that look up keys. Only node a gets requests, so only it has a cache.
type operatorRig struct {
	t      *testing.T
	app    *lookuptest.App
	nodes  *nodes
	admins []adminv1.AdminServiceClient
}

const acmeEntry = `{"tier": "pro", "name": "Acme CI", "organization": {"id": "org_17", "name": "Acme", "tier": "company"}}`

func newOperatorRig(t *testing.T) *operatorRig { return newOperatorRigWith(t, "ttl: 1h") }

// newOperatorRigWith takes more settings of key_lookup, in which FEED stands for the URL of the feed.
func newOperatorRigWith(t *testing.T, settings string) *operatorRig {
	r := &operatorRig{t: t, app: new(lookuptest.App), nodes: newNodes(t)}
	url := r.app.Serve(t, listen(t))
	p, err := policy.Parse([]byte(`
tiers:
  free: {windows: [{limit: 1, per: 1h}], concurrent: none}
  pro: {windows: [{limit: 10, per: 1h}], concurrent: 2}
  company: {windows: [{limit: 100, per: 1h}], concurrent: 5}
  monthly: {windows: [{limit: 100, per: calendar_month}], concurrent: none}
default_tier: free
call_limits: {limit: 1000, per: 1h, concurrent: 10}
key_lookup: {url: "` + url + `", prefixes: [sk_], ` + strings.ReplaceAll(settings, "FEED", lookuptest.ChangesURL(url)) + `}
`))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"a", "b", "c"} {
		m := r.nodes.launch(name, withProbes, func(c *server.Config) { c.Policy = p })
		r.admins = append(r.admins, adminv1.NewAdminServiceClient(dialGRPC(t, m.AdminAddr())))
	}
	r.nodes.settle()
	return r
}

// use gives a key an entry, and sends one request of it through a proxy's port.
func (r *operatorRig) use(key, entry string) {
	r.t.Helper()
	r.app.Set(key, entry)
	transport := newTransport(r.t, nil)
	defer transport.CloseIdleConnections()
	req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodGet, "http://"+r.nodes.by["a"].HTTPAddr()+"/v1/auth", nil)
	req.Header.Set("Authorization", "Bearer "+key)
	resp, err := transport.RoundTrip(req)
	if err != nil {
		r.t.Fatal(err)
	}
	_ = resp.Body.Close()
}

// expect checks that every node's response to req, in short, or its error contains all of want.
func (r *operatorRig) expect(req *adminv1.InspectRequest, want ...string) {
	r.t.Helper()
	for i, admin := range r.admins {
		k, err := admin.Inspect(r.t.Context(), req)
		got := fmt.Sprintf("[%s|%s|%s] tier=%s %v assumed=%t found=%t problem=%q", k.GetName(), k.GetOrganization(), k.GetMemberOf(),
			k.GetTier(), k.GetStatus(), k.GetTierAssumed(), k.GetFound(), k.GetLookupProblem())
		d := k.GetDatabase()
		got += fmt.Sprintf(" database=%v|%s|%s|%s outdated=%v denied=%t notes=%v", d.GetStatus(), d.GetTier(), d.GetMemberOf(), d.GetMemberOfTier(),
			k.GetOutdatedNodes(), k.GetDeniedEverywhere(), k.GetLookupNotes())
		if err != nil {
			got = err.Error()
		}
		for _, part := range want {
			if !strings.Contains(got, part) {
				r.t.Errorf("node %d, %v:\n got %s\nwant %s", i, req, got, part)
			}
		}
	}
}

func organizationRequest(id string) *adminv1.InspectRequest {
	return &adminv1.InspectRequest{Key: id, Tier: policy.OrganizationTier}
}

func TestInspectFindsLookedUpKeysAtEveryNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_acme", acmeEntry)
		key, _ := r.admins[1].Inspect(t.Context(), &adminv1.InspectRequest{Key: "sk_acme"})
		organization, _ := r.admins[1].Inspect(t.Context(), organizationRequest("org_17"))
		for _, req := range []*adminv1.InspectRequest{
			{Key: "sk_acme"}, {Key: "sk_acme", Tier: "free"}, {Name: "Acme CI"}, {Hash: policy.HashKey("sk_acme")[:8]}, {Hash: key.GetIdentity()},
		} {
			r.expect(req, `[Acme CI||org_17] tier=pro KEY_STATUS_ACTIVE assumed=false found=true problem=""`)
		}
		for _, req := range []*adminv1.InspectRequest{
			organizationRequest("org_17"), {Name: "Acme"}, {Name: "org_17"}, {Hash: organization.GetIdentity()},
		} {
			r.expect(req, `[Acme|org_17|] tier=company KEY_STATUS_ACTIVE assumed=false found=true problem=""`)
		}
		r.expect(&adminv1.InspectRequest{Key: "sk_nobody"}, "tier= KEY_STATUS_UNKNOWN")
		r.expect(&adminv1.InspectRequest{Key: "Acme CI"}, "Use --name instead")
		r.expect(&adminv1.InspectRequest{Name: "Nobody"}, "in a node's cache")
		r.expect(organizationRequest("org_18"), "no organization in the policy or in a node's cache")

		// The caches are not due for a refresh, and still have the first entry.
		r.app.Set("sk_acme", `{"limits": "=7/1m", "organization": {"id": "org_17", "tier": "pro", "status": "suspended"}}`)
		r.expect(&adminv1.InspectRequest{Key: "sk_acme"}, "tier=pro KEY_STATUS_ACTIVE assumed=false", "database=KEY_STATUS_SUSPENDED|=7/1m|org_17|pro ")
		r.expect(organizationRequest("org_17"), "tier=company KEY_STATUS_ACTIVE assumed=false", "database=KEY_STATUS_SUSPENDED|pro|| ")
		r.app.Set("sk_acme", `{"tier": "gold"}`)
		r.expect(&adminv1.InspectRequest{Key: "sk_acme"}, "tier=pro KEY_STATUS_ACTIVE assumed=true", "no tier gold")
		r.app.Set("sk_acme", "")
		r.expect(&adminv1.InspectRequest{Name: "Acme CI"}, "tier=pro KEY_STATUS_ACTIVE", "database=KEY_STATUS_UNKNOWN|", "It now says: no such key")
		r.expect(organizationRequest("org_17"), "tier=company KEY_STATUS_ACTIVE assumed=true", "no longer belongs")

		for i := range 12 {
			r.use(fmt.Sprint("sk_", i), `{"tier": "pro", "name": "Twin", "organization": {"id": "org_2", "name": "Twin", "tier": "company"}}`)
		}
		r.expect(&adminv1.InspectRequest{Name: "Twin"}, "has 13 matches", "organization org_2 (Twin), tier company\n", "tier pro, member of org_2", "and 3 more")
	})
}

func TestOperatorsWhileTheApplicationIsDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_acme", acmeEntry)
		time.Sleep(time.Second)
		r.app.Set("sk_acme", strings.Replace(acmeEntry, "pro", "company", 1))
		if _, err := r.nodes.by["b"].rpc.Check(t.Context(), &sluicev1.CheckRequest{Key: "sk_acme"}); err != nil { // b has the newer answer
			t.Fatal(err)
		}
		for _, down := range []http.HandlerFunc{lookuptest.Hang, lookuptest.Fail} {
			r.app.Override(down)
			r.expect(&adminv1.InspectRequest{Key: "sk_acme"}, "[Acme CI||org_17] tier=company KEY_STATUS_ACTIVE assumed=true", "the lookup failed")
			r.expect(organizationRequest("org_17"), "[Acme|org_17|] tier=company KEY_STATUS_ACTIVE assumed=true")
			r.expect(&adminv1.InspectRequest{Key: "sk_new"}, "tier= KEY_STATUS_UNSPECIFIED", "No node has a cached result")
		}
		for _, req := range []*adminv1.ResetRequest{{Name: "Acme CI"}, {Key: "org_17", Tier: policy.OrganizationTier}} {
			if resp, err := r.admins[2].Reset(t.Context(), req); !resp.GetFound() || !strings.HasPrefix(resp.GetName(), "Acme") {
				t.Errorf("reset of %v: %v, %v", req, resp, err)
			}
		}
		r.use("sk_new", acmeEntry)
		members, err := r.admins[2].Members(t.Context(), new(adminv1.MembersRequest))
		if headline := health.Of(members, 0).Headline; !strings.HasPrefix(headline, "not healthy: customers are affected. Key lookups are failing") {
			t.Errorf("%s, %v", headline, err)
		}
	})
}

func TestListsNameLookedUpKeysWithoutTheApplication(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_acme", acmeEntry)
		for range 2 {
			r.use("sk_solo", `{"limits": "=1/1h", "name": "Solo"}`)
		}
		if _, err := r.nodes.by["a"].rpc.Acquire(t.Context(), &sluicev1.AcquireRequest{Key: "sk_acme", RunId: "r", TtlMs: 60_000}); err != nil {
			t.Fatal(err)
		}
		requests := r.app.Stats().Requests
		for i, admin := range r.admins {
			top, err := admin.ListLimited(t.Context(), &adminv1.ListLimitedRequest{By: adminv1.Ranking_RANKING_USED})
			var got []string
			for _, k := range top.GetKeys() {
				got = append(got, fmt.Sprint(k.GetName(), "|", k.GetOrganization(), "|", k.GetTier(), "|", len(k.GetSha256())))
			}
			if want := "[Solo||=1/1h|64 Acme CI||pro|64 Acme|org_17|company|0]"; fmt.Sprint(got) != want {
				t.Errorf("top at node %d: %v, %v, want %s", i, got, err, want)
			}
			leases, err := admin.ListLeases(t.Context(), new(adminv1.ListLeasesRequest))
			if l := leases.GetLeases(); len(l) != 2 || l[0].GetName() != "Acme CI" || l[1].GetName() != "Acme" {
				t.Errorf("leases at node %d: %v, %v", i, leases, err)
			}
		}
		if _, page := get(t, r.nodes.by["c"].AdminAddr(), "/statusz"); !strings.Contains(page, "Solo") {
			t.Error("the status page lacks the name of the key that was denied")
		}
		if more := r.app.Stats().Requests - requests; more != 0 {
			t.Errorf("the lists caused %d lookups", more)
		}
	})
}

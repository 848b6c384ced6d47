package server_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/customer/policy"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

const (
	activeEntry  = `{"tier": "pro", "name": "Anna"}`
	revokedEntry = `{"tier": "pro", "name": "Anna", "status": "revoked"}`
)

func anna() *adminv1.InspectRequest { return &adminv1.InspectRequest{Key: "sk_anna"} }

func (r *operatorRig) checkAt(node, key string) {
	r.t.Helper()
	if _, err := r.nodes.by[node].rpc.Check(r.t.Context(), &sluicev1.CheckRequest{Key: key}); err != nil {
		r.t.Fatal(err)
	}
}

// checkAsGateway sends a request as a sluice gateway does that has the key's tier in its own cache.
func (r *operatorRig) checkAsGateway(key, tier string) {
	r.t.Helper()
	ctx := metadata.AppendToOutgoingContext(r.t.Context(), gatewayv1.LookedUp, "1")
	if _, err := r.nodes.by["a"].rpc.Check(ctx, &sluicev1.CheckRequest{Key: key, Tier: tier}); err != nil {
		r.t.Fatal(err)
	}
}

// pageAbout returns what the status page says about a key.
func (r *operatorRig) pageAbout(key string) string {
	r.t.Helper()
	transport := newTransport(r.t, nil)
	defer transport.CloseIdleConnections()
	form := strings.NewReader(url.Values{"key": {key}}.Encode())
	req, _ := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+r.nodes.by["c"].AdminAddr()+"/statusz", form)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	resp, err := transport.RoundTrip(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	page, _ := io.ReadAll(resp.Body)
	return string(page)
}

func TestInspectFollowsARevocation(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRigWith(t, "ttl: 10s")
		r.use("sk_anna", activeEntry)
		r.expect(anna(), "KEY_STATUS_ACTIVE", "database=KEY_STATUS_UNSPECIFIED", "notes=[]")
		r.app.Set("sk_anna", revokedEntry)
		r.checkAt("b", "sk_anna") // b has the newest answer, but a still allows the key
		for _, req := range []*adminv1.InspectRequest{anna(), {Name: "Anna"}, {Hash: policy.HashKey("sk_anna")[:8]}} {
			r.expect(req, "tier=pro KEY_STATUS_ACTIVE", "database=KEY_STATUS_REVOKED", "outdated=[a] denied=false", "takes up to 12s")
		}
		if page := r.pageAbout("sk_anna"); strings.Contains(page, "requests are denied") || !strings.Contains(page, "It now says: revoked") {
			t.Error("the page doesn't show that the revocation is still to come")
		}
		time.Sleep(13 * time.Second)
		r.expect(anna(), "tier=pro KEY_STATUS_REVOKED", "database=KEY_STATUS_UNSPECIFIED", "denied=true")
		if !strings.Contains(r.pageAbout("sk_anna"), "revoked: all its requests are denied") {
			t.Error("the page doesn't show the revocation")
		}
		r.app.Set("sk_anna", activeEntry) // c has no answer, so it would allow the key at once
		r.expect(anna(), "tier=pro KEY_STATUS_REVOKED", "database=KEY_STATUS_ACTIVE", "outdated=[a b] denied=false")
		if strings.Contains(r.pageAbout("sk_anna"), "requests are denied") {
			t.Error("the page says that a restored key is denied everywhere")
		}
	})
}

func TestInspectReportsEachKindOfChange(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRig(t)
		r.use("sk_anna", `{"tier": "monthly", "renews_on": 7, "organization": {"id": "o", "tier": "monthly"}}`)
		for entry, want := range map[string]string{
			`{"tier": "monthly", "renews_on": 7, "organization": {"id": "o", "tier": "monthly"}, "name": "New"}`:  "notes=[]",
			`{"tier": "monthly", "renews_on": 8, "organization": {"id": "o", "tier": "monthly"}}`:                 "says: active, tier monthly, renews on day 8,",
			`{"tier": "monthly", "renews_on": 7, "organization": {"id": "o", "tier": "monthly", "renews_on": 9}}`: "(tier monthly, renews on day 9)",
			`{"tier": "monthly", "renews_on": 7, "organization": {"id": "p", "tier": "monthly"}}`:                 "database=KEY_STATUS_ACTIVE|monthly|p|monthly",
			`{"tier": "pro"}`: "database=KEY_STATUS_ACTIVE|pro|| ",
			`{"organization": {"id": "o", "tier": "pro"}}`: "only the limits of organization o (tier pro)",
		} {
			r.app.Set("sk_anna", entry)
			r.expect(anna(), "|o] tier=monthly KEY_STATUS_ACTIVE assumed=false found=true", want)
		}
		r.app.Set("sk_anna", `{"organization": {"id": "o", "tier": "pro"}}`) // the key's own usage still counts
		if resp, err := r.admins[1].Reset(t.Context(), &adminv1.ResetRequest{Key: "sk_anna"}); !resp.GetFound() {
			t.Errorf("reset: %v, %v", resp, err)
		}
	})
}

func TestAnExpiredAnswerIsEnforcedOnlyWhileTheApplicationIsDown(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRigWith(t, "ttl: 1s")
		r.use("sk_anna", activeEntry)
		r.use("sk_twin", activeEntry)
		time.Sleep(20 * time.Second)
		r.expect(&adminv1.InspectRequest{Name: "Anna"}, "has 2 matches", "tier pro, as of ")
		r.app.Set("sk_anna", revokedEntry)
		r.expect(anna(), "KEY_STATUS_REVOKED", "outdated=[] denied=false", "An expired result on a says: active")
		r.checkAt("b", "sk_anna")
		r.app.Override(lookuptest.Fail)
		r.expect(anna(), "tier=pro KEY_STATUS_ACTIVE assumed=true", "denied=false", "Enforced on b: revoked")
	})
}

func TestInspectOfAnOrganizationWhoseKeysDisagree(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRigWith(t, "ttl: 10s")
		r.use("sk_1", `{"organization": {"id": "o", "tier": "pro"}}`)
		time.Sleep(time.Millisecond)
		r.use("sk_old", `{"status": "revoked", "organization": {"id": "o"}}`)
		r.expect(organizationRequest("o"), "tier=pro KEY_STATUS_ACTIVE", "notes=[]")
		const suspended = `{"organization": {"id": "o", "tier": "pro", "status": "suspended"}}`
		r.app.Set("sk_1", suspended)
		r.app.Set("sk_old", "")
		time.Sleep(time.Millisecond)
		r.use("sk_2", suspended)
		r.expect(organizationRequest("o"), "tier=pro KEY_STATUS_ACTIVE", "database=KEY_STATUS_SUSPENDED", "outdated=[a] denied=false")
		time.Sleep(13 * time.Second)
		r.expect(organizationRequest("o"), "KEY_STATUS_SUSPENDED", "denied=true")
	})
}

func TestInspectOfAKeyBehindAGateway(t *testing.T) {
	for name, entry := range map[string]string{"revoked": revokedEntry, "deleted": ""} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				r := newOperatorRigWith(t, "ttl: 5s")
				r.app.Set("sk_anna", activeEntry)
				for range 3 {
					time.Sleep(5 * time.Second)
					r.checkAsGateway("sk_anna", "pro")
				}
				r.app.Set("sk_anna", entry)
				r.expect(anna(), "tier=pro KEY_STATUS_ACTIVE", "outdated=[a] denied=false", "Enforced on a: active")
				time.Sleep(8 * time.Second)
				r.expect(anna(), "database=KEY_STATUS_UNSPECIFIED", "denied=true", "can't see a gateway's cache")

				// The node's lookup comes after the change, which the gateway doesn't have yet.
				r.app.Set("sk_late", entry)
				r.checkAsGateway("sk_late", "pro")
				time.Sleep(time.Second)
				r.expect(&adminv1.InspectRequest{Key: "sk_late"}, "found=false", "denied=true")
			})
		})
	}
}

func TestOperatorsAndKeysFromTheFeed(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := newOperatorRigWith(t, "ttl: 1h, changes_url: 'FEED'")
		time.Sleep(time.Second)
		r.app.Set("sk_acme", acmeEntry)
		time.Sleep(time.Second)
		r.expect(&adminv1.InspectRequest{Key: "sk_acme"}, "[Acme CI||org_17] tier=pro KEY_STATUS_ACTIVE")
		r.expect(&adminv1.InspectRequest{Name: "Acme"}, "[Acme|org_17|] tier=company")
		for _, req := range []*adminv1.ResetRequest{{Name: "Acme CI"}, {Hash: policy.HashKey("sk_acme")}, {Hash: "00000000"}} {
			if resp, err := r.admins[0].Reset(t.Context(), req); err == nil || !strings.Contains(err.Error(), "Try the API key itself") {
				t.Errorf("reset of %v: %v, %v", req, resp, err)
			}
		}

		r.checkAt("b", "sk_acme") // only b learns the identity
		r.app.OverrideFeed(lookuptest.Hang)
		time.Sleep(time.Second)
		r.app.Set("sk_acme", "")
		r.expect(&adminv1.InspectRequest{Name: "Acme CI"}, "KEY_STATUS_ACTIVE assumed=false found=true", "outdated=[a b c]", "up to 2s through the feed")
		time.Sleep(5 * time.Second)
		r.expect(&adminv1.InspectRequest{Key: "sk_acme"}, "A change takes up to 1h0m2s to reach")
	})
}

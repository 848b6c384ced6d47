package route_test

import (
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/overten/sluice/customer/account"
	"github.com/overten/sluice/customer/policy"
	"github.com/overten/sluice/gateway/route"
	"github.com/overten/sluice/internal/web/httpvalue"
	"github.com/overten/sluice/limiter/contract"
	"github.com/overten/sluice/limiter/keyname"
)

func TestPrice(t *testing.T) {
	search := map[string]uint32{"search": 2}
	for _, c := range []struct {
		name      string
		rule      route.Rule
		hasTokens bool
		want      uint32
	}{
		{"no cost", route.Rule{}, false, 1},
		{"a cost and a meter", route.Rule{Cost: 5, Meters: search}, false, 5},
		{"only a meter", route.Rule{MetersOnly: true, Meters: search}, false, 0},
		{"only tokens", route.Rule{MetersOnly: true, Usage: "tokens"}, true, 0},
		{"a free model", route.Rule{MetersOnly: true, Usage: "tokens"}, false, 1},
		{"a cost and tokens", route.Rule{Cost: 5, Usage: "tokens"}, true, 5},
	} {
		if got := c.rule.Price(c.hasTokens).Cost; got != c.want {
			t.Errorf("%s: the cost is %d, want %d", c.name, got, c.want)
		}
	}
}

// A shop has a policy with the keys solo and anna, and the listed addresses 192.0.2.8 and 192.0.2.9.
type shop struct{ route.Settings }

func newShop(t *testing.T) shop {
	p, err := policy.Parse(fmt.Appendf(nil, `
tiers: {free: {windows: [{limit: 1}]}, pro: {windows: [{limit: 2}]}, item: {windows: [{limit: 3}]}}
default_tier: free
organizations: {acme: {tier: pro}}
keys:
  - {sha256: %s, tier: pro}
  - {sha256: %s, tier: free, organization: acme}
  - {sha256: %s, tier: pro}
  - {sha256: %s, tier: free, status: suspended}
`, policy.HashKey("solo"), policy.HashKey("anna"), policy.HashKey("ip:192.0.2.8"), policy.HashKey("ip:192.0.2.9")))
	if err != nil {
		t.Fatal(err)
	}
	return shop{route.Settings{Policy: p, AddressTier: p.DefaultTier()}}
}

// limits returns the limits of a request to a route with one entry in also. An unlisted key is a visitor.
func (s shop) limits(key, address, target string, by ...route.Part) (route.Limits, *contract.Error) {
	res, _ := s.Policy.Resolve(key, "")
	c := route.Caller{Key: key, Visitor: !res.Known}
	c.UsePlan(s.Policy, account.OfKey(&res))
	req := httptest.NewRequest("GET", target, nil)
	req.RemoteAddr = address + ":1"
	rule := route.Rule{Also: []route.Also{{Tier: "item", By: by, Pattern: "/search"}}}
	return rule.Limits(req, httpvalue.Body{}, &c, s.Settings)
}

func TestItemsOfARequest(t *testing.T) {
	var (
		s        = newShop(t)
		customer = route.Part{Kind: route.ByCustomer}
		address  = route.Part{Kind: route.ByAddress}
		query    = route.Part{Kind: route.ByQuery, Name: "q", Normalize: true}
		item     = func() keyname.Item { return keyname.NewItem("item") }
		hash     = func(key string) [sha256.Size]byte { return sha256.Sum256([]byte(key)) }
	)
	for _, c := range []struct {
		name, key, address, target string
		by                         []route.Part
		want                       []string
	}{
		{"a key is its own customer", "solo", "192.0.2.1", "/", []route.Part{customer}, []string{item().APIKey(hash("solo")).Key()}},
		{"an organization is the customer", "anna", "192.0.2.1", "/", []route.Part{customer}, []string{item().Organization("acme").Key()}},
		{"key ignores it", "anna", "192.0.2.1", "/", []route.Part{{Kind: route.ByKey}}, []string{item().APIKey(hash("anna")).Key()}},
		{"a value", "solo", "192.0.2.1", "/?q=007", []route.Part{query, {Kind: route.ByRoute}}, []string{item().Value("7").Route("/search").Key()}},
		{"a missing value", "anna", "192.0.2.1", "/", []route.Part{query}, []string{item().Organization("acme").Key()}},
		{"a visitor", "stranger", "192.0.2.1", "/", []route.Part{customer}, []string{"ip:192.0.2.1", item().Address("ip:192.0.2.1").Key()}},
		{"an address with other limits", "solo", "192.0.2.8", "/", []route.Part{address}, []string{"ip:192.0.2.8"}},
		{"that of a visitor counts once", "stranger", "192.0.2.8", "/", []route.Part{address}, []string{"ip:192.0.2.8"}},
		{"more than the address", "solo", "192.0.2.8", "/?q=a", []route.Part{address, query}, []string{item().Address("ip:192.0.2.8").Value("a").Key()}},
	} {
		limits, e := s.limits(c.key, c.address, c.target, c.by...)
		var got []string
		for _, l := range limits.Items {
			got = append(got, l.Key)
		}
		if e != nil || !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q and %v, want %q", c.name, got, e, c.want)
		}
	}
}

func TestAKeyWithItsOwnLimitsCountsForItsOrganizationToo(t *testing.T) {
	limits, _ := newShop(t).limits("anna", "192.0.2.1", "/")
	if own, shared := limits.Own, limits.Shared; own.Key != "anna" || own.TierName != "free" || shared.Key != "acme" || shared.Tier.Limit() != 2 {
		t.Errorf("got %+v", limits)
	}
}

func TestRequestsWithoutLimits(t *testing.T) {
	s, query := newShop(t), route.Part{Kind: route.ByQuery, Name: "q"}
	if _, e := s.limits("solo", "192.0.2.1", "/?q=a&q=b", query); e == nil || e.Code != contract.InvalidRequest {
		t.Errorf("two values get %v", e)
	}
	s.LimitingOff = true
	if limits, e := s.limits("solo", "192.0.2.1", "/?q=a&q=b", query); e != nil || limits.Items != nil {
		t.Errorf("while limiting is off: %v, %v", limits.Items, e)
	}
	if _, e := s.limits("solo", "192.0.2.9", "/", route.Part{Kind: route.ByAddress}); e != route.AddressBlocked {
		t.Errorf("a suspended address gets %v", e)
	}
}

package sites

import (
	"net/http"
	"testing"
	"time"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/httplimit"
)

// A cost of 0 is a peek, which must still be denied by the windows although the lockout names a meter.
func TestLockoutInTheMiddleware(t *testing.T) {
	const tiers = `
tiers:
  pro:  {windows: [{limit: 2, per: 1s}], meters: {lockout: [{limit: 1, per: 30s}]}}
  slow: {windows: [{limit: 1, per: 50s}], meters: {lockout: [{limit: 1, per: 30s}]}}
default_tier: pro
keys: [{sha256: HASH(sk_live_slow), tier: slow}]
`
	onSite(t, tiers, "policy: policy.yaml", func(s *site) {
		for i := range s.gateways {
			limit, err := httplimit.New(s.NewClient(), httplimit.Config{
				KeyFrom: []httplimit.KeySource{httplimit.FromQuery("key")}, OnDenial: client.Meter("lockout", 1), Log: s.Logger(),
				Cost: func(r *http.Request) uint32 { return map[string]uint32{"/": 1, "/peek": 0}[r.URL.Path] },
			})
			s.Must(err)
			s.gateways[i] = s.Serve(limit(http.HandlerFunc(siteAPI)))
		}
		s.wantLimit(2, callOf("/?key=sk_live_a"), 30)
		s.want(3, callOf("/peek?key=sk_live_b"), passed)
		s.want(2, callOf("/?key=sk_live_b"), passed)
		s.want(1, callOf("/peek?key=sk_live_b"), limited(30))
		s.wantLimit(1, callOf("/?key=sk_live_slow"), 50)

		time.Sleep(10 * time.Second)
		s.want(2, callOf("/peek?key=sk_live_a"), limited(20))
		s.want(2, callOf("/?key=sk_live_b"), limited(20))
		s.want(2, callOf("/peek?key=sk_live_slow"), limited(40))

		time.Sleep(20 * time.Second)
		s.want(1, callOf("/peek?key=sk_live_a"), passed)
		s.want(1, callOf("/?key=sk_live_b"), passed)
	})
}

// The middleware names only the key, and the nodes add its organization.
func TestLockoutOfAKeySparesItsOrganization(t *testing.T) {
	const tiers = `
tiers:
  key:     {windows: [{limit: 2, per: 1s}], meters: {lockout: [{limit: 1, per: 30s}]}}
  company: {windows: [{limit: 3, per: 1s}], meters: {lockout: [{limit: 1, per: 60s}]}}
default_tier: key
organizations: {acme: {tier: company}}
keys:
  - {sha256: HASH(sk_live_a), tier: key, organization: acme}
  - {sha256: HASH(sk_live_b), tier: key, organization: acme}
  - {sha256: HASH(sk_live_c), tier: key, organization: acme}
`
	onSite(t, tiers, "policy: policy.yaml", func(s *site) {
		for i := range s.gateways {
			limit, err := httplimit.New(s.NewClient(), httplimit.Config{
				KeyFrom: []httplimit.KeySource{httplimit.FromQuery("key")}, OnDenial: client.Meter("lockout", 1), Log: s.Logger(),
			})
			s.Must(err)
			s.gateways[i] = s.Serve(limit(http.HandlerFunc(siteAPI)))
		}
		s.wantLimit(2, callOf("/?key=sk_live_a"), 30)
		s.want(1, callOf("/?key=sk_live_b"), passed)
		s.want(1, callOf("/?key=sk_live_b"), limited(60)) // the organization's limit

		time.Sleep(10 * time.Second)
		s.want(1, callOf("/?key=sk_live_c"), limited(50))
	})
}

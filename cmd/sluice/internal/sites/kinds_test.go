package sites

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/overten/sluice/cmd/sluice/internal/stacktest"
	adminv1 "github.com/overten/sluice/proto/sluice/admin/v1"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

// A bubble's clock begins at 00:00 UTC on 1 January 2000, which is 16:00 on the day before in Los Angeles.
var pacificMidnight = time.Date(2000, time.January, 1, 8, 0, 0, 0, time.UTC)

const kindsPolicy = `
tiers:
  bucket: {windows: [{limit: 1, per: 10s, burst: 3}], meters: {tokens: none}}
  fixed: {windows: [{limit: 3, per: 10m, fixed: true}], meters: {tokens: none}}
  zoned:
    time_zone: America/Los_Angeles
    windows: [{limit: 3, per: calendar_day}]
    meters: {tokens: [{limit: 3, per: calendar_day}]}
default_tier: bucket
organizations: {bucket: {tier: bucket}, fixed: {tier: fixed}, zoned: {tier: zoned}}
keys:
  - {sha256: HASH(sk_bucket), tier: "@organization", organization: bucket}
  - {sha256: HASH(sk_fixed), tier: "@organization", organization: fixed}
  - {sha256: HASH(sk_zoned), tier: "@organization", organization: zoned}
`

const kindsGateway = "policy: policy.yaml\nkey_prefixes: [sk_]"

func secondsUntil(t time.Time) int { return int((time.Until(t) + time.Second - 1) / time.Second) }

func sleepUntilNext(period time.Duration) {
	time.Sleep(time.Until(time.Now().Truncate(period).Add(period)))
}

func TestEachKindOnEveryPort(t *testing.T) {
	onSite(t, kindsPolicy, kindsGateway, func(s *site) {
		for port, passes := range anyKeyPorts(s) {
			for _, tier := range []string{"bucket", "fixed", "zoned"} {
				var got []bool
				for range 4 {
					got = append(got, passes("sk_"+port+"_"+tier, tier))
				}
				if fmt.Sprint(got) != "[true true true false]" {
					s.T.Errorf("%s, %s: %v", port, tier, got)
				}
			}
		}
	})
}

// Each node is asked, so most calls are forwarded. All nodes restart in between.
func TestBoundariesAreTheSameOnEveryNode(t *testing.T) {
	onSite(t, kindsPolicy, kindsGateway, func(s *site) {
		quarter := time.Now().Truncate(10 * time.Minute).Add(10 * time.Minute)
		s.want(3, bearer("/", "sk_fixed"), passed)
		s.want(3, bearer("/", "sk_zoned"), passed)
		for i := range s.Nodes {
			s.restart(i)
		}
		time.Sleep(333 * time.Millisecond)
		for _, node := range s.Nodes {
			check := func(req *sluicev1.CheckRequest) *sluicev1.Decision {
				res, err := sluicev1.NewRateLimiterServiceClient(s.DialGRPC(node)).Check(context.Background(), req)
				s.Must(err)
				return res.GetDecision()
			}
			d := check(&sluicev1.CheckRequest{Key: "sk_fixed"})
			if d.GetAllowed() || d.GetResetUnix() != quarter.Unix() || d.ResetOffset == nil || d.GetCalendarReset() || d.GetDeniedCalendar() != 0 {
				s.T.Errorf("the fixed window: %v", d)
			}
			d = check(&sluicev1.CheckRequest{Key: "sk_zoned", Explain: true})
			if d.GetResetUnix() != pacificMidnight.Unix() || d.GetResetOffset() != -8*3600 || d.GetCalendarReset() ||
				d.GetDeniedCalendar() != sluicev1.Calendar_CALENDAR_DAY || d.GetWindows()[0].GetEndsUnix() != pacificMidnight.Unix() {
				s.T.Errorf("the quota: %v", d)
			}
			w := check(&sluicev1.CheckRequest{Key: "sk_zoned", Meters: map[string]uint32{"tokens": 1}}).GetWindows()[0]
			if w.GetEndsUnix() != pacificMidnight.Unix() || w.GetPeriodEnd().GetUnix() != pacificMidnight.Unix() {
				s.T.Errorf("the quota's window in a denial: %v", w)
			}
		}
	})
}

func TestFixedWindowFollowsTheTimeZone(t *testing.T) {
	policy := strings.Replace(kindsPolicy, "per: 10m, fixed: true}]", "per: 1h, fixed: true}], time_zone: Asia/Kolkata", 1)
	onSite(t, policy, kindsGateway, func(s *site) {
		s.want(3, bearer("/", "sk_fixed"), passed)
		for _, node := range s.Nodes {
			res, err := sluicev1.NewRateLimiterServiceClient(s.DialGRPC(node)).Check(context.Background(), &sluicev1.CheckRequest{Key: "sk_fixed"})
			s.Must(err)
			d := res.GetDecision()
			if end := time.Unix(d.GetResetUnix(), 0).UTC(); end.Format("15:04") != "00:30" || d.GetResetOffset() != 19800 || d.GetDeniedCalendar() != 0 {
				s.T.Errorf("the decision: %v", d)
			}
			resp, err := adminv1.NewAdminServiceClient(s.Dial(node.AdminAddr())).Inspect(context.Background(), &adminv1.InspectRequest{Key: "sk_fixed"})
			if s.Must(err); !strings.Contains(resp.GetVerdict().GetSentences()[0], "until 2000-01-01 06:00 +05:30") {
				s.T.Errorf("the verdict is %q", resp.GetVerdict().GetSentences())
			}
		}
	})
}

func TestMessagesOfEachKind(t *testing.T) {
	onSite(t, kindsPolicy, kindsGateway, func(s *site) {
		const rateLimit = "The organization of this API key has reached its rate limit. Please wait a moment and try again."
		for kind, want := range map[string]struct{ message, verdict string }{
			"bucket": {rateLimit, "organization bucket has used 3 of its burst of 3 requests."},
			"fixed":  {rateLimit, "until 2000-01-01 00:10 UTC"},
			"zoned":  {"has used up its daily quota of requests. It renews on 2000-01-01 at 00:00 -08:00.", "until 2000-01-01 00:00 -08:00"},
		} {
			s.want(3, bearer("/", "sk_"+kind), passed)
			h := http.Header{"X-Api-Key": {"sk_" + kind}, "X-Sluice-Token": {stacktest.Token}}
			for _, url := range []string{s.gateways[0] + "/", "http://" + s.Nodes[0].HTTPAddr() + "/v1/auth"} {
				_, body, err := s.client.Do(context.Background(), http.MethodGet, url, h, nil)
				if s.Must(err); !strings.Contains(string(body), want.message) {
					s.T.Errorf("%s at %s: %s", kind, url, body)
				}
			}
			for _, node := range s.Nodes {
				resp, err := adminv1.NewAdminServiceClient(s.Dial(node.AdminAddr())).Inspect(context.Background(), &adminv1.InspectRequest{Key: "sk_" + kind})
				if s.Must(err); !strings.Contains(resp.GetVerdict().GetSentences()[0], want.verdict) {
					s.T.Errorf("%s: the verdict is %q", kind, resp.GetVerdict().GetSentences())
				}
			}
		}
	})
}

func TestUsageOfEachKind(t *testing.T) {
	onSite(t, kindsPolicy, kindsGateway, func(s *site) {
		ctx, req := context.Background(), new(sluicev1.UsageRequest)
		for _, kind := range []string{"bucket", "fixed", "zoned"} {
			s.want(3, bearer("/", "sk_"+kind), passed)
			req.Organizations = append(req.Organizations, &sluicev1.Organization{Id: kind})
		}
		time.Sleep(15 * time.Second)
		for i, node := range s.Nodes {
			set, err := adminv1.NewUsageAdminServiceClient(s.Dial(node.AdminAddr())).SetUsage(ctx, &adminv1.SetUsageRequest{
				Counts: []*adminv1.UsageCount{{Organization: "zoned", Calendar: "calendar_day", Used: new(uint32(i))}},
			})
			if s.Must(err); set.GetResults()[0].GetChange().GetResetUnix() != pacificMidnight.Unix() {
				s.T.Errorf("setting the count: %v", set)
			}
			resp, err := sluicev1.NewUsageServiceClient(s.DialGRPC(node)).Usage(ctx, req)
			s.Must(err)
			of := func(i int) *sluicev1.WindowUsage { return resp.GetResults()[i].GetUsage().GetWindows()[0] }
			if of(0).GetUsed() != 2 || of(0).GetRefill().GetPerMs() != 10_000 || !of(1).GetFixed() || of(1).GetResetUnix()%600 != 0 ||
				of(2).GetUsed() != uint32(i) || of(2).GetResetUnix() != pacificMidnight.Unix() || of(2).GetResetOffset() != -8*3600 {
				s.T.Errorf("the usage is %v", resp)
			}
		}
	})
}

func TestGatewayCountsAddressesInAFixedWindow(t *testing.T) {
	policy := "tiers: {fixed: {windows: [{limit: 3, per: 10m, fixed: true}]}}\nrequire_known_keys: true"
	onSite(t, policy, "policy: policy.yaml\nanonymous: {tier: fixed}\nroutes: [{pattern: /, public: true}]", func(s *site) {
		sleepUntilNext(time.Minute)
		s.wantLimit(3, callOf("/"), 540) // through both gateways together
	})
}

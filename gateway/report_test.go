package gateway_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/customer/lookup/lookuptest"
	"github.com/overten/sluice/gateway"
	"github.com/overten/sluice/internal/testkit/memnet"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
)

// watchReports starts a reporter for r's gateway, and returns the reports that it sends. The
// rig's node has no service for them.
func watchReports(t *testing.T, r *lookupRig) <-chan *gatewayv1.ReportProblemRequest {
	reports := make(chan *gatewayv1.ReportProblemRequest, 1000)
	record := func(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, next grpc.UnaryInvoker, options ...grpc.CallOption) error {
		if report, ok := req.(*gatewayv1.ReportProblemRequest); ok {
			reports <- report
		}
		return next(ctx, method, req, resp, conn, options...)
	}
	reporter := &gateway.Reporter{Name: "web:80"}
	dial := client.WithDialOptions(grpc.WithContextDialer(r.network.(*memnet.Network).Dial), grpc.WithChainUnaryInterceptor(record))
	c, err := client.New("passthrough:///"+r.node, dial, reporter.ClientOption())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	go reporter.Run(t.Context(), r.gateway)
	return reports
}

func TestLookupProblemsAreReportedOnlyWhileTheyLast(t *testing.T) {
	for onFailure, useDefaultTier := range map[string]bool{"deny": false, "default_tier": true} {
		synctest.Test(t, func(t *testing.T) {
			r := newLookupRig(t, setup{}, "ttl: 5s, on_failure: "+onFailure, "default_tier: free")
			reports := watchReports(t, r)
			sentWithin := func(d time.Duration) int {
				before := len(reports)
				time.Sleep(d)
				return len(reports) - before
			}
			r.app.Set(customer, `{"tier": "pro"}`)
			r.request(t, "GET", "/", customer, nil)
			if n := sentWithin(10 * time.Second); n != 0 {
				t.Errorf("%d reports without a problem", n)
			}

			r.app.Override(lookuptest.Fail)
			time.Sleep(15500 * time.Millisecond)
			if n := sentWithin(5 * time.Second); n != 5 {
				t.Fatalf("%d reports in 5 s of an outage", n)
			}
			if got := <-reports; got.GetGateway() != "web:80" || got.GetKind() != gatewayv1.ProblemKind_PROBLEM_KIND_LOOKUPS_FAILING ||
				got.GetUseDefaultTier() != useDefaultTier || !strings.Contains(got.GetText(), "status 500") {
				t.Errorf("the report is %v", got)
			}

			r.app.Override(nil)
			time.Sleep(15 * time.Second)
			if n := sentWithin(10 * time.Second); n != 0 {
				t.Errorf("%d reports after the outage", n)
			}
		})
	}
}

package server_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/cluster/diagnosis"
	gatewayv1 "github.com/overten/sluice/proto/sluice/gateway/v1"
	"github.com/overten/sluice/server"
)

const reportedFailing = gatewayv1.ProblemKind_PROBLEM_KIND_LOOKUPS_FAILING

func (m *member) report(t *testing.T, req *gatewayv1.ReportProblemRequest) {
	t.Helper()
	if _, err := gatewayv1.NewGatewayServiceClient(m.conn).ReportProblem(t.Context(), req); err != nil {
		t.Fatal(err)
	}
}

func TestAGatewaysProblemIsShownByEveryNodeUntilItExpires(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newNodes(t)
		a, b := c.start("a", withAdmin), c.start("b", withAdmin)
		b.report(t, &gatewayv1.ReportProblemRequest{Gateway: "web:80", Kind: reportedFailing, Text: "first"})
		time.Sleep(5 * time.Second)
		b.report(t, &gatewayv1.ReportProblemRequest{Gateway: "web:80", Kind: reportedFailing, Text: "<b>second"})
		time.Sleep(9 * time.Second)

		const headline = "not healthy: customers are affected. New keys get 503: lookups fail at gateway web:80."
		want := []diagnosis.Message{{Code: "lookups_failing", Text: "gateway web:80: <b>second", Gateway: "web:80"}}
		if r := a.healthReport(t); r.Headline != headline || !slices.Equal(r.ProblemDetails, want) {
			t.Errorf("%s %q", r.Headline, r.ProblemDetails)
		}
		if _, page := a.page("/statusz"); !strings.Contains(page, headline) || !strings.Contains(page, "web:80: &lt;b&gt;second") {
			t.Errorf("the status page lacks the problem:\n%s", page)
		}
		if code, body := b.page("/readyz"); code != 200 {
			t.Errorf("the node is not ready: %d %s", code, body)
		}
		time.Sleep(time.Second)
		if r := a.healthReport(t); !r.Healthy() {
			t.Errorf("10 s after the last report: %q", r.Problems)
		}
	})
}

func TestReportsOfGatewaysAreLimitedAndCleaned(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a := newNodes(t).start("a")
		a.report(t, &gatewayv1.ReportProblemRequest{
			Gateway: "web\n1 " + strings.Repeat("w", 1000), Kind: 99, Text: "a\n\x1b[2J" + strings.Repeat("€", 1000),
		})
		name := "web_1_" + strings.Repeat("w", 74)
		want := diagnosis.Message{Code: "lookup_problem", Text: "gateway " + name + ": a  [2J" + strings.Repeat("€", 164), Gateway: name}
		for i := range 100 {
			a.report(t, &gatewayv1.ReportProblemRequest{Gateway: fmt.Sprint(i), Kind: reportedFailing, UseDefaultTier: true})
		}
		if got := a.Cluster().Reporter().Status().ProblemDetails; len(got) != 64 || got[0] != want || got[1].Code != "lookups_failing_open" {
			t.Errorf("%d reports are kept: %q", len(got), got)
		}

		time.Sleep(10 * time.Second)
		a.report(t, &gatewayv1.ReportProblemRequest{Gateway: "late", Kind: reportedFailing, Text: "status 500"})
		if got := a.Cluster().Reporter().Status().Problems; len(got) != 1 || got[0] != "gateway late: status 500" {
			t.Errorf("after the others have expired: %q", got)
		}
	})
}

func TestAReportNeedsTheTokenAndAName(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		tokens := filepath.Join(t.TempDir(), "tokens")
		write(t, tokens, trustedToken)
		a := newNodes(t).launch("a", func(c *server.Config) { c.Ports.GRPC.TokenFile = tokens })
		for _, c := range []struct {
			token, name string
			want        codes.Code
		}{
			{"", "web", codes.Unauthenticated}, {trustedToken, "", codes.InvalidArgument}, {trustedToken, "web", codes.OK},
		} {
			conn := dialGRPC(t, a.Addr(), grpc.WithPerRPCCredentials(client.Token(func() string { return c.token })))
			_, err := gatewayv1.NewGatewayServiceClient(conn).ReportProblem(t.Context(), &gatewayv1.ReportProblemRequest{Gateway: c.name})
			if status.Code(err) != c.want {
				t.Errorf("token %q, name %q: %v, want %v", c.token, c.name, err, c.want)
			}
		}
	})
}

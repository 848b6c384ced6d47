package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/overten/sluice/client"
	"github.com/overten/sluice/client/internal/fakelimiter"
	"github.com/overten/sluice/limiter"
	"github.com/overten/sluice/proto/rpcerror"
	sluicev1 "github.com/overten/sluice/proto/sluice/v1"
)

func usageResult(usage *sluicev1.OrganizationUsage) *sluicev1.UsageResult {
	usage.Exactness = sluicev1.Exactness_EXACTNESS_EXACT
	return &sluicev1.UsageResult{Result: &sluicev1.UsageResult_Usage{Usage: usage}}
}

func failedResult(err error) *sluicev1.UsageResult {
	return &sluicev1.UsageResult{Result: &sluicev1.UsageResult_Error{Error: status.Convert(err).Proto()}}
}

// echoID reports an organization's ID as its name, so that a test can see which result is whose.
func echoID(o *sluicev1.Organization) *sluicev1.UsageResult {
	return usageResult(&sluicev1.OrganizationUsage{Name: o.GetId()})
}

func organizations(count int) []client.Organization {
	list := make([]client.Organization, count)
	for i := range list {
		list[i].ID = strconv.Itoa(i)
	}
	return list
}

// usageBubble runs f with three nodes, and a client that fails open and is connected to all of them.
func usageBubble(t *testing.T, f func(*testing.T, *fakelimiter.Cluster, *client.Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := fakelimiter.StartClusterInMemory(t, 3)
		cluster.Report = echoID
		c, err := client.New(cluster.Target(), client.WithDialOptions(cluster.DialOption()), client.WithPolicy(client.FailOpen),
			client.WithToken(func() string { return "secret" }), client.WithLogger(slog.New(slog.DiscardHandler)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		pass(time.Second)
		f(t, cluster, c)
	})
}

// inTurn returns a Hook that runs one of hooks for each call, and lets further calls pass.
func inTurn(hooks ...fakelimiter.Hook) fakelimiter.Hook {
	var calls atomic.Int32
	return func(ctx context.Context, req proto.Message) error {
		if i := int(calls.Add(1)) - 1; i < len(hooks) {
			return hooks[i](ctx, req)
		}
		return nil
	}
}

func rejectAsOverloaded(context.Context, proto.Message) error { return rpcerror.Overloaded() }

func TestUsageConvertsEveryField(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		end := time.Date(2027, 1, 17, 0, 0, 0, 0, time.UTC)
		cluster.Report = func(*sluicev1.Organization) *sluicev1.UsageResult {
			return usageResult(&sluicev1.OrganizationUsage{
				Tier: "pro", Source: sluicev1.PlanSource_PLAN_SOURCE_LOOKUP, RenewsOn: 17, Status: "active", Name: "Acme",
				Windows: []*sluicev1.WindowUsage{
					{PerMs: 60_000},
					{Calendar: sluicev1.Calendar_CALENDAR_MONTH, Limit: new(uint32(5)), Used: 7, Remaining: new(uint32(0)), ResetUnix: new(end.Unix())},
				},
				Meters:    map[string]*sluicev1.MeterUsage{"tokens": {Windows: []*sluicev1.WindowUsage{{Calendar: sluicev1.Calendar_CALENDAR_MONTH, Used: 9}}}},
				RunsInUse: 1, RunsLimit: new(uint32(0)), Shadow: true,
			})
		}
		cluster.Before("Usage", func(ctx context.Context, _ proto.Message) error {
			if token := metadata.ValueFromIncomingContext(ctx, "authorization"); !slices.Equal(token, []string{"Bearer secret"}) {
				t.Errorf("the token is %q", token)
			}
			return nil
		})
		results, err := c.Usage(t.Context(), client.Organization{
			ID: "org_17", Tier: "pro", Limits: "=1/1m", RenewsOn: 17, Quota: map[string]int64{"requests": 5, "a": 1<<40 + 5, "b": 0}, Status: "active", Name: strings.Repeat("é", 5000),
		})
		month := client.WindowUsage{Calendar: client.CalendarMonth, Limit: new(uint32(5)), Used: 7, Remaining: new(uint32(0)), ResetAt: end}
		want := []client.UsageResult{{ID: "org_17", Usage: &client.OrganizationUsage{
			Tier: "pro", Source: client.PlanFromLookup, RenewsOn: 17, Status: "active", Name: "Acme",
			Windows:   []client.WindowUsage{{Per: time.Minute}, month},
			Meters:    map[string][]client.WindowUsage{"tokens": {{Calendar: client.CalendarMonth, Used: 9}}},
			RunsInUse: 1, RunsLimit: new(uint32(0)), Exactness: client.Exact, Shadow: true,
		}}}
		if err != nil || !reflect.DeepEqual(results, want) {
			t.Fatalf("Usage = %+v, %v", results, err)
		}
		requests, _ := results[0].Usage.Month("requests")
		tokens, _ := results[0].Usage.Month("tokens")
		if _, ok := results[0].Usage.Month("search"); ok || requests.Used != 7 || tokens.Used != 9 {
			t.Errorf("months: requests %+v, tokens %+v, search %t", requests, tokens, ok)
		}
		sent := &sluicev1.UsageRequest{Organizations: []*sluicev1.Organization{{
			Id: "org_17", Tier: "pro", Limits: "=1/1m", RenewsOn: 17, Quota: map[string]uint32{"requests": 5, "a": 1e9, "b": 1}, Status: "active", Name: strings.Repeat("é", 200),
		}}}
		if got := cluster.Calls("Usage")[0].Request; !proto.Equal(got, sent) {
			t.Errorf("sent %v", got)
		}
	})
}

func TestUsageAcceptsAQuotaForEveryMeterOfATier(t *testing.T) {
	usageBubble(t, func(t *testing.T, _ *fakelimiter.Cluster, c *client.Client) {
		quota := map[string]int64{"requests": 1}
		for i := range limiter.MaxTierMeters + 1 {
			quota["m"+strconv.Itoa(i)] = 1
			results, err := c.Usage(t.Context(), client.Organization{ID: "17", Quota: quota})
			if err != nil || (results[0].Err == nil) != (i < limiter.MaxTierMeters) {
				t.Fatalf("with %d meters: %+v, %v", i+1, results, err)
			}
		}
	})
}

func TestUsageOfAWrongOrganizationFailsAlone(t *testing.T) {
	usageBubble(t, func(t *testing.T, _ *fakelimiter.Cluster, c *client.Client) {
		for _, wrong := range []struct {
			field string
			client.Organization
		}{
			{"id", client.Organization{}},
			{"id", client.Organization{ID: "\xff"}},
			{"id", client.Organization{ID: strings.Repeat("a", 201)}},
			{"tier", client.Organization{ID: "a", Tier: "\xff"}},
			{"limits", client.Organization{ID: "a", Limits: strings.Repeat("a", 257)}},
			{"status", client.Organization{ID: "a", Status: "\xff"}},
			{"name", client.Organization{ID: "a", Name: "\xff"}},
			{"renews_on", client.Organization{ID: "a", RenewsOn: -1}},
			{"renews_on", client.Organization{ID: "a", RenewsOn: 300}},
			{"quota", client.Organization{ID: "a", Quota: map[string]int64{"\xff": 1}}},
			{"quota/tokens", client.Organization{ID: "a", Quota: map[string]int64{"tokens": -1}}},
		} {
			results, err := c.Usage(t.Context(), client.Organization{ID: "before"}, wrong.Organization, client.Organization{ID: "after"})
			if err != nil || results[0].Usage.Name != "before" || results[2].Usage.Name != "after" {
				t.Fatalf("%s: %+v, %v", wrong.field, results, err)
			}
			if e, _ := errors.AsType[*client.Error](results[1].Err); e == nil || e.Field != "/organizations/1/"+wrong.field || results[1].Usage != nil {
				t.Errorf("%s: %+v", wrong.field, results[1])
			}
		}
	})
}

func TestUsageSplitsLongLists(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Report = func(o *sluicev1.Organization) *sluicev1.UsageResult {
			switch o.GetId() {
			case "2100":
				return failedResult(rpcerror.BadRequest("invalid_request", "/organizations/99/tier", "organizations[99].tier", "is unknown"))
			case "2200":
				return &sluicev1.UsageResult{}
			}
			return echoID(o)
		}
		list := organizations(2500)
		list[3].RenewsOn = -1
		results, err := c.Usage(t.Context(), list...)
		if err != nil || len(results) != len(list) {
			t.Fatalf("%d results, %v", len(results), err)
		}
		for i, r := range results {
			if fails := i == 3 || i == 2100 || i == 2200; r.ID != list[i].ID || fails != (r.Err != nil) || !fails && r.Usage.Name != r.ID {
				t.Fatalf("result %d is %+v", i, r)
			}
		}
		if e, _ := errors.AsType[*client.Error](results[2100].Err); e.Field != "/organizations/2100/tier" {
			t.Errorf("the error names %s", e.Field)
		}
		var sizes []int
		for _, call := range cluster.Calls("Usage") {
			sizes = append(sizes, len(call.Request.(*sluicev1.UsageRequest).GetOrganizations()))
		}
		if !slices.Equal(sizes, []int{1000, 1000, 499}) {
			t.Errorf("sent %v organizations", sizes)
		}
	})
}

func TestUsageTriesOtherNodes(t *testing.T) {
	for name, hook := range map[string]fakelimiter.Hook{
		"unavailable": fakelimiter.Fail(codes.Unavailable),
		"old":         fakelimiter.Fail(codes.Unimplemented),
		"overloaded":  rejectAsOverloaded,
		"silent":      fakelimiter.Lose,
	} {
		t.Run(name, func(t *testing.T) {
			usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
				cluster.Before("Usage", inTurn(hook, hook))
				if results, err := c.Usage(t.Context(), organizations(5000)...); err != nil || results[0].Err != nil {
					t.Fatal(err)
				}
				if asked := slices.Sorted(slices.Values(cluster.Asked("Usage"))); !slices.Equal(asked, []int{1, 1, 5}) {
					t.Errorf("the nodes got %v requests, want all further ones at the node that responded", asked)
				}
			})
		})
	}
}

func TestUsageLeavesANodeThatCanReadNothing(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		var calls atomic.Int32
		cluster.Report = func(o *sluicev1.Organization) *sluicev1.UsageResult {
			if calls.Add(1) == 2 {
				return echoID(o)
			}
			return failedResult(rpcerror.Unavailable("no holder"))
		}
		if results, err := c.Usage(t.Context(), organizations(1)...); err != nil || results[0].Err != nil {
			t.Errorf("with one node cut off: %+v, %v", results, err)
		}
		if results, err := c.Usage(t.Context(), organizations(1)...); err != nil || !errors.Is(results[0].Err, client.ErrUndecided) {
			t.Errorf("without a holder: %+v, %v", results, err)
		}
	})
}

func TestUsageNeverFailsOpen(t *testing.T) {
	wrongPort, denied := fakelimiter.Fail(codes.Unimplemented), fakelimiter.Fail(codes.Unauthenticated)
	for name, test := range map[string]struct {
		hook fakelimiter.Hook
		want codes.Code
	}{
		"outage":          {fakelimiter.Fail(codes.Unavailable), codes.Unavailable},
		"wrong token":     {inTurn(denied), codes.Unauthenticated},
		"wrong port":      {wrongPort, codes.Unimplemented},
		"wrong or busy":   {inTurn(wrongPort, rejectAsOverloaded, wrongPort), codes.Unavailable},
		"a later request": {inTurn(during(func() {}), denied), codes.Unauthenticated},
	} {
		t.Run(name, func(t *testing.T) {
			usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
				cluster.Before("Usage", test.hook)
				results, err := c.Usage(t.Context(), organizations(1001)...)
				if e, _ := errors.AsType[*client.Error](err); results != nil || e == nil || e.GRPC != test.want {
					t.Errorf("%d results, %v", len(results), err)
				}
			})
		})
	}
}

func TestUsageNamesTheWrongPortEvenIfANodeIsDown(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Before("Usage", func(context.Context, proto.Message) error {
			return status.Error(codes.Unimplemented, "unknown service sluice.v1.UsageService")
		})
		cluster.Nodes[0].Stop()
		pass(time.Second)
		if _, err := c.Usage(t.Context(), organizations(1)...); !strings.Contains(fmt.Sprint(err), "7070") || errors.Is(err, client.ErrUndecided) {
			t.Error(err)
		}
	})
}

func TestSlowUsageHasItsOwnTimeoutAndLeavesChecksAlone(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Before("Usage", fakelimiter.Lose)
		for _, timeout := range []time.Duration{0, 0, time.Second, time.Minute} {
			begun, want := time.Now(), timeout
			if timeout == 0 {
				want = client.DefaultUsageTimeout
			}
			_, err := c.Usage(client.WithCallTimeout(t.Context(), timeout), organizations(1)...)
			if took := time.Since(begun); took != want || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("returned %v after %v, want a timeout after %v", err, took, want)
			}
		}
		if avoided := client.AvoidedNodes(c); avoided != 0 {
			t.Errorf("checks avoid %d nodes", avoided)
		}
	})
}

func TestUsageEndsWithItsContextOrClient(t *testing.T) {
	usageBubble(t, func(t *testing.T, cluster *fakelimiter.Cluster, c *client.Client) {
		cluster.Before("Usage", fakelimiter.Lose)
		if _, err := c.Usage(canceled(t), organizations(1)...); !errors.Is(err, context.Canceled) {
			t.Errorf("canceled: %v", err)
		}
		time.AfterFunc(time.Second, func() { c.Close() })
		if _, err := c.Usage(t.Context(), organizations(1)...); !errors.Is(err, client.ErrClosed) {
			t.Errorf("closed: %v", err)
		}
	})
}
